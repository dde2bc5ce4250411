"""A copy gets its name, and the attributes of the file that it replaces, when it is complete."""

import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

from harness import EXIT_OK, MIB, PICKET, ClusterTest, background, eventually, main

EXIT_FENCED = 5


class Publishing(ClusterTest):
    chunkservers = 2
    settings = {"master_default_replication": "2"}

    def await_writer(self, path: str) -> None:
        eventually(lambda: path in self.cluster.ok("lease", "ls").out, "the copy begins")

    def exists(self, path: str) -> bool:
        return bool(self.cluster.run("test", "-e", path).code == EXIT_OK)

    @contextlib.contextmanager
    def during_put(self, path: str, *flags: str, fence: str = "", code: int = EXIT_OK) -> Iterator[None]:
        with background(subprocess.Popen([PICKET, "put", *flags, "-", path], stdin=subprocess.PIPE,
                                         stderr=subprocess.PIPE,
                                         env=dict(self.cluster.environment, PICKET_FENCE=fence))) as put:
            self.await_writer(path)
            yield
            err = put.communicate(b"new", timeout=120)[1]
        self.assertEqual(put.returncode, code, err)

    def test_standard_input_is_hidden_on_request(self) -> None:
        with self.during_put("/stream"), self.during_put("/hidden", "--publish-at-close"):
            self.assertEqual((self.exists("/stream"), self.exists("/hidden")), (True, False))
            self.assertIn("is being written by", self.cluster.run("put", "-", "/hidden", stdin=b"other").err)
        self.assertEqual(self.cluster.ok("cat", "/hidden").out, "new")

    def test_a_fenced_put_leaves_nothing(self) -> None:
        job = self.cluster.start("lock", "/lock", "--", "sh", "-c", "echo $PICKET_SEQUENCER; read line",
                                 stdin=subprocess.PIPE)
        with background(job):
            with self.during_put("/fenced", fence=job.stdout.readline().decode().strip(), code=EXIT_FENCED):
                job.communicate(b"\n", timeout=120)
        self.assertFalse(self.exists("/fenced"))

    def test_a_killed_copy_leaves_nothing(self) -> None:
        source = pathlib.Path(self.scratch) / "tree"
        source.mkdir()
        (source / "f").write_bytes(b"x" * 4 * MIB)
        with background(self.cluster.start("sync", "--bwlimit=10", f"file://{source}", "/killed")):
            self.await_writer("/killed/f")
        self.cluster.ok("lease", "recover", "/killed/f")
        self.assertFalse(self.exists("/killed/f"))

    def test_changes_during_an_overwrite_stay(self) -> None:
        self.cluster.ok("put", "-", "/kept", stdin=b"old")
        for mode, replication in (("600", "1"), ("775", "2")):
            with self.during_put("/kept", "-f"):
                self.cluster.ok("chmod", mode, "/kept")
                self.cluster.ok("setrep", replication, "/kept")
            self.assertEqual(self.cluster.ok("stat", "%a %r", "/kept").out.split(), [mode, replication])


if __name__ == "__main__":
    main()
