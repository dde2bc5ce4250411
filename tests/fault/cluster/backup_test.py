"""The master's disk is lost, damaged or full: what a backup brings back, and what is never served."""

import glob
import itertools
import os
import pathlib
import shutil
import signal
import subprocess

from harness import (EXIT_CONFLICT, EXIT_CORRUPT, EXIT_NOT_FOUND, EXIT_OK, EXIT_UNAVAILABLE, MASTER_PROGRAM,
                     MIB, ClusterTest, background, eventually, main)


EXIT_FENCED = 5


class MasterStorage(ClusterTest):
    each = True
    settings = {"master_heartbeat": "200ms", "master_lock_delay": "0s", "master_metadata_scrub_period": "1s"}

    def setUp(self):
        super().setUp()
        with open(f"/proc/{self.cluster.pid('master')}/cmdline", "rb") as file:
            self.command = file.read().split(b"\0")[:-1]
        self.directory = self.cluster.data_dir("master")

    def start(self):
        """The master, by its own command line: `dev up` would wait for a cluster that serves."""
        log = open(f"{self.scratch}/master.log", "ab")
        self.addCleanup(log.close)
        self.master = self.enterContext(
            background(subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)))

    def stop(self):
        self.master.kill()
        self.master.wait()

    def restore(self, source, directory, secret):
        return subprocess.run([MASTER_PROGRAM, "restore", "--from", source, "--dir", directory, "--secret", secret],
                              capture_output=True, text=True)

    def write(self, path):
        local = self.make_file("local" + path.replace("/", "_"), MIB)
        self.cluster.ok("put", local, path)
        return local

    def state(self):
        report = self.cluster.run("admin", "report", "--json")
        return report.json["state"] if report.code == EXIT_OK else report.err

    def serves(self):
        report = self.cluster.run("admin", "report", "--json")
        return report.code == EXIT_OK and report.json["state"].startswith("serving") and sum(
            s["state"] == "live" for s in report.json["servers"]) == 3

    def lock(self):
        """The sequencer of a lock that is held, and released when that has been told."""
        return self.cluster.ok("lock", "/lock", "--", "sh", "-c", "echo $PICKET_SEQUENCER").out.strip()

    def test_a_lost_disk_is_restored_and_what_came_later_is_named(self):
        kept = self.write("/kept")
        self.lock()
        backup = f"{self.scratch}/backup"
        made = self.cluster.ok("admin", "backup", backup, "--json").json
        self.assertEqual(made["cluster"], self.cluster.report()["cluster_id"])
        again = self.cluster.run("admin", "backup", backup, code=EXIT_CONFLICT)
        self.one_line(again, "ALREADY_EXISTS", "--force")
        self.cluster.ok("admin", "backup", backup, "--force")
        self.write("/later")
        late = self.lock()
        self.cluster.await_heartbeats()

        self.cluster.kill("master")
        shutil.rmtree(self.directory)
        secret = f"{self.cluster.data_dir('chunkserver-2')}/cluster-secret.toml"
        refused = self.restore(f"{self.scratch}/none", self.directory, secret)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("NOT_FOUND", refused.stderr)
        restored = self.restore(backup, self.directory, secret)
        self.assertEqual(restored.returncode, 0, restored.stderr)
        self.assertIn(made["cluster"], restored.stdout)

        # The rules of an older copy of the metadata (adopt_test.py).
        self.start()
        eventually(lambda: "HISTORY_LOST" in self.state(), "the loss is noticed")
        self.assertNotEqual(self.cluster.run("mkdir", "/new").code, EXIT_OK)
        eventually(lambda: sum("seen epoch" in r["action"] for r in self.cluster.ok(
            "admin", "adopt", "--dry-run", "--json").json["replicas"]) == 3, "every chunkserver's mark is listed")
        self.cluster.ok("admin", "adopt")
        self.stop()
        self.start()
        eventually(self.serves, "it serves again")

        self.same_content(kept, "/kept")
        self.cluster.run("ls", "/later", code=EXIT_NOT_FOUND)
        # Its bytes are there, and nothing that they belong to.
        eventually(lambda: len(self.cluster.ok("admin", "adopt", "--dry-run", "--json").json["replicas"]) == 3,
                   "the three replicas that came later are named")
        self.cluster.ok("admin", "safemode", "enter")
        self.one_line(self.cluster.run("admin", "discard", code=EXIT_UNAVAILABLE), "SAFE_MODE", "safemode force-exit")
        self.cluster.ok("admin", "safemode", "force-exit")
        self.cluster.ok("admin", "discard")
        eventually(lambda: not self.cluster.ok("admin", "discard", "--dry-run", "--json").json["replicas"],
                   "it is discarded")
        self.lock()
        self.assertEqual(self.cluster.run("sequencer", "check", late).code, EXIT_FENCED)
        self.write("/again")
        self.same_content(kept, "/kept")

    def begin_restore(self, rule):
        """A restore from the scratch backup to the master's directory, under a fail point."""
        pathlib.Path(self.scratch, "rules").write_text(rule + "\n")
        environment = {**os.environ, "LD_PRELOAD": os.environ["PICKET_FAILPOINTS_LIBRARY"],
                       "PICKET_FAILPOINTS": f"{self.scratch}/rules", "ASAN_OPTIONS": "verify_asan_link_order=0"}
        return subprocess.Popen([MASTER_PROGRAM, "restore", "--from", self.backup, "--dir", self.directory,
                                 "--secret", self.secret], env=environment, stdout=subprocess.DEVNULL)

    def lose_the_disk(self):
        self.backup = f"{self.scratch}/backup-{self._testMethodName}"
        self.secret = f"{self.cluster.data_dir('chunkserver-2')}/cluster-secret.toml"
        self.cluster.ok("admin", "backup", self.backup)
        self.cluster.kill("master")
        shutil.rmtree(self.directory)

    def test_a_restore_that_is_killed_at_any_step_is_repeated(self):
        kept = self.write("/kept")
        self.lose_the_disk()
        partial = 0
        for step in itertools.count():
            code = self.begin_restore(f"persist {self.directory}* kill after={step}").wait(timeout=180)
            if os.path.exists(f"{self.directory}/picket.toml"):
                break
            self.assertEqual(code, -signal.SIGKILL)
            partial += os.path.exists(f"{self.directory}/meta")
            self.start()
            self.assertNotEqual(self.master.wait(timeout=60), EXIT_OK, step)
            again = self.restore(self.backup, self.directory, self.secret)
            self.assertEqual(again.returncode, EXIT_OK, f"step {step}: {again.stderr}")
            shutil.rmtree(self.directory)
        self.assertGreater(partial, 2)

        shutil.rmtree(self.directory)
        self.assertEqual(self.begin_restore("fsync */meta/*.ldb kill").wait(timeout=180), -signal.SIGKILL)
        self.assertEqual(self.restore(self.backup, self.directory, self.secret).returncode, EXIT_OK)
        self.start()
        eventually(self.serves, "it serves")
        self.same_content(kept, "/kept")

    def test_a_running_restore_is_not_taken_for_a_killed_one(self):
        self.lose_the_disk()
        with background(self.begin_restore("fsync */meta/*.ldb delay:60000")):
            eventually(lambda: glob.glob(f"{self.directory}/meta/*.ldb"), "the restore has begun")
            self.assertIn("another process", self.restore(self.backup, self.directory, self.secret).stderr)
        pathlib.Path(self.directory, "notes").write_text("mine")
        self.assertIn("holds notes", self.restore(self.backup, self.directory, self.secret).stderr)

    def test_damaged_metadata_is_not_served(self):
        self.write("/f")
        self.cluster.kill("master")
        self.start()  # LevelDB moves its log into a table
        eventually(self.serves, "it serves")
        table = max(glob.glob(f"{self.directory}/meta/*.ldb"), key=os.path.getsize)
        with open(table, "r+b") as file:
            file.seek(os.path.getsize(table) // 2)
            byte = file.read(1)[0]
            file.seek(-1, os.SEEK_CUR)
            file.write(bytes([byte ^ 4]))
        eventually(lambda: "not as it was written" in self.state(), "the damage is found")
        self.one_line(self.cluster.run("ls", "/", code=EXIT_CORRUPT), "CORRUPT", "picket-master restore")
        self.stop()
        self.start()
        self.assertNotEqual(self.master.wait(timeout=60), 0)
        with open(f"{self.scratch}/master.log") as log:
            self.assertIn("cannot start: CORRUPT", log.read())


if __name__ == "__main__":
    main()
