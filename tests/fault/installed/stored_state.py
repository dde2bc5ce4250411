"""All data and settings of a cluster, read from a backup of its metadata, in a form that can be compared."""

import functools
import hashlib
import pathlib
import struct
import tempfile
from collections.abc import Iterator
from typing import Any

import known_settings
from harness import Cluster

State = dict[tuple[str, str, str], Any]  # by path or name, message and field
ROOT, FILE = 1, 1
USER, MONITOR = 1, 3  # and between them, a host
KEYS = known_settings.declared_keys()
LEFT_OUT = ("/.Trash", "/lost+found")


def wire_fields(data: bytes) -> Iterator[tuple[int, int | bytes]]:
    at = 0

    def varint() -> int:
        nonlocal at
        size = next(i for i, byte in enumerate(data[at:at + 10], 1) if byte < 0x80)
        at += size
        return sum((byte & 0x7f) << 7 * i for i, byte in enumerate(data[at - size:at]))

    while at < len(data):
        number, kind = divmod(varint(), 8)
        if kind == 0:
            yield number, varint()
            continue
        size = varint() if kind == 2 else {1: 8, 5: 4}[kind]
        at += size
        yield number, data[at - size:at] if kind == 2 else int.from_bytes(data[at - size:at], "little")


@functools.cache
def names_of(message: str) -> dict[int, str]:
    return known_settings.declared_fields(message)


def decode(message: str, data: bytes) -> dict[str, Any]:
    """A field that occurs several times becomes a tuple."""
    values: dict[str, list[int | bytes]] = {}
    for number, value in wire_fields(data):
        values.setdefault(names_of(message)[number], []).append(value)
    return {name: found[0] if len(found) == 1 else tuple(found) for name, found in values.items()}


def read_rows(cluster: Cluster) -> dict[bytes, bytes]:
    with tempfile.TemporaryDirectory() as scratch:
        cluster.ok("admin", "backup", f"{scratch}/backup")
        data = next(pathlib.Path(scratch, "backup").glob("rows-*")).read_bytes()
    rows, at = {}, 0
    while at < len(data):
        end, at = at + 8 + struct.unpack_from("<I", data, at)[0], at + 8
        while at < end:
            key, value = struct.unpack_from("<II", data, at)
            rows[data[at + 8:at + 8 + key]] = data[at + 8 + key:at + 8 + key + value]
            at += 8 + key + value
    return rows


