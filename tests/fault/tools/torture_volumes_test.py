"""picket-torture volumes: its rules notice what they must, and a short run passes."""

import json
import os
import subprocess
import tempfile
import unittest

import harness
from torture import programs
from torture.volumes import ledger, run, steps

TOOL = os.path.join(os.environ["PICKET_SOURCE_DIR"], "tests/fault/torture/picket-torture")


class Rules(unittest.TestCase):
    def setUp(self) -> None:
        self.ledger = ledger.Ledger()
        self.certain, self.doubtful = self.ledger.begin(1), self.ledger.begin(1)
        self.certain.sent, self.certain.acknowledged, self.doubtful.sent = 10, 30, 40

    def check(self, *found: str) -> None:
        self.ledger.check_entries("it", self.ledger.due(), list(found))

    def test_entries(self) -> None:
        certain, doubtful = self.certain.entry, self.doubtful.entry
        self.check(certain)
        self.check(certain, doubtful)
        self.assertRaisesRegex(ledger.Violation, "commit-lost", self.check, doubtful)
        self.assertRaisesRegex(ledger.Violation, "commit-foreign", self.check, certain, doubtful[:-1])
        self.assertRaisesRegex(ledger.Violation, "commit-twice", self.check, certain, certain)
        self.ledger.note_read([doubtful])
        self.assertRaisesRegex(ledger.Violation, "commit-lost", self.check, certain)

    def test_only_the_answer_may_come_after_a_takeover(self) -> None:
        self.ledger.check_one_writer({0: 1, 1: 5, 2: 20})
        self.assertRaisesRegex(ledger.Violation, "two-writers", self.ledger.check_one_writer, {1: 5, 2: 9})

    def test_a_plan_has_each_step_and_enough_takeovers(self) -> None:
        planned = steps.plan(list(steps.ALL), 20)
        self.assertEqual((set(planned), sum(steps.ALL[name].takes_over for name in planned)), (set(steps.ALL), 20))
        self.assertEqual(steps.plan(["clone"], 20), ["clone"])


class Tool(unittest.TestCase):
    def test_bad_options(self) -> None:
        for option in "--services=oracle", "--services=none", "--steps=flood", "--takeovers=0":
            done = subprocess.run([TOOL, "volumes", option], capture_output=True, text=True, timeout=60)
            self.assertEqual((done.returncode, done.stdout, done.stderr.count("\n")), (2, "", 1), done.stderr)

    def take_over(self, service: str) -> dict[str, int]:
        if not programs.find_etcd():
            self.skipTest("etcd is not installed (Debian: etcd-server)")
        if obstacle := run.obstacle([service]):
            self.skipTest(obstacle)
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="picket-"))
        # That step has no limit of time, which a busy machine could miss.
        done = subprocess.run([TOOL, "volumes", "--services", service, "--steps=kill-with-master", "--takeovers=1",
                               "--json", "--dir", directory], capture_output=True, text=True, timeout=500)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        part, = json.loads(done.stdout)["services"]
        self.assertEqual((part["takeovers"], part["consistency_checks"]), (1, 1))
        return dict(part)

    def test_sqlite_goes_through_a_takeover(self) -> None:
        self.assertGreaterEqual(self.take_over("sqlite")["commits"], 20)

    def test_closed_files_go_through_a_takeover(self) -> None:
        report = self.take_over("files")
        self.assertGreaterEqual(report["commits"], 20)
        self.assertGreater(report["files_judged"], 5)


if __name__ == "__main__":
    harness.main()
