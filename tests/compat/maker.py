"""What make-fixture stores in a cluster."""

import pathlib
import shlex
import subprocess
import sys

from fixtures import ROOT
from local_cluster import LocalCluster, eventually
from mounts import Mount

KIB = 1 << 10
MIB = 1 << 20
CODES = {"rs-2-1": 2, "rs-3-2": 3, "rs-6-3": 6, "rs-10-4": 10}  # with their numbers of data fragments

# Leaves a session, two kinds of lock and a file without a name to the mount's attachment.
HOLDER = """
import fcntl, os, sys
written, locked, kept = (open(f"open/mount-{name}", "wb", 0) for name in ("written", "locked", "kept"))
written.write(b"synced through a mount")
os.fsync(written.fileno())
fcntl.flock(locked, fcntl.LOCK_EX)
fcntl.lockf(locked, fcntl.LOCK_EX, 10, 100)
os.unlink(kept.name)
print("ready", flush=True)
sys.stdin.read()
"""


def pattern(label: str, size: int, stride: int = KIB) -> bytes:
    """Compressible bytes in which every stride is different."""
    return b"".join(f"{label}@{at}\n".encode().ljust(stride, b".") for at in range(0, size, stride))[:size]


def patched(content: bytes, offset: int, patch: bytes) -> bytes:
    return content[:offset].ljust(offset, b"\0") + patch + content[offset + len(patch):]


def stored(glob: str, magic: bytes = b"") -> int:
    """Counts the cluster's files that match `glob` and contain `magic`."""
    return sum(magic in path.read_bytes() for path in ROOT.glob(glob))


