"""Files and directories that stay open on one mount while another mount works, or while a fault comes and goes."""

import os
import pathlib
import signal
import subprocess
import tempfile
import time

from harness import MIB, PICKET, background, eventually, freeze
from mount.mount_case import QUICK, MountTest, free_port, main, metrics
from own_mounts import device_of

PUBLISH = ("any(os.write(f := os.open('next', os.O_CREAT | os.O_WRONLY), b'%d' % (i % 10) * 99) and (os.close(f) or "
           "os.rename('next', 'latest') or os.path.exists('stop')) for i in range(100000))")


class OpenFiles(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1, "master_default_chunk_size": "1MiB"}

    def stored(self, name):
        return self.cluster.ok("cat", f"{self.root}/{name}").raw

    def test_an_open_log_reaches_the_store(self):
        mount = self.mount()
        self.program(mount.path)("os.write(os.open('log', os.O_CREAT | os.O_WRONLY | os.O_APPEND), b'line')")
        eventually(lambda: self.stored("log") == b"line", "another client sees the line")
        os.kill(mount.pid, signal.SIGKILL)
        self.cluster.ok("lease", "recover", "--wait", f"{self.root}/log")
        self.assertEqual(self.stored("log"), b"line")

    def test_fsync_stores_the_time(self):
        mount = self.mount()
        (mount / "db").write_bytes(b"old")
        os.utime(mount / "db", (1000, 1000))
        self.program(mount.path)("(f := os.open('db', os.O_RDWR)), os.write(f, b'new'), os.fsync(f)")
        self.assertEqual((self.mount() / "db").stat().st_mtime_ns, (mount / "db").stat().st_mtime_ns)
        self.assertGreater((mount / "db").stat().st_mtime, 1000)

    def test_a_direct_append_keeps_its_order(self):
        program = self.program(self.mount().path)
        program(f"(data := mmap.mmap(-1, {24 * MIB})).write(b''.join(bytes([i]) * {MIB} for i in range(24)))")
        program("(f := os.open('file', os.O_CREAT | os.O_RDWR | os.O_DIRECT | os.O_APPEND)), os.write(f, data)")
        program("os.close(f)")
        self.assertEqual(list(self.stored("file")[::MIB]), list(range(24)))

    def test_a_signal_does_not_make_a_program_repeat_a_change(self):
        mount = self.mount()
        calls = {"direct": "os.write(f, b'two')", "cached": "os.write(f, b'two')"}
        programs = {name: self.program(mount.path) for name in calls}
        for name, access in (("direct", "O_WRONLY"), ("cached", "O_RDWR")):
            programs[name](f"(f := os.open('{name}', os.O_CREAT | os.{access} | os.O_APPEND | os.O_DSYNC))")
            programs[name]("os.write(f, b'one')")
        server = self.cluster.pid("chunkserver-1")
        freeze(server)
        try:
            for name, call in calls.items():
                programs[name]("signal.signal(signal.SIGHUP, lambda *_: None)")
                programs[name].start(call)
            time.sleep(1)
            for name in calls:
                programs[name].process.send_signal(signal.SIGHUP)
            time.sleep(2.5)  # a call that may be interrupted ends after two seconds
        finally:
            os.kill(server, signal.SIGCONT)
        for name in calls:
            self.assertEqual(programs[name].outcome(), {"value": 3})
            programs[name]("os.close(f)")
            self.assertEqual(self.stored(name), b"onetwo")

    def test_a_process_that_waits_for_a_change_can_still_be_ended(self):
        port = free_port()
        program = self.program(self.mount("-o", f"metrics=127.0.0.1:{port}").path)
        program("(f := os.open('file', os.O_CREAT | os.O_WRONLY)), os.write(f, b'x'), os.fsync(f)")
        server = self.cluster.pid("chunkserver-1")
        freeze(server)
        try:
            program.start("os.write(f, b'x'), os.fsync(f)")
            eventually(lambda: metrics(port)["picket_mount_requests_in_flight"], "the call waits")
            program.process.terminate()
            self.assertEqual(program.process.wait(30), -signal.SIGTERM)
        finally:
            os.kill(server, signal.SIGCONT)

    def test_a_descriptor_sees_an_overwrite_elsewhere(self):
        first, second = self.mount(), self.mount()
        (first / "status").write_bytes(b"1" * 100)
        poller = self.program(second.path)
        self.assertEqual(poller("os.pread(f := os.open('status', 0), 100, 0)"), "1" * 100)
        with open(first / "status", "r+b") as file:
            file.write(b"2" * 100)
        eventually(lambda: poller("os.pread(f, 100, 0)") == "2" * 100, "the new bytes are read")

    def test_a_reader_gets_a_whole_version_while_another_mount_publishes(self):
        first, second = self.mount(), self.mount()
        (first / "latest").write_bytes(b"0" * 99)
        publisher = self.program(first.path)
        publisher.start(PUBLISH)
        versions = set()
        for _ in range(600):
            with open(second / "latest", "rb") as file:
                versions.add(os.fstat(file.fileno()).st_ino)
                content = file.read()
            self.assertEqual(content, content[:1] * 99)
            self.assertEqual((os.listxattr(second / "latest"), os.access(second / "latest", os.R_OK)), ([], True))
        (first / "stop").touch()
        self.assertEqual(publisher.outcome(), {"value": True})
        self.assertGreater(len(versions), 1)

    def test_a_mapping_outlives_a_deletion_elsewhere(self):
        first, second = self.mount(), self.mount()
        (first / "library").write_bytes(b"x" * (12 * MIB))
        job = self.program(second.path)
        job("(m := mmap.mmap(os.open('library', 0), 0, prot=mmap.PROT_READ)) is None")
        (first / "library").unlink()
        time.sleep(12)  # a file that no mount reports is gone after ten seconds
        self.assertEqual(job(f"m[{11 * MIB}]"), ord("x"))

    def test_a_walk_over_many_directories_spares_those_in_use(self):
        local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for number in range(2200):
            (local / str(number)).mkdir()
        self.cluster.ok("put", str(local), f"{self.root}/tree")
        mount = self.mount("-o", "max_nodes=1000")
        for name in ("work", "inner"):
            os.makedirs(mount / f"home/{name}")
        self.cover(str(mount / "home/inner"), "-t", "tmpfs", "none")
        program = self.program(mount / "home/work")
        self.command("find", mount / "tree", "-name", "none")
        self.assertEqual(program("os.getcwd()"), str(mount / "home/work"))
        self.assertIsNotNone(device_of(mount / "home/inner"))

    def test_a_descriptor_works_again_when_the_quota_has_room(self):
        program = self.program(self.mount().path)
        program("open('log', 'w').close(), os.write(f := os.open('hog', os.O_CREAT | os.O_RDWR), bytes(100))")
        program("os.close(f), (f := os.open('log', os.O_RDWR | os.O_APPEND))")
        self.cluster.ok("quota", "set", "--bytes", "10B", self.root)
        self.assertEqual(program.errno("os.write(f, bytes(100))"), "EDQUOT")
        self.cluster.ok("quota", "set", "--bytes", "1G", self.root)
        program("os.write(f, b'again'), os.fsync(f), os.close(f)")
        self.assertEqual(self.stored("log"), b"again")

    def test_an_orphan_of_a_job_that_lost_its_lock_is_fenced(self):
        old, new = self.mount("-o", "soft_limit=2s"), self.mount()
        job = self.program(old.path)
        go, outcome = pathlib.Path(self.scratch, "go"), pathlib.Path(self.scratch, "outcome")
        late = f"for i in $(seq 600); do test -e {go} && break; sleep .1; done; echo late >result; echo $? >{outcome}"
        job("fcntl.flock(f := os.open('lock', os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX), os.set_inheritable(f, True)")
        job(f"os.system({f'({late}) </dev/null >/dev/null 2>&1 &'!r})")
        with old.stopped():
            self.command("flock", new / "lock", "sh", "-c", f"echo new >{new / 'result'}")
        go.touch()
        self.assertNotEqual(eventually(lambda: outcome.exists() and outcome.read_text(), "the orphan writes"), "0\n")
        self.assertEqual(self.stored("result"), b"new\n")

    def test_without_a_cache_a_rename_elsewhere_shows_at_once(self):
        here, there = self.mount("-o", "cache_timeout=0s"), self.mount()
        for turn in range(5):
            (there / "current").mkdir()
            (there / "current/turn").write_text(str(turn))
            self.assertEqual((here / "current/turn").read_text(), str(turn))
            (there / "current").rename(there / f"old-{turn}")
            self.assertFalse((here / "current").exists())

    def test_a_mount_in_a_pid_namespace_fences_a_job_outside(self):
        old, new = self.mount_point(), self.mount()
        container = self.enterContext(background(subprocess.Popen(
            ["unshare", "--pid", "--fork", "--kill-child", PICKET, "mount", "--foreground", "--root", self.root,
             "-o", f"soft_limit=2s,log={old.log}", old.path], env=self.cluster.environment)))
        eventually(lambda: device_of(old.path) or container.poll() is not None, "it is mounted")
        old.adopt()
        job = self.program(old.path)
        job("fcntl.flock(os.open('lock', os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX)")
        with old.stopped():
            self.command("flock", new / "lock", "sh", "-c", f"echo new >{new / 'result'}")
        self.assertEqual(job.errno("open('result', 'w')"), "ESTALE")
        self.assertEqual(self.stored("result"), b"new\n")


if __name__ == "__main__":
    main()
