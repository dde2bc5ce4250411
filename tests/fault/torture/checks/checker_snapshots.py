"""Snapshots under writers. Each step of the workload writes the next letter to three files, and flushes them."""

import string

from .checker_history import History, Operation, Violations

ENDED = {"STALE_GENERATION", "STALE_VERSION", "NOT_LEASE_HOLDER", "CONFLICT"}
LEASE_S = 15  # kSnapshotSoftLimitMs of the worker


def check(history: History, violations: Violations) -> None:
    first: dict[str, Operation] = {}
    for read in history.of("read_snapshot"):
        if not read.ok:
            continue
        steps = string.ascii_lowercase[:read.args["flushed"]]
        earlier = first.setdefault(read.path, read)
        if read.result != earlier.result:
            violations.add("snapshot-changed", read.path, f"it had {earlier.result}, then {read.result}", earlier, read)
        elif read.result != {"stream": steps, "random": steps[-1], "records": steps}:
            violations.add("snapshot-content", read.path, f"'{steps}' was flushed, but it has {read.result}", read)
    for write in history.of("write_on"):
        if write.code in ENDED and write.answered < write.args["lease_until"] and not history.restored_between(
                write.args["lease_until"] - LEASE_S, write.answered):
            violations.add("snapshot-ended-writer", write.path, f"{write}", write)
