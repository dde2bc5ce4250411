"""Runs local_oracle.py with the newest fsspec, and with the oldest that is supported, which is Debian's."""

import os
import subprocess
import sys
import unittest

from harness import main
from hdfs import conda_env
from python_case import HERE, PythonTest

DEBIANS_FSSPEC = "/usr/lib/python3/dist-packages/fsspec"


class Oracle(PythonTest):
    def compare(self):
        done = subprocess.run([sys.executable, HERE / "local_oracle.py"], capture_output=True, text=True, timeout=500)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    @unittest.skipIf(conda_env.skip_reason(), conda_env.skip_reason())
    def test_the_newest_fsspec(self):
        conda_env.DATA_TOOLS.find()
        self.assertNotIn(DEBIANS_FSSPEC, self.compare())

    def test_debians_fsspec(self):
        self.assertTrue(os.path.isdir(DEBIANS_FSSPEC), "python3-fsspec is missing; run deploy/install-deps")
        os.mkdir(modules := f"{self.scratch}/debian")
        os.symlink(DEBIANS_FSSPEC, f"{modules}/fsspec")
        os.environ["PYTHONPATH"] = f"{modules}:{os.getenv('PYTHONPATH', '')}"
        self.assertIn(DEBIANS_FSSPEC, self.compare())


if __name__ == "__main__":
    main()
