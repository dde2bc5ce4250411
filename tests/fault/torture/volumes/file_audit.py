"""Judges the files of the service `files` in snapshots of its volume, while it goes on."""

import contextlib

from ..checks import checker_closes, checker_history
from ..closes.snapshots import Snapshots
from ..hdfs.history import History
from .cluster import Cluster
from .file_server import LABEL
from .ledger import Violation

LOOKS_IN_A_ROW = 2  # so that a file seldom gets more than one change between them


class FileAudit:
    def __init__(self, directory: str, cluster: Cluster, volume: str) -> None:
        self.checker = checker_closes.Checker()
        self._directory = directory
        self._snapshots = Snapshots(History(f"{directory}/history/looks.jsonl", 0), cluster.picket, cluster.environment,
                                    f"/volumes/{volume}/data", f"/data/{LABEL}", LABEL)

    def check(self, final: bool = False) -> None:
        """A snapshot may fail during a fault, but not if it is `final`."""
        for _ in range(LOOKS_IN_A_ROW):
            with contextlib.suppress(OSError):
                self._snapshots.look(final)
        violations = checker_history.Violations()
        self.checker.check(checker_history.load(self._directory), violations)
        if violations.found:
            raise Violation(violations.found[0]["invariant"], violations.found[0]["text"])
