"""The blocking steps of writing one file.

The master hides the file until it is closed, and discards that of a dead writer. Up to release 0.4.0 it does so only
for a replacement. With such a master, a new file is written as the replacement of an empty temporary file, which is
removed at once. Closing brings the temporary name back, and a rename publishes the file.
"""

import contextlib
import os
import posixpath
import re

from . import _native
from ._arguments import CreateOptions
from ._calls import clean_up
from ._connection import Connection
from .errors import FencedError, PicketError, make_error, translate
from .values import FileStatus

SMALL_FILE_BYTES = 1 << 20  # up to this size, a file is sent in one request
TEMPORARY_PREFIX = ".picket-"
_NO_SPACE = memoryview(b"")


def temporary_name(path: str) -> str:
    """In the same directory, so that the file gets its defaults, ACL and quota."""
    return posixpath.join(posixpath.dirname(path.rstrip("/")), f"{TEMPORARY_PREFIX}{os.urandom(12).hex()}.tmp")


def is_temporary(name: str) -> bool:
    return bool(re.fullmatch(re.escape(TEMPORARY_PREFIX) + r"[0-9a-f]{24}\.tmp", name))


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
    """A file that the master would accept is created only when it outgrows one request, which saves a sync."""

    def __init__(self, connection: Connection, path: str, options: CreateOptions, append: bool) -> None:
        self.path, self.appends, self.start = path, append, 0
        self.warnings: list[str] = []
        self.awaits_exit_code = False  # `publish` leaves the last step to the end of the process
        self._connection, self._options = connection, options
        self._temporary = ""
        self._native: _native.Writer | None = None
        self._space, self._unsent = _NO_SPACE, 0  # the library's next packet, and how much of it is filled
        try:
            self._begin(connection.get(), path, options)
        except BaseException:
            self.discard()
            raise

    def _begin(self, client: _native.Client, path: str, options: CreateOptions) -> None:
        if self.appends:
            self._native = client.append(path, (True, options, options.sync, options.if_version))
            self.start = FileStatus(*client.stat(path)).size
        elif client.can_publish_at_close():
            # Only creating a file reserves its name.
            if options.overwrite and client.can_write_file(path, options.publishing()):
                self._options = options._replace(parents=False)  # a directory that is moved away must not come back
            else:
                self._writer()
        elif (old := _status_if_exists(client, path)) or options.if_version is not None:
            self._native = client.create(path, options.replacing(old.mode) if old else options)
        else:
            self._temporary = temporary_name(path)
            try:
                self._create_unnamed(client, options)
            except _native.Failure as failure:
                raise self.translate(failure) from None

    def again(self) -> "Upload":
        return Upload(self._connection, self.path, self._options, self.appends)

    def _writer(self) -> _native.Writer:
        if self._native is None:
            self._native = self._connection.get().create(self.path, self._options.publishing())
        return self._native

    def _create_unnamed(self, client: _native.Client, options: CreateOptions) -> None:
        # Replacing needs write permission, whatever the umask.
        (made, _), = client.write_files([(self._temporary, b"", CreateOptions(parents=options.parents, mode=0o600))])
        if isinstance(made, _native.Failure):
            raise made
        try:
            self._directory = self._directory_inode()
            self._native = client.create(self._temporary, options._replace(overwrite=True))
        finally:
            with contextlib.suppress(_native.Failure):  # closing replaces it anyway
                remove_temporary(self._connection, self._temporary)

    def _directory_inode(self) -> int | None:
        status = _status_if_exists(self._connection.get(), posixpath.dirname(self._temporary))
        return status.inode if status else None

    def translate(self, failure: _native.Failure) -> PicketError:
        kind, code, text = failure.args[0]
        return make_error(kind, code, text.replace(self._temporary or self.path, self.path))

    def write(self, data: memoryview) -> None:
        while data:
            self._space = self._space or self._writer().space()
            count = min(len(data), len(self._space) - self._unsent)
            self._space[self._unsent:self._unsent + count] = data[:count]
            self._unsent += count
            data = data[count:]
            if self._unsent == len(self._space):
                self.drained()

    def drained(self) -> _native.Writer:
        """The library's writer, once it has taken all that was written."""
        size, self._space, self._unsent = self._unsent, _NO_SPACE, 0
        writer = self._writer()
        if size:
            writer.advance(size)
        return writer

    def publish(self, last: bytes = b"") -> None:
        client = self._connection.get()
        if self.awaits_exit_code and not self.appends and not self._temporary:
            self.write(memoryview(last))
            self.drained().close_at_exit(self.path)
            self._native = None
            return
        if self._native is None:
            (status, self.warnings), = client.write_files([(self.path, last, self._options.publishing())])
            if isinstance(status, _native.Failure):
                raise _native.Failure(*status.args)
            return
        self.write(memoryview(last))
        # Closed in a directory that has moved, the file would stay there under its temporary name.
        if self._temporary and self._directory_inode() != self._directory:
            raise make_error("not found", "NOT_FOUND", f"{self.path} is discarded, because its directory "
                             "was moved or removed while it was open; write it again")
        self.drained().close()
        if self._temporary:
            client.rename(self._temporary, self.path, self._options.overwrite, (None,))
        self.warnings = self._native.warnings()
        self._native = None

    def discard(self) -> None:
        if self._native is not None:
            clean_up(lambda: self.publish() if self.appends else self._abandon())
        self._space, self._native = _NO_SPACE, None

    def _abandon(self) -> None:
        try:
            self._writer().abandon()
        except _native.Failure:
            if self._temporary:
                remove_temporary(self._connection, self._temporary)
