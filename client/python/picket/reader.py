"""Files that are open for reading."""

import errno
import io
import threading
from typing import Any

from . import _native
from ._arguments import unsigned
from ._calls import POLL_MS, call, is_interruptible
from ._connection import Connection, Handle
from .errors import PicketError, translate
from .values import FileStatus

_BUFFER_BYTES = 64 << 10
_MAX_RANGE_BYTES = 8 << 20
# After a seek, so many reads fetch only their own range before read-ahead resumes. BufferedReader makes two of one.
_READS_WITHOUT_READ_AHEAD = 2


class _RawReader(io.RawIOBase):
    mode = "rb"

    def __init__(self, connection: Connection, path: str, native: _native.Reader) -> None:
        self.name = path
        self.status = FileStatus(*native.status())
        self._connection: Connection | None = connection
        self._position = 0
        self._reads_since_seek = 0
        self._use(native)

    def _use(self, native: _native.Reader) -> None:
        self._lock = threading.Lock()  # of the native reader's sequential position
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
        if offset != self._position:
            self._position, self._reads_since_seek = unsigned("the offset", offset), 0
        return offset

    def readinto(self, buffer: Any) -> int:
        native, into = self._reader(), memoryview(buffer).cast("B")
        with self._lock:
            if self._position == self._stream_position or self._reads_since_seek >= _READS_WITHOUT_READ_AHEAD:
                count = self._read_stream(native, into)
            else:
                count = self._read_range(native, into[:_MAX_RANGE_BYTES])
            self._position += count
            self._reads_since_seek += 1
        return count

    def _read_range(self, native: _native.Reader, into: memoryview) -> int:
        # An interrupted call must not write to the caller's memory later.
        target = memoryview(bytearray(len(into))) if is_interruptible() else into
        count = call(lambda: native.read_at(self._position, target))
        if target is not into:
            into[:count] = target[:count]
        return count

    def _read_stream(self, native: _native.Reader, into: memoryview) -> int:
        """Polls in the caller's thread, which spares each piece a switch of threads."""
        position, self._stream_position = self._stream_position, None
        try:
            while position is None and native.read(into[:0], POLL_MS) is None:
                pass  # or seek() would wait for the interrupted read
            if position != self._position:
                native.seek(self._position)
            while (count := native.read(into, POLL_MS)) is None:
                pass
        except _native.Failure as failure:
            raise translate(failure) from None
        self._stream_position = self._position + count
        return count

    def close(self) -> None:
        self._connection = None
        self._handle.take()
        super().close()


class Reader(io.BufferedReader):
    """A seekable binary file whose bytes are verified against their checksums. It survives fork() and pickling."""

    raw: _RawReader

    def __init__(self, connection: Connection, path: str) -> None:
        super().__init__(_RawReader(connection, path, call(lambda: connection.get().open(path))), _BUFFER_BYTES)

    @property
    def status(self) -> FileStatus:
        """The file's status when it was opened."""
        return self.raw.status

    @property
    def size(self) -> int:
        """The readable length, including what a writer has flushed."""
        return self.raw.size()

    def read(self, size: int | None = -1) -> bytes:
        return super().read(max(0, self.size - self.tell()) if size is None or size == -1 else size)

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
