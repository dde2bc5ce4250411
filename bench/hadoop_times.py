"""The hadoop rows of bench/run: the time that Hadoop's Java client takes through a gateway, next to its time over
picket://."""

import dataclasses
import pathlib
import statistics
from collections.abc import Collection

import gateway
import rows
from cluster import Cluster
from gateway import JavaClient, Run
from programs import PICKET, say
from result import Result

READ_FILE = "/bench/read"
LARGE_WRITE = rows.Gateway("", "write", "", 0)
# The JVM's compiler needs some ten thousand calls. One large file has that many packets.
WARM_UP_ROUNDS = 2


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    workload: str
    what: str
    speedup_min: float     # of picket://, next to the gateway
    operations: int = 0    # none: one large file
    directory: str = ""    # of small operations
    needs: str = ""        # the row that fills that directory
    cold: bool = False
    mixed: bool = False    # directly after a large write and read, as in a JVM that keeps a log beside its data


ROWS = (
    Row("hadoop_mkdir_8", "mkdir", "4,000 mkdirs, 8 threads", 2.3, 4_000, "names"),
    Row("hadoop_stat_8", "stat", "getFileStatus of each, 8 threads", 2.3, 4_000, "names", "hadoop_mkdir_8"),
    Row("hadoop_write", "write", "write 512 MiB", 1.7),
    Row("hadoop_read_cold", "read", "read 512 MiB from the disk", 1.3, cold=True),
    Row("hadoop_read_cached", "read", "read 512 MiB from the page cache", 1.3),
    Row("hadoop_hflush_1k", "hflush", "3,000 records of 1 KB, each followed by hflush", 3, 3_000, "log", mixed=True),
    Row("hadoop_pread_16k_8", "read-positional", "8,000 cached reads of 16 KiB, 8 threads", 1.5, 8_000),
    Row("hadoop_file_write_4k_8", "write-whole", "write 1,000 files of 4 KiB, 8 threads", 1.5, 1_000, "files"),
    Row("hadoop_file_read_4k_8", "read-small", "read each, 8 threads", 1.5, 1_000, "files", "hadoop_file_write_4k_8"),
)
ROW_NAMES = tuple(row.name for row in ROWS)


def _selected(names: Collection[str]) -> list[Row]:
    wanted = [row for row in ROWS if "hadoop" in names or row.name in names]
    return [row for row in ROWS if row in wanted or any(row.name == other.needs for other in wanted)]


def _reads_large_file(row: Row) -> bool:
    return row.workload in ("read", "read-positional")


def _run(java: JavaClient, cluster: Cluster, native: bool, row: Row, number: int) -> Run:
    work = rows.Gateway(row.name, row.workload, row.what, 0, row.directory, row.operations)
    java.use(cluster, native)
    if not _reads_large_file(row):
        with gateway.prepared_path(cluster, work, f"{'native' if native else 'round'}{number}") as path:
            if not row.mixed or number < 0:
                return java.run(work, path)
            with gateway.prepared_path(cluster, LARGE_WRITE, "") as large:  # not synced, and deleted only afterwards
                java.run(LARGE_WRITE, large)
                java.ask("read", large, rows.GATEWAY_BYTES)
                return java.run(work, path)
    cluster.write_back()
    if row.cold:
        cluster.forget_pages()
    else:
        cluster.fetch_pages(READ_FILE)
    return java.run(work, READ_FILE)


def summarize(row: Row, runs: list[Run], native: list[Run]) -> Result:
    def figures(of: list[Run], prefix: str) -> Run:
        seconds = [run["seconds"] for run in of]
        shares = {role: statistics.median(run["cpu_s_by_role"][role] / run["cpu_s"] for run in of)
                  for role in of[0]["cpu_s_by_role"]}
        return {f"{prefix}seconds": statistics.median(seconds), f"{prefix}seconds_range": [min(seconds), max(seconds)],
                f"{prefix}cpu_s": statistics.median(run["cpu_s"] for run in of), f"{prefix}cpu_share": shares}
    result = figures(runs, "") | figures(native, "native_")
    result["native_speedup"] = result["seconds"] / result["native_seconds"]
    return Result("hadoop", row.name, row.what, result, at_least={"native_speedup": row.speedup_min})


def measure(parent: pathlib.Path, rounds: int, names: Collection[str]) -> list[Result]:
    """One JVM does all the work. The two sides take turns at going first. `names` are those of --only."""
    wanted = _selected(names)
    runs: dict[tuple[str, bool], list[Run]] = {}
    with Cluster(PICKET, parent, chunkservers=3, gateways=3, chunkserver_quarantine="0s",
                 gateway_sync_on_close="false") as cluster:
        gateway.set_native_sync(cluster, False)
        with gateway.java_client(cluster) as java:
            if any(map(_reads_large_file, wanted)):
                java.use(cluster)
                java.run(LARGE_WRITE, READ_FILE)
            for number in range(1 - WARM_UP_ROUNDS, rounds + 1):
                say(f"==> hadoop: round {number} of {rounds}" if number > 0 else "==> hadoop: warming up")
                for row in (row for row in wanted if row.operations or number >= 0):
                    for native in (False, True)[::1 if number % 2 else -1]:
                        run = _run(java, cluster, native, row, number)
                        if number > 0:
                            runs.setdefault((row.name, native), []).append(run)
    return [summarize(row, runs[row.name, False], runs[row.name, True]) for row in wanted]
