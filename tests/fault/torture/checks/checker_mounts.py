"""Ledgers that were written through mounts (mounts/worker.py). Each is a counter whose updates a lock serialises."""

from __future__ import annotations

import math
import os

from . import checker_counters, checker_history
from .checker_history import Violations


def check(run_dir: str, violations: Violations) -> int:
    """Returns the number of operations checked."""
    history = checker_history.load(run_dir, os.path.join("history", "mounts"))
    checker_counters.check(history, violations, workload=None)
    checker_counters.check_final(history, violations, workload=None)
    first_fault = min((e["t"] for e in checker_history.events(run_dir) if e["kind"] == "fault"), default=math.inf)
    for operation in history.operations:
        if operation.code and operation.code != "JobLostItsLock" and operation.answered < first_fault:
            violations.add("mount-failed", operation.path, f"before any fault: {operation}", operation)
    return len(history.operations)
