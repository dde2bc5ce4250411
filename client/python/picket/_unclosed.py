"""Ends the writers, appenders and locks that a program has left open, as Python does with its own files."""

import atexit
import weakref
from typing import Any

from ._calls import clean_up
from ._connection import Handle

_objects: dict[weakref.ref[Any], Handle[Any]] = {}


def finalize_at_exit(owner: Any, handle: Handle[Any]) -> None:
    """Calls the owner's __del__ early: workers no longer run when the interpreter destroys the remaining objects."""
    _objects[weakref.ref(owner, _objects.pop)] = handle


@atexit.register
def _finalize() -> None:
    # Newest first, so that a lock outlasts the files that were opened under it.
    if owners := [reference() for reference, handle in reversed(_objects.copy().items()) if handle.is_open()]:
        clean_up(lambda: [owner.__del__() for owner in owners if owner])
