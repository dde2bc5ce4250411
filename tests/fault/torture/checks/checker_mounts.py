"""Ledgers that were written through mounts (mounts/worker.py). Each is a counter whose updates a lock serialises.
Also the files that filled a quota (mounts/filling.py), the names that were replaced (mounts/renames.py), and the files
that were closed (mounts/closes.py)."""

from __future__ import annotations

import math
import os

from ..mounts.filling import QUOTA_BYTES
from . import checker_closes, checker_counters, checker_history
from .checker_history import History, Operation, Violations


def _check_fills(history: History, violations: Violations) -> None:
    for fill in history.of("fill"):
        if fill.code == "EDQUOT":
            violations.add("quota-refused", fill.path, f"not an append got the quota's error: {fill}", fill)
        if not fill.ok or history.restored_between(fill.begin, fill.answered):
            continue
        if fill.result["stored"] != fill.result["accepted"]:
            violations.add("accepted-lost", fill.path, f"the file does not hold what was accepted: {fill}", fill)
        if fill.result["accepted"][0] > QUOTA_BYTES:
            violations.add("quota-exceeded", fill.path, f"no append was refused: {fill}", fill)


def _check_old_names(history: History, violations: Violations) -> None:
    replaced: dict[tuple[str, int], Operation] = {}
    for replace in history.of("replace"):
        for inode in replace.result["inodes"] if replace.ok else ():
            replaced.setdefault((replace.path, inode), replace)
    for use in history.of("use_name"):
        earlier = replaced.get((use.path, use.result["inode"])) if use.ok else None
        if not earlier or history.restored_between(earlier.begin, use.answered):
            continue
        if (late := use.result["begun"] - earlier.answered) > 0:
            violations.add("old-name", use.path, f"the {use.args['how']} that began {late:.3f} s after the rename had "
                                                 f"returned reached the old inode: {use}", earlier, use)
    for old in history.of("old_getcwd"):
        violations.add("old-getcwd", old.path, f"a working directory has kept its old path: {old}", old)


def check(run_dir: str, violations: Violations) -> int:
    """Returns the number of operations checked."""
    history = checker_history.load(run_dir, os.path.join("history", "mounts"))
    checker_counters.check(history, violations, workload=None)
    checker_counters.check_final(history, violations, workload=None)
    _check_fills(history, violations)
    _check_old_names(history, violations)
    checker_closes.Checker().check(history, violations)
    first_fault = min((e["t"] for e in checker_history.events(run_dir) if e["kind"] == "fault"), default=math.inf)
    for operation in history.operations:
        if operation.code and operation.code != "JobLostItsLock" and operation.answered < first_fault:
            violations.add("mount-failed", operation.path, f"before any fault: {operation}", operation)
    return len(history.operations)
