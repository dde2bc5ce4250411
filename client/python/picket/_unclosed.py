"""Ends the files, transactions and locks that a program has left open.

That happens after all exit handlers, which may still use them, and before the interpreter takes its modules apart.
There, objects are finalized in no useful order, and those that a daemon thread can reach never are.
"""

import atexit
import functools
import os
import sys
import threading
import traceback
import weakref
from collections.abc import Callable, Iterable
from typing import Any, Protocol

from . import _holders, _native
from ._connection import Handle
from ._upload import Upload


class UnclosedFile(Protocol):
    locks: list[object]

    def prepare_exit(self) -> object | None:
        """Discards the file, or returns the object that its wrappers hold."""

    def follow(self, earlier: Upload) -> None:
        ...

    def is_used_by_other_thread(self) -> bool:
        ...

    def end_unclosed(self) -> None:
        ...

    def leave_to_holder(self) -> None:
        ...


files: dict[UnclosedFile, None] = {}  # oldest first
locks: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()  # of this process, by sequencer
_objects: dict[weakref.ref[Any], Handle[Any]] = {}


def locks_of(sequencers: Iterable[str]) -> list[object]:
    return [lock for sequencer in sequencers if (lock := locks.get(sequencer))]


def finalize_at_exit(owner: Any, handle: Handle[Any]) -> None:
    """Calls the owner's __del__ after the files have been closed, if the handle is still open."""
    _objects[weakref.ref(owner, _objects.pop)] = handle


def _reporting(step: Callable[[], object]) -> object:
    try:
        return step()
    except Exception:
        traceback.print_exc()
        return None


def _end_all(frees_objects: bool = True) -> None:
    """`frees_objects`: the interpreter does so afterwards, which lets a native library end the file that it holds."""
    kept = {file: _reporting(file.prepare_exit) for file in files.copy()}
    writers = list(filter(None, kept.values()))
    for wrapper in _holders.with_finalizers(writers):
        _native.finalize(wrapper)
    wrapper = None  # it may be a writer, whose references are counted next
    held = _holders.held_natively(writers) if frees_objects else set()
    for file in files.copy():
        is_left = id(kept.get(file)) in held and not file.is_used_by_other_thread()
        _reporting(file.leave_to_holder if is_left else file.end_unclosed)
    needed = [lock for file in files.copy() for lock in file.locks]
    # Newest first, so that a lock outlasts what was opened under it.
    for reference, handle in reversed(_objects.copy().items()):
        if handle.is_open() and (owner := reference()) and owner not in needed:
            _native.finalize(owner)


@atexit.register
def _end_all_after_other_handlers() -> None:
    # A handler that is registered this late is not called, but freed with its arguments after all others have run.
    atexit.register(id, _native.on_release(_end_all))


def _other_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate()
            if thread.is_alive() and not thread.daemon and thread is not threading.current_thread()]


def _end_all_after_other_threads() -> None:
    while threads := _other_threads():
        threads[0].join()
    _end_all(frees_objects=False)


def _end_worker() -> None:
    if not _other_threads():
        _end_all(frees_objects=False)
    elif files:  # some versions of Python wait for the threads only afterwards
        threading.Thread(target=_end_all_after_other_threads, daemon=False).start()


@functools.cache
def _watch_worker(_process: int) -> None:
    """A forked worker of multiprocessing does not run the exit handlers that it has inherited."""
    util = sys.modules.get("multiprocessing.util")
    if util and util.process.parent_process() and sys.modules["multiprocessing"].get_start_method(True) != "spawn":
        util.Finalize(None, _end_worker, exitpriority=-sys.maxsize)


def add(file: UnclosedFile) -> None:
    files[file] = None
    _watch_worker(os.getpid())
