"""Every file of a chunkserver's directory is missing, empty, cut, has a flipped bit, or cannot be read.

After each damage the real program is started on the directory and asked directly, without a master that could repair
anything. Either everything is there, or the loss is reported, or the start is refused and has changed nothing.
"""

import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Iterator
from typing import Any, Optional

import frames
from harness import CHUNKSERVER_PROGRAM, EXIT_CORRUPT, ClusterTest, background, eventually, main

LIBRARY = os.environ["PICKET_FAILPOINTS_LIBRARY"]
HELLO, READ_REPLICA = 100, 84
NOT_FOUND, IO_ERROR, CORRUPT = 2, 24, 25
SLOT = 4096


def fields(message: bytes) -> dict[int, Any]:
    """The fields of a Protobuf message by number."""
    def varint() -> int:
        nonlocal at
        value = shift = 0
        while True:
            value |= (message[at] & 0x7F) << shift
            at, shift = at + 1, shift + 7
            if message[at - 1] < 0x80:
                return value

    out: dict[int, Any] = {}
    at = 0
    while at < len(message):
        number, wire_type = divmod(varint(), 8)
        if wire_type == 0:
            out[number] = varint()
            continue
        size = varint() if wire_type == 2 else 8
        value = message[at:at + size]
        out[number] = value if wire_type == 2 else int.from_bytes(value, "little")
        at += size
    return out


def call(port: int, method: int, body: bytes = b"") -> tuple[int, dict[int, Any], bytes]:
    """The error code (0 for success), the response and its payload."""
    with frames.Peer(f"127.0.0.1:{port}") as peer, peer.socket.makefile("rb") as stream:
        peer.send(frames.frame(frames.request(method, body, timeout_ms=60_000)))
        _, header_size, payload_size, _ = struct.unpack("<IIII", stream.read(16))
        header = fields(stream.read(header_size))
        return fields(header.get(5, b"")).get(1, 0), fields(header.get(6, b"")), stream.read(payload_size)


def snapshot(root: pathlib.Path) -> dict[str, Optional[bytes]]:
    return {str(p.relative_to(root)): p.read_bytes() if p.is_file() else None for p in sorted(root.rglob("*"))}


