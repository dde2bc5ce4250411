"""Every error of the cluster is a PicketError, and also the matching built-in subclass of OSError."""

import contextlib
import errno
import io
import os
import re
import sys
import warnings
from typing import TypeVar

from . import _native

T = TypeVar("T")


class PicketWarning(RuntimeWarning):
    """A file was discarded or has fewer replicas than requested, or a file or a lock was left open."""


class PicketError(OSError):
    """`code` is the protocol's name of the error, such as "STALE_LOCK"."""

    code = ""


class FencedError(PicketError):
    """The lock or the write lease has ended, or a guard forbids the change. Repeating it does not help."""


class ConflictError(PicketError):
    """A condition such as `if_version` does not hold."""


class LeaseHeldError(PicketError, BlockingIOError):
    """Another client holds the lock, or is writing the file."""


class UnavailableError(PicketError, ConnectionError):
    """The master or enough chunkservers cannot be reached. A change may have taken effect."""


class DeadlineError(PicketError, TimeoutError):
    """The operation timed out. A change may have taken effect."""


class CorruptError(PicketError):
    """No replica has data that matches its checksums."""


class CursorExpiredError(PicketError):
    """The events after a watch's cursor are no longer known. Start a new watch, and list the path again."""


class InvalidArgumentError(PicketError, ValueError):
    """A path or an option is not valid."""


class NotFoundError(PicketError, FileNotFoundError):
    """The path does not exist."""


class AlreadyExistsError(PicketError, FileExistsError):
    """The path exists."""


class NotDirectoryError(PicketError, NotADirectoryError):
    """A file is where a directory is needed."""


class IsDirectoryError(PicketError, IsADirectoryError):
    """A directory is where a file is needed."""


class PermissionDeniedError(PicketError, PermissionError):
    """The user lacks a permission, or the credentials were refused."""


class UnsupportedError(PicketError, io.UnsupportedOperation):
    """Picket cannot do this, or the releases of the client and the cluster do not work together."""


# By ErrorKindName of the C++ library.
_KINDS: dict[str, tuple[type[PicketError], int]] = {
    "invalid argument": (InvalidArgumentError, errno.EINVAL),
    "not found": (NotFoundError, errno.ENOENT),
    "already exists": (AlreadyExistsError, errno.EEXIST),
    "not empty": (PicketError, errno.ENOTEMPTY),
    "not a directory": (NotDirectoryError, errno.ENOTDIR),
    "is a directory": (IsDirectoryError, errno.EISDIR),
    "permission denied": (PermissionDeniedError, errno.EACCES),
    "conflict": (ConflictError, errno.ECANCELED),
    "fenced": (FencedError, errno.ESTALE),
    "lease held": (LeaseHeldError, errno.EAGAIN),
    "unavailable": (UnavailableError, errno.ENOTCONN),
    "timeout": (DeadlineError, errno.ETIMEDOUT),
    "no space": (PicketError, errno.ENOSPC),
    "corrupt": (CorruptError, errno.EIO),
    "unsupported": (UnsupportedError, errno.ENOTSUP),
    "cursor expired": (CursorExpiredError, errno.ESTALE),
}


def _outside_caller() -> tuple[str, int, int]:
    """The file, line and stack level of the nearest caller outside this package and fsspec."""
    frame, level = sys._getframe(1), 1
    while frame.f_back and str(frame.f_globals.get("__name__")).partition(".")[0] in ("picket", "fsspec"):
        frame, level = frame.f_back, level + 1
    return frame.f_code.co_filename, frame.f_lineno, level


def warn(text: str) -> None:
    warnings.warn(text, PicketWarning, stacklevel=_outside_caller()[2])


def _is_ignored_by_name(text: str) -> bool:
    for action, message, category, *_ in warnings.filters:
        names_it = re.match(message, text) if message else category is PicketWarning
        if names_it and issubclass(PicketWarning, category):
            return action == "ignore"
    return False


def warn_of_loss(text: str, can_be_ignored: bool = True) -> None:
    """Shows a warning about discarded or replaced content each time, and never raises it.

    It may be the only sign of the loss, so only a filter that names its class or text hides it. As an exception it
    would take the place of the program's own, or vanish in a finalizer.
    """
    try:
        if not (can_be_ignored and _is_ignored_by_name(text)):
            warnings.showwarning(PicketWarning(text), PicketWarning, *_outside_caller()[:2])
    except Exception:  # the program has closed sys.stderr, or the interpreter has taken its modules apart
        with contextlib.suppress(OSError):
            os.write(2, f"picket: {text}\n".encode(errors="backslashreplace"))


def make_error(kind: str, code: str, text: str) -> PicketError:
    error_class, number = _KINDS.get(kind, (PicketError, errno.EIO))
    error = error_class(errno.EDQUOT if code == "QUOTA_EXCEEDED" else number, text)
    error.code = code
    return error


def translate(failure: _native.Failure) -> PicketError:
    return make_error(*failure.args[0])


def checked(result: T | _native.Failure) -> T:
    """One result of a batch; raises it if it is an error."""
    if isinstance(result, _native.Failure):
        raise translate(result)
    return result
