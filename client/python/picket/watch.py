"""Following the changes at a path."""

import collections
from collections.abc import Iterator

from ._arguments import Deadline
from ._calls import call
from ._connection import Connection
from .values import Event


class Watch(Iterator[Event]):
    """Yields each change once and in order, also across a fail-over. `cursor` resumes after the last one."""

    def __init__(self, connection: Connection, path: str, recursive: bool, cursor: str, timeout: float | None) -> None:
        self._connection, self._path, self._recursive, self._timeout = connection, path, recursive, timeout
        self._events: collections.deque[Event] = collections.deque()
        self.cursor = cursor
        self._fetch(0)

    def _fetch(self, wait_ms: int) -> bool:
        """Returns whether the master has more changes to search."""
        options = self._recursive, self.cursor, wait_ms
        events, cursor, more = call(lambda: self._connection.get().watch(self._path, options))
        self._events.extend([Event(*fields) for fields in events])
        if not events:
            self.cursor = cursor
        return more

    def __next__(self) -> Event:
        deadline = Deadline(self._timeout)
        while not self._events:
            if not self._fetch(deadline.step_ms()) and not self._events and deadline.has_passed():
                raise StopIteration
        self.cursor = self._events[0].cursor
        return self._events.popleft()
