"""The life of a file that is open for writing: it ends as published or as discarded, and a failed change is final.

An exception that leaves its `with` block discards it, as do discard() and a failed transaction. Every other ending
publishes it. A file that the program has not closed may be incomplete, so such an *unasked* publication undoes no
change since the open, and moves the old file to the trash. Only discard() is silent.
"""

import contextlib
import copy
import errno
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from . import _calls, _endings, _native, _unclosed
from ._draft import Draft
from ._upload import Upload
from .errors import ConflictError, PicketError, translate, warn, warn_of_loss

T = TypeVar("T")

NEVER_CLOSED = "was never closed"
LEFT_BY_GENERATOR = "was still open in a generator that was closed"


class OpenFile:
    """The state of a Writer. It outlives the Writer, so that it can still be published when nothing refers to that."""

    def __init__(self, draft: Draft, writer: object) -> None:
        self.draft, self.path = draft, draft.upload.path
        self.target = self.path  # the name that it gets in the end
        self.closed = False
        self.unasked = ""  # why it is published without a call of the program, as in NEVER_CLOSED
        self._of_finalizer = _endings.is_in_finalizer()
        self.publishes_unclosed = True
        self.is_staged = False  # a transaction publishes it
        self.withdrawn = False  # discarded by the program or its exception, and not for an error of the cluster
        self._writer = weakref.ref(writer)
        self._failure: PicketError | None = None
        self._lock, self._busy = threading.RLock(), False
        self._process, self._thread = os.getpid(), threading.get_ident()  # the thread that has used it last
        self.locks = _unclosed.locks_of(draft.upload.sequencers)  # which the garbage collector must not release first
        _unclosed.add(self)

    def mark_unasked(self, reason: str = NEVER_CLOSED) -> None:
        if not self.closed:
            self.unasked = self.unasked or reason
            self.draft.upload.is_unasked = not self.is_staged

    def is_inherited(self) -> bool:
        return self._process != os.getpid()

    def run(self, step: Callable[..., T], *arguments: Any, changes: bool = True) -> T:
        """Runs one step of the draft at a time. If it `changes` the content and fails, so does every later one."""
        if self.is_inherited():  # the lock may have been inherited while it was held
            raise ValueError(f"{self.path} was opened before fork() and belongs to the parent; open it in the child")
        with self._lock:
            if self.closed:
                raise ValueError(f"{self.path}: I/O operation on closed file")
            self._check_usable()
            self._thread = threading.get_ident()
            try:
                self._busy = True
                return step(*arguments)
            except _native.Failure as failure:
                self._failure = translate(failure)
                self.draft.upload.has_failed = True
                raise translate(failure) from None
            except BaseException as error:
                if changes:
                    self._failure = PicketError(errno.ECANCELED, f"{self.path}: an earlier write was interrupted by "
                                                f"{error!r}; open the file again")
                raise
            finally:
                self._busy = False

    def _check_usable(self) -> None:
        if self._busy:
            raise RuntimeError(f"{self.path}: reentrant call, as from a signal handler")
        if self._failure:
            raise copy.copy(self._failure)  # its traceback would keep the Writer alive

    def close(self) -> None:
        if self.is_inherited():
            return self._end()
        with self._lock:
            if self.closed or self._busy:
                return self._check_usable()
            try:
                self.run(self.draft.publish)
            except BaseException as error:
                self.discard()
                if self.unasked:
                    self._warn_not_stored(error)
                    if isinstance(error, ConflictError) and not self.draft.upload.has_condition():
                        return
                raise
            self._end()
        upload = self.draft.upload
        for other in _unclosed.files.copy() if upload.published else ():
            other.follow(upload)
        if upload.notice:
            self.warn(f"and {upload.notice}")
        for warning in upload.warnings:
            warn(warning)  # without the path, so that Python shows it once and not for each file

    def follow(self, earlier: Upload) -> None:
        self.draft.upload.follow(earlier)

    def warn(self, outcome: str, can_be_ignored: bool = True) -> None:
        """About an unasked publication."""
        advice = "use `with` or close()" if self.unasked == NEVER_CLOSED else "let it finish, or call close()"
        warn_of_loss(f"{self.target} {self.unasked}, {outcome}; {advice}", can_be_ignored)

    def _warn_not_stored(self, error: BaseException) -> None:
        """The error may reach nobody: the finalizer of a wrapper drops it."""
        cause = error.strerror if isinstance(error, OSError) else repr(error)
        self.warn(f"and {'its last bytes are' if self.draft.upload.appends else 'is'} NOT STORED: {cause}", False)

    def close_for_caller(self) -> None:
        """For Writer.close, which the finalizer of a wrapper calls too."""
        if not self._of_finalizer and _endings.is_in_finalizer():
            self.mark_unasked()
        if self.unasked == NEVER_CLOSED and not self.publishes_unclosed:
            self.end_unclosed()
        else:
            self.close()

    def end_unclosed(self) -> None:
        """For a file that the program has not closed, so that no caller gets the error."""
        if self.closed:
            return
        if self.is_inherited():
            return self._end()
        self.mark_unasked()
        if self.publishes_unclosed:
            with contextlib.suppress(OSError):
                self.close()
        else:
            self.withdraw()
            self.warn(f"so {'its last bytes may be missing' if self.draft.upload.appends else 'it is discarded'}")

    def prepare_exit(self) -> object | None:
        if self.publishes_unclosed and not self.is_inherited():
            self.mark_unasked()
        else:
            self.end_unclosed()
        return None if self.closed else self._writer()

    def is_used_by_other_thread(self) -> bool:
        return self._thread != threading.get_ident() and self._thread in sys._current_frames()

    def leave_to_holder(self) -> None:
        """Publishing it now could cut off a footer that the holder writes when the interpreter frees it."""
        warn_of_loss(f"{self.target} is still held by a native library at exit, and is published only if that closes "
                     "or frees it; use `with` or close()")

    def _end(self) -> None:
        self.closed = True
        _unclosed.files.pop(self, None)
        self.locks = []

    def discard(self) -> None:
        if self.closed or self.is_inherited():
            return self._end()
        locked = self._lock.acquire(timeout=_calls.CLEAN_UP_SECONDS)
        try:
            if self.closed:
                return
            self._end()
            self._failure = self._failure or PicketError(errno.ECANCELED, f"{self.path} was discarded; write it again")
            if locked and not self._busy:  # otherwise its lease expires
                self.draft.discard()
        finally:
            if locked:
                self._lock.release()

    def withdraw(self) -> None:
        self.withdrawn = self.withdrawn or not self.closed
        self.discard()

    def withdraw_for(self, error_type: type[BaseException]) -> None:
        """An exception leaves its `with` block. Its own error has told the program already."""
        upload = self.draft.upload
        is_told = upload.has_failed and issubclass(error_type, PicketError)
        loses = not (self.closed or is_told or upload.appends or self.is_inherited()) and self.draft.is_changed
        self.withdraw()
        if loses:
            warn_of_loss(f"{self.target} is discarded, because {error_type.__name__} left its `with` block; call "
                         "close() in the block to keep such a file, or discard() to drop it without this warning")
