"""The rows of bench/run that measure how much work the I/O threads take from the event loops.

Eight streams run with io_threads 0 and with 4. Large steps always go to the threads, so that a machine with few cores
shows the same division of work as a large one. The rows compare CPU times, and say nothing about throughput."""

import contextlib
import dataclasses
import http.client
import pathlib
import ssl
import statistics
import urllib.parse
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import rows
from cluster import TCP_ONLY
from events import wait_until
from programs import RUN_SECONDS_MAX, USER, load, say
from result import Result
from tls import LevelCluster

STREAMS = 8
THREADS = 4
BYTES = STREAMS * 32 * rows.MIB
REPLICAS = 3
LOOP_MAX = {"plain": 0.5, "tls": 0.3}  # of the loop's CPU without threads
BUSIEST_SHARE_MAX = 0.45               # of the process's CPU, with TLS
CPU_MAX = 1.2                          # of the process's CPU without threads


@dataclasses.dataclass(frozen=True)
class Usage:
    """CPU seconds for each GiB that the processes of one role have moved."""
    loop: float
    busiest: float
    process: float


def _thread_seconds(pid: int) -> dict[int, float]:
    return {int(task.name): int((task / "schedstat").read_text().split()[0]) / 1e9
            for task in pathlib.Path(f"/proc/{pid}/task").iterdir()}


def _usage(cluster: LevelCluster, role: str, moved_bytes: int, work: Callable[[], None]) -> Usage:
    """A server's main thread runs its loop."""
    before = {process["pid"]: _thread_seconds(process["pid"])
              for process in cluster.processes if process["role"] == role}
    work()
    used = {pid: {thread: (seconds - earlier.get(thread, 0)) * 2**30 / moved_bytes
                  for thread, seconds in _thread_seconds(pid).items()} for pid, earlier in before.items()}
    return Usage(sum(threads[pid] for pid, threads in used.items()),
                 sum(max(threads.values()) for threads in used.values()),
                 sum(sum(threads.values()) for threads in used.values()))


def _native(cluster: LevelCluster, work: str) -> dict[str, Usage]:
    usages = {}

    def run() -> None:
        done = load(cluster, f"{work}-streams", "--path", f"/bench/{work}", "--clients", STREAMS, "--bytes", BYTES,
                    "--replication", REPLICAS, "--no-sync")
        usages[f"client_{work}"] = Usage(*(done[figure] * 2**30 / done["bytes"]
                                           for figure in ("loop_cpu_s", "busiest_thread_cpu_s", "client_cpu_s")))
    usages[f"chunkserver_{work}"] = _usage(cluster, "chunkserver", BYTES * (REPLICAS if work == "write" else 1), run)
    return usages


