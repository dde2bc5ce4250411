"""The library's objects belong to one process. Clients are made again after pickling, and handles refuse a child."""

import os
from typing import Any, Generic, NamedTuple, TypeVar

from . import _native

T = TypeVar("T")


class Options(NamedTuple):
    master: str
    config_file: str
    credentials: str
    user: str
    connect_timeout_ms: int
    timeout_ms: int
    encrypt: bool
    inherit_locks: bool


def dev_config_file() -> str:
    """That of `picket dev up` if nothing else names a cluster, as in client/cli/shell/context.cc."""
    if os.getenv("PICKET_MASTER") or os.getenv("PICKET_CONFIG") or os.path.exists(
            os.path.expanduser("~/.config/picket/client.toml")):
        return ""
    directory = os.getenv("PICKET_DEV_DIR") or os.path.expanduser("~/.local/share/picket/dev")
    file = os.path.join(directory, "client.toml")
    return file if os.path.exists(file) else ""


def inherited_sequencers() -> list[str]:
    """Those of a surrounding `picket lock`, as in client/blocking/settings.cc."""
    return os.getenv("PICKET_FENCE", os.getenv("PICKET_SEQUENCER", "")).split()


class Connection:
    """A native client, or with `outer` its view under one more lock, which is made on first use."""

    def __init__(self, options: Options, outer: "Connection | None" = None, sequencer: str = "") -> None:
        self.options = options
        self._outer = outer
        self.sequencers: tuple[str, ...] = (*outer.sequencers, sequencer) if outer else ()
        self._native: _native.Client | None = None

    def get(self) -> _native.Client:
        """May block. Threads that meet here each connect, and one connection is kept."""
        if self._native is not None:
            return self._native
        if self._outer:
            native = self._outer.get().under_lock(self.sequencers[-1])
        else:
            native = _native.connect(self.options)
            # Copies must find the same cluster, whatever their environment says.
            self.options = self.options._replace(master=native.master())
        self._native = self._native or native
        return self._native

    def unfenced(self) -> "Connection":
        return self._outer.unfenced() if self._outer else self

    def __reduce__(self) -> tuple[Any, ...]:
        return Connection, (self.options, self._outer, *self.sequencers[-1:])


class Handle(Generic[T]):
    """A native object that only the process that opened it may use, until it is closed."""

    def __init__(self, native: T, path: str) -> None:
        self._native: T | None = native
        self.path = path
        self._process = os.getpid()

    def is_inherited(self) -> bool:
        return self._process != os.getpid()

    def is_open(self) -> bool:
        return self._native is not None and not self.is_inherited()

    def get(self) -> T:
        if (native := self._native) is None:
            raise ValueError(f"{self.path}: I/O operation on closed file")
        if self.is_inherited():
            raise ValueError(f"{self.path} was opened before fork() and belongs to the parent; open it in the child")
        return native

    def take(self) -> T | None:
        """Closes the handle. Returns the object if it is this caller's job to finish it."""
        native, self._native = self._native, None
        return None if self.is_inherited() else native
