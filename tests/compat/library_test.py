"""A program written against the library of ff9bc61, built with today's library, passes on today's servers."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from local_cluster import LocalCluster, Programs


class Library(unittest.TestCase):
    def test_the_released_program_passes(self) -> None:
        scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-compat-")))
        cluster = self.enterContext(LocalCluster(scratch, Programs.under_test()))
        cluster.create(cluster.client, ["chunkserver-1", "chunkserver-2", "chunkserver-3"])
        done = subprocess.run([os.environ["PICKET_RELEASED_PROGRAM"]], env=cluster.environment, capture_output=True,
                              text=True, timeout=200)
        self.assertEqual((done.returncode, done.stdout), (0, "passed\n"), done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
