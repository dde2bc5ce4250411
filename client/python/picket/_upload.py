"""The blocking steps of writing one file.

The master hides the file until it is closed, and discards that of a dead writer.
"""

import contextlib
import itertools
import os
import posixpath
import re

from . import _native
from ._arguments import CreateOptions
from ._calls import clean_up
from ._connection import Connection
from ._name_state import NameState, check_unchanged
from .errors import FencedError, translate, warn_of_loss
from .values import FileStatus

SMALL_FILE_BYTES = 1 << 20  # up to this size, a file is kept in memory, and read in one request
WHOLE_FILE_BYTES = 4 << 20  # up to this size, content that is at hand is sent in one request
TEMPORARY_PREFIX = ".picket-"
_NO_SPACE = memoryview(b"")
_numbers = itertools.count()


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


class Upload:
    """A file that the master would accept is created only when it outgrows one request, which saves a sync.

    The master does not accept that where S3 or expiry could remove the file's directory meanwhile.
    """

    def __init__(self, connection: Connection, path: str, options: CreateOptions, append: bool) -> None:
        self.path, self.appends, self.start = path, append, 0
        self.warnings: list[str] = []
        self.number = next(_numbers)
        # Then `publish` undoes no change since `opened`, if that is set, and moves the old file to the trash.
        self.is_unasked = False
        self.opened: NameState | None = None
        self.published: NameState | None = None  # by that, together with what a warning has to say
        self.notice = ""
        self.has_failed = False  # and the program has got the error
        self.sequencers = connection.sequencers
        self._connection, self._options = connection, options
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
        else:
            # Only creating a file reserves its name.
            acceptable, state = (client.check_write_file(path, options.publishing()) if options.overwrite
                                 else (False, None))
            if acceptable:
                self._options = options._replace(parents=False)  # a directory that is moved away must not come back
            else:
                state = self._writer().name_state()
            self.opened = NameState(*state) if state else None

    def again(self) -> "Upload":
        upload = Upload(self._connection, self.path, self._options, self.appends)
        upload.number, upload.opened, upload.is_unasked = self.number, self.opened, self.is_unasked
        return upload

    def has_condition(self) -> bool:
        return self._options.if_version is not None

    def _writer(self) -> _native.Writer:
        if self._native is None:
            self._native = self._connection.get().create(self.path, self._options.publishing())
        return self._native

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
        if self.is_unasked and not self.appends:
            if self.opened and not self.opened.directory:
                check_unchanged(client, self.path, self.opened)
            self.write(memoryview(last))
            return self._publish_unasked(self.drained())
        if self._native is None:
            (status, self.warnings), = client.write_files([(self.path, last, self._options.publishing())])
            if isinstance(status, _native.Failure):
                raise _native.Failure(*status.args)
            return
        self.write(memoryview(last))
        self.drained().close()
        self.warnings = self._native.warnings()
        self._native = None

    def _publish_unasked(self, writer: _native.Writer) -> None:
        state, self.notice = writer.close_unasked(self.opened)
        self.published, self.warnings = NameState(*state), writer.warnings()
        self._native = None

    def follow(self, earlier: "Upload") -> None:
        """Lets this file replace one that was opened before it and then published unasked, as a local file would."""
        if (earlier.number < self.number and earlier.path == self.path and earlier.published
                and earlier.opened and self.opened and self.opened.shows_same_file(earlier.opened)):
            self.opened = earlier.published

    def discard(self) -> None:
        if self._native is not None and not self.appends:
            clean_up(self._abandon)
        elif self._native is not None and (error := clean_up(self.publish)) and not self.has_failed:
            warn_of_loss(f"{self.path}: its last bytes are NOT STORED: {error}", can_be_ignored=False)
        self._space, self._native = _NO_SPACE, None

    def _abandon(self) -> None:
        with contextlib.suppress(_native.Failure):
            self._writer().abandon()
