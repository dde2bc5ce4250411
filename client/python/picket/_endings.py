"""Tells who is closing a file: the program, a finalizer, or the `with` block of fsspec.open after an exception."""

import io
import sys
from collections.abc import Iterator
from types import FrameType


def is_failure(error: BaseException | None) -> bool:
    """sys.exit(0) and the closing of a generator leave a `with` block by an exception too, but are no failures."""
    if isinstance(error, SystemExit):
        return error.code not in (None, 0)
    return error is not None and not isinstance(error, GeneratorExit)


def _callers() -> Iterator[FrameType]:
    """Innermost first, and without the frame that iterates, in whose variable it would make a cycle."""
    frame = sys._getframe(1).f_back
    while frame:
        yield frame
        frame = frame.f_back


def _is_finalizer(frame: FrameType) -> bool:
    if frame.f_code.co_name != "close":
        return frame.f_code.co_name == "__del__"
    # The finalizer of io.IOBase has no frame. It sets this attribute, and calls close().
    wrapper = frame.f_locals.get("self")
    return isinstance(wrapper, io.IOBase) and getattr(wrapper, "_finalizing", False) is True


def is_in_finalizer() -> bool:
    return any(map(_is_finalizer, _callers()))


def error_leaving_fsspec_block(file: object) -> BaseException | None:
    """The exception that is leaving `with fsspec.open(...)` for this file.

    That block is not the file's own. Its __exit__ only calls close(), and passes nothing on.
    """
    if (error := sys.exception()) is None:
        return None
    for frame in _callers():
        if (frame.f_globals.get("__name__"), frame.f_code.co_qualname) == ("fsspec.core", "OpenFile.__exit__"):
            variables = frame.f_locals
            if any(each is file for each in variables["self"].fobjects):
                return error if any(each is error for each in variables["args"]) else None
    return None
