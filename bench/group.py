"""The rows of bench/run that measure a group of masters: its rates, its fail-over times, and a soak test."""

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

import report
import rows
from cluster import Cluster
from events import START_SECONDS_MAX, cpu_seconds, wait_until
from group_cluster import CHUNKSERVERS, Group, Json, lease_seconds
from programs import BUILD, PICKET, RUN_SECONDS_MAX, load, say
from result import Result
from runs import prepare, run_row

PIECES_SAMPLED = 100
POLL_SECONDS = 0.1  # rarely enough to leave the CPU to the fail-over

_SMALL = {row.name: row for row in rows.SMALL}
# A difference of 5 % does not show in the usual tenth of a second.
_SMALL["stat_1"] = dataclasses.replace(_SMALL["stat_1"], operations=_SMALL["mkdir_batched_64"].operations)


def _with_baseline(name: str, baseline: str, what: str, ratio_min: float,
                   runs: dict[str, list[Json]]) -> list[Result]:
    base = dataclasses.replace(_SMALL[name], name=f"{baseline}_{name}", guarantee=what, baseline=None,
                               rate_ratio_min=None)
    row = dataclasses.replace(_SMALL[name], name=f"group_{name}", guarantee="by a group of masters",
                              baseline=base.name, rate_ratio_min=ratio_min)
    return [report.summarize(base, runs), report.summarize(row, runs)]


def _mutate(group: Group, row: rows.Small, number: int) -> tuple[Json, Json]:
    """One run of the row, and one of as many bare appends with keys and values of the same size."""
    run = run_row(group, row, number)
    pieces = group.newest_pieces(PIECES_SAMPLED)
    if not pieces:
        raise RuntimeError(f"the journal holds no entry after {row.name}")
    prefix = pieces[0][0].partition("/log/")[0].replace("/picket/", "/benchs/")
    group.write_back()
    return run, load(group, "raw-etcd-append", "--etcd", group.etcd(), "--path", prefix, "--operations", row.operations,
                     "--bytes", statistics.median_low(size for _, size in pieces))


def rates(parent: pathlib.Path, rounds: int, etcd_members: int) -> list[Result]:
    """A lone caller's mutations next to bare etcd appends, and reads next to those of a single master."""
    runs: dict[str, list[Json]] = {}
    with Group(parent, etcd_members) as group, Cluster(PICKET, parent, CHUNKSERVERS) as single:
        clusters = [("group", group), ("single", single)]
        for _, cluster in clusters:
            cluster.mkdir("/bench")
            for name in rows.GROUP_READS_NEED:
                run_row(cluster, _SMALL[name], 0)
        for number in range(rounds + 1):
            say(f"==> group: round {number} of {rounds}" if number else "==> group: warming up")
            measured = {}
            for name in rows.GROUP_MUTATIONS:
                measured[f"group_{name}"], measured[f"raw_etcd_{name}"] = _mutate(group, _SMALL[name], number + 1)
            _settle(group)
            clusters.reverse()  # neither always goes first
            for name in rows.GROUP_READS:
                for kind, cluster in clusters:
                    measured[f"{kind}_{name}"] = run_row(cluster, _SMALL[name], 0)
            for name, run in measured.items() if number else ():
                runs.setdefault(name, []).append(run)
    results = []
    for name in rows.GROUP_MUTATIONS:
        size = statistics.median_low(run["bytes"] // run["operations"] for run in runs[f"raw_etcd_{name}"])
        results += _with_baseline(name, "raw_etcd", f"no store: guarded appends of {size} bytes to etcd",
                                  rows.GROUP_MUTATION_RATIO_MIN, runs)
    for name in rows.GROUP_READS:
        results += _with_baseline(name, "single", "by a single master", rows.GROUP_READ_RATIO_MIN, runs)
    return results


@contextlib.contextmanager
def _killed(_: Group, pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGKILL)
    yield


@contextlib.contextmanager
def _stopped(_: Group, pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def _resigned(group: Group, _: int) -> Iterator[None]:
    group.ask("admin", "failover")
    yield


_FAULTS: dict[str, Callable[[Group, int], contextlib.AbstractContextManager[None]]] = {
    "kill": _killed, "stop": _stopped, "planned": _resigned}


def _settle(group: Group) -> None:
    """Waits until the masters have finished background work, such as the checks after a start."""
    def quiet() -> bool:
        pids = [master["pid"] for master in group.with_role("master")]
        before = sum(map(cpu_seconds, pids))
        time.sleep(0.2)
        return bool(sum(map(cpu_seconds, pids)) - before < 0.02)
    wait_until(quiet, "the masters are quiet", START_SECONDS_MAX)


def _outage_seconds(group: Group, fault: str, path: str) -> float:
    """The longest time between two acknowledgements of a lone caller's mkdirs, while the active master is replaced."""
    group.recover()
    group.mkdir(path)
    _settle(group)
    group.write_back()
    command = [str(BUILD / "bench" / "picket-load"), "mkdir-until-eof", "--master", group.master, "--path", path,
               "--user", group.user]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as caller:
        assert caller.stdout
        try:
            if caller.stdout.readline():
                old, _ = group.active()
                standbys = [master for master in group.with_role("master") if master is not old]

                def replaced() -> bool:
                    time.sleep(POLL_SECONDS)
                    return any(group.metric(master, "picket_group_active") for master in standbys)
                with _FAULTS[fault](group, old["pid"]):
                    wait_until(replaced, "a standby takes over", START_SECONDS_MAX)
                    output, errors = caller.communicate(timeout=RUN_SECONDS_MAX)
            else:
                output, errors = caller.communicate(timeout=RUN_SECONDS_MAX)
        finally:
            caller.kill()
    if caller.returncode != 0:
        raise RuntimeError(f"the fail-over by {fault}: {errors.strip()}")
    return float(json.loads(output)["max_us"]) / 1e6


def failovers(parent: pathlib.Path, rounds: int, etcd_members: int, files: int = 0) -> list[Result]:
    lease = lease_seconds()
    seconds: dict[str, list[float]] = {row.fault: [] for row in rows.FAILOVER}
    with Group(parent, etcd_members, files) as group:
        for number in range(1, rounds + 1):
            say(f"==> fail-over{f' with {files:,} files' if files else ''}: round {number} of {rounds}")
            for fault, runs in seconds.items():
                runs.append(_outage_seconds(group, fault, f"/bench/{fault}{number}"))
    return [report.summarize_failover(row, files, seconds[row.fault], lease) for row in rows.FAILOVER]


def soak(parent: pathlib.Path, minutes: float, etcd_members: int) -> Result:
    """Repeats the rows and baselines of bench/run on a group. Nothing asks for a fail-over."""
    wanted = [*rows.BULK, *rows.SMALL]
    # Without a quarantine, the files that each round replaces do not fill the disk.
    with Group(parent, etcd_members, chunkserver_quarantine="0s") as group:
        prepare(group, wanted)
        _, first_epoch = group.active()
        begun, number = time.monotonic(), 0
        end = begun + minutes * 60
        while time.monotonic() < end:
            number += 1
            say(f"==> soak: round {number}, {end - time.monotonic():.0f} s to go")
            for row in (*rows.BASELINES, *wanted):
                if time.monotonic() < end:
                    run_row(group, row, number)
        seconds = time.monotonic() - begun
        group.recover()
        _, epoch = group.active()
        lapses = sum(group.metric(master, "picket_group_tenure_lapses_total") for master in group.with_role("master"))
    result: Result = report.summarize_soak(seconds, epoch - first_epoch, int(lapses))
    return result
