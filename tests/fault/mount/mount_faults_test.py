"""Fail-over, a dead chunkserver, signals, lack of space, and a stop on a slow link."""

import os
import shutil
import signal

from group.group_case import ETCD, GroupCluster
from harness import EXIT_FAILURE, KIB, MIB, background, eventually, freeze
from mount.mount_case import QUICK, MountTest, free_port, main, metrics
from own_mounts import device_of

# close() reports the error if write() has not.
FILL = ("[(f := os.open('big', os.O_CREAT | os.O_WRONLY)), *(os.write(f, b'x' * 2**20) for _ in range(256)), "
        "os.close(f)]")
DIRTY_MAPPING = ("(f := os.open('file', os.O_CREAT | os.O_RDWR)), os.ftruncate(f, {size}), "
                 "(libc := __import__('ctypes').CDLL(None)), (c := __import__('ctypes')), "
                 "setattr(libc.mmap, 'restype', c.c_void_p), (at := libc.mmap(None, {size}, 3, 1, f, c.c_long(0))), "
                 "os.close(f), c.memset(at, 1, {size})")


class Group(MountTest):
    cluster_class = GroupCluster
    settings = {**QUICK, "masters": 2, "master_default_replication": 2, "master_lease": "2s"}

    @classmethod
    def setUpClass(cls):
        if ETCD:
            super().setUpClass()

    def setUp(self):
        if not ETCD:
            self.skipTest("etcd is not installed (Debian: etcd-server)")
        super().setUp()

    def test_a_fail_over_and_a_dead_chunkserver_cost_no_error(self):
        mount = self.mount()
        program = self.program(mount.path)
        step = "os.mkdir('after-%d'), os.write(f, b'%d' * (3 << 20)), os.fsync(f)"  # mkdir would show an EINTR
        program("(f := os.open('file', os.O_CREAT | os.O_RDWR)), fcntl.flock(f, fcntl.LOCK_EX)")
        program(step % (0, 0))
        program("signal.signal(signal.SIGALRM, lambda *_: None), signal.setitimer(signal.ITIMER_REAL, 0.2, 0.2)")
        self.cluster.await_standbys()
        self.cluster.kill(self.cluster.active())
        program(step % (1, 1))
        holder = self.cluster.chunks(f"{self.root}/file")[-1]["replicas"][0]["server"]
        self.cluster.kill(self.cluster.server_name(holder))
        program(step % (2, 2))
        other = self.program(self.mount().path)
        self.assertEqual(other.errno("fcntl.flock(os.open('file', 0), fcntl.LOCK_SH | fcntl.LOCK_NB)"), "EAGAIN")
        program("os.close(f)")
        self.assertTrue(other("open('file').read() == ''.join(digit * (3 << 20) for digit in '012')"))


class VanishedDirectory(MountTest):
    chunkservers = 3

    def test_an_overwrite_goes_on_without_the_primary(self):
        program = self.program(self.mount().path)
        program("open('file', 'wb').write(bytes(8192)), (f := os.open('file', os.O_RDWR))")
        program("os.write(f, b'1'), os.fsync(f)")
        first = self.cluster.chunks(f"{self.root}/file")[0]["replicas"][0]["server"]
        directory = self.cluster.data_dir(self.cluster.server_name(first))

        def remove():
            shutil.rmtree(directory, ignore_errors=True)  # the server adds and renames files meanwhile
            return not os.path.exists(directory)
        eventually(remove, "the primary's directory is gone")
        program("os.write(f, b'2'), os.fsync(f), os.close(f)")
        self.assertEqual((self.mount() / "file").read_bytes(), b"12" + bytes(8190))