class _Reader:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.rows = cluster, read_rows(cluster)
        self.state: State = {}
        self.names: dict[int, list[str]] = {ROOT: ["/"]}
        waiting = [ROOT]
        while waiting:
            parent = waiting.pop()
            for name, value in self.table("kDentries", parent.to_bytes(8, "big")):
                path = f"{self.names[parent][0].rstrip('/')}/{name.decode()}"
                if path not in LEFT_OUT and not path.endswith(".mirror"):
                    waiting.append(inode := decode("Dentry", value)["inode"])
                    self.names.setdefault(inode, []).append(path)

    def table(self, name: str, prefix: bytes = b"") -> list[tuple[bytes, bytes]]:
        prefix = KEYS[name] + prefix
        return [(key[len(prefix):], value) for key, value in self.rows.items() if key.startswith(prefix)]

    def by_path(self, table: str, message: str) -> Iterator[tuple[str, bytes, dict[str, Any]]]:
        """With the rest of each key."""
        for key, value in self.table(table):
            for path in self.names.get(int.from_bytes(key[:8], "big"), []):
                yield path, key[8:], decode(message, value)

    def path_of(self, inode: int) -> str:
        return min(self.names[inode])

    def add(self, name: str, message: str, row: dict[str, Any]) -> None:
        for field in known_settings.MESSAGES[message].settings.split():
            if field in row:
                self.state[name, message, field] = row[field]

    def read_tree(self) -> None:
        for key, value in self.table("kInodes"):
            inode, names = decode("Inode", value), sorted(self.names.get(int.from_bytes(key, "big"), []))
            if "volume" in inode and names:
                inode["volume"] = self.path_of(inode["volume"])
            if "coding" in inode:  # an empty code is the same as none
                inode["coding"] = [field for field in wire_fields(inode["coding"]) if field[1] != b""]
            if inode["type"] != FILE:
                inode.pop("mtime_ns", None)  # a restored entry changes that of its directory
            if names and not names[0].startswith("/data/pub/"):
                inode.pop("content_tag", None)  # a copy stores the ETag that was only derived for its source
            for path in names:
                self.add(path, "Inode", inode)
                self.state[path, "Data", "names"] = names
        for table, message in (("kXattrs", "Xattrs"), ("kQuotas", "Quota"), ("kBuckets", "BucketSettings")):
            for path, _, row in self.by_path(table, message):
                if "lifecycle" in row:
                    self.add(path, "Lifecycle", decode("Lifecycle", row["lifecycle"]))
                    row["lifecycle"] = True
                self.add(path, message, row)
        for path, name, row in self.by_path("kSchedules", "SnapshotSchedule"):
            self.add(f"{path}/@{name.decode()}", "SnapshotSchedule", row)
        for path, _, guard in self.by_path("kGuards", "Guard"):
            if "volume" in guard:
                self.add(path, "Volume", decode("Volume", guard["volume"]))
                guard["volume"] = True
            guard["lock_chain"] = self.path_of(int.from_bytes(guard["lock_chain"][-8:], "little"))
            self.add(path, "Guard", guard)
        for key, value in self.table("kLockMarks", b"/"):
            if not key.endswith(b".mirror"):
                self.add(f"/{key.decode()}", "LockMark", decode("LockMark", value))
        for _, marked in wire_fields(self.rows.get(KEYS["kCounters"] + KEYS["kSnapshottable"], b"")):
            assert isinstance(marked, bytes)
            for inode_id, in struct.iter_unpack("<Q", marked):
                self.state[self.path_of(inode_id), "Snapshottable", ""] = True

    def read_cluster(self) -> None:
        for name in ("kUserLimits", "kNewFileGroup", "kManualSafeMode"):
            if (value := self.rows.get(KEYS["kCounters"] + KEYS[name])) is not None:
                self.state[name, "Counter", ""] = value
        for _, value in self.table("kSecurity", b"p"):
            principal = decode("Principal", value)
            if USER <= principal["role"] <= MONITOR:
                self.add(f"{principal['role']} {principal['name'].decode()}", "Principal", principal)
        for key, value in self.table("kSecurity", b"T"):
            self.add(repr(key), "DelegationToken", decode("DelegationToken", value))

    def read_snapshots(self) -> list[str]:
        """Returns the paths of their files."""
        contents = []
        for _, value in self.table("kSnapshots"):
            row = decode("Snapshot", value)
            if row["name"].startswith((b"mirror-", b"overwritten-", b"interrupted-")):
                continue
            row["directory"] = self.path_of(row["directory"])
            contents.append(f"{row['directory']}/.snapshot/{row['name'].decode()}")
            self.add(contents[-1], "Snapshot", row)
        return contents

    def read_data(self, tops: list[str]) -> None:
        entries = self.cluster.ok("ls", "-R", "--json", *tops).json["entries"]
        files = {one["path"]: one["length"] for one in entries if one["type"] == "file" and one["length"]}
        content = memoryview(self.cluster.ok("--no-glob", "cat", *files).raw)
        for path, length in files.items():
            self.state[path, "Snapshot" if "/.snapshot/" in path else "Data", "sha256"] = hashlib.sha256(
                content[:length]).hexdigest()
            content = content[length:]
        assert not content


def read_state(cluster: Cluster) -> State:
    unknown = known_settings.unknown()
    assert not unknown, f"known_settings.py must say whether these are settings: {unknown}"
    reader = _Reader(cluster)
    reader.read_tree()
    reader.read_cluster()
    tops = [path for (path, *_) in reader.names.values() if path.count("/") == 1 and path != "/"]
    reader.read_data(tops + reader.read_snapshots())
    return reader.state


def mirrored(state: State, *tops: str) -> State:
    """What a mirror of these directories carries."""
    return {(name, message, field): value for (name, message, field), value in state.items()
            if any(f"{name}/".startswith(f"{top}/") for top in tops)
            and not {message, f"{message}.{field}"} & known_settings.NOT_MIRRORED}


def unused_settings(state: State) -> list[str]:
    """Those that the state has no value for, so that their loss would go unnoticed."""
    used = {(message, field) for _, message, field in state}
    return [f"{message}.{field}" for message, fields in known_settings.MESSAGES.items()
            for field in fields.settings.split() if (message, field) not in used and field not in fields.unset.split()]


def differences(expected: State, found: State) -> list[str]:
    return [f"{key}: {expected.get(key)!r} became {found.get(key)!r}" for key in sorted(expected.keys() | found.keys())
            if expected.get(key) != found.get(key)]
