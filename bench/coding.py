"""What erasure coding with RS(6,3) costs, next to replication on the same cluster."""

import dataclasses
import os
import pathlib
import signal
import statistics
from collections.abc import Callable
from typing import Any

import report
import rows
from cluster import Cluster
from events import IMPATIENT, REPAIR_SECONDS_MAX, cpu_seconds, wait_until
from programs import PICKET, load, say
from result import Result

Run = dict[str, Any]

CODE = "rs-6-3"
SERVERS = 10
FILE_BYTES = rows.READ_BYTES
MOVING_ROUNDS_MAX = 3  # each needs a new cluster
SETTINGS = IMPATIENT | {"master_suspect_after": "3s", "master_dead_after": "4s", "master_excess_settle": "1s"}
PLAIN, CODED, ONE_CHUNK = "/plain/f", "/coded/f", "/one-chunk/f"

SEQUENTIAL = rows.Bulk("coded_read", "read", "all fragments there, cached", baseline="replicated", speed_ratio_min=0.9)
DEGRADED = dataclasses.replace(SEQUENTIAL, name="coded_read_degraded", guarantee="one data fragment is lost",
                               baseline="replicated_degraded", speed_ratio_min=0.35)
RANDOM = rows.Small("coded_read_4k", "read-random", 5_000, "all fragments there, cached", baseline="replicated_4k",
                    rate_ratio_min=0.9)


def write(cluster: Cluster, path: str, chunk_size: str = "64MiB") -> None:
    directory = os.path.dirname(path)
    cluster.mkdir(directory)
    cluster.run("attr", "set", "--chunk-size", chunk_size, directory)
    load(cluster, "write", "--path", path, "--bytes", str(FILE_BYTES))


def replica_files(cluster: Cluster, server: str = "*") -> list[pathlib.Path]:
    return list(cluster.directory.glob(f"cluster/data/{server}/replicas/*.data"))


def convert(cluster: Cluster, path: str) -> None:
    """Returns when the whole replicas have gone."""
    whole = {chunk["id"] for chunk in cluster.ask("chunk", "show", path)["chunks"]}
    cluster.run("attr", "set", "--coding", CODE, "--coding-after", "0s", os.path.dirname(path))
    wait_until(lambda: not any(file.stem in whole for file in replica_files(cluster)), f"{path} is converted",
               REPAIR_SECONDS_MAX)


def kill_first_holder(cluster: Cluster, path: str) -> int:
    """Kills the server with the file's first data fragment, and returns the bytes that it had."""
    fragments = cluster.ask("chunk", "show", path)["chunks"][0]["coding"]["fragments"]
    first = next(fragment["id"] for fragment in fragments if fragment["index"] == 0)
    name = next(file.parent.parent.name for file in replica_files(cluster) if file.stem == first)
    lost = sum(file.stat().st_size for file in replica_files(cluster, name))
    pid = next(process["pid"] for process in cluster.processes if process["name"] == name)
    os.kill(pid, signal.SIGKILL)
    cluster.pids.remove(pid)
    wait_until(lambda: cluster.ask("admin", "report")["chunks_under_goal"] > 0, "its fragments are missed",
               REPAIR_SECONDS_MAX)
    return lost


def compare_reads(cluster: Cluster, row: rows.Bulk | rows.Small, coded: str, rounds: int) -> Result:
    runs: dict[str, list[Run]] = {}
    sides = [(row.name, coded), (str(row.baseline), PLAIN)]
    operations = ("--operations", str(row.operations)) if isinstance(row, rows.Small) else ()
    say(f"==> {row.name}")
    for number in range(rounds + 1):
        for name, path in sides if number % 2 else reversed(sides):
            run = load(cluster, row.workload, "--path", path, "--bytes", str(FILE_BYTES), *operations)
            if number > 0:
                runs.setdefault(name, []).append(run)
    result: Result = report.summarize(row, runs)
    return result


