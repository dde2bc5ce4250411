"""A copy keeps the modification time of its source, or says that it cannot."""

import os
import pathlib
import tempfile
from typing import Any

from harness import ClusterTest, main

SECOND = 10**9
LIMIT = 9_223_372_036 * SECOND  # the last whole second of 64 bits of nanoseconds
KEPT = {"zero": 0, "negative": -100_000_000_500_000_000, "last": LIMIT - 1, "first": 1 - LIMIT}
BEYOND = {"late": 10**10 * SECOND, "early": -10**10 * SECOND, "barely": LIMIT + SECOND - 1}


class OddTimes(ClusterTest):
    chunkservers = 1
    settings: dict[str, Any] = {"master_default_replication": "1", "master_min_write_replicas": "1"}

    def setUp(self) -> None:
        super().setUp()
        # tmpfs stores any time.
        self.local = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm", prefix="picket-")))
        self.remote = f"/{self._testMethodName}"

    def make(self, name: str, time_ns: int, content: bytes = b"x") -> pathlib.Path:
        path = self.local / "source" / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        os.utime(path, ns=(0, time_ns))
        self.assertEqual(path.stat().st_mtime_ns, time_ns)
        return path

    def test_a_time_beyond_the_range_becomes_its_end_with_a_warning(self) -> None:
        source = self.local / "source"
        for name, time_ns in {**KEPT, **BEYOND}.items():
            self.make(name, time_ns)
        os.utime(source, ns=(0, BEYOND["late"]))
        for number, command in enumerate((("put", "-p"), ("sync", "-a"), ("sync",))):
            with self.subTest(command):
                remote, back = f"{self.remote}{number}", self.local / f"back{number}"
                warnings = self.cluster.ok(*command, f"file:{source}", remote).err.splitlines()
                expected = [*BEYOND, *(["source"] if len(command) > 1 else [])]
                self.assertEqual([sum(f"/{name}: warning" in line for line in warnings) for name in expected],
                                 [1] * len(warnings), warnings)
                self.assertEqual(self.cluster.ok("get", "-p", remote, str(back)).err, "")
                self.assertEqual({path.name: path.stat().st_mtime_ns for path in back.iterdir()},
                                 {**KEPT, "late": LIMIT, "early": -LIMIT, "barely": LIMIT})
        self.assertEqual(self.cluster.ok("put", str(source), self.remote).err, "", "no time was to be kept")

    def test_sync_sees_a_change_between_two_such_times(self) -> None:
        for content, option in (b"a", "-v"), (b"b", "-v"), (b"c", "-a"), (b"d", "-a"):
            source = f"file:{self.make('file', BEYOND['late'] + content[0], content).parent}"
            self.cluster.ok("sync", option, source, self.remote)
            self.assertEqual(self.cluster.ok("cat", f"{self.remote}/file").raw, content)
            self.assertEqual(self.cluster.ok("sync", "-n", source, self.remote).out, "")

    def test_a_download_warns_exactly_if_its_file_system_takes_another_time(self) -> None:
        """Before 1901, which ext4 and XFS cannot store."""
        self.cluster.ok("sync", f"file:{self.make('file', KEPT['first']).parent}", self.remote)
        copy = pathlib.Path(self.scratch, "copy")
        for command in ("get", "-p"), ("sync",), ("sync", "-p"):
            errors = self.cluster.ok(*command, self.remote, f"file:{copy}").err
            lost = (copy / "file").stat().st_mtime_ns != KEPT["first"]
            self.assertEqual(errors.count("cannot store the modification time 1677-09-21"), int(lost), errors)


if __name__ == "__main__":
    main()
