"""Programs written against the released libraries, built with today's library, pass on today's servers."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from local_cluster import LocalCluster, Programs
from releases import RELEASES


class Library(unittest.TestCase):
    def test_the_program_for_each_release_passes(self) -> None:
        for release in RELEASES:
            with (self.subTest(release.version), tempfile.TemporaryDirectory(prefix="picket-compat-") as scratch,
                  LocalCluster(pathlib.Path(scratch), Programs.under_test(), "--coding-interval=200ms") as cluster):
                cluster.create(cluster.client, ["chunkserver-1", "chunkserver-2", "chunkserver-3"])
                done = subprocess.run([f"{os.environ['PICKET_RELEASED_PROGRAMS']}/released_program_{release}"],
                                      cwd=scratch, env=cluster.environment, capture_output=True, text=True, timeout=180)
                self.assertEqual((done.returncode, done.stdout), (0, "passed\n"), done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
