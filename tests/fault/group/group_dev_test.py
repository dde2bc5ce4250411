"""picket dev with a group of masters."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest

from group.group_case import ETCD, GroupCluster, require_etcd
from harness import EXIT_CONFLICT, EXIT_FAILURE, EXIT_USAGE, PICKET, Cluster, background, main


def processes_in(directory: str) -> int:
    """How many processes have the directory on their command line."""
    count = 0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                count += directory.encode() in file.read()
        except OSError:
            pass
    return count


class Dev(unittest.TestCase):
    def setUp(self) -> None:
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")) + "/cluster"
        self.cluster = GroupCluster(directory, 1, master_default_replication=1)
        self.single = Cluster(directory, 1, master_default_replication=1)
        self.addCleanup(self.cluster.destroy)

    def up_with(self, **variables: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([PICKET, "dev", "up", "--chunkservers=1", *self.cluster.settings], capture_output=True,
                              text=True, timeout=180, env={**self.cluster.environment, **variables})

    def test_a_running_single_master_becomes_a_group(self) -> None:
        self.single.up()
        self.single.ok("put", "-", "/kept", stdin=b"kept")
        self.assertIn("single master", self.single.ok("admin", "masters").out)
        self.assertIn("single master", self.single.run("admin", "failover", code=EXIT_FAILURE).err)
        # etcd refuses to start if a variable and a flag both set its name.
        done = self.up_with(ETCD_NAME="other")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual({name: facts["role"] for name, facts in self.cluster.processes().items()},
                         {"master": "master", "master-2": "master", "master-3": "master", "etcd-1": "etcd",
                          "chunkserver-1": "chunkserver"})
        self.assertEqual(self.cluster.ok("--master", self.cluster.status()["master"], "cat", "/kept").out, "kept")
        for flag in ("--masters=1", "--masters=2", "--etcd-members=3"):
            self.cluster.run("dev", "up", flag, code=EXIT_CONFLICT)

        # A member whose directory is lost joins again, even if it was the first.
        self.cluster.await_standbys()
        self.cluster.ok("dev", "down")
        shutil.rmtree(self.cluster.data_dir("master"))
        self.cluster.ok("dev", "up")
        self.assertEqual(self.cluster.ok("cat", "/kept").out, "kept")
        self.cluster.ok("dev", "down")
        self.cluster.ok("dev", "wipe")
        self.assertFalse(os.path.exists(self.cluster.directory))

    def test_up_continues_after_it_was_killed(self) -> None:
        moments = (b"etcd-1 starts", b"master: making", b"creating the", b"master starts", b"master-2: making")
        printed = b""
        for number, moment in enumerate(moments):
            with background(self.cluster.start("dev", "up", "--chunkservers=1", *self.cluster.settings)) as up:
                for line in up.stdout:
                    printed += line
                    # If the previous kill came late, this step is already done and is not repeated.
                    if any(step in line for step in moments[number:]):
                        up.send_signal(signal.SIGKILL)
            self.assertIn(moment, printed)
        self.cluster.up()
        self.cluster.ok("put", "-", "/f", stdin=b"x")
        self.assertEqual(processes_in(self.cluster.directory), len(self.cluster.processes()))
        self.cluster.ok("dev", "down")
        self.assertEqual(processes_in(self.cluster.directory), 0)

    def test_wrong_input_leaves_nothing_behind(self) -> None:
        for flags in (["--masters=0"], ["--masters=10"], ["--masters=three"], ["--etcd-members=3"],
                      ["--masters=3", "--etcd-members=2"], ["--masters=3", "--set=etcd.name=x"],
                      ["--masters=3", "--set=master.listen=127.0.0.1:1"]):
            self.assertEqual(len(self.cluster.run("dev", "up", *flags, code=EXIT_USAGE).err.splitlines()), 1)
        for variables, advice in (({"PICKET_ETCD_PROGRAM": "", "PATH": self.cluster.home}, "etcd-server"),
                                  ({"PICKET_ETCD_PROGRAM": os.path.dirname(ETCD)}, "PICKET_ETCD_PROGRAM")):
            done = self.up_with(**variables)
            self.assertEqual(done.returncode, EXIT_FAILURE)
            self.assertIn(advice, done.stderr)
        self.assertFalse(os.path.exists(self.cluster.directory))


if __name__ == "__main__":
    require_etcd()
    main()
