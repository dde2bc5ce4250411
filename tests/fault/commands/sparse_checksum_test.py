"""`picket checksum` depends on a file's bytes and chunk size, and not on where it has holes."""

import os
import pathlib

from harness import KIB, MIB, ClusterTest, main


class SparseChecksum(ClusterTest):
    chunkservers = 1
    settings = {"master_default_replication": 1, "master_default_chunk_size": MIB}

    def checksum(self, path: str) -> str:
        return str(self.cluster.ok("checksum", "--json", path).json["entries"][0]["checksum"])

    def assert_like_dense_copy(self, path: str) -> None:
        self.cluster.ok("put", "-f", "-", "/dense", stdin=self.cluster.ok("cat", path).raw)
        self.assertEqual(self.checksum(path), self.checksum("/dense"), path)

    def test_holes_before_data(self) -> None:
        for head, offset in (0, MIB), (1, 6 * MIB + 7), (64 * KIB, MIB), (200_000, 2 * MIB), (MIB - 1, MIB):
            path = f"/inner-{head}"
            self.cluster.ok("put", "-", path, stdin=b"a" * head)
            self.cluster.ok("write", "-o", str(offset), "-", path, stdin=b"z")
            self.assert_like_dense_copy(path)

    def test_holes_at_the_end(self) -> None:
        tree = pathlib.Path(self.scratch, "tree")
        tree.mkdir()
        for head, length in (0, 3 * MIB), (0, 70_000), (1, 50_000), (70_000, 3 * MIB + 1):
            (tree / str(length)).write_bytes(b"a" * head)
            os.truncate(tree / str(length), length)
        self.cluster.ok("sync", "-a", tree, "picket:/tree")
        for file in tree.iterdir():
            self.assert_like_dense_copy(f"/tree/{file.name}")

    def test_the_length_of_a_huge_hole_counts(self) -> None:
        for path, offset in ("/far", 1 << 58), ("/farther", 1 << 59):
            self.cluster.ok("touchz", path)
            self.cluster.ok("write", "-o", str(offset), "-", path, stdin=b"z")
        self.assertNotEqual(self.checksum("/far"), self.checksum("/farther"))


if __name__ == "__main__":
    main()
