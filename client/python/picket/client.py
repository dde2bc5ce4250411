"""Connecting, and locks."""

import os
from typing import Any, TypeVar

from . import _native, _unclosed
from ._arguments import Deadline, Path, as_path, milliseconds, unsigned
from ._calls import call, clean_up
from ._connection import Connection, Handle, Options, dev_config_file, inherited_sequencers
from ._content import ContentCalls
from ._guards import GuardCalls
from ._s3 import S3Calls
from ._volumes import VolumeCalls
from .errors import LeaseHeldError, NotFoundError, PicketError, make_error, warn

AnyClient = TypeVar("AnyClient", bound="Client")

_LOCK_WAIT_SECONDS = 30 * 86400  # of one native call, which keeps its place in the queue and ends if it is interrupted

_lock_waits: dict[_native.Cancellation, "Client"] = {}  # which close() ends
os.register_at_fork(after_in_child=_lock_waits.clear)


class Client(ContentCalls, GuardCalls, S3Calls, VolumeCalls):
    """A connection to a cluster. Threads may share it, and it reconnects after fork() and after pickling.

    It finds the cluster and the credentials as the `picket` command does, unless `master` ("host:port", or a group's
    addresses with commas), `config_file` or the directory `credentials` is given. `user` counts only without a user's
    credentials. Times are in seconds; `timeout` limits one operation with its retries, and the wait for a master that
    accepts the first connection within `connect_timeout` but is stalled. `encrypt` encrypts file content even if a
    secure cluster does not demand it. With `inherit_locks`, a surrounding `picket lock` fences all changes, in every
    process that inherits its environment or gets a copy of this client.
    """

    def __init__(self, master: str | None = None, *, config_file: Path | None = None, credentials: Path | None = None,
                 user: str | None = None, connect_timeout: float = 4, timeout: float = 90, encrypt: bool = False,
                 inherit_locks: bool = True) -> None:
        if not isinstance(master or "", str):
            raise TypeError(f'master must be a string such as "host:7400,other:7400", not {master!r}')
        config_file = config_file or (None if master else dev_config_file())
        self._open_connection = Connection(Options(
            master or "", _absolute(config_file), _absolute(credentials), user or "",
            milliseconds("connect_timeout", connect_timeout), milliseconds("timeout", timeout), encrypt, inherit_locks))
        call(self._connection.get)
        for sequencer in inherited_sequencers() if inherit_locks else ():
            self._keep_in_copies(sequencer)

    def _keep_in_copies(self, sequencer: str) -> None:
        """A worker's environment has no lock, or that of another job."""
        try:
            self._open_connection = self.under_lock(sequencer)._connection
        except PicketError as error:
            # The library has inherited it anyway, and a malformed one makes each change fail.
            if error.code not in ("WRONG_CLUSTER", "TOKEN_FORGED"):
                raise

    @property
    def master(self) -> str:
        """The master's address, or those of a group with commas."""
        return self._connection.options.master

    @property
    def storage_options(self) -> dict[str, Any]:
        """Gives picket:// URLs in fsspec, pandas or dask this client's settings and locks."""
        options = self._connection.options._asdict()
        for name in ("connect_timeout", "timeout"):
            options[name] = options.pop(f"{name}_ms") / 1000
        options["sequencers"] = self._connection.sequencers
        # In a chain such as simplecache::picket://, fsspec passes on only what is under the protocol's name.
        return options | {"picket": options}

    def lock(self, path: Path, *, timeout: float | None = None, shared: bool = False, ttl: float | None = None,
             lock_delay: float | None = None, writer_id: str = "", token: int | None = None) -> "HeldLock":
        """Takes the lock of a path, and renews it in the background. Use the result in a `with` statement.

        Waits for other holders, and raises LeaseHeldError after `timeout` seconds. A lock that is not renewed for `ttl`
        seconds can be taken by others `lock_delay` seconds later; both default to the cluster's settings. A restarted
        process with the same `writer_id` takes its lock over at once. The lock is lost if the file at `path` is
        replaced, moved or removed, even by the holder, so keep data in other files.

        Waiters get the lock in their order of arrival. `token` is that of a leader elected in etcd, ZooKeeper or
        Kubernetes: a higher one than the lock has seen takes it at once, and a lower one or none raises FencedError.
        """
        name, deadline = as_path(path), Deadline(timeout)
        limits = milliseconds("ttl", ttl), milliseconds("lock_delay", lock_delay)
        token = None if token is None else unsigned("token", token, 64)
        while True:
            options = shared, deadline.step_ms(_LOCK_WAIT_SECONDS), writer_id, *limits, token
            wait = _native.Cancellation()
            _lock_waits[wait] = self
            try:
                lock = call(lambda: self._connection.get().take_lock(name, options), wait)
                break
            except PicketError as error:
                # If the client has been closed, the next attempt says so.
                if self._open_connection and (not isinstance(error, LeaseHeldError) or deadline.has_passed()):
                    raise
            finally:
                _lock_waits.pop(wait, None)
        try:
            return HeldLock(self.under_lock(lock.sequencer()), lock, name)
        except BaseException:
            clean_up(lock.release)
            raise

    def under_lock(self, sequencer: str) -> "Client":
        """A view whose changes raise FencedError once the lock with this HeldLock.sequencer has ended."""
        connection = Connection(self._connection.options, self._connection, sequencer)
        call(connection.get)
        return _client_of(connection)

    def check_sequencer(self, sequencer: str) -> bool:
        """Whether the lock is held now. It can end right afterwards, so make changes through `under_lock`."""
        return self._call(lambda native: native.check_sequencer(sequencer, ""))

    def close(self) -> None:
        """Disconnects as soon as the client's files, locks and views are gone too."""
        self._open_connection = None
        for wait, client in _lock_waits.copy().items():
            if client is self:
                wait.cancel()

    def __enter__(self: AnyClient) -> AnyClient:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        self.close()

    def __reduce__(self) -> tuple[Any, ...]:
        return _client_of, (self._connection,)


class HeldLock(Client):
    """A lock, and a Client whose changes the servers refuse with FencedError once the lock has ended.

    Forked and pickled copies are fenced in the same way, but neither renew nor release the lock. `sequencer` proves the
    lock to other services, and `generation` is higher for each later holder.
    """

    def __init__(self, view: Client, lock: _native.Lock, path: str) -> None:
        self._open_connection = view._connection
        self._handle = Handle(lock, path)
        self.sequencer = lock.sequencer()
        self.generation = lock.generation()
        _unclosed.locks[self.sequencer] = self
        _unclosed.finalize_at_exit(self, self._handle)

    def release(self) -> None:
        """Lets the next holder in at once. Raises FencedError if the lock is known to have been lost before."""
        if lock := self._handle.take():
            try:
                call(lock.release)
            except NotFoundError as error:
                raise make_error("fenced", "STALE_LOCK", f"{self._handle.path}: the lock was lost, because its file "
                                 "was replaced or removed; lock a path that holds no data") from error

    close = release

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        if error_type and (lock := self._handle.take()):
            clean_up(lock.release)
        self.release()

    def __del__(self) -> None:
        if lock := self._handle.take():
            clean_up(lock.release)
            warn(f"the lock of {self._handle.path} was never released, so it ends now; use `with` or release()")


def _absolute(path: Path | None) -> str:
    return os.path.abspath(as_path(path)) if path else ""


def _client_of(connection: Connection) -> Client:
    client = Client.__new__(Client)
    client._open_connection = connection
    return client
