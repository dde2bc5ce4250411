"""Programs written against the released libraries, built with today's library, pass on today's servers."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from local_cluster import LocalCluster, Programs


class Library(unittest.TestCase):
    def test_the_program_for_ff9bc61_passes(self) -> None:
        self.passes(os.environ["PICKET_RELEASED_PROGRAM"])

    def test_the_program_for_3cc0c08_passes(self) -> None:
        self.passes(os.environ["PICKET_RELEASED_PROGRAM_3CC0C08"])

    def passes(self, program: str) -> None:
        scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-compat-")))
        cluster = self.enterContext(LocalCluster(scratch, Programs.under_test()))
        cluster.create(cluster.client, ["chunkserver-1", "chunkserver-2", "chunkserver-3"])
        done = subprocess.run([program], cwd=scratch, env=cluster.environment, capture_output=True,
                              text=True, timeout=200)
        self.assertEqual((done.returncode, done.stdout), (0, "passed\n"), done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
