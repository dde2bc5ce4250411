"""The checker of the mount workload, on histories made for it: it passes correct ones and finds each violation."""

import json
import pathlib
import tempfile
import unittest

from harness import main
from torture.checks import checker_history, checker_mounts


class Checker(unittest.TestCase):
    """Each test goes on from a ledger to which worker 1 has added an entry, and a fault."""

    def setUp(self):
        self.lines = {"m": [], "final": []}
        self.events = [{"t": 2.5, "kind": "fault", "fault": "pause-mount"}]
        self.now = 0
        self.first = self.update(1)

    def add(self, history, op, worker, updates, **more):
        self.now += 2
        self.lines[history].append({
            "worker": worker, "incarnation": 1, "n": self.now, "op": op, "path": "/f", "t0": self.now - 1,
            "t1": self.now, "outcome": "ok", "result": {"count": len(updates), "updates": updates}, **more})

    def update(self, worker, *seen, **more):
        name = f"{worker}.1.{self.now + 2}"
        self.add("m", "update", worker, [*seen, name], **more)
        return name

    def found(self, *final):
        if final:
            self.add("final", "read_counter", 0, list(final))
        with tempfile.TemporaryDirectory() as directory:
            pathlib.Path(directory, "history/mounts").mkdir(parents=True)
            files = {"events": self.events, **{f"history/mounts/{name}": lines for name, lines in self.lines.items()}}
            for name, lines in files.items():
                pathlib.Path(directory, f"{name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
            violations = checker_history.Violations()
            checker_mounts.check(directory, violations)
        return {violation["invariant"] for violation in violations.found}

    def test_a_fenced_update_may_be_absent(self):
        self.update(1, self.first, outcome="unknown", code="ESTALE")
        self.assertEqual(self.found(self.first, self.update(2, self.first)), set())

    def test_a_late_write_over_the_successors_entry(self):
        late = self.update(1, self.first, outcome="unknown", code="ESTALE")
        self.update(2, self.first)
        self.assertEqual(self.found(self.first, late), {"lost-update"})

    def test_a_lock_that_did_not_refresh_the_cache(self):
        self.assertEqual(self.found(self.update(2)), {"lost-update"})

    def test_an_acknowledged_entry_is_missing(self):
        self.update(2, self.first)
        self.assertEqual(self.found(self.first), {"lost-update"})

    def test_bytes_that_nobody_wrote(self):
        self.assertEqual(self.found(self.first, "\0" * 32), {"foreign-update"})

    def test_a_ledger_that_was_not_read_back(self):
        self.assertEqual(self.found(), {"file-lost"})

    def filled(self, accepted, stored, **more):
        self.add("m", "fill", 1, [], path="/limited/1", result={"accepted": accepted, "stored": stored}, **more)
        return self.found(self.first)

    def test_a_full_quota_must_cost_no_accepted_byte(self):
        self.assertEqual(self.filled([100, 7], [100, 7]), set())
        self.assertEqual(self.filled([100, 7], [100, 8]), {"accepted-lost"})

    def test_a_quota_may_refuse_only_an_append(self):
        self.assertEqual(self.filled([], [], outcome="unknown", code="EDQUOT"), {"quota-refused"})

    def test_a_quota_that_never_fills(self):
        self.assertEqual(self.filled([7 << 20, 7], [7 << 20, 7]), {"quota-exceeded"})

    def used(self, inode, after, **more):
        """Inode 7 loses its name, and a use begins so long after the answer."""
        self.add("m", "replace", 101, [], path="/name", result={"inodes": [7]}, **more)
        self.add("m", "use_name", 102, [], path="/name", args={"how": "chmod"},
                 result={"inode": inode, "begun": self.now + after})
        return self.found(self.first)

    def test_a_use_of_the_old_inode_after_the_rename(self):
        self.assertEqual(self.used(7, after=0.01), {"old-name"})

    def test_a_use_during_the_rename_or_of_the_new_inode(self):
        self.assertEqual(self.used(7, after=-0.01), set())
        self.assertEqual(self.used(8, after=0.01), set())

    def test_a_rename_without_an_answer_demands_nothing(self):
        self.assertEqual(self.used(7, after=0.01, outcome="unknown", code="ENOTCONN"), set())

    def test_a_working_directory_that_keeps_its_path(self):
        self.add("m", "old_getcwd", 102, [], path="/name")
        self.assertEqual(self.found(self.first), {"old-getcwd"})

    def test_an_error_without_a_fault(self):
        self.events.clear()
        self.update(1, self.first, outcome="unknown", code="EIO")
        self.assertEqual(self.found(self.first), {"mount-failed"})


if __name__ == "__main__":
    main()
