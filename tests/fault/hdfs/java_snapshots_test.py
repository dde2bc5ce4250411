"""Snapshots with Hadoop's client, over hdfs:// and webhdfs://, as two ordinary users."""

from collections.abc import Iterator

import conda_env
from gateway_cluster import CHUNK, SUPERUSER, JavaTest
from hadoop import JavaObject
from harness import eventually, main


def changes(report: JavaObject) -> list[str]:
    return [line.replace("\t", " ") for line in report.toString().splitlines()[1:]]


class JavaSnapshots(JavaTest):
    def schemes(self, name: str) -> Iterator[tuple[JavaObject, JavaObject, str]]:
        """For each scheme: the owner of a new directory, another user, and its path."""
        root = self.jvm.file_system(self.hdfs, SUPERUSER)
        for url in (self.hdfs, self.webhdfs):
            owner = f"{name}-{url.partition(':')[0]}"
            root.mkdirs(f"/{owner}")
            root.setOwner(f"/{owner}", owner, owner)
            files = self.jvm.file_system(url, owner, {"dfs.blocksize": str(CHUNK)})
            yield files, self.jvm.file_system(url, "bob"), f"/{owner}"

    def test_a_stream_goes_on(self) -> None:
        part = bytes(range(251)) * 6000
        for files, _, top in self.schemes("stream"):
            stream = files.create(f"{top}/log")
            kept = []
            for step in range(3):
                stream.write(part)
                stream.hflush()
                eventually(lambda: len(self.cluster.run("cat", f"{top}/log").raw) > step * len(part), "bytes arrive")
                files.createSnapshot(top, f"s{step}")
                kept.append(self.cluster.ok("cat", f"{top}/.snapshot/s{step}/log").raw)
                # WebHDFS has no flush.
                length = (step + 1) * len(part) if files.getScheme() == "hdfs" else len(kept[-1])
                self.assertGreater(length, step * len(part))
                self.assert_bytes(kept[-1], (3 * part)[:length])
            stream.close()
            self.assert_bytes(self.cluster.ok("cat", f"{top}/log").raw, 3 * part)
            for step, content in enumerate(kept):
                self.assert_bytes(files.open(f"{top}/.snapshot/s{step}/log").readAllBytes(), content)
        self.assertNotIn("Error Recovery", self.jvm.log())

    def test_diffs(self) -> None:
        many = "a +&é"  # the cursor between two pages has this name
        for files, bob, top in self.schemes("diff"):
            self.cluster.ok("mkdir", "-p", *(f"{top}/{many}/{n}" for n in range(300)))
            for name in ("d/changed", "deleted", "z"):
                files.create(f"{top}/{name}").close()
            files.createSnapshot(top, "s")
            files.setXAttr(f"{top}/d/changed", "user.a", b"1")
            files.rename(f"{top}/d", f"{top}/e")
            files.delete(f"{top}/deleted", False)
            files.create(f"{top}/z").close()
            files.createSnapshot(top, "t")
            forward = ["M .", "+ ./z", "R ./d -> ./e", "- ./deleted", "- ./z", "M ./d/changed"]
            backward = ["M .", "- ./z", "R ./e -> ./d", "+ ./deleted", "+ ./z", "M ./d/changed"]
            for later in ("t", ""):
                self.assertEqual(changes(bob.getSnapshotDiffReport(top, "s", later)), forward)
                self.assertCountEqual(changes(bob.getSnapshotDiffReport(top, later, "s")), backward)
            self.assertEqual(changes(bob.getSnapshotDiffReport(top, "t", "")), [])
            self.cluster.ok("chmod", "700", f"{top}/e")
            self.assertEqual(changes(files.getSnapshotDiffReport(top, "t", "")), ["M ./e"])
            self.raises("AccessControlException", bob.getSnapshotDiffReport, top, "t", "")
            self.raises("FileNotFoundException", bob.getSnapshotDiffReport, f"{top}/missing", "s", "t")
            self.raises("SnapshotException", bob.getSnapshotDiffReport, top, "s", "missing")

    def test_listing_and_renaming(self) -> None:
        for files, bob, top in self.schemes("list"):
            listing = "getSnapshottableDirListing" if files.getScheme() == "hdfs" else "getSnapshottableDirectoryList"
            self.raises("AccessControlException", bob.allowSnapshot, top)
            files.allowSnapshot(top)
            self.assertTrue(bob.getFileStatus(top).isSnapshotEnabled())
            for name in ("s", "t"):
                files.createSnapshot(top, name)
            self.raises("AccessControlException", bob.renameSnapshot, top, "s", "u")
            self.raises("SnapshotException", files.renameSnapshot, top, "s", "t")
            files.renameSnapshot(top, "s", "u")
            self.assertEqual([snapshot.getFullPath().toString() for snapshot in bob.getSnapshotListing(top)],
                             [f"{top}/.snapshot/u", f"{top}/.snapshot/t"])
            self.assertEqual([(found.getFullPath().toString(), found.getSnapshotNumber())
                              for found in getattr(files, listing)()], [(top, 2)])
            self.assertFalse(getattr(bob, listing)())
            self.raises("SnapshotException", files.disallowSnapshot, top)
            for name in ("u", "t"):
                files.deleteSnapshot(top, name)
            files.disallowSnapshot(top)
            self.assertFalse(bob.getFileStatus(top).isSnapshotEnabled())


if __name__ == "__main__":
    conda_env.require()
    main()
