"""What a name stood for earlier, so that a file that the program has not closed undoes no later change."""

from typing import NamedTuple

from . import _native
from ._arguments import CreateOptions
from .errors import make_error, translate
from .values import FileStatus


class NameState(NamedTuple):
    """What a path stood for when a file was opened. Only one that the master has made has a directory."""

    revision: int = 0
    directory: int = 0
    inode: int = 0
    version: int = 0

    def shows_same_file(self, other: "NameState") -> bool:
        return self[1:] == other[1:]


def _state_by_stat(client: _native.Client, path: str) -> NameState:
    try:
        status = FileStatus(*client.stat(path))
    except _native.Failure as failure:
        if not isinstance(translate(failure), FileNotFoundError):
            raise
        return NameState()
    return NameState(inode=status.inode, version=status.version)


def observe(client: _native.Client, path: str) -> NameState:
    """The master makes a state only for a path where it would accept a small file now."""
    _, state = client.check_write_file(path, CreateOptions().publishing())
    return NameState(*state) if state else _state_by_stat(client, path)


def check_unchanged(client: _native.Client, path: str, opened: NameState) -> None:
    """For a state without a directory, which the close cannot check. This is not atomic."""
    if not _state_by_stat(client, path).shows_same_file(opened):
        raise make_error("conflict", "CONFLICT", f"{path} has been changed or removed since this file was opened")
