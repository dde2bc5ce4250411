"""Disks that fail: what is acknowledged stays, what failed is named, and a crash at any write loses nothing.

The faults come from libpicket-failpoints.so (failpoints/), preloaded into the servers of a cluster.
"""

import itertools
import os
import select
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import (EXIT_CORRUPT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_OK, EXIT_UNAVAILABLE, KIB, MIB, Cluster, ClusterTest, background,
                     end_of, eventually, main)
from side_by_side import side_by_side

LIBRARY = os.environ["PICKET_FAILPOINTS_LIBRARY"]
LOOK_SECONDS = 0.06  # the library looks at its rules every 50 ms at most


class Rules(unittest.TestCase):
    """One small process."""

    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory(prefix="picket-failpoints-"))

    def run_with(self, rules, program):
        with open(f"{self.dir}/rules", "w") as file:
            file.write(rules)
        env = dict(os.environ, LD_PRELOAD=LIBRARY, PICKET_FAILPOINTS=f"{self.dir}/rules")
        prelude = """
import errno, os, sys, time
def tries(n, call):
    out = []
    for _ in range(n):
        try: call(); out.append("ok")
        except OSError as e: out.append(errno.errorcode[e.errno])
    print(*out, flush=True)
f = os.open("f", os.O_RDWR | os.O_CREAT, 0o600)
"""
        done = subprocess.run([sys.executable, "-I", "-S", "-c", prelude + program], cwd=self.dir, env=env,
                              capture_output=True, text=True, timeout=60)
        self.complaints = done.stderr
        return done

    def hits(self):
        with open(f"{self.dir}/rules.hits") as file:
            return [line.split() for line in file if not line.startswith("error")]

    def test_failures_by_operation(self):
        out = self.run_with("""
            write    */f     eio            # comments and blanks do not matter
            fsync    */f     enospc
            open     */other eio
            rename   */to    eio
            fallocate */f    enospc
            unlink   */f     eio
        """, """
tries(1, lambda: os.write(f, b"x"))
tries(1, lambda: os.pwrite(f, b"x", 5))
tries(1, lambda: os.pwritev(f, [b"x", b"y"], 0))
tries(1, lambda: os.ftruncate(f, 9))
tries(1, lambda: os.fsync(f))
tries(1, lambda: os.fdatasync(f))
tries(1, lambda: os.open("other", os.O_RDONLY))
tries(1, lambda: os.rename("f", "to"))
tries(1, lambda: os.posix_fallocate(f, 0, 4096))
tries(1, lambda: os.rename("f", "elsewhere"))
os.rename("elsewhere", "f")
tries(1, lambda: os.unlink("f"))
print(os.fstat(f).st_size)
""")
        self.assertEqual(out.stdout.split(), "EIO EIO EIO EIO ENOSPC ENOSPC EIO EIO ENOSPC ok EIO 0".split(), out)
        self.assertEqual(len(self.hits()), 10)

    def test_after_and_count(self):
        out = self.run_with("fsync */f eio after=2 count=3", "tries(7, lambda: os.fsync(f))")
        self.assertEqual(out.stdout.split(), ["ok"] * 2 + ["EIO"] * 3 + ["ok"] * 2)
        program, line, number, op, action, path = self.hits()[0][2:]
        self.assertEqual((line, number, op, action, path), ("1", "3", "fsync", "eio", f"{self.dir}/f"))

    def test_share_follows_from_the_seed(self):
        outs = [self.run_with(f"seed {seed}\nfsync */f eio p=0.5", "tries(200, lambda: os.fsync(f))").stdout
                for seed in (1, 1, 2)]
        self.assertEqual(outs[0], outs[1])
        self.assertNotEqual(outs[0], outs[2])
        self.assertTrue(60 < outs[0].split().count("EIO") < 140, outs[0])

    def test_reads_and_delay(self):
        out = self.run_with("read */f delay:80 count=1\nread */f eio", """
start = time.monotonic()
tries(1, lambda: os.pread(f, 10, 0))
print(time.monotonic() - start >= 0.08)
""")
        self.assertEqual(out.stdout.split(), ["EIO", "True"])

    def test_torn_write_leaves_a_prefix(self):
        out = self.run_with("write */f torn", 'os.pwrite(f, b"a" * 5000, 100)')
        self.assertEqual(out.returncode, -signal.SIGKILL)
        self.assertLess(os.stat(f"{self.dir}/f").st_size, 5100)

    def test_kill_at_the_nth_persist_point(self):
        program = """
for i in range(3):
    os.pwrite(f, bytes([i]), i); os.read(f, 1); os.fsync(f)
"""
        for calls in range(6):
            out = self.run_with(f"persist */f kill after={calls}", program)
            self.assertEqual(out.returncode, -signal.SIGKILL)
            self.assertEqual(os.stat(f"{self.dir}/f").st_size, (calls + 1) // 2)
        self.assertEqual(self.run_with("persist */f kill after=6", program).returncode, 0)

    def test_rules_are_read_again_and_equal_ones_keep_their_counts(self):
        out = self.run_with("fsync */f eio count=2", f"""
tries(1, lambda: os.fsync(f))
for text in ("write */g eio\\nfsync */f eio count=2", ""):
    with open("rules.new", "w") as new: new.write(text)
    os.rename("rules.new", "rules")
    time.sleep({LOOK_SECONDS})
    tries(2, lambda: os.fsync(f))
""")
        self.assertEqual(out.stdout.split(), ["EIO", "EIO", "ok", "ok", "ok"])

    def test_a_line_that_is_no_rule_is_reported(self):
        out = self.run_with("wrte */f eio\nfsync */f eio p=2\nfsync */f eio", "tries(1, lambda: os.fsync(f))")
        self.assertEqual(out.stdout, "EIO\n")
        self.assertIn("rules:1: unknown op", self.complaints)
        self.assertIn("rules:2: not p=PROB", self.complaints)

    def test_threads(self):
        out = self.run_with("write */f eio p=0.5 count=1000", """
import threading
def work():
    for _ in range(2000):
        try: os.pwrite(f, b"x", 0)
        except OSError: failed.append(1)
failed = []
threads = [threading.Thread(target=work) for _ in range(4)]
for t in threads: t.start()
for t in threads: t.join()
print(len(failed))
""")
        self.assertEqual(out.stdout, "1000\n")


class FailingCluster(Cluster):
    """Its servers look at the rules in `rules_path`."""

    @property
    def rules_path(self):
        return f"{self.home}/failpoints"

    @property
    def environment(self):
        return dict(super().environment, LD_PRELOAD=LIBRARY, PICKET_FAILPOINTS=self.rules_path)

    def fail(self, *rules):
        """These rules, and no other, from the return on."""
        with open(f"{self.rules_path}.new", "w") as file:
            file.write("\n".join(rules))
        os.rename(f"{self.rules_path}.new", self.rules_path)
        time.sleep(LOOK_SECONDS)  # the library's promise, not a condition that could be asked for

    def hits(self):
        try:
            with open(f"{self.rules_path}.hits") as file:
                return file.read().splitlines()
        except FileNotFoundError:
            return []

    def counted(self, path):
        """The servers whose replica counts, for each chunk."""
        chunks = self.chunks(path)
        addresses = {server["id"]: server["address"] for server in self.report()["servers"]}
        names = {process["address"]: name for name, process in self.processes().items()}
        return [{names[addresses[r["server"]]] for r in chunk["replicas"] if r["counted"]} for chunk in chunks]


class FailingClusterTest(ClusterTest):
    each = True
    cluster_class = FailingCluster
    settings = {"master_lease": "1s", "master_heartbeat": "200ms",
                "master_write_probe_interval": "0s"}  # a probe would use up counted fail points

    def restart(self, name):
        self.cluster.kill(name)
        self.cluster.up()
        eventually(lambda: all(s["state"] == "live" for s in self.cluster.report()["servers"]), "all are back")


class Chunkserver(FailingClusterTest):
    VICTIM = "chunkserver-2"
    REPLICAS = "*/data/chunkserver-2/replicas/*"

    def put_with_two(self, path, size=4 * MIB + 5):
        """Succeeds, and the victim's replica does not count: not now, and not after its restart."""
        local = self.make_file("content", size)
        self.cluster.ok("put", local, path)
        self.assertTrue(self.cluster.hits(), "the fault was not met")
        self.assertEqual(self.cluster.counted(path), [{"chunkserver-1", "chunkserver-3"}])
        self.cluster.fail()
        self.same_content(local, path)
        return local

    def after_restart(self, path, local):
        self.restart(self.VICTIM)
        eventually(lambda: {"chunkserver-1", "chunkserver-3"} <= self.cluster.counted(path)[0], "two count")
        self.assertEqual(self.cluster.counted(path), [{"chunkserver-1", "chunkserver-3"}])
        self.same_content(local, path)

    def test_eio_on_write(self):
        self.cluster.fail(f"write {self.REPLICAS}.data eio")
        local = self.put_with_two("/f")
        self.assertIn("Input/output error", self.cluster.log(self.VICTIM))
        self.after_restart("/f", local)

    def test_a_sync_that_failed_once_is_never_taken_for_one_that_succeeded(self):
        # The kernel forgets what it could not write, and the next fsync succeeds (PostgreSQL's fsyncgate).
        self.cluster.fail(f"fsync {self.REPLICAS} eio after=2 count=1")
        local = self.put_with_two("/f")
        self.assertIn("given up", self.cluster.log(self.VICTIM))
        self.after_restart("/f", local)

    def test_a_long_stream_is_synced_before_its_seal(self):
        self.cluster.fail(f"fsync {self.REPLICAS}.data delay:1")
        self.cluster.ok("put", self.make_file("short", 5 * MIB), "/short")
        of_short = len(self.cluster.hits())
        local = self.make_file("long", 36 * MIB)
        self.cluster.ok("put", local, "/long")
        self.assertGreater(len(self.cluster.hits()), 2 * of_short)
        self.same_content(local, "/long")

    def test_full_disk_leaves_what_is_there(self):
        old = self.make_file("old", 5 * MIB)
        self.cluster.ok("put", old, "/old")
        self.cluster.fail(*(f"{op} {self.REPLICAS} enospc" for op in ("write", "fallocate")))
        local = self.make_file("content", 5 * MIB)
        self.cluster.ok("put", local, "/new")
        self.same_content(local, "/new")
        self.assertEqual(len(self.cluster.counted("/old")[0]), 3)
        self.same_content(old, "/old")
        self.cluster.fail()
        self.restart(self.VICTIM)
        eventually(lambda: len(self.cluster.counted("/old")[0]) == 3, "the old file has three replicas")
        # The one on the disk that was full is good: it alone serves.
        for other in ("chunkserver-1", "chunkserver-3"):
            self.cluster.kill(other)
        self.same_content(old, "/old")

    def test_a_start_that_cannot_even_overwrite_condemns_nothing(self):
        # As on a full disk that copies on write.
        local = self.make_file("content", 5 * MIB)
        self.cluster.ok("put", "--no-sync", local, "/f")
        self.cluster.fail("write */replicas/*.data enospc")
        for counted in (0, 3):
            for name in self.cluster.processes():
                self.cluster.kill(name)
            self.cluster.up()
            eventually(lambda: len(self.cluster.counted("/f")[0]) == counted, f"{counted} replicas count")
            self.assertTrue(self.cluster.hits(), "the fault was not met")
            self.cluster.fail()
        self.same_content(local, "/f")

    def test_slow_disk(self):
        self.cluster.fail(f"persist {self.REPLICAS} delay:30", f"read {self.REPLICAS} delay:30")
        local = self.make_file("content", 5 * MIB)
        self.cluster.ok("put", local, "/f")
        self.assertEqual(len(self.cluster.counted("/f")[0]), 3)
        self.same_content(local, "/f")

    def test_who_keeps_writers_waiting_is_known_to_the_master(self):
        self.cluster.fail(f"fsync */data/{self.VICTIM}/puts/* delay:500")  # of small files the master creates no replica
        address = self.cluster.processes()[self.VICTIM]["address"]

        def avoided():
            self.cluster.ok("put", "-f", "-", "/f", stdin=b"small")
            return "new chunks avoid it" in self.cluster.ok("explain", address).out

        eventually(avoided, "it is known to be slow")

    def test_eio_on_read_is_read_elsewhere(self):
        local = self.make_file("content", 5 * MIB)
        self.cluster.ok("put", local, "/f")
        self.cluster.fail(f"read {self.REPLICAS}.data eio", "read */data/chunkserver-1/replicas/*.data eio")
        self.same_content(local, "/f")
        self.cluster.fail("read */replicas/*.data eio")
        result = self.cluster.run("cat", "/f", seconds=120)
        self.assertIn(result.code, (EXIT_FAILURE, EXIT_UNAVAILABLE, EXIT_CORRUPT), repr(result))
        self.one_line(result, "picket cat: /f")


class EveryChunkserver(FailingClusterTest):
    """The client tries for 90 s."""

    def test_eio_everywhere_is_an_error_that_names_it(self):
        local = self.make_file("content", 5 * MIB)  # a stream
        self.cluster.fail("write */replicas/*.data eio", "write */puts/* eio")
        result = self.cluster.run("put", local, "/f")
        self.assertNotEqual(result.code, EXIT_OK)
        self.one_line(result, "picket put: /f", "IO_ERROR", "Input/output error")
        self.cluster.fail()
        self.cluster.ok("put", local, "/g")
        self.same_content(local, "/g")


class CrashPoints(FailingClusterTest):
    """A server dies at each write, sync, rename and removal of a put in turn."""

    SIZE = 4 * MIB + 70 * KIB

    def sweep(self, pattern, victims):
        local = self.make_file("content", self.SIZE)
        kept = []
        for point in itertools.count():
            victim = victims[point % len(victims)]
            victim_end = self.enterContext(end_of(self.cluster.pid(victim)))
            self.cluster.fail(f"persist */data/{victim}/{pattern} kill after={point}")
            path = f"/f{point}"
            with background(self.cluster.start("put", local, path)) as put, end_of(put.pid) as put_end:
                self.assertTrue(select.select([put_end, victim_end], [], [], 60)[0], "put or victim ends")
                self.cluster.fail()  # first, or background work could reach the point after the check
                died = self.cluster.processes()[victim]["state"] != "running"
                if died:
                    self.cluster.up()
                _, err = put.communicate(timeout=90)
            with self.subTest(point=point, victim=victim):
                # Two servers are enough, and a master that is restarted goes on.
                self.assertEqual(put.returncode, EXIT_OK, err.decode())
                self.same_content(local, path)
                counted = self.cluster.counted(path)
                self.assertGreaterEqual(len(counted[0]), 2, counted)
            kept.append(path)
            if not died and point % len(victims) == len(victims) - 1:
                break
        self.assertGreater(len(kept), len(victims), "the put had persist points")
        for name in self.cluster.processes():
            self.cluster.kill(name)
        self.cluster.up()
        for path in kept:
            self.same_content(local, path)

    def test_chunkserver(self):
        self.sweep("*", ["chunkserver-1", "chunkserver-2", "chunkserver-3"])

    def test_master(self):
        self.sweep("meta/*", ["master"])


class Master(FailingClusterTest):
    META = "*/data/master/meta/*"

    def stops_changing(self, *rules, cause):
        local = self.make_file("content", MIB)
        self.cluster.ok("put", local, "/before")
        self.cluster.fail(*rules)
        in_doubt = self.enterContext(ThreadPoolExecutor()).submit(self.cluster.run, "mkdir", "/in-doubt")
        eventually(lambda: "read-only" in self.cluster.ok("admin", "report").out, "the commit has failed")
        # The disk is well again, but what it lost is not known: nothing but a restart helps.
        self.cluster.fail()
        self.one_line(self.cluster.run("mkdir", "/later", code=EXIT_UNAVAILABLE), "READ_ONLY", cause, "restart the master")
        self.same_content(local, "/before")
        self.assertIn("read-only", self.cluster.ok("admin", "report").out)
        waited = not in_doubt.done()
        self.restart("master")
        if in_doubt.result().code == EXIT_OK:
            self.assertTrue(waited, "it was acknowledged before the restart")
            self.cluster.ok("ls", "/in-doubt")
        else:  # a background commit met the error first
            self.one_line(in_doubt.result(), "READ_ONLY", cause)
            self.cluster.run("ls", "/in-doubt", code=EXIT_NOT_FOUND)
        self.cluster.run("ls", "/later", code=EXIT_NOT_FOUND)
        self.cluster.ok("mkdir", "/later")
        self.cluster.ok("put", local, "/after")
        self.same_content(local, "/before")
        self.same_content(local, "/after")

    def test_eio_on_write(self):
        self.stops_changing(f"write {self.META} eio", cause="Input/output error")

    def test_full_disk(self):
        local = self.make_file("content", MIB)
        self.cluster.ok("put", local, "/before")
        self.cluster.fail(f"write {self.META} enospc")
        for path in ("/lost", "/refused"):
            self.one_line(self.cluster.run("mkdir", path, code=EXIT_UNAVAILABLE), "READ_ONLY", "No space left on device",
                          "make room")
        self.same_content(local, "/before")
        self.assertIn("read-only", self.cluster.ok("admin", "report").out)
        # What had no room has not happened, and nothing but room is lacking.
        self.cluster.fail()
        eventually(lambda: self.cluster.run("mkdir", "/later").code == EXIT_OK, "it goes on by itself")
        self.cluster.run("ls", "/lost", code=EXIT_NOT_FOUND)
        self.cluster.ok("put", local, "/after")
        self.restart("master")
        self.same_content(local, "/before")
        self.same_content(local, "/after")

    def test_failing_sync(self):
        self.stops_changing(f"fsync {self.META} eio count=1", cause="Input/output error")


load_tests = side_by_side(EveryChunkserver)

if __name__ == "__main__":
    main()
