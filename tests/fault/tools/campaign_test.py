"""The runner behind tests/release, with small steps in a repository of its own."""

import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

from harness import background, eventually

TESTS = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "tests"
sys.path.append(str(TESTS))

from campaign.digests import select  # noqa: E402
from campaign.manual import tests_of_the_manual  # noqa: E402
from campaign.release_steps import gate, long_campaigns  # noqa: E402

DRIVER = """
import pathlib, sys
from campaign.runner import Campaign
from campaign.schedule import HALF, SPARE, Step
steps = [Step("first", "echo first >> build/calls; test ! -e build/break"),
         Step("second", "echo second >> build/calls", after=("first",)),
         Step("waits", "echo waits >> build/calls; if [ -e build/wait ]; then sleep 60 | sh build/wait; fi"),
         Step("edits", "if [ -e build/edit ]; then echo more >> source; fi"),
         Step("hindered", "echo hindered >> build/calls", obstacle="needs a crane")]
if pathlib.Path("build/steps").exists():
    steps = eval(pathlib.Path("build/steps").read_text())
sys.exit(Campaign(pathlib.Path.cwd(), pathlib.Path.cwd() / "build", steps).run(sys.argv[2:], sys.argv[1] == "again"))
"""


class Campaigns(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        subprocess.run(["git", "init", "--quiet", self.root], check=True)
        (self.root / ".gitignore").write_text("/build\n")
        (self.root / "source").write_text("one\n")
        (self.root / "build").mkdir()

    def start(self, *steps: str, mode: str = "resume") -> subprocess.Popen[str]:
        (self.root / "build/calls").write_text("")
        process = subprocess.Popen([sys.executable, "-B", "-c", DRIVER, mode, *steps], cwd=self.root, text=True,
                                   env=os.environ | {"PYTHONPATH": str(TESTS)}, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT)
        return self.enterContext(background(process))

    def finish(self, process: subprocess.Popen[str]) -> tuple[int, list[str]]:
        """The exit code, and the steps that ran."""
        self.output = process.communicate(timeout=50)[0]
        return process.returncode, (self.root / "build/calls").read_text().split()

    def start_waiting(self, first: str = ":", last: str = "cat") -> tuple[subprocess.Popen[str], int]:
        """The run, and the process ID of a command inside its waiting step."""
        (self.root / "build/wait").write_text(f"{first}; echo $$ > build/new; mv build/new build/pid; exec {last}\n")
        process = self.start("first", "waits")
        eventually((self.root / "build/pid").exists, "the step waits")
        (self.root / "build/wait").unlink()
        return process, int((self.root / "build/pid").read_text())

    def test_a_failure_stops_only_what_depends_on_it_and_is_tried_again(self) -> None:
        (self.root / "build/break").touch()
        self.assertEqual(self.finish(self.start("second", "waits")), (1, ["first", "waits"]))
        self.assertRegex(self.output, r"first +FAILED .* build/first.log\nsecond +not run +needs first\nwaits +passed")
        (self.root / "build/break").unlink()
        self.assertEqual(self.finish(self.start("second", "waits")), (0, ["first", "second"]))
        self.assertIn("3 passed, 0 failed and 2 did not run to their end: NOT ready", self.output)
        self.assertEqual(self.finish(self.start("second", mode="again")), (0, ["second"]))

    def test_a_step_that_cannot_run_here_does_not_pass(self) -> None:
        self.assertEqual(self.finish(self.start("hindered")), (1, []))
        self.assertRegex(self.output, r"hindered +not run +needs a crane")

    def test_a_result_counts_only_for_its_sources(self) -> None:
        self.assertEqual(self.finish(self.start("first")), (0, ["first"]))
        subprocess.run(["git", "add", "."], cwd=self.root, check=True)
        self.assertEqual(self.finish(self.start("first")), (0, []))
        (self.root / "source").write_text("two\n")
        self.finish(self.start("waits"))
        self.assertRegex(self.output, r"first +not run +passed on other sources")
        self.assertEqual(self.finish(self.start("first")), (0, ["first"]))
        (self.root / "build/edit").touch()
        self.assertEqual(self.finish(self.start("edits"))[0], 1)
        self.assertIn("the sources changed during edits", self.output)

    def test_an_interruption_ends_the_step_and_the_next_run_goes_on_there(self) -> None:
        process, inner = self.start_waiting()
        process.terminate()
        self.assertEqual(self.finish(process), (130, ["first", "waits"]))
        self.assertRegex(self.output, r"first +passed.*\n.*\nwaits +interrupted")
        self.assertFalse(os.path.exists(f"/proc/{inner}/exe"))
        self.assertEqual(self.finish(self.start("first", "waits")), (0, ["waits"]))

    def test_the_table_tells_a_running_step_from_an_interrupted_one(self) -> None:
        listing = DRIVER.partition("sys.exit")[0] + (
            "campaign = Campaign(pathlib.Path.cwd(), pathlib.Path.cwd() / 'build', steps)\n"
            "print(campaign.table(campaign.is_running()))")

        def table() -> str:
            return subprocess.check_output([sys.executable, "-B", "-c", listing], cwd=self.root, text=True,
                                           env=os.environ | {"PYTHONPATH": str(TESTS)})

        process, _ = self.start_waiting()
        self.assertRegex(table(), "waits +running")
        process.kill()
        eventually(lambda: "interrupted" in table(), "the step is shown as interrupted")

    def test_a_step_ends_with_a_killed_run(self) -> None:
        process, inner = self.start_waiting()
        process.kill()
        eventually(lambda: not os.path.exists(f"/proc/{inner}/exe"), "the step ends")

    def test_a_step_that_outlives_a_killed_run_keeps_the_next_run_out(self) -> None:
        process, inner = self.start_waiting("trap '' INT", "sleep 60")
        process.kill()
        process.wait()
        self.assertEqual(self.finish(self.start("first", "waits")), (1, []))
        self.assertIn("another run, or one of its steps, is using", self.output)
        os.killpg(os.getpgid(inner), signal.SIGKILL)
        eventually(lambda: self.finish(self.start("first", "waits")) == (0, ["waits"]), "the next run goes on")

    def test_a_change_repeats_the_steps_that_read_it_and_those_after_them(self) -> None:
        steps = self.root / "build/steps"
        steps.write_text("""[
            Step("make", "echo make >> build/calls; echo $$ > build/out", ("*", "!page"), outputs=("build/out",)),
            Step("test", "echo test >> build/calls", (), ("make",)),
            Step("read", "echo read >> build/calls", ("page",), ("make",))]""")
        everything = ["make", "test", "read"]
        for change, expected in ((":", everything), ("touch source", []), ("echo text > page", ["read"]),
                                 ("mv source other", everything), ("chmod +x other", everything),
                                 ("rm build/out", everything), ("echo foreign > build/out", everything),
                                 ("echo '{' > build/test.json", ["test"]),
                                 ("sed -i 's/echo test/: ; &/' build/steps", ["test"])):
            subprocess.run(change, shell=True, cwd=self.root, check=True)
            self.assertEqual(self.finish(self.start("test", "read")), (0, expected), change)
        self.finish(self.start("make", mode="again"))
        self.assertEqual(self.finish(self.start("test")), (0, ["test"]), "the program is a new one")

    def test_the_table_names_the_commit_of_each_result(self) -> None:
        head = subprocess.check_output("git add . && git -c user.name=a -c user.email=a@invalid commit -qm a && "
                                       "git rev-parse HEAD", shell=True, cwd=self.root, text=True)[:8]
        self.finish(self.start("first"))
        (self.root / "source").write_text("two\n")
        self.finish(self.start("waits"))
        self.assertRegex(self.output, rf"first +not run .* at {head}\n.*\nwaits +passed .* {head}\+\n")

    def test_steps_overlap_as_far_as_they_fit_and_are_interrupted_together(self) -> None:
        (self.root / "build/steps").write_text("""[
            Step(name, f"nice > build/{name}.nice; echo {name} >> build/calls; test -e build/go || exec sleep 600",
                 **more)
            for name, more in dict(a=dict(share=HALF, exclusive="x"), b=dict(share=HALF, exclusive="x"), c={},
                                   d=dict(share=HALF, after=("a",)), e=dict(share=HALF), f=dict(share=HALF),
                                   g=dict(share=SPARE), h=dict(share=SPARE)).items()]""")
        process = self.start(*"abcdefgh")
        eventually(lambda: set((self.root / "build/calls").read_text()) >= set("aeg"), "three steps run")
        process.terminate()
        self.assertEqual(self.finish(process)[0], 130)
        self.assertEqual(re.findall(r"^(\w) +interrupted", self.output, re.M), list("aeg"))
        self.assertEqual([int((self.root / f"build/{name}.nice").read_text()) for name in "ag"], [os.nice(0), 19])
        (self.root / "build/go").touch()
        code, calls = self.finish(self.start(*"abcdefgh"))
        self.assertEqual((code, sorted(calls)), (0, list("abcdefgh")))

    def test_what_a_change_repeats_of_the_release_gate(self) -> None:
        def repeated(name: str) -> set[str]:
            found: set[str] = set()
            for step in steps:
                if select([name], step.inputs) or found.intersection(step.after):
                    found.add(step.name)
            return found

        steps = gate() + long_campaigns()
        for page in ("README", "bench/tuning", "tests/sim/README", "tests/fault/torture/README"):
            self.assertEqual(repeated(f"{page}.md"), {"manual"})
        self.assertEqual(repeated("docs/limits.md"), {"manual", "package", "packages"})
        self.assertEqual(repeated("deploy/man/picket.1"), {"manual", "package", "packages", "suite"})
        self.assertEqual({step.name for step in steps} - repeated("common/rpc/methods.def"), {"tools", "last-release"})
        self.assertFalse(repeated("tests/unit/base/a_test.cc") & {"programs", "torture", "packages"})
        for step in steps:
            self.assertEqual([name for name in step.inputs if "*" not in name and not (TESTS.parent / name).is_file()],
                             [])

    def test_the_suites_that_read_the_manual_are_found(self) -> None:
        found = set(tests_of_the_manual(TESTS.parent))
        self.assertLessEqual({"docs_check", "fault_readme", "fault_s3_secure", "fault_python_api"}, found)
        self.assertNotIn("fault_transfer", found)

    def test_the_release_command_names_only_commands_that_exist(self) -> None:
        listing = subprocess.check_output([TESTS / "release", "--list", "--long"], text=True)
        commands = [word for word in listing.partition("\n\n")[0].split()
                    if word.startswith(("tests/", "deploy/", "bench/"))]
        self.assertIn("tests/upgrade", commands)
        self.assertEqual([command for command in commands if not os.access(TESTS.parent / command, os.X_OK)], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
