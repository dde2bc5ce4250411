"""The step that installs the conda-forge clients, with a script in place of micromamba."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

MODULE = pathlib.Path(__file__).resolve().parents[1] / "hdfs/conda_env.py"
COMMAND = "`python3 -B tests/fault/hdfs/conda_env.py`"
# Those after the first.
OTHERS = ["conda-hadoop-3.3", "conda-delta", "conda-data", "conda-s3", "conda-actionlint", "conda-kubernetes"]
# Its first $FAILURES calls fail after they have made the directory, as an interrupted installation does.
MICROMAMBA = """#!/bin/sh
PATH=/usr/bin:/bin
echo "$4" >>"$CALLS"
mkdir "$4" || exit 9
[ "$(wc -l <"$CALLS")" -gt "$FAILURES" ] && exit 0
echo "Download error (7): connection refused" >&2
[ -z "$HANG" ] || exec sleep 60
exit 1
"""
INSTALL = "conda_env.time = types.SimpleNamespace(sleep=lambda s: print('pause', s, flush=True)); conda_env.main()"


class Install(unittest.TestCase):
    def setUp(self) -> None:
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-"))).resolve()
        self.folder = self.top / "tests/fault/hdfs"
        self.folder.mkdir(parents=True)
        shutil.copy(MODULE, self.folder)
        self.micromamba = self.top / "micromamba"
        self.micromamba.write_text(MICROMAMBA)
        self.micromamba.chmod(0o755)
        (self.top / "calls").touch()

    def python(self, script: str, code: int, failures: int = 0, **variables: str) -> str:
        environment = {"PATH": str(self.top), "CALLS": str(self.top / "calls"), "FAILURES": str(failures), **variables}
        done = subprocess.run([sys.executable, "-B", "-c", f"import conda_env, types; {script}"], cwd=self.folder,
                              env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def calls(self) -> list[str]:
        return [os.path.basename(line) for line in (self.top / "calls").read_text().splitlines()]

    def test_all_environments_are_installed_once(self) -> None:
        for _ in range(2):
            self.python(INSTALL, 0)
        self.python("conda_env.require(); conda_env.old_hadoop_jars(); conda_env.DELTA.find()", 0)
        self.assertEqual(self.calls(), ["conda", *OTHERS])

    def test_other_versions_are_replaced(self) -> None:
        self.python(INSTALL, 0)
        (self.top / "build/hdfs-clients/conda/picket-packages.txt").write_text("pyspark=1\n")
        self.assertIn(COMMAND, self.python("conda_env.require()", 1))
        self.python(INSTALL, 0)
        self.assertEqual(self.calls(), ["conda", *OTHERS, "conda"])

    def test_failed_attempts_show_the_cause_and_are_repeated(self) -> None:
        self.assertEqual(self.python(INSTALL, 0, failures=2).count("connection refused"), 2)
        self.assertEqual(self.calls(), ["conda"] * 3 + OTHERS)

    def test_it_gives_up_after_growing_pauses(self) -> None:
        progress, error = self.python(INSTALL, 1, failures=99).split("ERROR: ")
        pauses = [int(line.split()[1]) for line in progress.splitlines() if line.startswith("pause")]
        self.assertEqual((pauses, len(self.calls())), ([5, 15, 45, 120], 5))
        for part in (f"{self.top}/build/hdfs-clients/conda", "exited with code 1", "connection refused", COMMAND):
            self.assertIn(part, error)
        self.python("conda_env.require()", 1)

    def test_an_attempt_that_hangs_is_ended(self) -> None:
        script = f"conda_env.ATTEMPT_SECONDS_MAX = 0.1; conda_env.PAUSES_SECONDS = (); {INSTALL}"
        self.assertIn("did not end within 0.1 s", self.python(script, 1, failures=99, HANG="1"))

    def test_a_test_installs_nothing_and_names_the_command(self) -> None:
        for script in ("conda_env.require()", "conda_env.old_hadoop_jars()"):
            self.assertIn(COMMAND, self.python(script, 1))
        self.assertEqual(self.calls(), [])

    def test_without_micromamba_it_is_skipped(self) -> None:
        self.micromamba.unlink()
        for script in (INSTALL, "conda_env.require()"):
            self.assertRegex(self.python(script, 77), "^SKIPPED: micromamba is not on the PATH")

    def test_a_given_environment_stands_in_for_the_first(self) -> None:
        self.assertIn("is not a conda environment", self.python(INSTALL, 1, PICKET_CONDA_ENV=str(self.top)))
        (self.top / "conda-meta").mkdir()
        self.python(INSTALL, 0, PICKET_CONDA_ENV=str(self.top))
        self.assertEqual(self.calls(), OTHERS)


if __name__ == "__main__":
    unittest.main(verbosity=2)
