"""fsspec's transactions. Its own class is shared by all threads, and in most versions outlasts a failed commit."""

import contextlib
import shutil
import threading
from typing import Any

import fsspec.transaction

from . import _abandoned
from ._calls import call, clean_up
from ._connection import Handle
from ._endings import is_failure
from ._name_state import NameState, observe
from ._open_file import LEFT_BY_GENERATOR, OpenFile
from ._unclosed import finalize_at_exit
from ._upload import SMALL_FILE_BYTES, remove_temporary
from .client import Client
from .errors import make_error, warn_of_loss
from .values import FileStatus

_MAX_NAMED_FILES = 20  # in one warning


class StagedFile:
    """A file of a transaction, which has a temporary name until the commit."""

    def __init__(self, client: Client, file: OpenFile, path: str, overwrite: bool) -> None:
        self.client, self.file, self.path, self._overwrite = client, file, path, overwrite
        self._ended = False
        file.is_staged, file.target = True, path
        self._opened: NameState | None = None
        with contextlib.suppress(OSError):  # the commit reports what is wrong with the path
            self._opened = client._call(lambda native: observe(native, path))

    def is_pending(self) -> bool:
        return not self._ended and not self.file.withdrawn  # by an exception that the transaction has survived

    def prepare(self) -> FileStatus:
        self.file.mark_unasked()
        self.file.close()
        try:
            return self.client.stat(self.file.path)
        except FileNotFoundError:
            raise make_error("not found", "NOT_FOUND", f"{self.path}: its temporary file {self.file.path} was moved or "
                             "removed, so the transaction publishes nothing; run it again") from None

    def commit(self) -> None:
        if not self.is_pending():
            return
        self.file.mark_unasked()
        self.file.close()
        try:
            self.client.rename(self.file.path, self.path)
        except FileExistsError:
            if not self._overwrite:
                raise
            if self.file.unasked:  # the program wants the commit, but this file may be incomplete
                return self._copy_unasked(self.file.unasked, None)
            self.client.copy(self.file.path, self.path)  # unlike a rename, it keeps the owner and permissions
            self.discard()
        self._ended = True

    def commit_unasked(self) -> None:
        self._copy_unasked(LEFT_BY_GENERATOR, self._opened)

    def _copy_unasked(self, reason: str, opened: NameState | None) -> None:
        """Only the close of a file can move the old one to the trash in the same step."""
        with self.client.open(self.file.path, "rb") as reader:
            writer = self.client.open(self.path, "wb" if self._overwrite else "xb",
                                      replication=reader.status.replication)
            try:
                shutil.copyfileobj(reader, writer, SMALL_FILE_BYTES)
                writer._file.draft.upload.opened = opened
                writer._file.mark_unasked(reason)
                writer._file.close()
            finally:
                writer.discard()
        self.discard()

    def discard(self) -> None:
        self.file.withdraw()
        if not self._ended and not self.file.is_inherited():
            self._ended = True
            with contextlib.suppress(FileNotFoundError):
                call(lambda: remove_temporary(self.client._connection, self.file.path))


def _commit_unasked(files: list[StagedFile]) -> None:
    last = {(file.client.master, file.path): file for file in files if file.is_pending()}
    for file in files:
        if last.get((file.client.master, file.path)) is file:
            file.commit_unasked()
        else:
            file.discard()


def _warn_of_pending(files: list[StagedFile], cause: str) -> None:
    if paths := list(dict.fromkeys(file.path for file in files if file.is_pending())):
        more = f" and {len(paths) - _MAX_NAMED_FILES} more files" if len(paths) > _MAX_NAMED_FILES else ""
        warn_of_loss(f"a transaction has discarded {', '.join(paths[:_MAX_NAMED_FILES])}{more}, because {cause}")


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
        self._end(commit, "its commit failed" if commit else "")

    def _end(self, commit: bool, cause: str, is_asked: bool = True) -> None:
        """Ends the innermost block, whatever fails. The files that are not published by then are discarded.

        A `cause` is for a warning about those.
        """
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
                if is_asked:
                    for file in files:
                        file.commit()
                else:
                    _commit_unasked(files)
                _abandoned.remove_beside(prepared)
        finally:
            if cause:
                _warn_of_pending(files, cause)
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
        if is_failure(error):
            self._end(False, f"{type(error).__name__} left its `with` block")
        else:  # the garbage collector raises GeneratorExit too
            self._end(True, "its commit failed", is_asked=not isinstance(error, GeneratorExit))

    def __del__(self) -> None:
        if self.is_running() and self.files:
            del self._starts[1:]
            clean_up(lambda: self._end(False, "it was never ended; use `with fs.transaction`"))
