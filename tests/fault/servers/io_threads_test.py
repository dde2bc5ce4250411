"""Real processes with I/O threads, with TLS and without: forced on for every step, or started by the load."""

import contextlib
import os
import pathlib
import signal
import subprocess
import urllib.request

from harness import (CHUNKSERVER_PROGRAM, EXIT_USAGE, MIB, PICKET, Cluster, ClusterTest, background, eventually, freeze,
                     main)
from lone_server import SHIM

FILES = 6


class ThreadedCluster(Cluster):
    client_threads = "4"

    @property
    def environment(self):
        return {**super().environment, "PICKET_FORCE_IO_THREADS": "1", "PICKET_IO_THREADS": self.client_threads}


class SecureThreadedCluster(ThreadedCluster):
    def __init__(self, *args, **settings):
        super().__init__(*args, **settings)
        self.settings.append("--secure")


class BusyCluster(Cluster):
    """Nothing is forced. Each process seems to use a whole core, so the machine's own load decides nothing."""

    @property
    def environment(self):
        return {**super().environment, "PICKET_FORCE_IO_THREADS": "", "PICKET_IO_THREADS": "0",
                "LD_PRELOAD": str(SHIM), "OS_SHIM_BUSY": "1"}


class SecureBusyCluster(BusyCluster):
    def __init__(self, *args, **settings):
        super().__init__(*args, **settings)
        self.settings.append("--secure")


def io_threads(pid):
    return sum((task / "comm").read_text() == "picket-io\n" for task in pathlib.Path(f"/proc/{pid}/task").iterdir())


class ThreadsTest(ClusterTest):
    settings = {"chunkserver_io_threads": 4, "master_heartbeat": "200ms", "master_safemode_extension": "0s"}

    def chunkserver_names(self):
        return [name for name, process in self.cluster.processes().items() if process["role"] == "chunkserver"]

    def round_trip(self):
        """Several files of several chunks go in and come back, all at once through one client."""
        source, copy = (pathlib.Path(self.scratch, name) for name in ("source", "copy"))
        source.mkdir()
        for i in range(FILES):
            (source / str(i)).write_bytes(os.urandom(5 * MIB + 70_001 * i))
        self.cluster.ok("put", "-t", str(FILES), "--chunk-size=2M", str(source), "/tree")
        self.cluster.ok("get", "-t", str(FILES), "/tree", str(copy))
        self.assertEqual(subprocess.run(["diff", "-r", source, copy]).returncode, 0)
        for name in self.chunkserver_names():
            self.assertIn(io_threads(self.cluster.pid(name)), range(1, 5))


class Plaintext(ThreadsTest):
    cluster_class = ThreadedCluster

    def test_concurrent_streams_are_served_by_the_threads(self):
        self.round_trip()
        address = self.cluster.processes()[self.chunkserver_names()[0]]["http"]
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/metrics") as page:
            figures = dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines() if line[:1] != "#")
        self.assertGreater(float(figures["picket_io_jobs_total"]), 0)
        self.assertGreater(float(figures["picket_loop_cpu_seconds_total"]), 0)

    def test_a_bad_number_of_threads_is_refused(self):
        for value in ("65", "-1", "many"):
            with self.subTest(value):
                self.cluster.client_threads = value
                self.addCleanup(setattr, self.cluster, "client_threads", ThreadedCluster.client_threads)
                self.one_line(self.cluster.run("ls", "/", code=EXIT_USAGE), "PICKET_IO_THREADS", "0 to 64")

    def test_an_unknown_way_of_forcing_the_threads_is_refused(self):
        server = [CHUNKSERVER_PROGRAM, "--check-config", f"--dir={self.scratch}", "--master=127.0.0.1:1"]
        for command in ([PICKET, "ls", "/"], server):
            with self.subTest(command[0]):
                done = subprocess.run(command, env={**self.cluster.environment, "PICKET_FORCE_IO_THREADS": "yes"},
                                      capture_output=True, text=True, timeout=60)
                self.assertEqual(done.returncode, EXIT_USAGE, done.stderr)
                self.assertIn("PICKET_FORCE_IO_THREADS is 'yes'; set it to 'large' or '1'", done.stderr)


class Encrypted(ThreadsTest):
    cluster_class = SecureThreadedCluster
    chunkservers = 4
    each = True

    def test_concurrent_streams_are_served_by_the_threads(self):
        self.round_trip()

    def test_a_write_survives_a_paused_and_then_killed_replica(self):
        local = self.make_file("f", 12 * MIB)
        content = pathlib.Path(local).read_bytes()
        with background(self.cluster.start("put", "-", "/f", stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(content[:4 * MIB])
            writer.stdin.flush()
            eventually(lambda: self.cluster.run("chunk", "show", "/f").code == 0, "the file exists")
            [chunk] = eventually(lambda: [c for c in self.cluster.chunks("/f") if c["primary"]], "it has a primary")
            victim = self.cluster.server_name(chunk["replicas"][-1]["server"])
            pid = self.cluster.pid(victim)
            with contextlib.ExitStack() as stack:
                stack.callback(os.kill, pid, signal.SIGKILL)
                freeze(pid)
                writer.stdin.write(content[4 * MIB:6 * MIB])
                writer.stdin.flush()
            _, errors = writer.communicate(content[6 * MIB:], timeout=120)
            self.assertEqual(writer.returncode, 0, errors)
        self.same_content(local, "/f")


class LoadTest(ClusterTest):
    cluster_class = BusyCluster
    chunkservers = 1
    settings = {**ThreadsTest.settings, "chunkserver_socket_dir": "none"}  # local readers cost the server too little

    def setUp(self):
        self.cluster.ok("put", "--replication=1", self.make_file("f", 32 * MIB), "/f")
        self.pid = self.cluster.pid("chunkserver-1")

    def threads_after_reading(self, readers):
        with contextlib.ExitStack() as stack:
            started = [stack.enter_context(background(self.cluster.start("cat", "/f", stdout=subprocess.DEVNULL)))
                       for _ in range(readers)]
            for reader in started:
                _, errors = reader.communicate(timeout=120)
                self.assertEqual(reader.returncode, 0, errors)
        return io_threads(self.pid)

    def check_that_only_concurrent_readers_start_threads(self):
        self.assertEqual(self.threads_after_reading(1), 0)
        eventually(lambda: self.threads_after_reading(4), "the chunkserver starts an I/O thread")


class TwoThreads(LoadTest):
    settings = {**LoadTest.settings, "chunkserver_io_threads": 2}

    def test_concurrent_readers_start_the_threads(self):
        self.check_that_only_concurrent_readers_start_threads()


class OneThread(LoadTest):
    settings = {**LoadTest.settings, "chunkserver_io_threads": 1}

    def test_plain_readers_do_not_start_it(self):
        for _ in range(5):
            self.assertEqual(self.threads_after_reading(4), 0)


class OneThreadEncrypted(LoadTest):
    cluster_class = SecureBusyCluster
    settings = OneThread.settings

    def test_concurrent_readers_start_it(self):
        self.check_that_only_concurrent_readers_start_threads()


if __name__ == "__main__":
    main()
