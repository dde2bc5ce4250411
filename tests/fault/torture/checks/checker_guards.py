"""Jobs in a guarded directory (worker/guarded.cc). Each change states the generation of its lock as `under`, or 0."""

import bisect
import itertools
from typing import Any

from . import checker_counters

WORKLOAD = "guarded"
REFUSALS = ("PERMISSION_DENIED", "STALE_LOCK")


def check(history: Any, violations: Any) -> dict[str, int]:
    """Returns the figures for the report."""
    checker_counters.check(history, violations, WORKLOAD)
    checker_counters.check_final(history, violations, WORKLOAD)
    grants = sorted((o for o in history.of("lock", workload=WORKLOAD) if o.ok), key=lambda o: float(o.answered))
    times = [grant.answered for grant in grants]
    newest = list(itertools.accumulate((grant.result["generation"] for grant in grants), max, initial=0))
    counts = {"by_holders": 0, "by_stale_jobs": 0, "without_lock": 0}
    for change in history.of("update", "guarded_change", workload=WORKLOAD):
        under = change.args["under"]
        if not under:
            counts["without_lock"] += 1
            if change.ok:
                violations.add("guard-bypassed", change.path, "it was changed without the lock", change)
        elif under < newest[bisect.bisect_left(times, change.begin)]:
            counts["by_stale_jobs"] += 1
            if change.ok:
                violations.add("guard-stale-change", change.path, "a job changed it after its successor began", change)
        else:
            counts["by_holders"] += change.ok
            if change.code in REFUSALS and change.result.get("held"):
                violations.add("guard-refused-holder", change.path, f"the lock's holder got {change.code}", change)
    return {f"guarded_calls_{name}": count for name, count in counts.items()} if any(counts.values()) else {}
