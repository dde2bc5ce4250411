"""Files of records, to which many clients append at once."""

from collections.abc import Iterable, Iterator

from . import _native
from ._arguments import Bytes, as_bytes
from ._calls import call, clean_up
from ._connection import Handle
from ._endings import is_failure
from ._unclosed import finalize_at_exit
from .errors import PicketError, checked, translate, warn
from .values import Record


class RecordAppender:
    """Stores each record exactly once, also when servers fail. Threads may share it."""

    def __init__(self, native: _native.RecordAppender, path: str) -> None:
        self._handle = Handle(native, path)
        finalize_at_exit(self, self._handle)

    def append(self, record: Bytes, *, sync: bool = False) -> int:
        """Returns the record's offset once every replica has it, or with `sync` once it is on their disks."""
        result, = self.append_many([record], sync=sync)
        if isinstance(result, PicketError):
            raise result
        return result

    def append_many(self, records: Iterable[Bytes], *, sync: bool = False) -> list[int | PicketError]:
        """Returns an offset or an error for each record. Their order in the file is not guaranteed."""
        native, batch = self._handle.get(), [as_bytes(record) for record in records]
        return [translate(result) if isinstance(result, _native.Failure) else result
                for result in call(lambda: native.append_all(batch, sync))]

    def flush(self) -> None:
        """Afterwards readers see the earlier records, whichever replicas fail."""
        call(self._handle.get().flush)

    def close(self) -> None:
        """Leaves the file, which is closed when its last appender has left."""
        if native := self._handle.take():
            call(native.close)

    def __enter__(self) -> "RecordAppender":
        return self

    def __exit__(self, error_type: type[BaseException] | None, error: BaseException | None = None, *_: object) -> None:
        if is_failure(error) and (native := self._handle.take()):
            clean_up(native.close)
        self.close()

    def __del__(self) -> None:
        if native := self._handle.take():
            clean_up(native.close)
            warn(f"the appender of {self._handle.path} was never closed; use `with` or close()")


def iterate_records(reader: Handle[_native.RecordReader]) -> Iterator[Record]:
    while batch := call(reader.get().next):
        for fields in batch:
            yield Record(*checked(fields))
