"""Client of Picket, a distributed file store with fencing.

    client = picket.Client()
    with client.lock("/job") as held, held.open("/result", "w") as file:
        file.write("published only if the lock is still held")

`picket.filesystem` provides picket:// URLs to fsspec.
"""

from . import _native, _polars
from .client import Client, HeldLock
from .errors import (ConflictError, CorruptError, CursorExpiredError, FencedError, LeaseHeldError, PicketError,
                     PicketWarning, UnavailableError)
from .reader import Reader
from .records import RecordAppender
from .values import Event, FileStatus, Guard, LockMark, Record, Snapshot, Volume, VolumeGrant, VolumeMount
from .watch import Watch
from .writer import TextWriter, Writer

__version__ = _native.version
__all__ = [
    "Client", "ConflictError", "CorruptError", "CursorExpiredError", "Event", "FencedError", "FileStatus", "Guard",
    "HeldLock", "LeaseHeldError", "LockMark", "PicketError", "PicketWarning", "Reader", "Record", "RecordAppender",
    "Snapshot", "TextWriter", "UnavailableError", "Volume", "VolumeGrant", "VolumeMount", "Watch", "Writer",
]

_polars.install()
