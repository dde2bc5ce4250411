"""A bad block in a volume costs only itself, and `chunk mend` frees what a lost chunk holds up."""

import os
import pathlib

from harness import EXIT_CORRUPT, KIB, MIB, eventually
from mount.mount_case import QUICK, main
from mount.volume_case import Holder, VolumeTest

BLOCK = 64 * KIB
BAD = 3 * BLOCK


class OneReplica(VolumeTest):
    def begin(self, size: int = 6 * MIB) -> Holder:
        """A holder that has the file `table` open as `f`."""
        self.create()
        self.table = f"{self.stored}/table"
        local = self.make_file(self.name, size)
        self.good = pathlib.Path(local).read_bytes()
        self.shell(f"cp {local} table && echo fine >other")
        return self.open_table()

    def open_table(self) -> Holder:
        holder = self.hold("--id", "same")
        holder("(f := os.open('table', os.O_RDWR))")
        return holder

    def shell(self, script: str) -> str:
        command = ("sh", "-c", f'cd "$PICKET_VOLUME" && {script}')
        return str(self.cluster.ok("volume", "run", self.name, "--id", "same", "--wait", "60s", "--", *command).out)

    def data_files(self) -> list[pathlib.Path]:
        chunk = self.cluster.chunks(self.table)[0]["id"]
        files = list(pathlib.Path(self.cluster.directory).glob(f"data/chunkserver-*/replicas/{chunk}.data"))
        self.assertEqual(len(files), self.chunkservers)
        return files

    def rot(self, block: int = BAD) -> None:
        for path in self.data_files():
            with path.open("r+b") as file:
                file.seek(block + 9000)
                file.write(b"rotten bytes")

    def write(self, holder: Holder, offset: int, size: int) -> None:
        holder(f"os.pwrite(f, bytes({size}), {offset}), os.fsync(f)")
        self.good = self.good[:offset] + bytes(size) + self.good[offset + size:]

    def assert_only_the_block_is_lost(self) -> None:
        self.assertEqual(self.shell("cat other"), "fine\n")
        saved = self.cluster.run("get", "--salvage", self.table, "-", code=EXIT_CORRUPT)
        self.assertTrue(saved.raw == self.good[:BAD] + bytes(BLOCK) + self.good[BAD + BLOCK:])

    def test_a_write_into_a_bad_block_fails_until_it_covers_the_block(self) -> None:
        holder = self.begin()
        self.rot()
        self.assertEqual(holder.errno(f"os.pwrite(f, bytes(4096), {BAD}), os.fsync(f)"), "EIO")
        self.assertEqual(holder("open('other').read()"), "fine\n")
        eventually(lambda: holder.errno("open('table', 'rb').read(8).hex()") is None, "the file can be opened again")
        holder.end()
        self.assert_only_the_block_is_lost()

        holder = self.open_table()
        self.assertEqual(holder(f"os.pread(f, 8, {BAD - 8}).hex()"), self.good[BAD - 8:BAD].hex())
        self.assertEqual(holder.errno(f"os.pread(f, 8, {BAD}).hex()"), "EIO")
        self.write(holder, MIB, 4096)
        self.write(holder, BAD, BLOCK)
        self.assertEqual(holder.end(), 0)
        self.assertTrue(self.cluster.ok("cat", self.table).raw == self.good)
        eventually(lambda: self.cluster.run("fsck", self.table).code == 0, "the file is healthy")

    def test_a_snapshot_shares_the_bad_block(self) -> None:
        holder = self.begin()
        self.cluster.ok("volume", "snapshot", self.name, "before")
        self.rot()
        self.write(holder, MIB, 4096)
        self.assertEqual(holder.end(), 0)
        self.assert_only_the_block_is_lost()

    def test_an_append_to_a_bad_block_costs_only_its_descriptor(self) -> None:
        holder = self.begin(6 * MIB + 20_000)
        self.cluster.ok("volume", "snapshot", self.name, "before")
        self.rot(6 * MIB)
        self.assertEqual(holder.errno(f"os.pwrite(f, b'more', {len(self.good)}), os.fsync(f)"), "EIO")
        self.assertEqual(holder("open('other').read()"), "fine\n")
        eventually(lambda: holder.errno("os.stat('table').st_size") is None, "the file can be found again")
        self.assertEqual(holder("os.stat('table').st_size"), len(self.good))

    def test_a_block_that_rots_while_its_chunk_is_open(self) -> None:
        holder = self.begin()
        self.write(holder, MIB, 4096)
        self.rot()
        self.cluster.run("cat", self.table, code=EXIT_CORRUPT)
        self.write(holder, 2 * MIB, 4096)
        self.assert_only_the_block_is_lost()  # after a takeover
        copy = pathlib.Path(self.scratch, "copy")
        copy.write_bytes(self.good)
        self.cluster.ok("chunk", "mend", self.table, str(copy))
        self.assertTrue(self.cluster.ok("cat", self.table).raw == self.good)

    def test_mend_frees_a_volume_whose_open_chunk_is_gone(self) -> None:
        holder = self.begin()
        self.write(holder, MIB, 4096)
        for path in self.data_files():
            os.unlink(path)
        holder.start(f"os.pwrite(f, bytes(4096), {MIB}), os.fsync(f)")
        successor = self.contend("--id", "same")
        eventually(lambda: f"picket chunk mend {self.table}" in self.cluster.run("explain", self.table).out,
                   "the remedy is named")
        self.assertIn(f"closed at {len(self.good)} bytes", self.cluster.ok("chunk", "mend", self.table).err)
        self.assertEqual(successor.begun()("open('other').read()"), "fine\n")
        self.assertEqual(successor.errno("open('table', 'rb').read(8).hex()"), "EIO")
        self.assertIn("-- rm DIRECTORY/table", self.cluster.run("explain", self.table).out)


class ThreeReplicas(OneReplica):
    """A write to the sealed chunk waits for a salvage, which a new master begins after 90 s."""

    chunkservers = 3
    settings = QUICK


if __name__ == "__main__":
    main()
