"""tests/skips, on the reports that ctest writes for small suites."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

SKIPS = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "tests/skips"
SUITE = """import unittest
class Suite(unittest.TestCase):
    def test_passes(self): print("x" * 5000, flush=True)
    @unittest.skip({reason!r})
    def test_skipped(self):
        "Has a description."
unittest.main(verbosity={verbosity})
"""


class Skips(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))

    def listed(self, script: str, *programs: str) -> tuple[int, str]:
        """Runs the script as a test, and then tests/skips with only these programs on the PATH."""
        (self.dir / "script.py").write_text(script)
        (self.dir / "CTestTestfile.cmake").write_text(
            f'add_test(one "{sys.executable}" script.py)\nset_tests_properties(one PROPERTIES SKIP_RETURN_CODE 77\n'
            '  SKIP_REGULAR_EXPRESSION "  SKIPPED ")\n')
        subprocess.run(["ctest", "--output-junit", "report", "--test-output-size-passed", "100000"], cwd=self.dir,
                       check=True, capture_output=True)
        for program in programs:
            (self.dir / program).touch(0o755)
        done = subprocess.run([sys.executable, SKIPS, self.dir / "report"], env={"PATH": str(self.dir)},
                              capture_output=True, text=True)
        self.assertEqual(done.stderr, "")
        return done.returncode, done.stdout

    def test_nothing_skipped(self) -> None:
        self.assertEqual(self.listed("print('pipe: skipped: a named pipe')"), (0, "Skipped tests: none\n"))

    def test_a_skipped_suite_fails_only_if_its_prerequisite_is_present(self) -> None:
        script = "print('SKIPPED: micromamba is not on the PATH, so no Hadoop'); exit(77)"
        code, text = self.listed(script)
        self.assertEqual(code, 0)
        self.assertIn("no Hadoop: one\n    To enable: put micromamba on the PATH", text)
        self.assertEqual(self.listed(script, "micromamba")[0], 1)

    def test_a_case_inside_a_suite_that_passes(self) -> None:
        script = SUITE.format(reason="no Chromium here", verbosity=2)
        code, text = self.listed(script)
        self.assertEqual(code, 0)
        self.assertRegex(text, r"Skipped tests: 1\n  no Chromium here: one:Suite.*\n    To enable: .* chromium\n")
        self.assertEqual(self.listed(script, "chromium")[0], 1)

    def test_a_googletest_case(self) -> None:
        script = r"print('a.cc:3: Skipped\netcd is not installed; see deploy/install-deps\n[  SKIPPED ] A.B')"
        self.assertEqual([self.listed(script)[0], self.listed(script, "etcd")[0]], [0, 1])

    def test_an_unknown_reason_is_listed_and_does_not_fail(self) -> None:
        for verbosity, reason in ((2, "it isn't Tuesday"), (1, "no reason was printed")):
            code, text = self.listed(SUITE.format(reason="it isn't Tuesday", verbosity=verbosity))
            self.assertEqual(code, 0)
            self.assertIn(f"Skipped tests: 1\n  {reason}: one:", text)


if __name__ == "__main__":
    unittest.main(verbosity=2)
