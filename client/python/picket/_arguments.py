"""Checks the caller's arguments, and converts them to what the binding takes."""

import math
import operator
import os
import time
from collections.abc import Iterable
from typing import NamedTuple

Path = str | os.PathLike[str]
Bytes = bytes | bytearray | memoryview

APPLY_UMASK = 1 << 31  # in a mode; the library's kApplyUmask
_MAX_SECONDS = 4_000_000  # the library counts milliseconds in 32 bits
_WAIT_STEP_SECONDS = 1.0


def as_path(path: Path) -> str:
    text = os.fspath(path)
    if not isinstance(text, str):
        raise TypeError(f"a path must be str or os.PathLike[str], not {type(text).__name__}")
    text.encode()  # refuses lone surrogates
    return text


def as_paths(paths: Iterable[Path]) -> list[str]:
    if isinstance(paths, str):
        raise TypeError(f"expected a list of paths, not the single path {paths!r}")
    return [as_path(path) for path in paths]


def as_bytes(data: Bytes) -> bytes:
    return data if isinstance(data, bytes) else memoryview(data).tobytes()


def unsigned(name: str, value: int, bits: int = 63) -> int:
    if not 0 <= operator.index(value) < 1 << bits:
        raise ValueError(f"{name} is {value}; it must be from 0 to {(1 << bits) - 1}")
    return operator.index(value)


def version(value: int | None) -> int | None:
    return None if value is None else unsigned("if_version", value, 64)


def milliseconds(name: str, seconds: float | None) -> int:
    """Returns 0, the library's word for the cluster's default, only for None."""
    if seconds is None:
        return 0
    if not 0 <= seconds <= _MAX_SECONDS:
        raise ValueError(f"{name} is {seconds}; it must be from 0 to {_MAX_SECONDS} seconds")
    return max(1, round(seconds * 1000))


class Deadline:
    """Splits a long wait into steps, so that an interrupted one does not go on for long."""

    def __init__(self, timeout: float | None) -> None:
        self._end = math.inf if timeout is None else time.monotonic() + milliseconds("timeout", timeout) / 1000

    def has_passed(self) -> bool:
        return time.monotonic() >= self._end

    def step_ms(self, longest: float = _WAIT_STEP_SECONDS) -> int:
        return math.ceil(1000 * max(0, min(self._end - time.monotonic(), longest)))


class CreateOptions(NamedTuple):
    overwrite: bool = True
    parents: bool = False
    replication: int = 0
    sync: bool = True
    if_version: int | None = None
    mode: int | None = None
    keep_attributes: bool = False
    keep_mode: bool = False
    publish_at_close: bool = False

    def publishing(self) -> "CreateOptions":
        """As with the built-in open(), a file that is written again keeps its permissions and its owner."""
        return self._replace(publish_at_close=True, keep_attributes=True, keep_mode=True)