def offsets_to_flip(name: str, content: bytes) -> list[int]:
    if name.endswith(".meta"):  # each slot's version and padding, the progress record, the checksum table
        return [104, 3000, SLOT + 104, SLOT + 3000, 2 * SLOT + 16, 3 * SLOT]
    if name == "server_state":  # each slot's boot number
        return [32, SLOT + 32]
    if name.endswith(".toml"):  # each value
        return [match.end() for match in re.finditer(rb' = "?', content)]
    used = len(content.rstrip(b"\0"))
    return sorted({min(20, used - 1), used // 2, used - 1}) if used else []


def damages(name: str, content: bytes) -> Iterator[tuple[str, Optional[bytes]]]:
    """What happens to the file, and what it holds then."""
    yield "missing", None
    yield "unreadable", content
    if content:
        yield "empty", b""
        yield "cut", content[:len(content.rstrip(b"\0")) // 2]
    if name.endswith(".meta"):
        yield "cut after one slot", content[:SLOT]
    for at in offsets_to_flip(name, content):
        yield f"bit flipped at {at}", content[:at] + bytes([content[at] ^ 1]) + content[at + 1:]


class Sweep(ClusterTest):
    each = True
    chunkservers = 1
    settings = {"master_heartbeat": "200ms", "chunkserver_reserve": "0B", "master_write_probe_interval": "0s"}

    def remember(self, path: str, content: Optional[bytes]) -> str:
        [chunk] = self.cluster.chunks(path)
        self.chunks[chunk["id"]] = (chunk["version"], content)
        return chunk["id"]

    def put(self, path: str, size: int) -> bytes:
        content = random.Random(path).randbytes(size)
        if size > 64 << 10:  # a hole keeps the replica out of the put log
            content = bytes(64 << 10) + content[64 << 10:]
        self.cluster.ok("put", "--replication=1", "--chunk-size=1M", "-", path, stdin=content)
        return content

    def leave_open(self, path: str, appends: int, *options: str) -> str:
        content = self.put(path, 70_000)
        writer = self.enterContext(
            background(self.cluster.start("appendToFile", *options, "-", path, stdin=subprocess.PIPE)))
        for i in range(appends):
            more = b"append %d\n" % i
            content += more
            writer.stdin.write(more)
            writer.stdin.flush()
            eventually(lambda: self.cluster.run("cat", path).raw == content, "the append is visible")
        return self.remember(path, content)

    def fill_and_stop(self, how: signal.Signals) -> None:
        """Leaves a directory with every kind of file."""
        self.chunks: dict[str, tuple[Any, Optional[bytes]]] = {}
        [server] = self.cluster.report()["servers"]
        name = self.cluster.server_name(server["id"])
        self.root = pathlib.Path(self.cluster.data_dir(name))
        # The restart ends the first segment of the put log, which then gets an index.
        self.in_log = [self.remember(path, self.put(path, 3000)) for path in ("/indexed1", "/indexed2")]
        self.put("/small-deleted", 3000)
        self.remember("/small-deleted", None)
        self.cluster.kill(name)
        self.cluster.ok("dev", "up")
        eventually(lambda: list(self.root.glob("puts/*.index")), "the segment has an index")
        eventually(lambda: self.cluster.run("cat", "/indexed1").code == 0, "the server is back")
        [server] = self.cluster.report()["servers"]
        self.cluster.ok("rm", "-skipTrash", "/small-deleted")
        self.put("/deleted", 140_000)
        self.deleted = self.remember("/deleted", None)
        self.cluster.ok("rm", "-skipTrash", "/deleted")
        self.remember("/sealed", self.put("/sealed", 200_000))
        self.in_log += [self.remember(path, self.put(path, 3000)) for path in ("/small1", "/small2")]
        self.leave_open("/synced", 12, "--sync")
        self.unsynced = self.leave_open("/unsynced", 1)
        self.cluster.ok("scrub", "now")
        for pattern in ("scrub_state", "quarantine/*.data", "replicas/*.redo", "puts/spare", "replica_index"):
            eventually(lambda: list(self.root.glob(pattern)), f"there is {pattern}")
        eventually(lambda: len(self.cluster.ok("quarantine", "ls", server["id"], "--json").json["entries"]) == 2,
                   "both deleted replicas are in quarantine")
        self.before = call(int(server["address"].rsplit(":", 1)[1]), HELLO)[1]
        self.master = self.cluster.processes()["master"]["address"]
        self.cluster.kill(name, how)

    @contextlib.contextmanager
    def started(self, root: pathlib.Path, rule: str, master: str, port: int = 0) -> Iterator[Optional[int]]:
        """The port of a chunkserver on that directory, or None if it refused to start."""
        rules = pathlib.Path(self.scratch, "rules")
        rules.write_text(rule + "\n")
        self.log_path = pathlib.Path(self.scratch, "log")
        command = [CHUNKSERVER_PROGRAM, f"--dir={root}", f"--listen=127.0.0.1:{port}", f"--master={master}"]
        environment = dict(os.environ, LD_PRELOAD=LIBRARY, PICKET_FAILPOINTS=str(rules))
        with self.log_path.open("wb") as log, background(
                subprocess.Popen(command, env=environment, stdout=log, stderr=log)) as process:
            deadline = time.monotonic() + 60
            while not (serving := re.search(r"serves .* at 127.0.0.1:(\d+)\n", self.log())) and process.poll() is None:
                self.assertLess(time.monotonic(), deadline, self.log())
                time.sleep(0.005)
            if not serving:
                self.assertGreater(process.returncode, 0, self.log())
            yield int(serving[1]) if serving else None

    def log(self) -> str:
        return self.log_path.read_text(errors="replace")

    def check_replicas(self, port: int, name: str, damage: str) -> None:
        segment = re.fullmatch("puts/[0-9a-f]{16}", name)
        indexed = (self.root / f"{name}.index").exists()
        lost = 0
        for chunk, (version, content) in self.chunks.items():
            request = (frames.field(1, ("fixed64", int(chunk, 16))) + frames.field(2, ("fixed64", version)) +
                       frames.field(4, 1 << 20))
            code, _, served = call(port, READ_REPLICA, request)
            if content is None:
                self.assertNotEqual(code, 0, "a deleted replica is back")
                continue
            if code == 0 and served == content:
                continue
            in_log = segment and chunk in self.in_log
            lost += 1
            self.assertLessEqual(lost, 1 if damage.startswith("bit") else 2)
            self.assertTrue(chunk in name or in_log, f"chunk {chunk} has suffered from another one's file: {code}")
            if code == 0:
                # As after a power loss: only what was never synced is gone.
                self.assertEqual(chunk, self.unsynced)
                self.assertTrue(content.startswith(served) and len(served) >= 70_000)
                self.assertIn("acknowledged without a sync", self.log())
            elif code != IO_ERROR and not (in_log and damage == "missing" and not indexed):
                # A missing segment without an index leaves no trace here; the master sees its replicas missing.
                self.assertIn(code, (NOT_FOUND, CORRUPT), "its version has changed")
                self.assertRegex(self.log(), f"{chunk}|{name}")

    def check(self, root: pathlib.Path, name: str, damage: str, nobody: str) -> bool:
        """True if the server started."""
        before = snapshot(root)
        rule = f"read {root}/{name} eio" if damage == "unreadable" else ""
        wrong_key = name == "cluster-secret.toml" and damage.startswith("bit")
        with self.started(root, rule, self.master if wrong_key else nobody) as port:
            if port is None:
                self.assertRegex(self.log(), f"{root}.*; \\w+", "the cause and the next step")
                self.assertEqual(snapshot(root), before)
                return False
            hello = call(port, HELLO)[1]
            self.assertEqual(hello[4], self.before[4], "the epoch mark")
            self.assertGreater(hello[6], self.before[6], "the boot number")
            self.check_replicas(port, name, damage)
            if wrong_key:
                eventually(lambda: "secret" in self.log(), "the wrong key is reported")
            if name.startswith("quarantine/") and damage in ("missing", "empty"):
                eventually(lambda: "cannot be restored" in self.log(), "the loss is reported")
            if name == f"replicas/{self.deleted}.meta" and damage == "empty":
                self.assertIn("tombstone", self.log())
        return True

    def sweep(self) -> None:
        files = {name: content for name, content in snapshot(self.root).items() if content is not None}
        copy = pathlib.Path(self.scratch, "copy")
        unused = self.enterContext(socket.socket())  # bound and not listening: a master that never answers
        unused.bind(("127.0.0.1", 0))
        refusing = set()
        for name, content in files.items():
            for damage, left in damages(name, content):
                with self.subTest(file=name, damage=damage):
                    shutil.rmtree(copy, ignore_errors=True)
                    shutil.copytree(self.root, copy)
                    if left is None:
                        (copy / name).unlink()
                    else:
                        (copy / name).write_bytes(left)
                    if not self.check(copy, name, damage, f"127.0.0.1:{unused.getsockname()[1]}"):
                        refusing.add(name)
        self.assertEqual(refusing, {"picket.toml", "cluster-secret.toml", "server_state"})

    def check_what_the_master_reports(self) -> None:
        """A chunkserver cannot notice by itself that a file of its put log is gone."""
        for log in self.root.glob("puts/*"):
            log.unlink()
        self.cluster.ok("dev", "up")
        for path in ("/small1", "/small2"):
            eventually(lambda: self.cluster.run("fsck", path).code == EXIT_CORRUPT, f"fsck reports {path}")
        self.cluster.ok("fsck", "/sealed")

    def test_a_refused_start_does_not_convert_the_directory(self) -> None:
        [name] = (name for name in self.cluster.processes() if name != "master")
        root = pathlib.Path(self.cluster.data_dir(name))
        master = self.cluster.processes()["master"]["address"]
        self.cluster.kill(name)
        identity = root / "picket.toml"
        identity.write_text(identity.read_text().replace("format = 8", "format = 3"))
        state = (root / "server_state").read_bytes()
        (root / "server_state").write_bytes(b"")
        (root / "LOCK").unlink()
        self.assertFalse(self.check(root, "server_state", "empty", master))
        (root / "server_state").write_bytes(state)
        with socket.create_server(("127.0.0.1", 0)) as taken:
            with self.started(root, "", master, taken.getsockname()[1]) as port:
                self.assertIsNone(port)
        self.assertIn("format = 3", identity.read_text())
        (root / "replicas").rmdir()
        # A disk without room for a new file is converted all the same.
        with self.started(root, "open */picket.toml.tmp enospc", master) as port:
            self.assertIsNotNone(port, self.log())
        self.assertIn("format = 8", identity.read_text())
        self.assertIn("replicas is missing", self.log())

    def test_after_a_clean_stop(self) -> None:
        self.fill_and_stop(signal.SIGTERM)
        self.sweep()

    def test_after_a_kill(self) -> None:
        self.fill_and_stop(signal.SIGKILL)
        self.sweep()
        self.check_what_the_master_reports()

    def test_the_list_of_directories(self) -> None:
        [server] = self.cluster.report()["servers"]
        name = self.cluster.server_name(server["id"])
        first, second = pathlib.Path(self.cluster.data_dir(name)), pathlib.Path(self.scratch, "second")
        self.cluster.ok("disk", "add", server["id"], str(second))
        self.cluster.kill(name)
        master = self.cluster.processes()["master"]["address"]
        files = {path: path.read_bytes() for path in (first / "disks", first / "server_state", second / "server_state")}
        for damage, left in damages("disks", files[first / "disks"]):
            with self.subTest(damage=damage):
                for path, content in files.items():
                    path.write_bytes(content)
                if left is None:
                    (first / "disks").unlink()
                else:
                    (first / "disks").write_bytes(left)
                with self.started(first, f"read {first}/disks eio" if damage == "unreadable" else "", master) as port:
                    self.assertIsNotNone(port, self.log())
                    if (second / "server_state").read_bytes() == files[second / "server_state"]:  # it was not found
                        self.assertRegex(self.log(), "knows only 1|is not served")


if __name__ == "__main__":
    main()
