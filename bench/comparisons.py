"""The rows of bench/run that compare Picket with itself: many streams with one, and this build with an earlier one."""

import dataclasses
import pathlib
from typing import Any

import report
import rows
from cluster import Cluster
from programs import BUILD
from result import Result
from runs import alternate, prepare

Json = dict[str, Any]
Runs = dict[str, list[Json]]

LOSS_MAX = 0.05  # of an earlier build's throughput, or on top of its CPU

ONE_STREAM = rows.Bulk("write_1_stream", "write", "", ("--no-sync",), bytes=512 * rows.MIB)
MANY_STREAMS = rows.Bulk("write_64_streams", "write", "64 writers with a file each, 3 replicas, not synced",
                         ("--no-sync", "--clients", "64"), ONE_STREAM.bytes, ONE_STREAM.name, cpu_ratio_max=1.3)


def _cluster(parent: pathlib.Path, build: pathlib.Path = BUILD) -> Cluster:
    """Without a quarantine, so that the files of all rounds do not fill the disk."""
    return Cluster(str(build / "client" / "cli" / "picket"), parent, 3, build=build,
                   chunkserver_quarantine="0s")


def streams(parent: pathlib.Path, rounds: int) -> list[Result]:
    with _cluster(parent) as cluster:
        prepare(cluster, [])
        pair = [(row.name, cluster, row) for row in (ONE_STREAM, MANY_STREAMS)]
        return [report.summarize(MANY_STREAMS, alternate("streams", rounds, [pair], delete=True))]


def summarize_previous(row: rows.Bulk, runs: Runs) -> Result:
    result: Result = report.summarize(dataclasses.replace(
        row, name=f"{row.name}_vs_previous", baseline=f"previous_{row.name}", guarantee="next to the earlier build",
        cpu_ratio_max=1 + LOSS_MAX, speed_ratio_min=1 - LOSS_MAX), runs)
    return result


def previous(parent: pathlib.Path, rounds: int, build: pathlib.Path, wanted: list[rows.Bulk]) -> list[Result]:
    """Each side runs its own picket-load, and so its own client library.

    All rounds of a read row use one file, whose place in memory and on the disk affects them alike. So the rounds are
    run on two pairs of clusters, which write that file in opposite order."""
    runs: Runs = {}
    for step in (1, -1):
        with _cluster(parent) as new, _cluster(parent, build) as old:
            for cluster in (new, old)[::step]:
                prepare(cluster, wanted)
            pairs = [[(f"{row.name}_vs_previous", new, row), (f"previous_{row.name}", old, row)] for row in wanted]
            for name, measured in alternate("earlier build", rounds, pairs, delete=True).items():
                runs.setdefault(name, []).extend(measured)
    return [summarize_previous(row, runs) for row in wanted]


def previous_small(parent: pathlib.Path, rounds: int, build: pathlib.Path, wanted: list[rows.Small]) -> list[Result]:
    """A row lasts a fraction of a second, so only runs that directly follow each other can be compared."""
    wanted = [row for row in wanted if not row.name.startswith("raw_")]
    with _cluster(parent) as new, _cluster(parent, build) as old:
        for cluster in (new, old):
            prepare(cluster, wanted)
        pairs = [[(f"{row.name}_vs_previous", new, row), (f"previous_{row.name}", old, row)] for row in wanted]
        runs = alternate("earlier build, small operations", rounds, pairs)
    return [report.summarize(dataclasses.replace(row, name=f"{row.name}_vs_previous", baseline=f"previous_{row.name}",
                                                 guarantee="next to the earlier build", rate_ratio_min=1 - LOSS_MAX),
                             runs) for row in wanted]