class Maker:
    """Fills a cluster. The expected content is what was sent, never what was read back."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        self.files: dict[str, bytes] = {}
        self.trashed: dict[str, bytes] = {}
        self.records: dict[str, list[str]] = {}
        self.open_files: list[str] = []

    def do(self, command: str, stdin: bytes = b"") -> None:
        self.cluster.run(*command.split(), stdin=stdin)

    def put(self, path: str, size: int, options: str = "", stride: int = KIB) -> None:
        self.files[path] = pattern(f"{path} {size}", size, stride)
        self.do(f"put {options} - {path}", self.files[path])

    def write(self, path: str, offset: int, size: int) -> None:
        self.files[path] = patched(self.files[path], offset, pattern("patch", size))
        self.do(f"write --offset {offset} - {path}", pattern("patch", size))

    def closed_files(self) -> None:
        self.do("mkdir -p /closed/directory /open /quota /snapped /trashed /locks")
        self.do("attr set --chunk-size 1M /closed")
        self.put("/closed/empty", 0)
        self.put("/closed/small", 1000)
        self.put("/closed/größe-名前", 10)
        self.put("/closed/chunks", 2 * MIB + 12345)
        self.put("/closed/one-replica", 100 * KIB, "--replication 1")
        self.put("/closed/overwritten", 200 * KIB)
        self.write("/closed/overwritten", 70_000, 5000)
        self.put("/closed/sparse", 100)
        self.write("/closed/sparse", 3 * MIB, 100)
        self.put("/closed/truncated", 200 * KIB)
        self.do("truncate 70000 /closed/truncated")
        self.files["/closed/truncated"] = self.files["/closed/truncated"][:70_000]
        self.put("/closed/joined", MIB)
        self.put("/closed/part", 5000)
        self.do("concat /closed/joined /closed/part")
        self.files["/closed/joined"] += self.files.pop("/closed/part")
        self.records["/closed/records"] = [f"record {i}" for i in range(100)]
        self.do("records append --lines /closed/records", "\n".join([*self.records["/closed/records"], ""]).encode())
        self.do("setfattr -n user.text -v blue /closed/small")
        self.do("setfattr -n user.bytes -v 0x00ff10 /closed/small")
        self.do("chown ann:staff /closed/small /closed/directory")
        self.do("chmod 640 /closed/small")
        self.do("chmod 1770 /closed/directory")

    def quota_snapshot_and_trash(self) -> None:
        self.do("quota set --names 3 --bytes 1G /quota")
        self.put("/quota/counted", 3000, "--chunk-size 1M")
        for name in ("kept", "changed", "removed"):
            self.put(f"/snapped/{name}", 100 * KIB)
        self.do("snapshot create /snapped first")
        for name in ("kept", "changed", "removed"):
            self.files[f"/snapped/.snapshot/first/{name}"] = self.files[f"/snapped/{name}"]
        self.write("/snapped/changed", 4096, 100)
        self.remove("/snapped/removed")
        self.do("attr set --trash 3650d /trashed")
        self.put("/trashed/file", 2000)
        self.do("rm /trashed/file")
        self.trashed["/trashed/file"] = self.files.pop("/trashed/file")
        self.put("/deleted", 4 * MIB + KIB, "--chunk-size 8M")  # too large for the put log
        self.remove("/deleted")
        eventually(lambda: stored("*/quarantine/*.data", b"/deleted") == 3, "the deleted replicas are quarantined")

    def remove(self, path: str) -> None:
        self.do(f"rm -skipTrash {path}")
        del self.files[path]

    def packed_replicas(self, directory: str) -> None:
        """Records of the put log: live, deleted, and released to files of their own."""
        self.do(f"mkdir -p {directory}")
        for name, size in (("byte", 1), ("largest", 64 * KIB), ("deleted", 700), ("reopened", 5000)):
            self.put(f"{directory}/{name}", size)
        self.remove(f"{directory}/deleted")
        self.write(f"{directory}/reopened", 100, 100)

    def shared_chunks(self) -> None:
        self.do("mkdir /shared")
        self.put("/shared/source", MIB + 5000, "--chunk-size 1M")
        self.put("/shared/packed", 3000)
        self.put("/shared/gone", 100 * KIB)
        for source, copy in (("source", "copy"), ("source", "changed"), ("packed", "packed-copy"), ("gone", "heir")):
            paths = f"/shared/{source}", f"/shared/{copy}"
            self.cluster.run("cp", *paths)
            self.files[paths[1]] = self.files[paths[0]]
            if len({self.cluster.json("chunk", "show", path)["chunks"][0]["id"] for path in paths}) != 1:
                raise RuntimeError(f"{paths[1]} does not share its chunks")
        self.write("/shared/changed", MIB, 100)
        self.remove("/shared/gone")

    def snapshots_under_a_quota(self) -> None:
        """The snapshots hold more than the quota."""
        self.do("mkdir /retained")
        self.do("attr set --chunk-size 1M /retained")
        for name in ("first", "second"):
            self.put(f"/retained/{name}", 900 * KIB)
            self.do(f"snapshot create /retained {name}")
            self.files[f"/retained/.snapshot/{name}/{name}"] = self.files[f"/retained/{name}"]
            self.remove(f"/retained/{name}")
        self.do("quota set --bytes 4M /retained")

    def acls(self) -> None:
        self.do("mkdir -p /acls/inherits")
        self.put("/acls/masked", 100)
        self.do("setfacl --set user::rw-,user:ann:rwx,group::r--,group:staff:rw-,mask::r--,other::--- /acls/masked")
        self.do("setfacl -m user:bob:r-x,default:user:ann:rw-,default:group:staff:r-x /acls/inherits")
        self.do("chown bob:staff /acls/inherits")
        self.do("chmod g+s /acls/inherits")
        self.put("/acls/inherits/heir", 100)
        for name in ("user.text", "trusted.text", "raw.text"):
            self.do(f"setfattr -n {name} -v {name} /acls/masked")
        self.do("snapshot create /acls before")
        self.do("setfacl -m user:carl:r-- /acls/inherits/heir")
        self.do("setfattr -x user.text /acls/masked")

    def set_id_files(self) -> None:
        self.do("mkdir /set-id")
        for mode in ("4755", "2755", "6775", "2644"):
            self.put(f"/set-id/{mode}", 100)
            self.do(f"chown ann:staff /set-id/{mode}")
            self.do(f"chmod {mode} /set-id/{mode}")

    def links(self, local: pathlib.Path) -> None:
        """`local` is an empty directory. A user namespace may bind a device there, but not make one."""
        script = "chmod 755 .; mkfifo pipe; touch device; mount --bind /dev/null device"
        subprocess.run(["sh", "-ec", script], cwd=local, check=True)
        self.do(f"sync -a {local} picket:/links")
        subprocess.run(["umount", local / "device"], check=True)
        self.do("mkdir /links/below")
        for first, *others in (("first", "second", "below/third"), ("gone", "survivor")):
            self.put(f"/links/{first}", 70_000)
            for other in others:
                self.do(f"ln /links/{first} /links/{other}")
                self.files[f"/links/{other}"] = self.files[f"/links/{first}"]
        self.do("ln -s ../first /links/below/relative")
        self.do("ln -s /nowhere/größe /links/dangling")
        self.do("snapshot create /links before")
        self.files["/links/.snapshot/before/gone"] = self.files["/links/gone"]
        self.files["/links/.snapshot/before/second"] = self.files["/links/second"]
        self.remove("/links/gone")
        self.do("mv /links/dangling /links/renamed")

    def coded_files(self) -> None:
        """Each code with a full stripe and the start of another. One file also has a chunk that is too small."""
        for code, data in CODES.items():
            self.do(f"mkdir -p /coded/{code}")
            self.do(f"attr set --chunk-size 16M --coding {code} --coding-after 0s /coded/{code}")
            self.put(f"/coded/{code}/file", data * MIB + 70_001, stride=32 * KIB)
        self.put("/coded/rs-2-1/chunks", 4 * MIB + 1000, "--chunk-size 2M", stride=32 * KIB)
        self.do("mkdir /coded/rs-2-1/exempt /coded/later")
        self.do("attr set --coding none /coded/rs-2-1/exempt")
        self.do("attr set --coding rs-3-2 --coding-after 30d --coding-share-hosts --coding-ignore-racks /coded/later")
        self.do("attr wait --timeout 170s /coded")
        self.do("snapshot create /coded/rs-3-2 coded")
        self.do("cp /coded/rs-2-1/file /coded/copy")
        self.files["/coded/rs-3-2/.snapshot/coded/file"] = self.files["/coded/rs-3-2/file"]
        self.files["/coded/copy"] = self.files["/coded/rs-2-1/file"]

    def holes(self) -> None:
        """Blocks of zeros, in a file whose chunk size is no power of two."""
        path = "/closed/zeros"
        self.files[path] = pattern(path, 70_000) + bytes(3 * MIB) + pattern(path, 1000)
        self.do(f"put --chunk-size 3M - {path}", self.files[path])

    def volumes(self) -> None:
        """One is granted, one is a clone of its snapshot, and one stays only for a snapshot."""
        def store(text: str) -> None:
            self.cluster.run("volume", "run", "db", "--", "sh", "-c", f'printf {text} >"$PICKET_VOLUME/file"')
        self.do("volume create --size 16MiB db")
        store("before")
        self.do("volume snapshot db monday")
        self.do("volume clone --shared db@monday past")
        store("after")
        self.do("volume grant --to node --id attach-7 db")
        self.files |= {"/volumes/db/data/file": b"after", "/volumes/db/data/.snapshot/monday/file": b"before",
                       "/volumes/past/data/file": b"before"}
        self.do("volume create --size 1MiB removed")
        self.do("volume snapshot removed last")
        self.do("volume rm removed")

    def mounted_files(self, mount: Mount) -> None:
        self.do("mkdir /mounted")
        self.do("attr set --chunk-size 1M /mounted")
        data = pattern("mounted", 100 * KIB)
        mount.run("""cd mounted; mkdir -p tree/one tree/two; cat >plain
                     dd if=plain of=sparse bs=1K seek=3000; truncate -s 5M sparse; truncate -s 2M hole
                     cp plain patched; printf patch | dd of=patched bs=1 seek=70000 conv=notrunc; echo end >>patched
                     cp plain cut; truncate -s 5000 cut; echo old >replaced; echo new >next; mv next replaced
                     ln plain tree/hard; ln -s ../plain tree/soft; mkfifo tree/pipe; chmod 4750 cut
                     touch -m -d @1000000000.123456789 plain; touch -a -d @1100000000 plain""", data)
        self.files |= {f"/mounted/{name}": content for name, content in {
            "plain": data, "tree/hard": data, "sparse": patched(bytes(5 * MIB), 3000 * KIB, data),
            "hole": bytes(2 * MIB), "patched": patched(data, 70_000, b"patch") + b"end\n", "cut": data[:5000],
            "replaced": b"new\n"}.items()}

    def attachment(self, mount: Mount) -> None:
        holder = mount.spawn(f"exec {shlex.join([sys.executable, '-c', HOLDER])}")
        if not holder.stdout or holder.stdout.readline() != b"ready\n":
            raise RuntimeError(f"the program in {mount.path} did not take its locks")
        eventually(lambda: int(self.cluster.json("lease", "mounts")["mounts"][0]["sessions"]) == 1,
                   "the mount has closed the sessions of the files that were not written")
        self.files["/open/mount-written"] = b"synced through a mount"

    def feed(self, writer: subprocess.Popen[bytes], data: bytes, path: str, *read: str, shows: bytes) -> None:
        assert writer.stdin
        writer.stdin.write(data)
        eventually(lambda: self.cluster.attempt(*read, path).stdout == shows, f"{path} shows what was written")

    def files_left_open(self) -> None:
        for path, options, pieces in (("/open/flushed", "", 1), ("/open/synced", "--sync", 14)):
            writer, self.files[path] = self.cluster.spawn("appendToFile", *options.split(), "-", path), b""
            for i in range(pieces):
                self.files[path] += (piece := pattern(f"{path} {i}", 3000))
                self.feed(writer, piece, path, "cat", shows=self.files[path])
        eventually(lambda: stored("*/replicas/*.redo", b"PCKTTAL") == 3, "each replica has a redo tail")

        path, lines = "/open/records", b""
        writer, self.records[path] = self.cluster.spawn("records", "append", "--lines", "--sync", path), []
        for i in range(12):
            self.records[path].append(f"open record {i}")
            lines += (line := f"open record {i}\n".encode())
            self.feed(writer, line, path, "records", "cat", shows=lines)

        for path, offset, size, magic in (("/open/patched", 68 * KIB, 4 * KIB, b"PCKTPAT"),
                                          ("/open/blocks", 64 * KIB, 64 * KIB, b"PCKTRDO")):
            self.put(path, 256 * KIB)
            self.files[path] = patched(self.files[path], offset, pattern("redo", size))
            writer = self.cluster.spawn("write", "--offset", str(offset), "-", path)
            self.feed(writer, pattern("redo", size), path, "cat", shows=self.files[path])
            eventually(lambda: stored("*/replicas/*.redo", magic) == 3, f"each replica of {path} has a redo record")
        self.open_files = ["/open/flushed", "/open/synced", "/open/records", "/open/patched", "/open/blocks"]

        # An overwrite that never finishes: the old content must stay.
        self.put("/open/replaced", 1000)
        writer = self.cluster.spawn("put", "-f", "-", "/open/replaced")
        assert writer.stdin
        writer.stdin.write(pattern("unfinished", 5 * MIB))
        eventually(lambda: stored("*/replicas/*.data", b"unfinished") == 3, "the overwrite has stored data")

    def hidden_file(self) -> None:
        """A new file that would get its name at its close, which never comes."""
        writer = self.cluster.spawn("put", "--publish-at-close", "--writer-id=holder", "-", "/open/hidden")
        assert writer.stdin
        writer.stdin.write(pattern("unpublished", 5 * MIB))
        eventually(lambda: stored("*/replicas/*.data", b"unpublished") == 3, "the hidden file has stored data")

    def hold_lock(self, path: str, *options: str) -> str:
        """Returns the sequencer. The command ends when its standard input is closed."""
        holder = self.cluster.spawn("lock", *options, path, "--", "sh", "-c", "echo $PICKET_SEQUENCER; exec cat")
        assert holder.stdout
        return str(holder.stdout.readline(), "utf-8").strip()

    def file_open_under_a_lock(self) -> None:
        path = "/open/fenced"
        self.cluster.environment["PICKET_FENCE"] = self.hold_lock("/locks/fencing", "--writer-id=holder")
        writer, self.files[path] = self.cluster.spawn("appendToFile", "--sync", "-", path), pattern(path, 3000)
        del self.cluster.environment["PICKET_FENCE"]
        self.feed(writer, self.files[path], path, "cat", shows=self.files[path])

    def lock_delay(self) -> None:
        self.hold_lock("/locks/delayed", "--ttl=2s", "--lock-delay=1h")
        self.cluster.kill_clients()
        self.do("lease recover --wait /locks/delayed")
