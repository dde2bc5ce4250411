"""The files behind fsspec's compression and caches."""

import contextlib
import io
import os
from collections.abc import Callable
from typing import Any

from fsspec.spec import AbstractBufferedFile

from ._calls import clean_up
from ._draft import Draft
from .reader import Reader


class _Sink(io.BufferedIOBase):
    """A compressor's output. Closing it publishes nothing, and without a draft it drops what it gets."""

    def __init__(self, draft: Draft) -> None:
        self.draft: Draft | None = draft
        self._position, self._process = draft.position, os.getpid()

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def write(self, data: Any) -> int:
        view = memoryview(data)
        if self.draft and view.nbytes and self._process == os.getpid():
            self.draft.write(view.cast("B"))
        self._position += view.nbytes
        return view.nbytes


class CompressedDraft(Draft):
    """Ends a draft together with its compressor, which most compressors leave to the garbage collector."""

    def __init__(self, draft: Draft, compress: Callable[..., Any]) -> None:
        super().__init__(draft.upload)
        self.position = self.size = 0
        self._draft, self._sink = draft, _Sink(draft)
        self._compressor = compress(self._sink, mode="w")

    def seekable(self) -> bool:
        """io.TextIOWrapper writes a byte order mark only to a file that is seekable at first."""
        return self.position == 0

    def seek(self, offset: int, whence: int) -> int:
        raise self._unsupported("a compressed file cannot seek")

    def check_truncate(self, size: int) -> None:
        raise self._unsupported("a compressed file cannot be truncated")

    def _store(self, data: memoryview) -> None:
        self._compressor.write(bytes(data))

    def flush(self) -> None:
        if self.upload.appends:
            self._compressor.flush()
        self._draft.flush()

    def sync(self) -> None:
        self.flush()
        self._draft.sync()

    def publish(self) -> None:
        self._compressor.close()
        self._sink.draft = None
        self._draft.publish()

    def discard(self) -> None:
        if not self.upload.appends:  # what was appended stays, and needs its trailer
            self._sink.draft = None
        with contextlib.suppress(OSError, ValueError):
            clean_up(self._compressor.close)
        self._sink.draft = None
        self._draft.discard()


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
