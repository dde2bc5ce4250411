"""What clients were told, and the rules that it must satisfy. All times are those of `now`."""

import collections
import dataclasses
import hashlib
import itertools
import time
from collections.abc import Iterable


def now() -> float:
    """The clock of /proc/uptime, which a shell can read."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Violation(Exception):
    def __init__(self, check: str, text: str) -> None:
        super().__init__(f"[{check}] {text}")
        self.check = check


@dataclasses.dataclass
class Commit:
    entry: str
    machine: int
    sent: float
    acknowledged: float | None = None


def _some(entries: Iterable[str]) -> str:
    numbers = sorted(entry.partition("-")[0] for entry in entries)
    return f"{len(numbers)} ({', '.join(numbers[:10])})"


class Ledger:
    """Several threads may add commits, and one checks."""

    def __init__(self) -> None:
        self.commits: list[Commit] = []
        self._numbers = itertools.count(1)
        self._read: set[str] = set()

    def begin(self, machine: int) -> Commit:
        number = f"{next(self._numbers):06}"
        commit = Commit(f"{number}-{hashlib.sha512(number.encode()).hexdigest()}", machine, now())
        self.commits.append(commit)
        return commit

    def acknowledged(self) -> list[Commit]:
        return [commit for commit in list(self.commits) if commit.acknowledged is not None]

    def due(self) -> set[str]:
        """The entries that a read must return if it begins now."""
        return {commit.entry for commit in self.acknowledged()} | self._read

    def check_entries(self, where: str, due: set[str], found: list[str]) -> None:
        if lost := due - set(found):
            raise Violation("commit-lost", f"{where} lacks entries that were acknowledged or read: {_some(lost)}")
        if foreign := set(found) - {commit.entry for commit in list(self.commits)}:
            raise Violation("commit-foreign", f"{where} has entries that nobody sent: {_some(foreign)}")
        if twice := [entry for entry, count in collections.Counter(found).items() if count > 1]:
            raise Violation("commit-twice", f"{where} has entries twice: {_some(twice)}")

    def note_read(self, found: list[str]) -> None:
        self._read.update(found)

    def check_one_writer(self, starts: dict[int, float]) -> None:
        """`starts` says when the command of each machine began. An answer may be late, but not the commit."""
        for commit in self.acknowledged():
            for machine, start in starts.items():
                if starts[commit.machine] < start < commit.sent:
                    raise Violation("two-writers", f"machine {commit.machine} acknowledged a commit that was sent "
                                                   f"{commit.sent - start:.2f} s after machine {machine} took over")
