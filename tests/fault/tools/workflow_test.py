"""The workflow for GitHub Actions, as far as it can be checked without GitHub."""

import os
import pathlib
import shutil
import subprocess
import sys
import unittest

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
WORKFLOW = SOURCE / ".github/workflows/ci.yml"
sys.path.append(str(SOURCE / "tests/fault/hdfs"))

import conda_env  # noqa: E402


def lint(text: str) -> tuple[int, str]:
    """actionlint gives the scripts to the shellcheck on the PATH."""
    done = subprocess.run([conda_env.ACTIONLINT.find() / "bin/actionlint", "-no-color", "-"], input=text, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
    return done.returncode, done.stdout


class Workflow(unittest.TestCase):
    def test_it_calls_the_ci_script_and_actionlint_finds_nothing(self) -> None:
        self.assertRegex(WORKFLOW.read_text(), r"(?m)^[^#]*/\.ci/run\b")
        for path in WORKFLOW.parent.iterdir():
            self.assertEqual(lint(path.read_text()), (0, ""), path)

    def test_actionlint_finds_mistakes_in_it_and_in_its_scripts(self) -> None:
        for right, wrong, finding in (("runs-on", "run-on", "run-on"), ("df -h /", "df $HOME", "SC2086")):
            code, output = lint(WORKFLOW.read_text().replace(right, wrong))
            self.assertEqual(code, 1, output)
            self.assertIn(finding, output)


if __name__ == "__main__":
    conda_env.require()
    if not shutil.which("micromamba"):  # PICKET_CONDA_ENV stands in only for the clients
        print("SKIPPED: micromamba is not on the PATH, so actionlint cannot be installed")
        sys.exit(conda_env.EXIT_SKIPPED)
    unittest.main(verbosity=2)
