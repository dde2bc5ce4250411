"""A chunkserver takes each error and short count of a file operation for what its manual page says."""

import contextlib
import os
import resource
import socket
import time

from disks_test import Preloaded
from harness import EXIT_OK, MIB, ClusterTest, eventually, main


class Errno(ClusterTest):
    cluster_class = Preloaded
    each = True
    chunkservers = 1
    settings = {"master_heartbeat": "200ms", "chunkserver_reserve": "0B"}

    def setUp(self) -> None:
        super().setUp()
        [self.server] = self.cluster.report()["servers"]
        self.name = self.cluster.server_name(self.server["id"])
        self.data = self.cluster.data_dir(self.name)
        self.content = os.urandom(MIB + 100_000)
        self.assertEqual(self.put("/f").code, EXIT_OK)

    def put(self, path: str):
        return self.cluster.run("put", "--replication=1", "--chunk-size=1M", "-", path, stdin=self.content)

    def disks(self) -> list[tuple[str, str]]:
        listed = self.cluster.ok("disk", "ls", self.server["id"], "--json").json["disks"]
        return [(disk["state"], disk["reason"] or "") for disk in listed]

    def rules(self, *lines: str) -> None:
        self.cluster.rules(*lines)
        time.sleep(0.1)  # the fail points look at their rules every 50 ms

    def restart(self) -> None:
        self.cluster.kill(self.name)
        self.cluster.ok("dev", "up")

    def scrub(self) -> None:
        def status():
            return self.cluster.ok("scrub", "status", "--json").json["servers"][0]
        self.cluster.ok("scrub", "now")
        eventually(lambda: status()["last_ended"] and "reading" not in status()["state"], "everything was read")
        self.assertEqual(status()["corrupt"], 0)

    def assert_healthy(self) -> None:
        self.assertEqual(self.cluster.ok("cat", "/f").raw, self.content)
        self.assertNotRegex(self.cluster.log(self.name), "is corrupt|given up|has failed|not served")

    def test_idle_connections_use_up_the_descriptors(self) -> None:
        self.cluster.ok("disk", "add", self.server["id"], f"{self.scratch}/second")
        resource.prlimit(self.cluster.pid(self.name), resource.RLIMIT_NOFILE, (100, 100))
        # The server may keep descriptors back from connections, so its check of the disks is made to meet the limit.
        self.rules("open */trial emfile")
        port = int(self.server["address"].rsplit(":", 1)[1])
        with contextlib.ExitStack() as idle:
            for _ in range(110):
                idle.enter_context(socket.create_connection(("127.0.0.1", port), timeout=60))
            eventually(lambda: "Too many open files" in self.cluster.log(self.name) and
                       "is not checked this time" in self.cluster.log(self.name), "the disks are checked")
        self.assertEqual(self.disks(), [("serving", "")] * 2)
        self.assert_healthy()

    def test_writes_leave_the_loop_after_one_has_blocked(self) -> None:
        pid = self.cluster.pid(self.name)

        def written_by_the_loop() -> int:
            with open(f"/proc/{pid}/task/{pid}/io") as counters:
                return int(dict(line.split(":") for line in counters)["wchar"])
        self.content = os.urandom(50_000)
        self.rules("write */puts/* delay:150")
        self.assertEqual(self.put("/first").code, EXIT_OK)
        before = written_by_the_loop()
        for number in range(6):
            self.assertEqual(self.put(f"/{number}").code, EXIT_OK)
        self.assertLess(written_by_the_loop() - before, 4 * len(self.content))

    def test_a_start_without_resources_is_refused(self) -> None:
        self.cluster.kill(self.name)
        for rule, cause in (("open */replicas/*.meta emfile", "Too many open files"),
                            ("read */replicas/*.meta enomem", "Cannot allocate memory")):
            self.rules(rule)
            self.assertNotEqual(self.cluster.run("dev", "up").code, EXIT_OK)
            self.assertIn(cause, self.cluster.log(self.name))
        self.rules()
        self.cluster.ok("dev", "up")
        self.assert_healthy()

    def test_open_replicas_leave_descriptors_for_others(self) -> None:
        self.content = os.urandom(30 * MIB)
        self.assertEqual(self.put("/many").code, EXIT_OK)
        self.cluster.kill(self.name)
        self.cluster.ok("dev", "up", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64)))
        self.assertEqual(self.cluster.ok("cat", "/many").raw, self.content)
        self.scrub()
        self.assertNotIn("Too many open files", self.cluster.log(self.name))

    def test_short_counts_and_interruptions(self) -> None:
        self.rules(f"any {self.data}/* eintr p=0.2", f"write {self.data}/* short p=0.5",
                   f"read {self.data}/* short p=0.5", f"read {self.data}/* zero")
        self.assertEqual(self.put("/g").code, EXIT_OK)
        self.restart()
        self.scrub()
        self.rules(f"read {self.data}/* zero")
        self.assertEqual(self.cluster.ok("cat", "/g").raw, self.content)
        self.assert_healthy()

    def test_no_free_inodes(self) -> None:
        self.rules(f"statfs {self.data} noinodes")
        self.assertEqual(self.disks(), [("full", "the file system has no free inodes")])
        eventually(lambda: "no free inodes" in self.cluster.ok("admin", "report").out, "the report names the cause")
        self.assertIn("no free inodes", self.put("/g").err)
        self.assertIn("no free inodes", self.cluster.log(self.name))
        self.assert_healthy()
        self.rules()
        eventually(lambda: self.put("/h").code == EXIT_OK, "it takes replicas again")
        self.assertEqual(self.disks(), [("serving", "")])

    def test_a_quota_is_exceeded(self) -> None:
        self.rules(f"write {self.data}/replicas/* edquot")
        self.assertIn("quota", self.put("/g").err)
        self.assertEqual(self.disks(), [("full", "the file system's disk quota is exceeded")])
        self.assert_healthy()

    def test_a_read_only_file_system_serves_what_it_has(self) -> None:
        self.restart()
        # The first open of the replica is the one for writing.
        self.rules(f"statfs {self.data} erofs", f"persist {self.data}/* erofs", "open */replicas/*.data erofs count=1")
        self.assertEqual(self.disks(), [("read-only", "the file system is read-only")])
        self.assert_healthy()
        self.assertNotIn("is not scrubbed", self.cluster.log(self.name))
        self.rules()
        eventually(lambda: self.cluster.run("appendToFile", "-", "/f", stdin=b"more").code == EXIT_OK, "it is writable")
        self.content += b"more"
        self.assert_healthy()


if __name__ == "__main__":
    main()
