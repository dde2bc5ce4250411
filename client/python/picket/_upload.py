"""The blocking steps of writing one file.

The master hides the file until it is closed, and discards that of a dead writer. Up to release 0.4.0 it does so only
for a replacement. With such a master, a new file is written as the replacement of an empty temporary file, which is
removed at once. Closing brings the temporary name back, and a rename publishes the file.
"""

import contextlib
import os
import posixpath
import re
import threading
from collections.abc import Callable

from . import _native
from ._arguments import CreateOptions
from ._connection import Connection
from .errors import FencedError, make_error, translate
from .values import FileStatus


def temporary_name(path: str) -> str:
    """In the same directory, so that the file gets its defaults, ACL and quota."""
    return posixpath.join(posixpath.dirname(path.rstrip("/")), f".picket-{os.urandom(12).hex()}.tmp")


def is_temporary(name: str) -> bool:
    return bool(re.fullmatch(r"\.picket-[0-9a-f]{24}\.tmp", name))


def remove_temporary(connection: Connection, path: str) -> None:
    """No other client uses this name, so it may be removed after the lock has ended, unless a guard forbids that."""
    try:
        connection.get().remove(path, (False, True, None))
    except _native.Failure as failure:
        if translate(failure).code != "STALE_LOCK":
            raise
        try:
            connection.unfenced().get().remove(path, (False, True, None))
        except _native.Failure as second:
            raise failure if isinstance(translate(second), FencedError) else second from None


def _status_if_exists(client: _native.Client, path: str) -> FileStatus | None:
    try:
        return FileStatus(*client.stat(path))
    except _native.Failure as failure:
        if not isinstance(translate(failure), FileNotFoundError):
            raise
        return None


class Upload:
    """Its lock makes `discard` wait for a step that was interrupted."""

    def __init__(self, connection: Connection, path: str, options: CreateOptions, append: bool) -> None:
        self.path, self.appends, self.start = path, append, 0
        self._connection, self._overwrite = connection, options.overwrite
        self._temporary = ""
        self._discarded = False
        self._lock = threading.Lock()
        client = connection.get()
        if append:
            self.native = client.append(path, (True, options, options.sync, options.if_version))
            self.start = FileStatus(*client.stat(path)).size
        elif client.can_publish_at_close():
            self.native = client.create(path, options.publishing())
        elif (old := _status_if_exists(client, path)) or options.if_version is not None:
            self.native = client.create(path, options.replacing(old.mode) if old else options)
        else:
            self._temporary = temporary_name(path)
            try:
                self._create_unnamed(client, options)
            except _native.Failure as failure:
                raise self._with_final_name(failure) from None

    def _create_unnamed(self, client: _native.Client, options: CreateOptions) -> None:
        # Replacing needs write permission, whatever the umask.
        (made, _), = client.write_files([(self._temporary, b"", CreateOptions(parents=options.parents, mode=0o600))])
        if isinstance(made, _native.Failure):
            raise made
        try:
            self._directory = self._directory_inode()
            self.native = client.create(self._temporary, options._replace(overwrite=True))
        finally:
            with contextlib.suppress(_native.Failure):  # closing replaces it anyway
                remove_temporary(self._connection, self._temporary)

    def _directory_inode(self) -> int | None:
        status = _status_if_exists(self._connection.get(), posixpath.dirname(self._temporary))
        return status.inode if status else None

    def _with_final_name(self, failure: _native.Failure) -> _native.Failure:
        kind, code, text = failure.args[0]
        return _native.Failure((kind, code, text.replace(self._temporary or self.path, self.path)))

    def send(self, size: int, then: Callable[[_native.Writer], object] | None) -> None:
        with self._lock:
            try:
                self.native.advance(size)
                if then:
                    then(self.native)
            except _native.Failure as failure:
                raise self._with_final_name(failure) from None

    def publish(self, native: _native.Writer) -> None:
        # Closed in a directory that has moved, the file would stay there under its temporary name.
        if self._temporary and self._directory_inode() != self._directory:
            raise make_error("not found", "NOT_FOUND", f"{self.path} is discarded, because its directory "
                             "was moved or removed while it was open; write it again")
        native.close()
        if self._temporary and not self._discarded:
            self._connection.get().rename(self._temporary, self.path, self._overwrite, (None,))

    def discard(self, unsent: int = 0) -> None:
        if self.appends:
            return self.send(unsent, self.publish)
        self._discarded = True
        with self._lock:
            try:
                self.native.abandon()
            except _native.Failure:
                if self._temporary:
                    remove_temporary(self._connection, self._temporary)
