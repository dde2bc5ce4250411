"""Many open files, in a mount and on chunkservers that have few descriptors."""

import os
import resource
import select
import signal
from collections.abc import Callable

from harness import EXIT_FAILURE, end_of, eventually
from mount.mount_case import Mount, Program, main
from mount.volume_case import VolumeTest


def limited(soft: int, hard: int) -> Callable[[], None]:
    return lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def terminate(mount: Mount) -> None:
    with end_of(mount.pid) as end:
        os.kill(mount.pid, signal.SIGTERM)
        assert select.select([end], [], [], 120)[0], "the mount does not end"


class Descriptors(VolumeTest):
    def mount_with_limit(self, limit: int) -> Mount:
        mount = self.mount_point()
        self.cluster.ok("mount", str(mount.path), "--root", self.root, "-o", f"log={mount.log}",
                        preexec_fn=limited(limit, limit))
        return mount.adopt()

    def open_logs(self, mount: Mount, count: int) -> Program:
        program = self.program(mount.path)
        program(f"len(logs := [os.open(str(n), os.O_CREAT | os.O_WRONLY | os.O_APPEND) for n in range({count})])")
        return program

    def assert_stored(self, lines: list[str]) -> None:
        self.assertEqual(self.cluster.ok("cat", *(f"{self.root}/{n}" for n in range(len(lines)))).out, "".join(lines))

    def test_a_mount_writes_more_files_than_it_has_descriptors(self) -> None:
        mount = self.mount_with_limit(64)
        program = self.open_logs(mount, 200)
        for word in "one", "two", "three":
            program(f"[(os.write(log, b'{word} %d,' % n), os.fsync(log)) for n, log in enumerate(logs)]")
        # The mount sends these all at once, and closes the files at once too.
        program("[os.write(log, b'last\\n') for log in logs]")
        terminate(mount)
        self.assert_stored([f"one {n},two {n},three {n},last\n" for n in range(200)])
        self.assertNotRegex(mount.log.read_text(), "Too many open files|broke at")

    def test_a_mount_without_descriptors_says_so_and_keeps_the_writes(self) -> None:
        self.cluster.ok("put", "-", f"{self.root}/old", stdin=b"old")
        mount = self.mount_with_limit(1024)
        program = self.open_logs(mount, 1)
        resource.prlimit(mount.pid, resource.RLIMIT_NOFILE, (3, 1024))
        program("os.write(logs[0], b'accepted')")
        self.assertEqual(program.errno("os.fsync(logs[0])"), "EMFILE")
        self.assertEqual(program.errno("open('old').read()"), "EMFILE")
        self.assertIn("this process cannot open a connection: Too many open files", mount.log.read_text())
        resource.prlimit(mount.pid, resource.RLIMIT_NOFILE, (1024, 1024))
        eventually(lambda: program.errno("os.fsync(logs[0])") is None, "the writes are stored")
        self.assert_stored(["accepted"])
        self.assertEqual(program("open('old').read()"), "old")

    def test_a_limit_that_is_too_low_is_refused(self) -> None:
        refused = self.cluster.run("mount", str(self.mount_point().path), preexec_fn=limited(40, 40), code=EXIT_FAILURE)
        self.assertIn("the limit on open files is 40, and a mount needs 64", refused.err)

    def test_a_job_keeps_its_limit_while_its_mount_raises_it(self) -> None:
        self.create()
        point = str(self.mount_point().path)
        for job in ("volume", "run", self.name, "--at", point), ("lock", "--mount", point, f"{self.root}/lock"):
            done = self.cluster.ok(*job, "--", "sh", "-c", "ulimit -Sn", preexec_fn=limited(256, 2048))
            self.assertEqual(done.out, "256\n")
        mount = self.mount_point()
        self.cluster.ok("mount", str(mount.path), preexec_fn=limited(256, 2048))
        self.assertEqual(resource.prlimit(mount.adopt().pid, resource.RLIMIT_NOFILE), (2048, 2048))

    def test_a_chunkserver_holds_more_unsynced_replicas_than_it_has_descriptors(self) -> None:
        name, = (name for name in self.cluster.processes() if name != "master")
        self.cluster.kill(name)
        self.cluster.ok("dev", "up", preexec_fn=limited(256, 256))
        self.addCleanup(self.cluster.up)
        self.addCleanup(self.cluster.kill, name)
        mount = self.mount_with_limit(128)
        program = self.open_logs(mount, 300)
        program("[os.write(log, b'%d\\n' % n) for n, log in enumerate(logs)]")
        lines = [f"{n}\n" for n in range(300)]
        paths = [f"{self.root}/{n}" for n in range(300)]
        eventually(lambda: self.cluster.run("cat", *paths).out == "".join(lines), "the replicas have the bytes")
        terminate(mount)
        self.assert_stored(lines)
        self.assertNotIn("Too many open files", self.cluster.log(name))


if __name__ == "__main__":
    main()
