"""The files behind fsspec's transactions, compression and caches."""

import contextlib
import io
from collections.abc import Callable
from typing import Any

from fsspec.spec import AbstractBufferedFile

from ._calls import call
from ._upload import remove_temporary
from .client import Client
from .reader import Reader
from .writer import BaseWriter, Writer


class StagedFile:
    """A file of a transaction, which has a temporary name until the commit."""

    def __init__(self, client: Client, writer: BaseWriter, path: str, overwrite: bool) -> None:
        self._client, self.writer, self._path, self._overwrite = client, writer, path, overwrite
        self._discard_writer = self.writer.discard
        self._discarded = False
        vars(self.writer).update(commit=self.commit, discard=self.discard)

    def commit(self) -> None:
        if self._discarded:  # by an exception that the transaction has survived
            return
        self.writer.close()
        try:
            self._client.rename(self.writer.name, self._path)
        except FileExistsError:
            if not self._overwrite:
                raise
            self._client.copy(self.writer.name, self._path)  # unlike a rename, it keeps the owner and permissions
            self.discard()

    def discard(self) -> None:
        self._discarded = True
        self._discard_writer()
        with contextlib.suppress(FileNotFoundError):
            call(lambda: remove_temporary(self._client._connection, self.writer.name))


class _Sink(io.BufferedIOBase):
    """A compressor's output. Closing it publishes nothing, and it drops the trailer of a discarded file."""

    def __init__(self, writer: Writer) -> None:
        self._writer, self._position = writer, writer.tell()

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def write(self, data: Any) -> int:
        count = memoryview(data).nbytes if self._writer.closed else self._writer.write(data)
        self._position += count
        return count


class CompressedWriter(BaseWriter):
    """Closes the Writer together with its compressor, which most compressors leave to the garbage collector."""

    def __init__(self, writer: Writer, compress: Callable[..., Any]) -> None:
        self.name, self.mode, self._writer = writer.name, writer.mode, writer
        self._start = self._position = 0
        self._compressor = compress(_Sink(writer), mode="w")

    @property
    def closed(self) -> bool:
        return self._writer.closed

    def tell(self) -> int:
        self._writer.tell()  # refuses a closed or inherited file
        return self._position

    def write(self, data: Any) -> int:
        start, count = self.tell(), memoryview(data).nbytes
        self._compressor.write(data)
        self._position = start + count
        return count

    def flush(self) -> None:
        if self.mode == "ab":
            self._compressor.flush()
        self._writer.flush()

    def close(self) -> None:
        if not self.closed:
            with self._writer:
                self._compressor.close()

    def discard(self) -> None:
        if self.mode != "ab":  # what was appended stays, and needs its trailer
            self._writer.discard()
        with contextlib.suppress(OSError, ValueError):
            self._compressor.close()
        self._writer.discard()

    def __del__(self) -> None:
        """Leaves an unclosed file to Writer.__del__."""


class CachedReader(AbstractBufferedFile):  # type: ignore[misc]
    """Reads through one of fsspec's caches, for `cache_type` and blockcache:: URLs."""

    def __init__(self, filesystem: Any, reader: Reader, **options: Any) -> None:
        self._reader = reader
        super().__init__(filesystem, reader.name, size=reader.size, **options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        return self._reader.read_range(start, end)

    def close(self) -> None:
        super().close()
        self._reader.close()
