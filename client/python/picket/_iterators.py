"""Iterators whose end means that there is nothing more."""

from collections.abc import Iterator
from typing import TypeVar

T = TypeVar("T")


class CheckedIterator(Iterator[T]):
    """A generator looks exhausted after an exception, so a loop that resumed it would miss the rest unnoticed."""

    def __init__(self, items: Iterator[T], description: str) -> None:
        self._items, self._description = items, description
        self._failure = ""

    def __next__(self) -> T:
        try:
            return next(self._items)
        except StopIteration:
            if self._failure:
                raise ValueError(f"{self._description} was stopped by {self._failure}; start it again") from None
            raise
        except BaseException as error:
            self._failure = type(error).__name__
            raise
