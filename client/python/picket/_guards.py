"""The calls of Client that concern guards, and the marks that outside tokens leave on locks."""

from ._arguments import Path, as_path, unsigned
from ._namespace import NamespaceCalls
from .values import Guard, LockMark


class GuardCalls(NamespaceCalls):
    def set_guard(self, directory: Path, *, lock: Path, force: bool = False) -> Guard:
        """From now on, a change in the directory raises FencedError unless it is made under that exclusive lock.

        A missing lock file is created. Raises LeaseHeldError if files there are being written without the lock; `force`
        fences their writers instead. The directory itself cannot be moved or removed while it is guarded.
        """
        return Guard(*self._call(lambda native: native.set_guard(as_path(directory), as_path(lock), force)))

    def clear_guard(self, directory: Path) -> Guard:
        """Removes a directory's guard, and returns it. Like `set_guard`, it is for the owner and superusers."""
        return Guard(*self._call(lambda native: native.clear_guard(as_path(directory))))

    def get_guard(self, path: Path) -> Guard | None:
        """The guard that covers a path, which need not exist."""
        fields = self._call(lambda native: native.get_guard(as_path(path)))
        return Guard(*fields) if fields else None

    def guards(self, path: Path = "/") -> list[Guard]:
        """That guard, and those whose directory or lock file is at or below the path, ordered by directory."""
        found = self._pages(lambda native, cursor: native.list_guards(as_path(path), cursor), 0)
        return sorted((Guard(*fields) for fields in found), key=lambda guard: guard.path)

    def lock_marks(self, path: Path = "/") -> list[LockMark]:
        """The marks of the locks at and below a path, ordered by lock."""
        found = self._pages(lambda native, cursor: native.list_lock_marks(as_path(path), cursor), "")
        return sorted((LockMark(*fields) for fields in found), key=lambda mark: mark.lock)

    def reset_lock_mark(self, lock: Path, token: int | None = None) -> LockMark | None:
        """Sets a lock's mark to `token`, which may be lower, or removes it. Returns the former mark."""
        mark = None if token is None else unsigned("token", token, 64)
        fields = self._call(lambda native: native.reset_lock_mark(as_path(lock), mark))
        return LockMark(*fields) if fields else None
