"""The verdict over a directory: what the run saw, and what the checker finds in the histories."""

import json
import os

from . import summary


def check(directory):
    """The checker's answer: violations and figures."""
    from .checks import checker
    return checker.check(directory)


def make(directory, violations, interrupted, figures):
    """Writes report.json, and report.html from it; returns the report."""
    made = {"verdict": "", "directory": directory, "repro": summary.load_run(directory)["repro"],
            "violations": list(violations), **summary.make(directory), **figures}
    if not interrupted:
        found = check(directory)
        made["violations"] += [{**violation, "checker": True} for violation in found.pop("violations")]
        made["checked"] = {name: value for name, value in found.items() if isinstance(value, (int, float, str))}
    made["verdict"] = "interrupted" if interrupted else "failed" if made["violations"] else "passed"
    with open(os.path.join(directory, "report.json"), "w") as file:
        json.dump(made, file, indent=1)
    write_timeline(directory)
    return made


def write_timeline(directory):
    from . import timeline
    timeline.write(directory)


def again(directory):
    """The checker once more over a finished run; its report as it would be now."""
    with open(os.path.join(directory, "report.json")) as file:
        before = json.load(file)
    seen = [v for v in before["violations"] if not v.get("checker")]
    kept = {name: before[name] for name in ("replicas", "statuses_judged") if name in before}
    return make(directory, seen, before["verdict"] == "interrupted", kept)
