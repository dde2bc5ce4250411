"""The row of bench/run on the first repair scan after a master's start. `bench/scale repair` measures each run."""

import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
from typing import Any

from programs import BUILD, ROOT, say
from result import Result
from scratch import uninterrupted

Json = dict[str, Any]

TARGETS = ("picket-fleet",)
CHUNKS = 1_000_000
RUNS_MAX = 3  # each fills a master anew
SCAN_RATIO_MAX = 1


def _run(parent: pathlib.Path, chunks: int) -> Json:
    figures = parent / "repair.json"
    figures.unlink(missing_ok=True)
    command = [sys.executable, ROOT / "bench" / "scale", "repair", f"--chunks={chunks}", f"--built={BUILD}",
               f"--directory={parent}", f"--json={figures}"]
    with contextlib.ExitStack() as stack:
        with uninterrupted():
            scale = stack.enter_context(subprocess.Popen(list(map(str, command)), stdout=subprocess.DEVNULL))
            stack.callback(scale.terminate)  # it stops its own servers
        scale.wait()
    # Its exit code is 1 also after a slow scan, which is a result.
    if not figures.exists():
        raise RuntimeError("bench/scale repair failed; the reason is above")
    reports, scan = json.loads(figures.read_text())["phases"]
    if scan["queued"] < scan["lost"]:  # more are queued if safe mode ends before the last report
        raise RuntimeError(f"the scan queued {scan['queued']:,} chunks, but {scan['lost']:,} had lost a replica")
    return {"scan_s": scan["seconds"], "reports_s": reports["seconds"]}


def summarize(runs: list[Json], chunks: int) -> Result:
    seconds = [run["scan_s"] for run in runs]
    scan, reports = statistics.median(seconds), statistics.median(run["reports_s"] for run in runs)
    figures = {"runs": len(runs), "scan_s": scan, "scan_s_range": [min(seconds), max(seconds)], "reports_s": reports,
               "scan_ratio": scan / reports}
    return Result("repair", "repair_scan", f"every endangered chunk of {chunks:,} is queued", figures,
                  at_most={"scan_ratio": SCAN_RATIO_MAX})


def measure(parent: pathlib.Path, rounds: int, chunks: int) -> Result:
    runs = []
    count = min(rounds, RUNS_MAX)
    for number in range(1, count + 1):
        say(f"==> repair: run {number} of {count}")
        runs.append(_run(parent, chunks))
    return summarize(runs, chunks)
