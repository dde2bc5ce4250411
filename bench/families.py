"""The families of rows that bench/run measures. To add one, add an entry to FAMILIES."""

import argparse
import dataclasses
from collections.abc import Callable
from typing import Any

import archive
import coding
import cold_reads
import comparisons
import gateway
import group
import group_cluster
import hadoop_sync
import hadoop_times
import packing
import python_files
import python_rows
import repair
import report
import rows
import secure_hadoop
import threads
import tls
import trees
from cluster import Cluster
from events import EVENTS, MILLION
from programs import PICKET, say
from result import Result
from runs import prepare, run_row

# Those of bench/run. `selected` has the names to measure, and `baselines` receives the machine's figures.
Options = argparse.Namespace


@dataclasses.dataclass(frozen=True)
class Family:
    name: str
    what: str
    measure: Callable[[Options], list[Result]]
    by_default: bool = True
    missing: Callable[[], str | None] = lambda: None  # why it cannot run on this machine
    targets: tuple[str, ...] = ()  # to build, beside programs.TARGETS
    row_names: tuple[str, ...] = ()  # further names for --only, each of which selects a part


def _rounds(options: Options, baselines: list[rows.Baseline], wanted: list[Any]) -> list[Result]:
    """Every round measures the baselines and then each row. The first round only warms up."""
    runs: dict[str, list[dict[str, Any]]] = {}
    with Cluster(PICKET, options.dir, chunkservers=3) as cluster:
        prepare(cluster, wanted)
        for number in range(options.rounds + 1):
            say(f"==> round {number} of {options.rounds}" if number else "==> warming up")
            for row in [*baselines, *wanted]:
                run = run_row(cluster, row, number)
                if number > 0:
                    runs.setdefault(row.name, []).append(run)
    options.baselines += report.summarize_baselines(runs)
    return [report.summarize(row, runs) for row in wanted]


def _library(options: Options) -> list[Result]:
    bulk = [row for row in rows.BULK if {"library", row.name} & options.selected]
    small = [row for row in rows.SMALL if {"library", "small", row.name} & options.selected]
    small = [row for row in rows.SMALL if row in small or any(row.name == other.baseline for other in small)]
    # `copies` is no row's baseline, and is shown only in a full run.
    baselines = [baseline for baseline in rows.BASELINES
                 if "library" in options.selected or any(baseline.name == row.baseline for row in bulk)]
    return _rounds(options, baselines, [*bulk, *small])


def _event(name: str) -> Family:
    def measure(options: Options) -> list[Result]:
        say(f"==> {name}")
        return [EVENTS[name](options.dir)]
    return Family(name, "measured once", measure)


# In the order in which they run.
FAMILIES = (
    Family("library", "large files and small operations; `small` or a row's name selects a part", _library,
           row_names=("small", *(row.name for row in rows.BULK), *(row.name for row in rows.SMALL))),
    Family("streams", "64 writers next to one", lambda o: comparisons.streams(o.dir, o.rounds)),
    Family("cold", "a read from the disk next to a plain read and a cached read",
           lambda o: cold_reads.measure(o.dir, o.rounds)),
    Family("coding", "space, reads, conversion and rebuilding with RS(6,3), next to replication",
           lambda o: coding.measure(o.dir, o.rounds)),
    Family("gateway", "Hadoop's client through the HDFS gateway", lambda o: gateway.measure(o.dir, o.rounds),
           missing=gateway.missing, targets=("picket-gateway",)),
    Family("hadoop", "its times, and those of picket://",
           lambda o: hadoop_times.measure(o.dir, o.rounds, o.selected), missing=gateway.missing,
           targets=("picket-gateway", "picket-hadoop"), row_names=hadoop_times.ROW_NAMES),
    Family("hadoop_sync", "its writes with the sync of every close and without",
           lambda o: hadoop_sync.measure(o.dir, o.rounds), by_default=False, missing=gateway.missing,
           targets=("picket-gateway", "picket-hadoop")),
    Family("python", "the Python package next to the library, and Parquet next to WebHDFS",
           lambda o: python_rows.measure(o.dir, o.rounds, o.selected), missing=python_rows.missing,
           targets=("picket-gateway", "picket-python"), row_names=tuple(row.name for row in python_rows.ROWS)),
    Family("python_files", "fsspec's put and get of 10,000 files, next to s3fs on MinIO",
           lambda o: python_files.measure(o.dir, o.rounds), missing=python_rows.missing, targets=("picket-python",),
           by_default=False),
    Family("tls", "clusters with TLS", lambda o: tls.measure(o.dir, o.rounds)),
    Family("threads", "the event loops' CPU with I/O threads and without", lambda o: threads.measure(o.dir, o.rounds),
           targets=("picket-gateway",)),
    Family("secure_hadoop", "Hadoop's client with tokens and Kerberos",
           lambda o: secure_hadoop.measure(o.dir, o.rounds), missing=secure_hadoop.missing,
           targets=("picket-gateway",)),
    Family("access", "stat with an ACL and with the audit log",
           lambda o: secure_hadoop.measure_native(o.dir, o.rounds)),
    Family("archive", "the lag and the cost of the metadata archive", lambda o: archive.measure(o.dir, o.rounds)),
    Family("trees", "put, get, cp and sync of small files", lambda o: trees.measure(o.dir, o.rounds, False, o.tree),
           missing=trees.missing),
    Family("trees_10x", "ten times the files", lambda o: trees.measure(o.dir, o.rounds, True)),
    Family("repair", "the first repair scan of a master", lambda o: [repair.measure(o.dir, o.rounds, o.chunks)],
           targets=repair.TARGETS),
    Family("group", "rates of a group of masters", lambda o: group.rates(o.dir, o.rounds, o.etcd_members),
           missing=group_cluster.missing),
    Family("failover", "its fail-over times", lambda o: group.failovers(o.dir, o.rounds, o.etcd_members),
           missing=group_cluster.missing),
    Family("failover_1m_files", "the same with a million files",
           lambda o: group.failovers(o.dir, o.rounds, o.etcd_members, MILLION), by_default=False,
           missing=group_cluster.missing),
    Family("soak", "fail-overs under load, for the time in --soak",
           lambda o: [group.soak(o.dir, o.soak, o.etcd_members)], by_default=False),
    *map(_event, EVENTS),
    # Last, because its files stay until the report is written.
    Family("packing", "space and start of a chunkserver with many replicas; needs 22 GiB of disk",
           lambda o: packing.measure(o.dir, o.replicas), by_default=False, targets=packing.TARGETS),
)