def _webhdfs(cluster: LevelCluster, work: str, stream: int) -> None:
    """Reads or writes one file, following the gateway's redirect."""
    address = next(process["http"] for process in cluster.processes if process["role"] == "gateway")
    context = None
    if cluster.level:
        context = ssl.create_default_context(cafile=cluster.directory / "credentials/ca.pem")
        context.load_cert_chain(cluster.directory / "credentials/identity.pem")
    method, operation = ("GET", "OPEN") if work == "read" else ("PUT", "CREATE&overwrite=true")
    target, body = f"/webhdfs/v1/bench/{work}/{stream}?op={operation}&user.name={USER}", None
    for redirected in (False, True):
        connection = (http.client.HTTPSConnection(address, timeout=RUN_SECONDS_MAX, context=context) if context
                      else http.client.HTTPConnection(address, timeout=RUN_SECONDS_MAX))
        with contextlib.closing(connection):
            connection.request(method, target, body)
            response = connection.getresponse()
            if response.status >= http.HTTPStatus.BAD_REQUEST:
                raise RuntimeError(f"WebHDFS answered {operation} with status {response.status}: {response.read()!r}")
            size = sum(map(len, iter(lambda: response.read(rows.MIB), b"")))
        if response.status == http.HTTPStatus.TEMPORARY_REDIRECT and not redirected:
            location = urllib.parse.urlsplit(response.headers["Location"])
            target = f"{location.path}?{location.query}"
            body = b"x" * (BYTES // STREAMS) if work == "write" else None
        elif (response.status, size) == ((200, BYTES // STREAMS) if work == "read" else (201, 0)):
            return
        else:
            raise RuntimeError(f"WebHDFS answered {operation} with status {response.status} and {size} bytes")


def _gateway(cluster: LevelCluster, work: str) -> dict[str, Usage]:
    def run() -> None:
        with ThreadPoolExecutor(STREAMS) as pool:
            list(pool.map(lambda stream: _webhdfs(cluster, work, stream), range(STREAMS)))
    return {f"gateway_{work}": _usage(cluster, "gateway", BYTES, run)}


def _replicas(cluster: LevelCluster) -> set[pathlib.Path]:
    return set(cluster.directory.glob("cluster/data/*/replicas/*.data"))


def _round(cluster: LevelCluster) -> dict[str, Usage]:
    cluster.fetch_pages(*(f"/bench/read/{stream}" for stream in range(STREAMS)))
    usages = _native(cluster, "read") | _gateway(cluster, "read")
    kept = _replicas(cluster)
    for writer in (_native, _gateway):
        usages |= writer(cluster, "write")
        cluster.run("rm", "-r", "-skipTrash", "/bench/write")
        wait_until(lambda: _replicas(cluster) <= kept, "the written replicas are deleted", RUN_SECONDS_MAX)
    return usages


def summarize(name: str, kind: str, without: list[Usage], with_threads: list[Usage]) -> Result:
    figures = {}
    for prefix, runs in (("raw_", without), ("", with_threads)):
        figures[f"{prefix}loop_s_per_gib"] = statistics.median(run.loop for run in runs)
        figures[f"{prefix}cpu_s_per_gib"] = statistics.median(run.process for run in runs)
        figures[f"{prefix}busiest_share"] = statistics.median(run.busiest / run.process for run in runs)
    figures["loop_ratio"] = figures["loop_s_per_gib"] / figures["raw_loop_s_per_gib"]
    figures["cpu_ratio"] = figures["cpu_s_per_gib"] / figures["raw_cpu_s_per_gib"]
    targets = {"loop_ratio": None if name.startswith("gateway") else LOOP_MAX[kind],
               "busiest_share": BUSIEST_SHARE_MAX if kind == "tls" else None, "cpu_ratio": CPU_MAX}
    return Result("threads", f"threads_{kind}_{name}", f"{STREAMS} streams, io_threads {THREADS} against 0",
                  figures, targets)


def _cluster(parent: pathlib.Path, kind: str, threads: int) -> LevelCluster:
    return LevelCluster(parent, USER, "encrypt" if kind == "tls" else None,
                        variables={"PICKET_FORCE_IO_THREADS": "large", "PICKET_IO_THREADS": str(threads), **TCP_ONLY},
                        settings={"gateways": 1, "chunkserver_io_threads": threads, "gateway_io_threads": threads,
                                  "chunkserver_quarantine": "0s", "master_heartbeat": "200ms"})


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    results = []
    for kind in LOOP_MAX:
        runs: dict[str, dict[int, list[Usage]]] = {}
        with _cluster(parent, kind, 0) as single, _cluster(parent, kind, THREADS) as threaded:
            clusters = [(0, single), (THREADS, threaded)]
            for _, cluster in clusters:
                load(cluster, "write-streams", "--path", "/bench/read", "--clients", STREAMS, "--bytes", BYTES)
            for number in range(rounds + 1):
                say(f"==> threads, {kind}: " + (f"round {number} of {rounds}" if number else "warming up"))
                for threads, cluster in clusters if number % 2 else reversed(clusters):
                    for name, usage in _round(cluster).items():
                        if number > 0:
                            runs.setdefault(name, {}).setdefault(threads, []).append(usage)
        results += [summarize(name, kind, runs[name][0], runs[name][THREADS]) for name in sorted(runs)]
    return results
