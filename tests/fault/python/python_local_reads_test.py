"""The library reads local replicas through descriptors, in its callers' threads."""

import os
import pathlib
import random
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from python_case import PythonTest

import picket
from harness import MIB, eventually, main

DATA = random.Random(1).randbytes(6 * MIB)  # too large to be packed
PAGE = 4096


def held_replicas() -> list[str]:
    links = [os.path.realpath(f"/proc/self/fd/{number}") for number in os.listdir("/proc/self/fd")]
    return [link for link in links if link.endswith(".data")]


class LocalReads(PythonTest):
    def setUp(self) -> None:
        super().setUp()
        self.client.write_bytes(self.path, DATA)
        self.file = self.enterContext(self.client.open(self.path, "rb"))
        self.native = self.file.raw._handle.get()

    def read_at(self, offset: int, size: int = PAGE) -> bytes:
        into = bytearray(size)
        return bytes(into[:self.native.read_at(offset, into)])

    def hold_descriptor(self) -> str:
        """Of the first chunk."""
        name = self.cluster.chunks(self.path)[0]["id"] + ".data"

        def held() -> list[str]:
            self.assertEqual(self.read_at(0), DATA[:PAGE])
            return [path for path in held_replicas() if path.endswith(name)]
        path: str = eventually(held, "the client has a descriptor")[0]
        self.read_at(0)
        return path

    def sent_bytes(self) -> float:
        url = f"http://{self.cluster.processes()['chunkserver-1']['http']}/metrics"
        with urllib.request.urlopen(url, timeout=60) as page:
            lines = page.read().decode().splitlines()
        return sum(float(line.split()[1]) for line in lines if line.startswith("picket_rpc_sent_bytes_total"))

    def test_threads_share_a_reader(self) -> None:
        def read_ranges(seed: int) -> int:
            choice, total = random.Random(seed), 0
            for _ in range(200):
                offset, size = choice.randrange(len(DATA)), choice.choice((1, PAGE, 70_000, 600_000))
                self.assertTrue(self.read_at(offset, size) == DATA[offset:offset + size], (offset, size))
                total += size
            return total
        before = self.sent_bytes()
        with ThreadPoolExecutor(4) as threads:
            total = sum(threads.map(read_ranges, range(4)))
        self.assertLess(self.sent_bytes() - before, total / 2)

    def test_a_damaged_replica_is_never_served(self) -> None:
        with open(self.hold_descriptor(), "r+b") as replica:
            replica.seek(100)
            replica.write(bytes([DATA[100] ^ 1]))
        with self.assertRaisesRegex(picket.PicketError, "corrupt"):
            self.file.read(PAGE)

    def test_an_open_reader_sees_an_overwrite(self) -> None:
        self.hold_descriptor()
        self.cluster.ok("write", "-o", "0", "-", self.path, stdin=b"new")
        self.assertEqual(self.read_at(0), b"new" + DATA[3:PAGE])

    def test_uncached_blocks_are_read(self) -> None:
        with pathlib.Path(self.hold_descriptor()).open("rb") as replica:
            os.posix_fadvise(replica.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.assertTrue(self.read_at(MIB, MIB) == DATA[MIB:2 * MIB])

    def test_an_idle_client_closes_its_descriptors(self) -> None:
        self.hold_descriptor()
        eventually(lambda: not held_replicas(), "the descriptors are closed")

    def test_a_small_read_after_a_seek_fetches_only_its_bytes(self) -> None:
        native = self.file.raw._handle._native = mock.Mock(wraps=self.native)
        into = bytearray(PAGE)
        self.file.seek(3 * MIB + 5)
        self.assertEqual(self.file.read(PAGE), DATA[3 * MIB + 5:][:PAGE])
        self.file.seek(MIB - 1)
        self.assertEqual((self.file.readinto(into), into), (PAGE, DATA[MIB - 1:][:PAGE]))
        self.assertEqual([len(call.args[1]) for call in native.read_at.call_args_list], [PAGE, PAGE])


if __name__ == "__main__":
    main()
