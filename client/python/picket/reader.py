"""Files that are open for reading."""

import errno
import io
import threading
from typing import Any

from . import _native
from ._arguments import unsigned
from ._calls import call
from ._connection import Connection, Handle
from .errors import PicketError
from .values import FileStatus

_BLOCK_BYTES = 64 << 10  # a checksum covers so many
_MIN_SAMPLE_BYTES, _MAX_SAMPLE_BYTES = 4 << 10, 16 << 10  # a server sends so little without the rest of its block
_MAX_BUFFER_BYTES = 1 << 20
_STREAM_WINDOW_BYTES = 8 << 20  # how far the library's stream soon is ahead of its reader


class _RawReader(io.RawIOBase):
    """Is never further ahead than it has read since the last jump, so it fetches at most twice what is used."""

    mode = "rb"
    wanted = -1  # by the last call of the buffered reader, which always asks for a whole buffer

    def __init__(self, connection: Connection, path: str, native: _native.Reader) -> None:
        self.name = path
        self.status = FileStatus(*native.status())
        self._connection: Connection | None = connection
        self._position = 0
        self._run = range(0)  # what has been read without a jump
        self._fetched, self._fetched_at = memoryview(b""), 0
        self._use(native)

    def _use(self, native: _native.Reader) -> None:
        self._lock = threading.RLock()  # of the native reader's sequential position
        self._stream_position: int | None = 0  # None: unknown, after an interruption
        self._handle = Handle(native, self.name)

    def _reader(self) -> _native.Reader:
        if self._handle.is_inherited() and self._connection:
            self._reopen(self._connection)
        return self._handle.get()

    def _reopen(self, connection: Connection) -> None:
        native = call(lambda: connection.get().open(self.name))
        self.check_inode(FileStatus(*native.status()).inode)
        self._use(native)

    def check_inode(self, inode: int) -> None:
        if inode != self.status.inode:
            raise PicketError(errno.ESTALE, f"{self.name} was replaced after it was first opened; "
                                            "open it again, or read from a snapshot")

    def size(self) -> int:
        native = self._reader()
        return call(native.length) if self.status.is_open else self.status.size

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        if whence not in (io.SEEK_SET, io.SEEK_CUR, io.SEEK_END):
            raise ValueError(f"{self.name}: whence is {whence}; it must be 0, 1 or 2")
        if self.closed:
            raise ValueError(f"{self.name}: seek of closed file")
        offset += self.size() if whence == io.SEEK_END else self._position if whence == io.SEEK_CUR else 0
        if offset < 0:  # zipfile and others expect an OSError
            raise OSError(errno.EINVAL, "cannot seek before the start of the file", self.name)
        self._position = unsigned("the offset", offset)
        return offset

    def readinto(self, buffer: Any) -> int:
        native, into = self._reader(), memoryview(buffer).cast("B")
        with self._lock:
            if self._position != self._run.stop:
                self._run = range(self._position, self._position)
            read = self._read_stream if len(self._run) >= _STREAM_WINDOW_BYTES else self._read_blocks
            count = self._copy_fetched(into) or call(lambda: read(native, into))
            self._position += count
            self._run = range(self._run.start, self._position)
        return count

    def _copy_fetched(self, into: memoryview) -> int:
        start = self._position - self._fetched_at
        if not 0 <= start < len(self._fetched):
            self._fetched = memoryview(b"")
            return 0
        piece = self._fetched[start:start + len(into)]
        into[:len(piece)] = piece
        return len(piece)

    def _read_blocks(self, native: _native.Reader, into: memoryview) -> int:
        """Stops at the end of a block, which the next read would otherwise fetch again."""
        ahead = min(len(self._run), _MAX_BUFFER_BYTES)
        size = min(max(len(into), ahead, _BLOCK_BYTES), _STREAM_WINDOW_BYTES)
        size -= (self._position + size) % _BLOCK_BYTES
        if self._position and not self._run and self.wanted in range(1, _MAX_SAMPLE_BYTES + 1):
            size = max(self.wanted, _MIN_SAMPLE_BYTES)
        if size <= len(into):
            return native.read_at(self._position, into[:size])
        fetched = memoryview(bytearray(size))
        self._fetched, self._fetched_at = fetched[:native.read_at(self._position, fetched)], self._position
        return self._copy_fetched(into)

    def _read_stream(self, native: _native.Reader, into: memoryview) -> int:
        position, self._stream_position = self._stream_position, None
        if position != self._position:
            native.seek(self._position)
        count = native.read(into)
        self._stream_position = self._position + count
        return count

    def close(self) -> None:
        self._connection, self._fetched = None, memoryview(b"")
        self._handle.take()
        super().close()


class Reader(io.BufferedReader):
    """A seekable binary file whose bytes are verified against their checksums. It survives fork() and pickling."""

    raw: _RawReader

    def __init__(self, connection: Connection, path: str) -> None:
        super().__init__(_RawReader(connection, path, call(lambda: connection.get().open(path))), _BLOCK_BYTES)

    @property
    def status(self) -> FileStatus:
        """The file's status when it was opened."""
        return self.raw.status

    @property
    def size(self) -> int:
        """The readable length, including what a writer has flushed."""
        return self.raw.size()

    def read(self, size: int | None = -1) -> bytes:
        if size is None or size == -1:
            size = max(0, self.size - self.tell())
        self.raw.wanted = size
        return super().read(size)

    def readinto(self, buffer: Any) -> int:
        self.raw.wanted = memoryview(buffer).nbytes
        return super().readinto(buffer)

    def read_range(self, start: int | None, end: int | None) -> bytes:
        """Seeks and reads the slice [start:end] of the content."""
        wanted = range(self.size)[start:end]
        self.seek(wanted.start)
        return self.read(len(wanted))

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return Reader, (self.raw._connection, self.name), (self.status.inode, self.tell())

    def __setstate__(self, state: tuple[int, int]) -> None:
        inode, position = state
        self.raw.check_inode(inode)
        self.seek(position)
