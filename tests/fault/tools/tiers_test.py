"""tests/run and .ci/run, with the real ctest on a small project whose tests only note that they ran."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
COPIED = (".ci/run", "tests/run", "tests/timings", "tests/budgets.toml", "tests/skips", "tests/first-failure",
          "deploy/progress")
PRESETS = {
    "version": 6,
    "configurePresets": [{"name": "release", "generator": "Ninja", "binaryDir": "build/release"}],
    "buildPresets": [{"name": "release", "configurePreset": "release"}],
    "testPresets": [{"name": "release", "configurePreset": "release"}],
}
DEFAULT = {"a_unit": "unit", "a_scene": "sim", "a_quick_suite": "cluster;quick"}
REST = {"a_suite": "cluster", "of_a_new_kind": "simple", "without_a_label": "", "lint_new_code": "lint"}
FINDINGS = """\
{root}/master/a.cc:12:3: error: parameter 'name' is copied [performance-unnecessary-value-param,-warnings-as-errors]
   12 | int Size(Name name);
      |               ^
{root}/master/a.h:5:1: note: declared here
master/b.cc:1:4: error: code should be clang-formatted [-Wclang-format-violations]
master/b.cc:2:4: error: code should be clang-formatted [-Wclang-format-violations]
tests/a.py:3:1: F401 'os' imported but unused
bench/command:2: error: Function is missing a type annotation  [no-untyped-def]
deploy/script:2:4: note: Double quote to prevent globbing and word splitting. [SC2086]
client/a.js(2,14): error TS2322: Type 'string' is not assignable to type 'number'.
new-code: 3 c++, 2 python, 1 shell, 1 jsconfig files checked: there are findings
"""


class Tiers(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-"))).resolve()
        for name in COPIED:
            (self.root / name).parent.mkdir(exist_ok=True)
            shutil.copy(SOURCE / name, self.root / name)
        self.write("deploy/install-deps", '#!/bin/sh\necho "install:$1" >> done\n')
        self.write("tests/fault/hdfs/conda_env.py", "print('conda', file=open('done', 'a'))\n")
        self.write("tests/lint/install-typescript", "#!/bin/sh\necho typescript >> done\n")
        # A step fails if there is a file with its output.
        self.write("step", f'#!/bin/sh\ncd {self.root}\necho "$1" >> done\n! cat "$1.output" 2>/dev/null\n')
        self.write("CMakePresets.json", json.dumps(PRESETS))
        self.write("CMakeLists.txt", "\n".join([
            "cmake_minimum_required(VERSION 4.4)", "project(small NONE)", "enable_testing()",
            f"add_custom_target(picket_quick COMMAND {self.root}/step build_default)",
            f"add_custom_target(everything ALL COMMAND {self.root}/step build_all)",
            *(f'add_test({name} {self.root}/step {name})\nset_tests_properties({name} PROPERTIES LABELS "{labels}")'
              for name, labels in (DEFAULT | REST).items())]))

    def write(self, name: str, text: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        (self.root / name).chmod(0o755)

    def steps(self, command: str, *arguments: str, code: int = 0) -> list[str]:
        self.write("done", "")
        done = subprocess.run([self.root / command, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=240)
        self.output = done.stdout
        self.ending = self.output.partition("==> Both tiers")[2]
        self.assertEqual(done.returncode, code, self.output)
        return (self.root / "done").read_text().split()

    def test_each_option_installs_builds_and_runs_its_tier(self) -> None:
        self.assertCountEqual(self.steps("tests/run"), ["install:--tests", "build_default", *DEFAULT])
        self.assertCountEqual(self.steps("tests/run", "--full"),
                              ["install:chromium", "typescript", "conda", "build_all", *DEFAULT, *REST])
        self.assertCountEqual(self.steps("tests/run", "--no-build", "--quick"), DEFAULT)
        self.assertCountEqual(self.steps("tests/run", "--preset", "release", "--no-build"), DEFAULT | REST)
        self.assertEqual(self.steps("tests/run", "-L", "cluster", "--no-build"), ["a_quick_suite"])
        self.assertEqual(self.steps("tests/run", "--install"), ["install:chromium", "typescript", "conda"])

    def test_wrong_options_are_refused_before_anything_is_done(self) -> None:
        for arguments, cause in ((["--quick", "--full"], "exclude each other"), (["--ful"], "the option '--ful'"),
                                 (["--preset", "--full"], "needs a name")):
            self.assertEqual(self.steps("tests/run", *arguments, code=2), [])
            self.assertIn(cause, self.output)

    def test_ci_runs_each_test_once(self) -> None:
        self.assertCountEqual(self.steps(".ci/run"), ["install:--tests", "build_default", *DEFAULT,
                                                      "install:chromium", "typescript", "conda", "build_all", *REST])
        self.assertRegex(self.ending,
                         r"(?s)100% tests passed out of 3\n.*100% tests passed out of 4\n\nTotal Test time.*$")

    def test_a_failure_in_the_default_tier_fails_ci_and_the_rest_still_runs(self) -> None:
        self.write("a_unit.output", "the cause\n")
        self.assertLessEqual(set(REST), set(self.steps(".ci/run", code=8)))
        self.assertRegex(self.ending, r"(?s)a_unit \(Failed\).*100% tests passed out of 4.*the cause\n$")

    def test_a_build_that_fails_fails_ci(self) -> None:
        self.write("build_all.output", "error\n")
        self.assertFalse(set(REST) & set(self.steps(".ci/run", code=1)))
        self.assertIn("step 3 of 4 failed: build", self.ending)
        self.write("build_default.output", "error\n")
        self.assertEqual(self.steps(".ci/run", code=1), ["install:--tests", "build_default"])

    def test_ci_ends_with_the_findings_of_the_lint(self) -> None:
        self.write("lint_new_code.output", FINDINGS.format(root=self.root))
        self.steps(".ci/run", code=8)
        self.assertEqual(self.ending.splitlines()[-1].split(" | "), [
            "lint_new_code:", "master/a.cc:12 performance-unnecessary-value-param",
            "master/b.cc:1 -Wclang-format-violations", "tests/a.py:3 F401", "bench/command:2 no-untyped-def",
            "deploy/script:2 SC2086", "client/a.js:2 TS2322"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