class Faults(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1, "master_default_chunk_size": "4MiB",
                "chunkserver_capacity": "48MiB"}

    def interrupt(self, program, port, call, number):
        """The call waits, and a signal with a handler ends it."""
        program(f"signal.signal({number}, lambda *_: os.close(-1))")  # or Python would repeat the call
        program.start(call)
        eventually(lambda: metrics(port)["picket_mount_requests_in_flight"], "the call waits")
        program.process.send_signal(number)
        self.assertEqual(program.outcome(), {"errno": "EBADF"})
        self.assertEqual(metrics(port)['picket_mount_errors_total{errno="EINTR"}'], 1)

    def test_a_wait_for_a_lock_is_interrupted(self):
        port = free_port()
        holder = self.program(self.mount().path)
        holder("(f := os.open('file', os.O_CREAT | os.O_RDWR)), fcntl.lockf(f, fcntl.LOCK_EX)")
        waiter = self.program(self.mount("-o", f"metrics=127.0.0.1:{port}").path)
        waiter("(f := os.open('file', os.O_RDWR))")
        self.interrupt(waiter, port, "fcntl.lockf(f, fcntl.LOCK_EX)", signal.SIGALRM)
        waiter.start("fcntl.lockf(f, fcntl.LOCK_EX)")
        holder("os.close(f)")
        self.assertEqual(waiter.outcome(), {"value": None})

    def test_a_wait_for_the_master_is_interrupted(self):
        port = free_port()
        program = self.program(self.mount("-o", f"metrics=127.0.0.1:{port}").path)
        master = self.cluster.pid("master")
        freeze(master)
        try:
            self.interrupt(program, port, "os.stat('anything')", signal.SIGINT)
        finally:
            os.kill(master, signal.SIGCONT)
        program("os.mkdir('works-again')")

    def test_a_full_quota(self):
        self.cluster.ok("quota", "set", "--bytes", "8M", "--names", "3", self.root)
        mount = self.mount()
        self.assertLessEqual(os.statvfs(mount.path).f_blocks * os.statvfs(mount.path).f_frsize, 8 * MIB)
        program = self.program(mount.path)
        self.assertEqual(program.errno(FILL), "EDQUOT")
        self.assertEqual(program.errno("[os.mkdir(name) for name in 'abc']"), "EDQUOT")
        accepted = program("os.lseek(f, 0, os.SEEK_CUR)")
        program("os.pwrite(f, b'in place', 0), os.fsync(f), os.close(f)")
        self.assertTrue(self.cluster.ok("cat", f"{self.root}/big").raw == b"in place".ljust(accepted, b"x"))
        program("os.unlink('big'), os.mkdir('room-again')")

    def test_the_cluster_is_full(self):
        program = self.program(self.mount().path)
        self.addCleanup(self.cluster.ok, "rm", "-r", "-skipTrash", self.root)
        self.assertEqual(program.errno(FILL), "ENOSPC")
        accepted = program("os.lseek(f, 0, os.SEEK_CUR)")
        self.assertEqual(program.errno("os.close(f)"), "ENOSPC")
        self.assertEqual(program("open('big', 'rb').read().count(b'x')"), accepted)
        program("os.unlink('big')")

    def test_umount_reports_writes_that_no_program_was_told_about(self):
        mount = self.mount()
        program = self.program(mount.path)
        # After the last close, nobody hears of a failed write-back.
        program(DIRTY_MAPPING.format(size=4096))
        self.cluster.ok("rm", "-skipTrash", f"{self.root}/file")
        program.process.kill()
        program.process.wait()
        self.one_line(self.cluster.run("umount", str(mount.path), code=EXIT_FAILURE), "writes were lost", "file")


class Stop(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1, "chunkserver_socket_dir": "none"}
    SIZE = 700 * KIB  # takes six seconds on the slow link, which is longer than the timeout
    TIMEOUT = "stop_timeout=5s"

    def slow_down_the_link(self):
        if os.readlink("/proc/thread-self/ns/net") == os.readlink(f"/proc/{os.getppid()}/ns/net"):
            self.skipTest("unshare: no network namespace")
        if not shutil.which("ip") or not shutil.which("tc"):
            self.skipTest("not installed: ip, tc (iproute2, util-linux)")
        self.command(*"ip link set lo mtu 1500".split())
        self.command(*"tc qdisc add dev lo root tbf rate 1mbit burst 16k limit 32k".split())
        self.addCleanup(self.command, "tc", "qdisc", "del", "dev", "lo", "root")

    def mount_with_buffered_writes(self):
        mount = self.mount_point()
        process = self.enterContext(background(
            self.cluster.start("mount", "--foreground", "-o", self.TIMEOUT, "--root", self.root, str(mount.path))))
        eventually(lambda: device_of(mount.path), "it is mounted")
        self.program(mount.path)(f"os.write(os.open('file', os.O_CREAT | os.O_WRONLY), b'\\1' * {self.SIZE})")
        return process

    def assert_stored(self):
        self.assertEqual(self.cluster.ok("stat", "%b", f"{self.root}/file").out, f"{self.SIZE}\n")
        self.assertEqual([chunk["length"] for chunk in self.cluster.chunks(f"{self.root}/file")], [self.SIZE])

    def test_a_stop_waits_while_data_moves(self):
        process = self.mount_with_buffered_writes()
        self.slow_down_the_link()
        process.terminate()
        _, log = process.communicate(timeout=120)
        self.assertEqual(process.returncode, 0, log)
        self.assert_stored()

    def test_umount_waits_while_data_moves(self):
        mount = self.mount("-o", self.TIMEOUT)
        program = self.program(mount.path)
        program(DIRTY_MAPPING.format(size=self.SIZE))
        self.slow_down_the_link()
        program.process.kill()
        program.process.wait()
        mount.umount()
        self.assert_stored()

    def test_a_stop_gives_up_when_only_the_master_answers(self):
        process = self.mount_with_buffered_writes()
        server = self.cluster.pid("chunkserver-1")
        freeze(server)
        self.addCleanup(os.kill, server, signal.SIGCONT)
        process.terminate()
        _, log = process.communicate(timeout=60)
        self.assertEqual((process.returncode, b"writes were lost" in log), (EXIT_FAILURE, True), log)


if __name__ == "__main__":
    main()
