"""Local storage for the content of a file that cannot be sent yet."""

import os
import tempfile
from typing import IO

MAX_MEMORY_BYTES = 16 << 20


class Spool:
    """In memory, and beyond MAX_MEMORY_BYTES in a nameless file in TMPDIR.

    Unlike tempfile.SpooledTemporaryFile it has no buffer and no position, which a forked child would disturb.
    """

    def __init__(self) -> None:
        self._memory = bytearray()
        self._file: IO[bytes] | None = None

    def _make_room(self, size: int) -> None:
        if self._file:
            return
        if size > MAX_MEMORY_BYTES:
            self._file = tempfile.TemporaryFile(buffering=0, prefix="picket-")
            self.write(0, memoryview(self._memory))
            self._memory = bytearray()
        elif size > len(self._memory):
            self._memory += bytes(size - len(self._memory))

    def write(self, offset: int, data: memoryview) -> None:
        self._make_room(offset + len(data))
        if not self._file:
            self._memory[offset:offset + len(data)] = data
        while self._file and data:
            count = os.pwrite(self._file.fileno(), data, offset)
            offset, data = offset + count, data[count:]

    def read(self, offset: int, size: int) -> bytes:
        if not self._file:
            return bytes(memoryview(self._memory)[offset:offset + size])
        data = b""
        while len(data) < size and (more := os.pread(self._file.fileno(), size - len(data), offset + len(data))):
            data += more
        return data

    def resize(self, size: int) -> None:
        self._make_room(size)
        if self._file:
            self._file.truncate(size)
        del self._memory[size:]

    def clear(self) -> None:
        if self._file:
            self._file.close()
        self._memory, self._file = bytearray(), None
