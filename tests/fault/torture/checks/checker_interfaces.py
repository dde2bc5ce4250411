"""Rounds through all interfaces (interfaces/worker.py). The simulator's model judges them, in picket-torture-worker."""

from __future__ import annotations

import collections
import math
import os
from typing import Any

from .. import programs
from ..interfaces.steps import BUCKET, ask_model
from . import checker_history
from .checker_history import Operation, Violations


def check(run_dir: str, violations: Violations) -> dict[str, int | str]:
    """Returns figures for the report."""
    history = checker_history.load(run_dir, os.path.join("history", "interfaces"))
    if not history.operations:
        return {}
    if not history.of("complete"):
        violations.add("not-read-back", BUCKET, "the client has not read its rounds back")
    attempts = [operation for operation in history.operations if operation.name != "complete"]
    rounds = collections.defaultdict(list)
    for attempt in attempts:
        rounds[attempt.path].append(attempt)
    for attempt in attempts:
        # The client's child processes are not paused for a restore, so it may lose their latest changes.
        if history.restored_between(attempt.begin, attempt.answered):
            rounds.pop(attempt.path, None)
        refused_upload = attempt.name in ("put", "create") and attempt.result.get("outcome") != "ok"
        if attempt.args["calm"] and (not attempt.ok or refused_upload):
            violations.add("interfaces-error", attempt.path, f"{attempt.args['interface']} {attempt.name} "
                           f"{attempt.args['source']} failed after all faults had ended", attempt)
    start = checker_history.start_of(run_dir)
    judgements = ask_model(programs.find("picket-torture-worker") or "picket-torture-worker",
                           [{"attempts": [_for_model(o, start) for o in played]} for played in rounds.values()])
    for (directory, played), judgement in zip(rounds.items(), judgements):
        if judgement["violation"]:
            violations.add(judgement["violation"], directory, judgement["text"], *played)
    decided = sum(judgement["decided"] for judgement in judgements)
    return {"interfaces": ",".join(sorted({attempt.args["interface"] for attempt in attempts if attempt.ok})),
            "interface_rounds_judged": decided, "interface_rounds_undecided": len(rounds) - decided,
            "interface_attempts": len(attempts),
            "interface_attempts_abandoned": sum(not attempt.ok for attempt in attempts)}


def _for_model(attempt: Operation, start: float) -> dict[str, Any]:
    times = {"begin_ns": attempt.begin, "end_ns": attempt.answered}
    return {**attempt.args, **attempt.result,
            **{name: round((time - start) * 1e9) for name, time in times.items() if time != math.inf}}
