"""The lag and the cost of the metadata archive, under the heaviest metadata load of bench/run."""

import concurrent.futures
import dataclasses
import pathlib
import re
import urllib.request
from typing import Any

import report
import rows
from cluster import Cluster
from programs import PICKET, say
from result import Result
from runs import run_row

LAG_SECONDS_MAX = 1.0
RATE_RATIO_MIN = 0.9
SAMPLE_SECONDS = 0.05
# Long enough for many appends to the archive, and for new bases.
_LOAD = dataclasses.replace(next(row for row in rows.SMALL if row.name == "mkdir_batched_64"), operations=200_000)


def _lag(cluster: Cluster) -> float:
    master = next(process for process in cluster.processes if process["role"] == "master")
    with urllib.request.urlopen(f"http://{master['http']}/metrics", timeout=10) as page:
        found = re.search(r"^picket_archive_lag_seconds (\S+)", page.read().decode(), re.M)
    if not found:
        raise RuntimeError("the master does not report the lag of its archive")
    return float(found[1])


def _run(cluster: Cluster, number: int) -> tuple[dict[str, Any], float]:
    """One run, and the highest lag during it."""
    highest = 0.0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        run = pool.submit(run_row, cluster, _LOAD, number)
        while concurrent.futures.wait([run], SAMPLE_SECONDS).not_done:
            highest = max(highest, _lag(cluster))
    return run.result(), highest


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    without = dataclasses.replace(_LOAD, name="no_archive_mkdir", guarantee="with archive_copies = 0", baseline=None)
    archived = dataclasses.replace(_LOAD, name="archive_mkdir", guarantee="archived on three chunkservers",
                                   baseline=without.name, rate_ratio_min=RATE_RATIO_MIN)
    runs: dict[str, list[dict[str, Any]]] = {without.name: [], archived.name: []}
    lags = []
    with Cluster(PICKET, parent, 3, master_archive_copies=0) as plain, Cluster(PICKET, parent, 3) as default:
        clusters = [(without.name, plain), (archived.name, default)]
        for _, cluster in clusters:
            cluster.mkdir("/bench")
        for number in range(rounds + 1):
            say(f"==> archive: round {number} of {rounds}" if number else "==> archive: warming up")
            clusters.reverse()  # neither always goes first
            for name, cluster in clusters:
                run, lag = _run(cluster, number)
                if number > 0:
                    runs[name].append(run)
                if cluster is default:
                    lags.append(lag)
    lag_result = Result("event", "archive_lag", f"the highest of all runs, sampled every {SAMPLE_SECONDS} s",
                        {"figures": ["lag_s"], "lag_s": max(lags)}, at_most={"lag_s": LAG_SECONDS_MAX})
    return [report.summarize(without, runs), report.summarize(archived, runs), lag_result]
