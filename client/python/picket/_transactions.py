"""fsspec's transactions. Its own class is shared by all threads, and in most versions outlasts a failed commit."""

import contextlib
import threading
from typing import Any

import fsspec.transaction

from . import _abandoned
from ._calls import call, clean_up
from ._connection import Handle
from ._endings import is_failure
from ._open_file import OpenFile
from ._unclosed import finalize_at_exit
from ._upload import remove_temporary
from .client import Client
from .errors import make_error, warn
from .values import FileStatus


class StagedFile:
    """A file of a transaction, which has a temporary name until the commit."""

    def __init__(self, client: Client, file: OpenFile, path: str, overwrite: bool) -> None:
        self.client, self.file, self.path, self._overwrite = client, file, path, overwrite
        self._ended = False
        file.is_staged = True

    def is_pending(self) -> bool:
        return not self._ended and not self.file.withdrawn  # by an exception that the transaction has survived

    def prepare(self) -> FileStatus:
        self.file.close()
        try:
            return self.client.stat(self.file.path)
        except FileNotFoundError:
            raise make_error("not found", "NOT_FOUND", f"{self.path}: its temporary file {self.file.path} was moved or "
                             "removed, so the transaction publishes nothing; run it again") from None

    def commit(self) -> None:
        if not self.is_pending():
            return
        self.file.close()
        try:
            self.client.rename(self.file.path, self.path)
        except FileExistsError:
            if not self._overwrite:
                raise
            self.client.copy(self.file.path, self.path)  # unlike a rename, it keeps the owner and permissions
            self.discard()
        self._ended = True

    def discard(self) -> None:
        self.file.withdraw()
        if not self._ended and not self.file.is_inherited():
            self._ended = True
            with contextlib.suppress(FileNotFoundError):
                call(lambda: remove_temporary(self.client._connection, self.file.path))


class _OfThread(threading.local):
    def __init__(self) -> None:
        self.begun: list[Transaction] = []


_of_thread = _OfThread()


def running() -> list["Transaction"]:
    """Those that this thread has begun, newest first."""
    _of_thread.begun = [each for each in _of_thread.begun if each.is_running()]
    return _of_thread.begun


class Transaction(fsspec.transaction.Transaction):  # type: ignore[misc]
    """A nested `with` block can fail by itself, but is committed with the outermost one."""

    def __init__(self, fs: Any) -> None:
        self.fs = fs
        self.awaits_block = False  # `with fs.start_transaction():` begins only one
        self.files: list[StagedFile] = []
        self._starts: list[int] = []  # in `files`, of each open block
        self._lock = threading.RLock()
        self._handle = Handle(True, "a transaction")
        finalize_at_exit(self, self._handle)

    def is_running(self) -> bool:
        return bool(self._starts) and not self._handle.is_inherited()

    def start(self) -> None:
        if not self._starts:
            running().insert(0, self)
        self._starts.append(len(self.files))

    def add(self, file: StagedFile) -> None:
        with self._lock:
            if self.is_running():
                return self.files.append(file)
        file.discard()
        raise ValueError(f"{file.path}: the transaction ended while this file was being opened; write it again")

    def complete(self, commit: bool = True) -> None:
        """Ends the innermost block, whatever fails. The files that are not published by then are discarded."""
        if not self.is_running():
            return
        with self._lock:
            start = self._starts.pop()
            if commit and self._starts:
                return
            self.files, files = self.files[:start], self.files[start:]
        try:
            if commit:
                prepared = [(file.client, file.prepare()) for file in files if file.is_pending()]
                for file in files:
                    file.commit()
                _abandoned.remove_beside(prepared)
        finally:
            for staged in files:
                staged.file.withdraw()
            for file in files:
                try:
                    file.discard()
                except (ConnectionError, TimeoutError):
                    break  # the others would wait as long
                except OSError:
                    continue

    def __enter__(self) -> "Transaction":
        if not self.awaits_block:
            self.start()
        self.awaits_block = False
        return self

    def __exit__(self, error_type: type[BaseException] | None, error: BaseException | None, *_: object) -> None:
        self.complete(commit=not is_failure(error))

    def __del__(self) -> None:
        if self.is_running() and (count := len(self.files)):
            del self._starts[1:]
            clean_up(lambda: self.complete(commit=False))
            warn(f"a transaction was never ended, so its {count} files are discarded; use `with fs.transaction`")
