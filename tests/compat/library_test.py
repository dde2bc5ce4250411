"""The program written against the last release's library, built with today's library, passes on today's servers."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from local_cluster import LocalCluster, Programs


class Library(unittest.TestCase):
    def test_the_program_passes(self) -> None:
        with (tempfile.TemporaryDirectory(prefix="picket-compat-") as scratch,
              LocalCluster(pathlib.Path(scratch), Programs.under_test(), "--coding-interval=200ms") as cluster):
            cluster.create(cluster.client, ["chunkserver-1", "chunkserver-2", "chunkserver-3"])
            done = subprocess.run([os.environ["PICKET_RELEASED_PROGRAM"]], cwd=scratch, env=cluster.environment,
                                  capture_output=True, text=True, timeout=400)
        self.assertEqual((done.returncode, done.stdout), (0, "passed\n"), done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
