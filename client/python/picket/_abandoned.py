"""Removes the temporary files that a killed transaction has left."""

import contextlib
import posixpath
from collections.abc import Iterable, Iterator

from ._upload import TEMPORARY_PREFIX, is_temporary
from .client import Client
from .values import FileStatus

DEFAULT_AGE_SECONDS = 7 * 86400
_PAGE_ENTRIES = 32


def _temporary_files(client: Client, directory: str) -> Iterator[FileStatus]:
    """Their names sort together, so the size of the directory does not matter."""
    for entry in client._entries(directory, TEMPORARY_PREFIX, _PAGE_ENTRIES):
        if not entry.name.startswith(TEMPORARY_PREFIX):
            return
        if is_temporary(entry.name) and not entry.is_dir:
            yield entry


def remove_older(client: Client, directory: str, now_ns: int, age_ns: int) -> list[str]:
    """The cluster's safe clock must confirm the age, because `now_ns` may be from a wrong one."""
    removed = []
    for entry in _temporary_files(client, directory):
        due_ns = entry.mtime_ns + age_ns
        if due_ns < now_ns and (age_ns == 0 or due_ns < client._call(lambda native: native.safe_time_ns())):
            with contextlib.suppress(FileNotFoundError):
                client.remove(entry.path, skip_trash=True)
                removed.append(entry.path)
    return removed


def remove_beside(published: Iterable[tuple[Client, FileStatus]]) -> None:
    """Measures the age from files that a commit has just published, because this machine's clock may be wrong."""
    for (client, directory), file in {(each, posixpath.dirname(file.path)): file for each, file in published}.items():
        try:
            remove_older(client, directory, file.mtime_ns, DEFAULT_AGE_SECONDS * 10**9)
        except (ConnectionError, TimeoutError):
            return  # the others would wait as long
        except OSError:
            continue  # the commit has succeeded, and the next one tries again