def reads(parent: pathlib.Path, rounds: int) -> list[Result]:
    with Cluster(PICKET, parent, chunkservers=SERVERS, **SETTINGS) as cluster:
        write(cluster, PLAIN)
        write(cluster, CODED)
        # One server then has a data fragment of every chunk.
        write(cluster, ONE_CHUNK, f"{FILE_BYTES}B")
        convert(cluster, CODED)
        convert(cluster, ONE_CHUNK)
        cluster.write_back()
        for file in replica_files(cluster):
            file.read_bytes()  # into the page cache
        results = [compare_reads(cluster, SEQUENTIAL, CODED, rounds), compare_reads(cluster, RANDOM, CODED, rounds)]
        cluster.run("admin", "safemode", "enter")  # nothing is rebuilt
        kill_first_holder(cluster, ONE_CHUNK)
        return [*results, compare_reads(cluster, DEGRADED, ONE_CHUNK, rounds)]


def cpu_of(cluster: Cluster, work: Callable[[], object]) -> float:
    before = sum(map(cpu_seconds, cluster.pids))
    work()
    return float(sum(map(cpu_seconds, cluster.pids)) - before)


def moving_round(parent: pathlib.Path) -> dict[str, float]:
    """CPU seconds per GiB, and bytes on the disks per byte."""
    with Cluster(PICKET, parent, chunkservers=SERVERS, **SETTINGS) as cluster:
        def await_files(count: int, what: str) -> None:
            wait_until(lambda: len(replica_files(cluster)) == count, what, REPAIR_SECONDS_MAX)

        def rebuild() -> None:
            cluster.run("admin", "safemode", "leave")
            await_files(fragments + lost_files, "the fragments are rebuilt")
            wait_until(lambda: cluster.ask("admin", "report")["chunks_under_goal"] == 0, "all is healthy",
                       REPAIR_SECONDS_MAX)

        write(cluster, CODED)
        replicas = len(replica_files(cluster))
        wait_until(lambda: cluster.ask("admin", "repair", "status")["state"] == "running", "repair runs",
                   REPAIR_SECONDS_MAX)
        copying = cpu_of(cluster, lambda: cluster.run("setrep", "-w", "4", CODED))
        cluster.run("setrep", "3", CODED)
        await_files(replicas, "the fourth replicas are deleted")
        converting = cpu_of(cluster, lambda: convert(cluster, CODED))
        files = replica_files(cluster)
        stored = sum(file.with_suffix(kind).stat().st_blocks * 512 for file in files for kind in (".data", ".meta"))
        fragments = len(files)
        cluster.run("admin", "safemode", "enter")
        lost = kill_first_holder(cluster, CODED)
        lost_files = cluster.ask("admin", "report")["chunks_under_goal"]
        rebuilding = cpu_of(cluster, rebuild)
    return {"copy": copying / FILE_BYTES * report.GIB, "convert": converting / FILE_BYTES * report.GIB,
            "rebuild": rebuilding / lost * report.GIB, "space": stored / FILE_BYTES}


def moving(parent: pathlib.Path, rounds: int) -> list[Result]:
    runs = []
    for number in range(1, min(rounds, MOVING_ROUNDS_MAX) + 1):
        say(f"==> conversion and rebuilding: round {number}")
        runs.append(moving_round(parent))
    median = {name: statistics.median(run[name] for run in runs) for name in runs[0]}

    def cpu_row(name: str, what: str, bound: float) -> Result:
        figures = {"cpu_s_per_gib": median[name], "raw_cpu_s_per_gib": median["copy"],
                   "cpu_ratio": median[name] / median["copy"]}
        return Result("coding", f"coded_{name}", what, figures, at_most={"cpu_ratio": bound})
    return [Result("coding", "coded_space", "on the disks, per byte of a file of full chunks",
                   {"bytes_ratio": median["space"]}, at_most={"bytes_ratio": 1.53}),
            cpu_row("convert", "the servers' CPU per byte converted", 3),
            cpu_row("rebuild", "the servers' CPU per byte rebuilt", 5)]


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    return [*reads(parent, rounds), *moving(parent, rounds)]
