"""Files under an erasure coding policy (coding/worker.py). The worker compares the bytes that it reads."""

from __future__ import annotations

import os

from . import checker_history
from .checker_history import Violations


def check(run_dir: str, violations: Violations) -> int:
    """Returns the number of reads of coded files."""
    history = checker_history.load(run_dir, os.path.join("history", "coding"))
    reads = history.of("read", "read_back")
    for read in reads:
        if read.ok and not read.result["equal"]:
            violations.add("coded-bytes", read.path, f"other bytes than were written: {read}", read)
        if read.name == "read_back" and not read.ok:
            violations.add("coded-lost", read.path, f"unreadable after all faults had ended: {read}", read)
    return sum(read.ok and read.result["coded"] for read in reads)
