"""Tells whether a thread ends by sys.exit(0) or by a failure, which Python reports only to threading.excepthook.

The observer is in that hook only while a thread has a file whose fate depends on the answer, and it passes every call
on. There is no lock, because finalizers and forked children call these functions.
"""

import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

from ._endings import is_failure

_files: set[object] = set()
_this_thread = threading.local()


class _Observer:
    def __init__(self, next_hook: Callable[[threading.ExceptHookArgs], object]) -> None:
        self.next_hook = next_hook

    def __call__(self, arguments: threading.ExceptHookArgs) -> None:
        _this_thread.exits_cleanly = not is_failure(arguments.exc_value)
        self.next_hook(arguments)


def _update_hook() -> None:
    """Repeats if another thread has changed the files or the hook meanwhile."""
    while True:
        hook: Any = threading.excepthook
        if isinstance(hook, _Observer) == bool(_files) or not callable(hook):
            return
        wanted: Any = hook.next_hook if isinstance(hook, _Observer) else _Observer(hook)
        if threading.excepthook is hook:
            threading.excepthook = wanted


def observe_for(file: object) -> None:
    if threading.get_ident() != threading.main_thread().ident:
        _files.add(file)
        _update_hook()


def forget(file: object) -> None:
    _files.discard(file)
    _update_hook()


def is_dropping_clean_exit(frame: FrameType | None) -> bool:
    """Whether the frame frees the variables of a thread that has called sys.exit(0)."""
    is_end = frame is not None and frame.f_code.co_qualname == "Thread._bootstrap_inner"
    return is_end and getattr(_this_thread, "exits_cleanly", False)
