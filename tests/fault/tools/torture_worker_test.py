"""The workloads of picket-torture on a cluster without faults, but for workers that are killed: the checker finds
nothing. Then one thing is changed in what was written down, and it finds that."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time

import harness
from harness import eventually

from torture.checks import checker

WORKER = os.environ["PICKET_TORTURE_WORKER"]
WORKLOADS = ("sequential", "records", "overwrite", "contest", "namespace", "readers", "snapshots", "guarded")
SECONDS = 3


def successful_paths(lines, op):
    return [line["path"] for line in lines if (line["op"], line.get("outcome")) == (op, "ok")]


class Workload(harness.ClusterTest):
    settings = {"master_lease": "3s"}

    def setUp(self):
        super().setUp()
        self.run_dir = f"{self.scratch}/{self.id().rsplit('.', 1)[-1]}"
        os.makedirs(f"{self.run_dir}/history")
        with open(f"{self.cluster.directory}/client.toml") as file:
            self.master = file.read().split("'")[1]

    def worker(self, workload, number, root=None, history=None):
        process = subprocess.Popen(
            [WORKER, "--masters", self.master, "--workload", workload, "--id", str(number), "--seed", "11",
             "--history", f"{self.run_dir}/history/{history or f'w{number}'}.jsonl", "--root", root or f"/torture/{workload}"],
            env=self.cluster.environment)
        self.addCleanup(self.end, process)
        return process

    @staticmethod
    def end(process):
        if process.poll() is None:
            process.kill()
        process.wait()

    def stop(self, *processes):
        for process in processes:
            process.send_signal(signal.SIGTERM)
        for process in processes:
            self.assertEqual(process.wait(timeout=60), 0)

    def read_back(self):
        self.assertEqual(self.worker("final", 99, "/torture", "final").wait(timeout=120), 0)

    def lines(self, name):
        with open(f"{self.run_dir}/history/{name}.jsonl") as file:
            return [json.loads(line) for line in file if line.endswith("}\n")]

    def successes(self, name):
        with contextlib.suppress(FileNotFoundError):
            return sum(line.get("outcome") == "ok" for line in self.lines(name))
        return 0

    def clean(self):
        found = checker.check(self.run_dir)
        self.assertEqual(found["violations"], [])
        self.assertEqual(found["trees_undecided"], 0)
        return found

    def run_and_kill(self, *workloads, enough=lambda lines: True):
        """All for a while; the first one is killed, and goes on as the next incarnation.

        They are stopped only when `enough` accepts the lines of their histories.
        """
        workers = [self.worker(name, number) for number, name in enumerate(workloads, 1)]
        eventually(lambda: self.successes("w1") > 5, "the first worker is under way")
        workers[0].kill()
        workers[0].wait()
        before = self.successes("w1")
        workers[0] = self.worker(workloads[0], 1)
        until = time.monotonic() + SECONDS
        eventually(lambda: time.monotonic() > until and self.successes("w1") > before + 5, "it goes on")
        names = [f"w{number}" for number in range(1, len(workers) + 1)]
        # A worker handles SIGTERM by the time it creates its history.
        eventually(lambda: all(os.path.exists(f"{self.run_dir}/history/{name}.jsonl") for name in names),
                   "every worker has begun")
        eventually(lambda: enough([line for name in names for line in self.lines(name)]),
                   "the histories have what the test examines", seconds=120)
        self.stop(*workers)
        self.assertEqual(self.lines("w1")[-1]["op"], "end")
        self.assertEqual({line["incarnation"] for line in self.lines("w1")}, {1, 2})
        self.read_back()
        return self.clean()

    def tampered(self, change):
        """The invariants that are violated when `change` has been made to a copy of what was read back."""
        copy = f"{self.run_dir}.tampered"
        shutil.copytree(self.run_dir, copy)
        before, lines = self.lines("final"), self.lines("final")
        for line in lines:
            if line.get("outcome") == "ok":
                change(line["op"], line["path"], line["result"])
        self.assertNotEqual(before, lines, "there was nothing to tamper with")
        with open(f"{copy}/history/final.jsonl", "w") as file:
            file.writelines(json.dumps(line) + "\n" for line in lines)
        found = {v["invariant"] for v in checker.check(copy)["violations"]}
        shutil.rmtree(copy)
        return found


class EachWorkload(Workload):
    each = True

    def test_sequential(self):
        self.run_and_kill("sequential")
        acknowledged = [[line["worker"], line["incarnation"], line["n"]] for line in self.lines("w1")
                        if line.get("outcome") == "ok"]

        def lose_the_last_blocks(op, path, result):
            """Up to the last acknowledged write; the kill may have left another one after it."""
            while op == "read" and result["runs"]:
                if result["runs"].pop()[2:] in acknowledged:
                    break
        self.assertIn("acknowledged-lost", self.tampered(lose_the_last_blocks))

    def test_records(self):
        self.run_and_kill("records", "records")

        def lose_the_first(op, path, result):
            if op == "read_records":
                del result["records"][:1]
        self.assertEqual(self.tampered(lose_the_first), {"record-lost"})

    def test_snapshots(self):
        self.run_and_kill("snapshots", enough=lambda lines: successful_paths(lines, "read_snapshot"))
        self.assertIn(("read_snapshot", "ok"), [(line["op"], line.get("outcome")) for line in self.lines("w1")])

    def test_guarded(self):
        workers = [self.worker("guarded", number) for number in (1, 2)]
        eventually(lambda: checker.check(self.run_dir).get("guarded_calls_by_stale_jobs", 0) > 2,
                   "a stale job has tried its changes", seconds=120)
        eventually(lambda: self.successes("w1") and self.successes("w2"), "both workers are under way")
        eventually(lambda: any((line["op"], line.get("outcome")) == ("update", "ok")
                               for line in self.lines("w1") + self.lines("w2")), "the ledger has an entry")
        self.stop(*workers)
        self.read_back()
        self.assertGreater(self.clean()["guarded_calls_without_lock"], 0)

        def undo_all_updates(op, path, result):
            if op == "read_counter":
                result.update(count=0, updates=[])
        self.assertEqual(self.tampered(undo_all_updates), {"lost-update"})

    def test_overwrite(self):
        self.run_and_kill("overwrite")

        def turn_into_holes(op, path, result):
            if op == "read":
                result["runs"] = [run[:2] for run in result["runs"]]
        self.assertEqual(self.tampered(turn_into_holes), {"overwrite-lost"})

    def test_contest(self):
        found = self.run_and_kill("contest", "contest", "contest",
                                  enough=lambda lines: any(line.get("code") == "STALE_GENERATION" for line in lines))
        self.assertIn("STALE_GENERATION", found["refusals"])

        def add_bytes_of_nobody(op, path, result):
            if op == "read":
                result["runs"].append([9000, 1, 1, 1, 999999])
        self.assertEqual(self.tampered(add_bytes_of_nobody), {"foreign-bytes"})

    def test_namespace(self):
        def counted_and_filled_trees(lines):
            trees = {path.partition("/trees/")[2].partition("/")[0] for path in successful_paths(lines, "create")}
            return len(trees) > 2 and successful_paths(lines, "update")
        found = self.run_and_kill("namespace", "namespace", enough=counted_and_filled_trees)
        self.assertGreater(found["trees_judged"], 1)

        def rename_an_entry(op, path, result):
            if op == "list" and "/trees/" in path and result["entries"]:
                result["entries"][path + "/other"] = result["entries"].pop(min(result["entries"]))
        self.assertEqual(self.tampered(rename_an_entry), {"not-linearizable"})

        def undo_an_update(op, path, result):
            if op == "read_counter" and result["count"] > 0:
                result["count"] -= 1
                result["updates"].pop()
        self.assertIn("lost-update", self.tampered(undo_an_update))


class AllWorkloads(Workload):
    def test_together(self):
        self.run_and_kill(*WORKLOADS, "contest", "records", "namespace")

    def test_they_are_named(self):
        said = subprocess.run([WORKER, "--list"], capture_output=True, text=True, check=True).stdout
        self.assertEqual([line.split()[0] for line in said.splitlines()], [*WORKLOADS, "final"])

    def test_without_a_workload_it_says_what_to_give(self):
        said = subprocess.run([WORKER, "--workload", "other"], capture_output=True, text=True)
        self.assertEqual(said.returncode, 2)
        self.assertIn("--list", said.stderr)

    def test_a_master_that_is_not_there_is_waited_for_until_sigterm(self):
        self.master = "127.0.0.1:9"
        process = self.worker("sequential", 1)
        eventually(lambda: os.path.exists(f"{self.run_dir}/history/w1.jsonl") and self.lines("w1"), "it has begun")
        self.stop(process)
        self.assertEqual([line["op"] for line in self.lines("w1")], ["start", "end"])


if __name__ == "__main__":
    harness.main()
