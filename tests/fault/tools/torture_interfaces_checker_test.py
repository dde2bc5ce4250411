"""The model of all interfaces accepts what a correct cluster may answer, and finds each kind of violation."""

import json
import pathlib
import tempfile
import unittest

from torture import programs
from torture.checks import checker_interfaces
from torture.checks.checker_history import Violations
from torture.interfaces import nodes
from torture.interfaces.steps import FOREIGN, Step, ask_model

DISAGREE, OVERTAKEN = ["interfaces-disagree"], ["interfaces-overtaken"]


def history_line(number, text, calm):
    """The text is "INTERFACE ACTION PATH [TARGET or VALUE] [=OUTCOME]". With a final "&" it outlasts the next one."""
    call, _, outcome = text.rstrip("& ").partition("=")
    interface, action, source, more = [*call.split(), "0"][:4]
    target, value = (more, 0) if more[0].isalpha() else ("", int(more))
    return {"worker": 1, "incarnation": 1, "n": number, "op": action, "path": "/round",
            "t0": number, "t1": number + (1.7 if text.endswith("&") else 0.5),
            "args": {"interface": interface, "source": source, "action": action, "target": target, "value": value,
                     "calm": calm},
            "outcome": "unknown" if outcome == "unknown" else "ok",
            "result": {} if outcome == "unknown" else {"outcome": outcome or "ok", "seen": value}}


def judge(*texts, calm=False, complete=True):
    """Every history begins with the file a/f, which has the content 1."""
    texts = ["library put a/f 1", *texts, *["library complete a"] * complete]
    with tempfile.TemporaryDirectory() as run_dir:
        path = pathlib.Path(run_dir, "history/interfaces/i1.jsonl")
        path.parent.mkdir(parents=True)
        path.write_text("".join(json.dumps(history_line(*line, calm)) + "\n" for line in enumerate(texts)))
        violations = Violations()
        figures = checker_interfaces.check(run_dir, violations)
    return [found["invariant"] for found in violations.found] + ["undecided"] * figures["interface_rounds_undecided"]


class Model(unittest.TestCase):
    def expect(self, before, right, wrong, violation=DISAGREE):
        self.assertEqual(judge(*before, right), [])
        self.assertEqual(judge(*before, wrong), violation)

    def test_an_abandoned_attempt_lands_late_or_never(self):
        for seen in 1, 2:
            self.assertEqual(judge("s3 put a/f 2 =unknown", "s3 put a/g 3", "s3 read a/f 1", f"s3 read a/f {seen}"), [])

    def test_but_not_after_a_later_change(self):
        for abandoned, later, right, wrong in (
                ("s3 put a/f 2", "cli put a/f 3", "3", "2"),
                ("s3 delete a/f", "hdfs create a/f 3", "3", "=missing"),
                ("s3 put a/f 2", "cli delete_directory a", "=missing", "2"),
                ("webhdfs rename_directory a b", "s3 put a/f 3", "3", "=missing")):
            with self.subTest(abandoned):
                self.expect([abandoned + " =unknown", later], "s3 read a/f " + right, "s3 read a/f " + wrong, OVERTAKEN)

    def test_the_deletion_of_a_missing_key_is_a_change(self):
        self.expect(["s3 put a/g 2 =unknown", "s3 delete a/g"], "s3 read a/g =missing", "s3 read a/g 2", OVERTAKEN)

    def test_a_change_while_the_client_waits_overtakes_nothing(self):
        self.assertEqual(judge("s3 put a/f 2 =unknown &", "cli put a/f 3", "s3 read a/f 3", "s3 read a/f 2"), [])

    def test_a_mount_does_not_follow_a_moved_directory(self):
        self.expect(["python rename_directory a b"], "mount delete a/f =missing", "mount delete a/f")
        self.expect(["python rename_directory a b", "mount write a/f 2"], "s3 read b/f 1", "s3 read b/f 2")

    def test_a_rename_during_a_write_takes_the_file_along_but_not_an_upload(self):
        after = "python rename_directory a b", "s3 read b/f 2"
        self.assertEqual(judge("mount write a/f 2 &", *after), [])
        self.assertEqual(judge("s3 put a/f 2 =unknown", after[0], "s3 read b/f 1", after[1]), DISAGREE)

    def test_a_mount_follows_the_present_symbolic_link(self):
        self.expect(["s3 put b/f 2", "library symlink link a", "library symlink link b"],
                    "mount read link/f 2", "mount read link/f 1")

    def test_an_upload_keeps_the_acl_of_the_moment_when_it_publishes(self):
        self.expect(["cli set_acl a/f 7", "s3 put a/f 2 &", "cli set_acl a/f 0"],
                    "cli get_acl a/f 0", "cli get_acl a/f 7")
        self.expect(["cli set_acl a/f 7", "s3 put a/f 2"], "cli get_acl a/f 7", "cli get_acl a/f 0")
        self.expect(["cli set_acl a/f 7", "hdfs create a/f 2"], "cli get_acl a/f 0", "cli get_acl a/f 7")

    def test_hard_links_share_writes_but_not_uploads(self):
        self.expect(["cli link a/f a/g", "mount write a/f 2"], "s3 read a/g 2", "s3 read a/g 1")
        self.expect(["cli link a/f a/g", "s3 put a/f 2"], "s3 read a/g 1", "s3 read a/g 2")
        self.expect([], "cli link a/f a/g", "cli link a/f a/g =exists")

    def test_only_a_write_in_place_shows_part_of_a_file(self):
        self.assertEqual(judge("mount write a/f 2 &", f"s3 read a/f {FOREIGN}"), [])
        self.expect(["s3 put a/g 2 &"], "cli read a/g =missing", f"cli read a/g {FOREIGN}")
        self.expect(["s3 put a/f 2 &"], "s3 read a/f 1", "s3 read a/f =missing")

    def test_what_was_not_judged_is_reported(self):
        self.assertEqual(judge("s3 put a/f 2 =unknown", calm=True), ["interfaces-error"])
        self.assertEqual(judge(complete=False), ["not-read-back"])
        self.assertEqual(judge(*["s3 read a/f 1"] * 200), ["undecided"])


class Steps(unittest.TestCase):
    def test_a_seed_gives_one_plan_and_a_few_seeds_use_everything(self):
        plans = ask_model(programs.find("picket-torture-worker"),
                          [{"seed": seed, "interfaces": list(nodes.NAMES)} for seed in [0, *range(60)]])
        self.assertEqual(plans[0], plans[1])
        steps = [step for plan in plans for group in plan["groups"] for step in group]
        self.assertEqual({step["interface"] for step in steps}, set(nodes.NAMES))
        self.assertEqual(len({step["action"] for step in steps}), 12)

    def test_a_cut_or_mixed_content_is_foreign(self):
        one, two = (Step("/round", "s3", "read", value=value) for value in (1, 2))
        self.assertEqual(one.value_in(two.content), 2)
        for content in b"", one.content[:32], one.content[:32] + two.content[32:]:
            self.assertEqual(one.value_in(content), FOREIGN)


if __name__ == "__main__":
    unittest.main()
