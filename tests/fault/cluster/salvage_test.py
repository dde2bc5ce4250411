"""Files with lost blocks: `get --salvage` saves the rest, and `chunk mend` and `sync --checksum` restore them."""

import glob
import os
import pathlib
import subprocess

from harness import (EXIT_CONFLICT, EXIT_CORRUPT, EXIT_USAGE, KIB, MIB, ClusterTest, background, eventually, freeze,
                     main)

BLOCK = 64 * KIB


class LostBlocks(ClusterTest):
    settings = {"master_heartbeat": "200ms", "master_default_chunk_size": "1MiB"}

    def lose_block(self, path: str, offset: int) -> None:
        """Damages that block in every replica, and waits until the master knows."""
        chunk = self.cluster.chunks(path)[offset // MIB]["id"]
        files = glob.glob(f"{self.cluster.directory}/data/chunkserver-*/replicas/{chunk}.data")
        self.assertEqual(len(files), 3)
        for name in files:
            with open(name, "r+b") as file:
                file.seek(offset % MIB + 100)
                file.write(b"rotten bytes")
        self.cluster.run("get", path, f"{self.scratch}/never", code=EXIT_CORRUPT)
        eventually(lambda: not any(r["counted"] for r in self.cluster.chunks(path)[offset // MIB]["replicas"]),
                   "the damage is reported")

    def test_get_writes_zeros_for_what_is_lost(self) -> None:
        local = self.make_file("partly", 2 * MIB + 1000)
        self.cluster.ok("mkdir", "/tree")
        for name in ("damaged", "whole"):
            self.cluster.ok("put", local, f"/tree/{name}")
        self.cluster.ok("get", "--salvage", "/tree", f"{self.scratch}/before")
        self.lose_block("/tree/damaged", MIB + BLOCK)
        result = self.cluster.run("get", "--salvage", "--json", "/tree", f"{self.scratch}/after", code=EXIT_CORRUPT)
        self.assertEqual([(r["path"], r["offset"], r["length"]) for r in result.json["lost"]],
                         [("/tree/damaged", MIB + BLOCK, BLOCK)])
        self.assertIn(f"{BLOCK} bytes at offset {MIB + BLOCK}", result.err)
        good = pathlib.Path(local).read_bytes()
        after = pathlib.Path(self.scratch, "after")
        self.assertTrue((after / "whole").read_bytes() == good)
        self.assertTrue((after / "damaged").read_bytes() == good[:MIB + BLOCK] + bytes(BLOCK) + good[MIB + 2 * BLOCK:])

    def test_mend_restores_the_snapshots_too(self) -> None:
        local = self.make_file("mended", 2 * MIB + 1000)
        self.cluster.ok("mkdir", "/mend")
        self.cluster.ok("put", local, "/mend/f")
        self.cluster.ok("snapshot", "create", "/mend", "monday")
        self.lose_block("/mend/f", MIB)
        self.assertIn("(number 1) is", self.cluster.run("explain", "/mend/.snapshot/monday/f").out)
        self.cluster.run("chunk", "mend", "/mend/f", code=EXIT_USAGE)
        for size in (MIB + 5, 3 * MIB):
            wrong = pathlib.Path(self.scratch, "wrong")
            wrong.write_bytes(os.urandom(size))
            self.cluster.run("chunk", "mend", "/mend/f", str(wrong), code=EXIT_CONFLICT)
        mended = self.cluster.ok("chunk", "mend", "--json", "/mend/.snapshot/monday/f", local).json["mended"]
        self.assertEqual([chunk["index"] for chunk in mended], [1])
        self.same_content(local, "/mend/f")
        self.same_content(local, "/mend/.snapshot/monday/f")
        self.assertIn("no chunk is known to be lost", self.cluster.ok("chunk", "mend", "/mend/f", local).out)
        self.assertNotIn(".mend-", self.cluster.ok("ls", "/").out)

    def test_mend_closes_a_file_whose_open_chunk_is_damaged(self) -> None:
        local = pathlib.Path(self.make_file("open", MIB + 4 * BLOCK))
        good = local.read_bytes()
        with background(self.cluster.start("appendToFile", "--sync", "-", "/open", stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(good)
            writer.stdin.flush()
            eventually(lambda: self.cluster.run("cat", "/open").raw == good, "all bytes are readable")
            freeze(writer.pid)  # or it would go on with the damaged replicas
            self.lose_block("/open", MIB + BLOCK)
            saved = self.cluster.run("get", "--salvage", "/open", "-", code=EXIT_CORRUPT)
            self.assertTrue(saved.raw == good[:MIB])
            self.assertIn("picket chunk mend", saved.err)
            self.assertIn("picket chunk mend /open", self.cluster.run("explain", "/open").out)
            self.assertIn(f"closed at {len(good)} bytes", self.cluster.ok("chunk", "mend", "/open", str(local)).err)
            writer.kill()
        self.same_content(str(local), "/open")

    def test_sync_mends_the_snapshots_of_what_it_restores(self) -> None:
        source = pathlib.Path(self.scratch, "source")
        source.mkdir()
        (source / "f").write_bytes(os.urandom(MIB))
        self.cluster.ok("sync", str(source), "picket:/synced")
        self.cluster.ok("snapshot", "create", "/synced", "monday")
        self.lose_block("/synced/f", 0)
        self.cluster.ok("sync", "--checksum", "--dry-run", str(source), "picket:/synced")
        self.cluster.run("get", "/synced/.snapshot/monday/f", f"{self.scratch}/never", code=EXIT_CORRUPT)
        self.cluster.ok("sync", "--checksum", str(source), "picket:/synced")
        self.same_content(str(source / "f"), "/synced/.snapshot/monday/f")


if __name__ == "__main__":
    main()
