"""Objects that racing conditional PUTs have written (s3/worker.py). Each version has exactly one writer."""

from __future__ import annotations

import collections
import os

from ..s3.worker import REFUSED
from . import checker_history
from .checker_history import Operation, Violations


def check(run_dir: str, violations: Violations) -> int:
    """Returns the number of PUTs that won."""
    history = checker_history.load(run_dir, os.path.join("history", "s3"))
    by_path = collections.defaultdict(list)
    for operation in history.of("put", "read", "read_back"):
        by_path[operation.path].append(operation)
    for operations in by_path.values():
        check_object(operations, violations)
    return sum(map(_won, history.of("put")))


def check_object(operations: list[Operation], violations: Violations) -> None:
    """The operations on one key, in the order of their beginnings."""
    puts = [o for o in operations if o.name == "put"]
    reads = [o for o in operations if o.name != "put" and o.ok]
    for read in reads:
        if not read.result["whole"]:
            violations.add("s3-torn", read.path, f"bytes that no single PUT has sent: {read}", read)
    reads = [read for read in reads if read.result["whole"]]
    _check_writers(puts, reads, violations)
    _check_versions(puts, reads, violations)
    last = operations[-1]
    if last.name == "read_back" and not last.ok:
        violations.add("s3-lost", last.path, f"unreadable after all faults had ended: {last}", last)


def _won(put: Operation) -> bool:
    return bool(put.result.get("status") == 200)


def _refused(put: Operation) -> bool:
    return put.result.get("status") in REFUSED


def _label(operation: Operation) -> tuple[int, str]:
    fields = operation.args if operation.name == "put" else operation.result
    return fields["version"], fields["writer"]


def _check_writers(puts: list[Operation], reads: list[Operation], violations: Violations) -> None:
    possible = {(0, ""), *(_label(put) for put in puts if not _refused(put))}
    first: dict[int, Operation] = {}
    for operation in [*filter(_won, puts), *reads]:
        version, writer = label = _label(operation)
        other = first.setdefault(version, operation)
        if _label(other) != label:
            violations.add("s3-two-winners", operation.path, f"{_label(other)[1]} and {writer} both wrote version "
                           f"{version}", other, operation)
        if label not in possible:
            violations.add("s3-refused-visible", operation.path, f"the PUT {writer} was refused, or was for another "
                           "key, but was read here", operation)


def _check_versions(puts: list[Operation], reads: list[Operation], violations: Violations) -> None:
    # If all PUTs of a race were refused, a late one of an earlier race must have written that version.
    may_have_won = {put.args["race"] for put in puts if not _refused(put)}
    evidence = {"s3-lost": [*filter(_won, puts), *reads],
                "s3-no-winner": [put for put in puts if put.args["race"] not in may_have_won]}
    for read in reads:
        for invariant, operations in evidence.items():
            if newer := [o for o in operations if o.answered < read.begin and _label(o)[0] > _label(read)[0]]:
                violations.add(invariant, read.path, f"it has version {_label(read)[0]} after {newer[-1]}",
                               newer[-1], read)
