"""picket-torture with a few faults and a fixed seed: it passes, says so, and leaves nothing behind."""

import contextlib
import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest

from harness import eventually, main
from torture import programs
from torture.mounts import nodes

TOOL = os.environ["PICKET_SOURCE_DIR"] + "/tests/fault/torture/picket-torture"
FAULTS = "kill-chunkserver,pause-primary,kill-client,partition-from-master"


def processes_of(directory):
    """The pids of all processes that name the directory in their command line."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                if os.fsencode(directory) in file.read():
                    found.append(int(pid))
        except OSError:
            continue
    return found


class TortureCase(unittest.TestCase):
    def setUp(self):
        self.scratch = tempfile.mkdtemp(prefix="picket-torture-test-")
        self.addCleanup(shutil.rmtree, self.scratch, ignore_errors=True)
        self.directory = self.scratch + "/run"

    def command(self, *more):
        return [TOOL, "run", "--seed", "1", "--dir", self.directory, "--clients", "3",
                "--workloads", "sequential,records,contest", "--interfaces", "none", *more]

    def start_and_wait_for_faults(self):
        process = subprocess.Popen(self.command("--minutes", "5", "--faults", FAULTS + ",disk-full"), stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def injected():
            try:
                with open(self.directory + "/events.jsonl") as file:
                    return '"kind": "fault"' in file.read()
            except FileNotFoundError:
                return False
        eventually(injected, "a fault is injected")
        return process

    def nothing_left(self):
        eventually(lambda: not processes_of(self.directory), "all processes of the run are gone")
        with open("/proc/mounts") as mounts:
            self.assertNotIn(self.directory, mounts.read())
        eventually(lambda: self.directory not in self.loop_devices(), "its loop devices are gone")

    @staticmethod
    def loop_devices():
        """What is behind them, as one text."""
        text = ""
        for path in glob.glob("/sys/block/loop*/loop/backing_file"):
            with contextlib.suppress(OSError), open(path) as file:
                text += file.read()
        return text


class Smoke(TortureCase):
    def test_passes(self):
        done = subprocess.run(self.command("--minutes", "0.4", "--faults", FAULTS, "--json"), capture_output=True,
                              text=True, timeout=240)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        report = json.loads(done.stdout)
        self.assertEqual((report["verdict"], report["violations"]), ("passed", []))
        self.assertGreater(sum(outcomes.get("ok", 0) for outcomes in report["operations"].values()), 20)
        self.assertGreater(report["replicas"]["replicas"], 0)
        self.assertGreaterEqual(len(report["faults"]), 3)
        kept = set(os.listdir(self.directory))
        self.assertLessEqual({"run.json", "events.jsonl", "tokens.jsonl", "history", "logs", "report.json",
                              "report.html", "repro.txt"}, kept)
        self.assertNotIn("data", kept)
        self.nothing_left()
        again = subprocess.run([TOOL, "check", self.directory], capture_output=True, text=True)
        self.assertEqual(again.returncode, 0, again.stdout + again.stderr)
        self.assertIn("PASSED", again.stdout)
        shown = subprocess.run([TOOL, "report", self.directory], capture_output=True, text=True)
        self.assertEqual(shown.stdout, again.stdout)

    def test_each_fault_runs_although_the_time_is_over(self):
        done = subprocess.run(self.command("--minutes", "0.001", "--faults", "kill-chunkserver,pause-client",
                                           "--each-fault", "--json"), capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        report = json.loads(done.stdout)
        self.assertEqual({name: fault["injected"] for name, fault in report["faults"].items()},
                         {"kill-chunkserver": 1, "pause-client": 1})
        self.assertIn("--each-fault", report["repro"])

    def test_gateways_that_die_and_stop_cost_the_writer_nothing(self):
        # On a busy machine, the few faults of a short run may all fall between two blocks. Every run must pass.
        for minutes in "0.2", "0.5", "1":
            shutil.rmtree(self.directory, ignore_errors=True)
            done = subprocess.run(self.command("--minutes", minutes, "--scenario", "gateways", "--clients", "1", "--json"),
                                  capture_output=True, text=True, timeout=240)
            self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
            hdfs = json.loads(done.stdout)["hdfs"]
            if hdfs["pipeline_recoveries"] > 0:
                break
        self.assertEqual(hdfs["gateways"], 3)
        self.assertIn('"s3_winners_checked"', done.stdout)
        self.assertGreater(hdfs["pipeline_recoveries"], 0)
        self.assertGreater(hdfs["longest_stall"]["seconds"], 0)
        self.nothing_left()
        # Had the last file been one byte shorter, the verdict would differ.
        with open(self.directory + "/history/hdfs/final.jsonl", "r+") as file:
            last = json.loads(file.read().splitlines()[-1])
            last["result"]["length"] -= 1
            file.write(json.dumps(last) + "\n")
        again = subprocess.run([TOOL, "check", self.directory], capture_output=True, text=True)
        self.assertEqual(again.returncode, 1, again.stdout + again.stderr)
        self.assertIn("[hdfs-", again.stdout)

    def test_mounts_that_die_and_stop_lose_no_update(self):
        if missing := nodes.missing(programs.find("picket-mount")):
            self.skipTest(f"FUSE is not available: {missing}")
        done = subprocess.run(self.command("--minutes", "0.2", "--scenario", "mounts", "--clients", "1", "--gateways", "0",
                                           "--mounts", "2", "--json"), capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        report = json.loads(done.stdout)
        self.assertGreater(report["mounts"]["operations"]["update"]["ok"], 2)
        self.assertGreater(report["mounts"]["operations"]["fill"]["ok"], 0)
        self.assertGreater(report["mounts"]["operations"]["replace"]["ok"], 2)
        self.assertGreater(report["mounts"]["operations"]["use_name"]["ok"], 2)
        self.assertGreater(report["mounts"]["operations"]["look"]["ok"], 1)
        self.assertGreater(report["mounts"]["operations"]["read_counter"]["ok"], 0)
        self.assertTrue(report["faults"])
        self.nothing_left()

    def test_interrupted(self):
        process = self.start_and_wait_for_faults()
        os.kill(process.pid, signal.SIGINT)
        self.assertEqual(process.wait(timeout=60), 130)
        self.nothing_left()
        with open(self.directory + "/report.json") as file:
            self.assertEqual(json.load(file)["verdict"], "interrupted")

    def test_killed(self):
        process = self.start_and_wait_for_faults()
        process.kill()
        process.wait()
        self.nothing_left()


if __name__ == "__main__":
    main()
