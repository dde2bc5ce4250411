"""Files that are open for writing."""

import errno
import io
import operator
from typing import Any

from . import _native
from ._draft import Draft
from ._endings import error_leaving_fsspec_block, is_failure
from ._open_file import LEFT_BY_GENERATOR, OpenFile

_PEEK_BYTES = 4096


def check_text_options(encoding: str | None, errors: str | None, newline: str | None) -> None:
    """Raises what the built-in open() would, before any change is made."""
    io.TextIOWrapper(io.BytesIO(), encoding or "utf-8", errors, newline)


def _is_raised_by_package(error: BaseException | None) -> bool:
    """Whether the `with` block is that of a call such as Client.copy, whose caller learns of it by this error."""
    traceback = error.__traceback__ if error is not None else None
    return traceback is not None and traceback.tb_frame.f_globals.get("__package__") == __package__


class Writer(io.BufferedIOBase):
    """A seekable binary file that is published by `close`. In the modes with + it can also be read.

    It is discarded with a warning if an exception leaves its `with` block, and with an error if a write fails or is
    interrupted. One that is never closed is published when its last reference goes or the program exits. In mode "a",
    what was written stays.
    """

    def __init__(self, draft: Draft, mode: str) -> None:
        self.name, self.mode = draft.upload.path, mode
        self._file = OpenFile(draft, self)
        self._on_release = _native.on_release(self._file.end_unclosed)

    @property
    def closed(self) -> bool:
        return self._file.closed

    def writable(self) -> bool:
        return True

    def readable(self) -> bool:
        return "+" in self.mode

    def seekable(self) -> bool:
        return self._file.draft.seekable()

    def tell(self) -> int:
        return self._file.run(lambda: self._file.draft.position, changes=False)

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        if whence not in (io.SEEK_SET, io.SEEK_CUR, io.SEEK_END):
            raise ValueError(f"{self.name}: whence is {whence}; it must be 0, 1 or 2")
        return self._file.run(self._file.draft.seek, operator.index(offset), whence, changes=False)

    def write(self, data: Any) -> int:
        """Takes all of a bytes-like object. It is sent in the background, so a later call may report its failure."""
        view = memoryview(data)
        if view.nbytes:
            self._file.run(self._file.draft.write, view.cast("B"))
        else:
            self.tell()  # refuses a closed file
        return view.nbytes

    def truncate(self, size: int | None = None) -> int:
        """Without + in the mode, a file of over 1 MiB can only be extended or emptied."""
        size = self.tell() if size is None else operator.index(size)
        if size < 0:
            raise OSError(errno.EINVAL, f"cannot truncate to {size} bytes", self.name)
        self._file.run(self._file.draft.check_truncate, size, changes=False)
        self._file.run(self._file.draft.truncate, size)
        return size

    def _read(self, size: int | None, advance: bool) -> bytes:
        if not self.readable():
            raise io.UnsupportedOperation(f"{self.name} is not open for reading; add + to the mode")
        draft = self._file.draft
        left = max(0, draft.size - draft.position)
        data = draft.peek(left if size is None or size < 0 else min(size, left))
        if advance:
            draft.position += len(data)
        return data

    def read(self, size: int | None = -1) -> bytes:
        return self._file.run(self._read, size, True, changes=False)

    def read1(self, size: int | None = -1) -> bytes:
        return self.read(size)

    def peek(self, size: int = 0) -> bytes:
        return self._file.run(self._read, max(size, _PEEK_BYTES), False, changes=False)

    def flush(self) -> None:
        """In mode "a", waits until readers see everything written so far. Other files appear only at `close`."""
        self._file.run(self._file.draft.flush)

    def sync(self) -> None:
        """Waits until everything written so far is on the disks of all replicas. In r+, w+ and x+ only `close` does."""
        self._file.run(self._file.draft.sync)

    def close(self) -> None:
        """Publishes the file, or raises an error. It is durable on return, unless it was opened with sync=False."""
        if (error := error_leaving_fsspec_block(self)) is not None:
            self.__exit__(type(error), error)
        else:
            self._file.close_for_caller()

    def discard(self) -> None:
        """Closes the file without publishing it. A file that it was to replace stays as it is."""
        self._file.withdraw()

    def __exit__(self, error_type: type[BaseException] | None, error: BaseException | None = None, *_: object) -> None:
        if error_type and (error is None or is_failure(error)):
            if not _is_raised_by_package(error):
                self._file.withdraw_for(error_type)
            self.discard()  # a transaction may have replaced this method
        elif not self._file.withdrawn:
            if isinstance(error, GeneratorExit):  # which the garbage collector raises too
                self._file.mark_unasked(LEFT_BY_GENERATOR)
            self._file.close_for_caller()

    def _dealloc_warn(self, _wrapper: object) -> None:
        """The wrappers of `io` call this when their finalizer is about to close the file."""
        self._file.mark_unasked()

    def __del__(self) -> None:
        """Leaves the file to `_on_release`. In a cycle, a wrapper's finalizer may still write after this one."""


class TextWriter(io.TextIOWrapper):
    """A Writer for text, which is published and discarded in the same way."""

    def __init__(self, writer: Writer, mode: str, encoding: str | None, errors: str | None,
                 newline: str | None) -> None:
        buffer: Any = writer  # older type stubs accept only a BinaryIO
        super().__init__(buffer, encoding or "utf-8", errors, newline, write_through=True)
        self._writer = writer
        vars(self)["mode"] = mode

    def reconfigure(self, **options: Any) -> None:
        """Keeps `write_through`, because text that waited here would be missing from the published file."""
        options["write_through"] = True
        super().reconfigure(**options)

    def discard(self) -> None:
        self._writer.discard()

    def close(self) -> None:
        self._writer.close()

    def __exit__(self, error_type: type[BaseException] | None, error: BaseException | None = None, *_: object) -> None:
        self._writer.__exit__(error_type, error)

    def __del__(self) -> None:
        """Leaves an unclosed file to its Writer."""
