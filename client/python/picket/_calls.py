"""Makes the library's blocking calls interruptible.

Python runs signal handlers only in the main thread, and the library cannot end a call early. So the main thread passes
its calls to a worker and waits for them. An interrupted call runs on to its end, and must own all memory that it uses.
The master refuses its further changes by name. Other threads call the library directly.
"""

import _thread
import contextlib
import os
import queue
import sys
import threading
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from . import _native
from .errors import translate

T = TypeVar("T")

POLL_MS = 100  # a signal that another thread receives does not wake the main thread
CLEAN_UP_SECONDS = 5
_MAX_IDLE_WORKERS = 4

_this_thread = threading.local()
_idle_workers: list["queue.SimpleQueue[_Call[Any]]"] = []
os.register_at_fork(after_in_child=_idle_workers.clear)


def _direct(function: Callable[[], T]) -> T:
    try:
        return function()
    except _native.Failure as failure:
        raise translate(failure) from None


class _Call(Generic[T]):
    """Runs a function on a worker. Unlike those of concurrent.futures, workers do not delay the interpreter's exit."""

    value: T

    def __init__(self, function: Callable[[], T]) -> None:
        self._function = [function]
        self._error: list[Exception] = []
        self.done = False
        self.cancellation = _native.Cancellation()
        self.messages: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()

    def start(self) -> bool:
        """False if there can be no worker, as during the interpreter's shutdown."""
        if sys.is_finalizing():
            return False
        try:
            inbox = _idle_workers.pop()
        except IndexError:
            inbox = queue.SimpleQueue()
            try:
                _thread.start_new_thread(_work, (inbox,))
            except RuntimeError:
                return False
        inbox.put(self)
        return True

    def run(self) -> None:
        # Popping leaves no reference behind that would keep a connection open.
        try:
            self.value = _direct(self._function.pop())
        except Exception as error:
            self._error.append(error)

    def result(self) -> T:
        """Waits, and meanwhile runs the functions that arrive as messages."""
        while not self.done:
            try:
                message = self.messages.get(timeout=POLL_MS / 1000)
            except queue.Empty:
                continue
            if message:
                message()
        if self._error:
            raise self._error.pop()
        return self.value


def _work(inbox: "queue.SimpleQueue[_Call[Any]]") -> None:
    needed = _this_thread.is_worker = True
    while needed:
        pending = inbox.get()
        pending.cancellation.enter()
        pending.run()
        pending.cancellation.exit()
        if needed := len(_idle_workers) < _MAX_IDLE_WORKERS:
            _idle_workers.append(inbox)
        pending.done = True
        pending.messages.put(None)
        del pending


def is_interruptible() -> bool:
    return threading.get_ident() == threading.main_thread().ident


def _cancellable(function: Callable[[], T], cancellation: _native.Cancellation) -> T:
    cancellation.enter()
    try:
        return _direct(function)
    finally:
        cancellation.exit()


def call(function: Callable[[], T], undo: Callable[[T], object] | None = None,
         cancellation: _native.Cancellation | None = None) -> T:
    """Runs a function that calls the binding. `undo` gets its result if the caller has stopped waiting.

    Another thread may cancel it through `cancellation`."""
    if not is_interruptible():
        return _cancellable(function, cancellation) if cancellation else _direct(function)
    pending, started = _Call(function), False
    pending.cancellation = cancellation or pending.cancellation
    try:
        started = pending.start()
        return pending.result() if started else _direct(function)
    except BaseException:
        pending.cancellation.cancel()
        if undo and started and (not pending.done or hasattr(pending, "value")):
            take_back = undo
            _Call(lambda: take_back(pending.result())).start()
        raise


Change = Callable[[bytes | None], bytes | None]


def call_with_callback(function: Callable[[Change], T], callback: Change) -> T:
    """Runs `function(callback)`, with the callback in this thread. Once the caller is gone, it returns None."""
    answers: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()

    def forward(content: bytes | None) -> bytes | None:
        pending.messages.put(lambda: answers.put(callback(content)))
        return answers.get()

    pending = _Call(lambda: function(forward))
    try:
        return pending.result() if is_interruptible() and pending.start() else _direct(lambda: function(callback))
    finally:
        pending.cancellation.cancel()
        answers.put(None)


def clean_up(function: Callable[[], object]) -> None:
    """Waits briefly for a step that the expiry of a lease makes up for, and ignores its errors."""
    pending = _Call(function)
    if getattr(_this_thread, "is_worker", False):
        pending.run()
    elif pending.start():
        with contextlib.suppress(queue.Empty):
            pending.messages.get(timeout=CLEAN_UP_SECONDS)
