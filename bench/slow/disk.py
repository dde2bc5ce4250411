"""Controls the emulated disks of disk.c."""

import os
import pathlib
import struct
import subprocess

STATE = struct.Struct("5q")


class Disk:
    """It is as fast as the real one until `slow_down` is called. A command gets it by beginning with `prefix`."""

    def __init__(self, directory: pathlib.Path, name: str) -> None:
        launcher, library = directory / "slow-syncs", directory / "slow-reads.so"
        for output, flags in (launcher, ["-DLAUNCHER"]), (library, ["-shared", "-fPIC"]):
            if not output.exists():
                source = pathlib.Path(__file__).with_suffix(".c")
                subprocess.run([os.environ.get("CC", "cc"), "-O1", *flags, "-o", output, source], check=True)
        self._state = directory / f"{name}.disk"
        self._state.write_bytes(bytes(STATE.size))
        self.prefix = ["env", f"SLOW_DISK={self._state}", f"LD_PRELOAD={library}", str(launcher)]

    def slow_down(self, read_ms: int = 0, sync_ms: int = 0) -> None:
        """Also clears the counters."""
        with self._state.open("r+b") as state:
            state.write(STATE.pack(read_ms * 1000, sync_ms * 1000, 0, 0, 0))

    def reads(self) -> int:
        return int(STATE.unpack(self._state.read_bytes())[2])

    def syncs(self) -> int:
        return int(STATE.unpack(self._state.read_bytes())[3])


def evict(directory: pathlib.Path) -> None:
    """Drops its files from the page cache."""
    for path in filter(pathlib.Path.is_file, directory.rglob("*")):
        try:
            with path.open("rb") as file:
                os.fdatasync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        except FileNotFoundError:
            continue
