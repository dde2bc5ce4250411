"""Files that are open for writing."""

import errno
import io
import threading
from collections.abc import Callable
from typing import Any

from . import _native
from ._calls import call, clean_up
from ._connection import Handle
from ._unclosed import finalize_at_exit
from ._upload import Upload
from .errors import PicketError, warn

_NO_SPACE = memoryview(b"")


def check_text_options(encoding: str | None, errors: str | None, newline: str | None) -> None:
    """Raises what the built-in open() would, before any change is made."""
    io.TextIOWrapper(io.BytesIO(), encoding or "utf-8", errors, newline)


class BaseWriter(io.BufferedIOBase):
    """What plain and compressed writers have in common."""

    name: str
    mode: str
    _start: int

    def writable(self) -> bool:
        return True

    def seekable(self) -> bool:
        """True before the first write, although `seek` always fails.

        io.TextIOWrapper asks only a seekable file for its position, and otherwise omits or repeats a byte order mark.
        """
        return self.tell() == self._start

    def discard(self) -> None:
        raise NotImplementedError

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        if error_type:
            self.discard()
        self.close()


class Writer(BaseWriter):
    """A binary file that is written from start to end, and published by `close`.

    It is discarded if an exception leaves its `with` block, if a write fails or is interrupted, or if it is never
    closed. In mode "a", what was written stays.
    """

    def __init__(self, upload: Upload) -> None:
        self.name, self.mode = upload.path, "ab" if upload.appends else "wb"
        self._handle = Handle(upload, upload.path)
        self._lock = threading.RLock()
        self._start = self._position = upload.start
        self._space, self._unsent = _NO_SPACE, 0  # the library's next packet, and how much of it is filled
        self._failure: PicketError | None = None
        self._closed = False
        finalize_at_exit(self, self._handle)

    @property
    def closed(self) -> bool:
        return self._closed

    def tell(self) -> int:
        self._handle.get()
        return self._position

    def _upload(self) -> Upload:
        upload = self._handle.get()
        if self._failure:
            raise self._failure
        return upload

    def _fail(self, cause: BaseException) -> None:
        self._failure = cause if isinstance(cause, PicketError) else PicketError(
            errno.ECANCELED, f"{self.name}: an earlier write was interrupted; open the file again")

    def _send(self, then: Callable[[_native.Writer], object] | None = None) -> None:
        self._handle.get()  # a child may have inherited the lock while it was held
        with self._lock:
            upload = self._upload()
            try:
                size, self._space, self._unsent = self._unsent, _NO_SPACE, 0
                call(lambda: upload.send(size, then))
            except BaseException as error:
                self._fail(error)
                raise

    def write(self, data: Any) -> int:
        """Takes all of a bytes-like object. It is sent in the background, so a later call may report its failure."""
        view = memoryview(data)
        rest = view.cast("B") if view.nbytes else _NO_SPACE
        self._handle.get()
        with self._lock:
            upload = self._upload()
            try:
                while rest:
                    self._space = self._space or upload.native.space()
                    count = min(len(rest), len(self._space) - self._unsent)
                    self._space[self._unsent:self._unsent + count] = rest[:count]
                    self._unsent += count
                    rest = rest[count:]
                    if self._unsent == len(self._space):
                        self._send()
                self._position += view.nbytes
            except BaseException as error:
                self._fail(error)
                raise
        return view.nbytes

    def flush(self) -> None:
        """In mode "a", waits until readers see everything written so far. Other files appear only at `close`."""
        if self._upload().appends:
            self._send(_native.Writer.flush)

    def sync(self) -> None:
        """Waits until everything written so far is on the disks of all replicas."""
        self._send(_native.Writer.sync)

    def close(self) -> None:
        """Publishes the file. It is durable on return, unless it was opened with sync=False."""
        if self._handle.is_inherited():
            return self.discard()
        with self._lock:
            if self._closed:
                return
            try:
                upload = self._upload()
                self._send(upload.publish)
            except BaseException:
                self.discard()
                raise
            self._closed = True
            self._handle.take()
        for warning in upload.native.warnings():
            warn(warning)  # without the path, so that Python shows it once and not for each file

    def discard(self) -> None:
        """Closes the file without publishing it. A file that it was to replace stays as it is."""
        self._closed = True
        if upload := self._handle.take():
            self._discard(upload)

    def _discard(self, upload: Upload) -> None:
        with self._lock:
            unsent, self._space, self._unsent = self._unsent, _NO_SPACE, 0
        clean_up(lambda: upload.discard(unsent))

    def __del__(self) -> None:
        if not self._closed and not self._handle.is_inherited():
            self.discard()
            outcome = "its last bytes may be missing" if self.mode == "ab" else "it is discarded"
            warn(f"{self.name} was never closed, so {outcome}; use `with` or close()")


class TextWriter(io.TextIOWrapper):
    """A Writer for text, which is published and discarded in the same way."""

    def __init__(self, writer: BaseWriter, mode: str, encoding: str | None, errors: str | None,
                 newline: str | None) -> None:
        buffer: Any = writer  # older type stubs accept only a BinaryIO
        super().__init__(buffer, encoding or "utf-8", errors, newline, write_through=True)
        self._writer = writer
        vars(self)["mode"] = mode

    def discard(self) -> None:
        self._writer.discard()

    def close(self) -> None:
        self._writer.close()

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        self._writer.__exit__(error_type)

    def __del__(self) -> None:
        """Leaves an unclosed file to Writer.__del__."""
