"""The gateway rows of bench/run: Hadoop's Java client and the native client do the same work on one cluster."""

import contextlib
import pathlib
import select
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import report
import rows
from cluster import Cluster
from events import cpu_seconds, wait_until
from programs import BUILD, PICKET, ROOT, RUN_SECONDS_MAX, load, say
from result import Result

sys.path.append(str(ROOT / "tests/fault/hdfs"))

import conda_env  # noqa: E402
import hadoop  # noqa: E402

# The JVM compiles a method fully only after thousands of calls, and its compiler's CPU time would count.
WARM_UP_ROUNDS = 5
LARGE_FILE = "/bench/written"

Run = dict[str, Any]


def missing() -> str:
    """Why these rows cannot run here, or "" if they can."""
    return str(conda_env.unavailable())


class JavaClient:
    """A running HdfsLoad.java."""

    def __init__(self, cluster: Cluster, process: "subprocess.Popen[str]", log: pathlib.Path) -> None:
        self._cluster = cluster
        self._process = process
        self._log = log

    def ask(self, workload: str, path: str, amount: int) -> float:
        assert self._process.stdin and self._process.stdout
        print(workload, path, rows.GATEWAY_THREADS, amount, sep="\t", file=self._process.stdin, flush=True)
        if not select.select([self._process.stdout], [], [], RUN_SECONDS_MAX)[0]:
            raise RuntimeError(f"Hadoop's client did not finish {workload} within {RUN_SECONDS_MAX} s")
        answer = self._process.stdout.readline()
        if not answer:
            raise RuntimeError(f"Hadoop's client failed in {workload}:\n{self._log.read_text(errors='replace')}")
        return float(answer)

    def use(self, cluster: Cluster, native: bool = False) -> None:
        """Later work goes to this cluster: through a gateway, or with `native` over picket://."""
        self.ask("use", f"picket://{cluster.master}" if native else cluster.hdfs, 0)
        self._cluster = cluster

    def _cpu_by_role(self) -> dict[str, float]:
        seconds = {"jvm": cpu_seconds(self._process.pid)}
        for process in self._cluster.processes:
            seconds[process["role"]] = seconds.get(process["role"], 0) + cpu_seconds(process["pid"])
        return seconds

    def run(self, row: rows.Gateway, path: str, large_bytes: int = rows.GATEWAY_BYTES) -> Run:
        if row.workload == "write":
            self.ask("hold-memory", str(self._cluster.directory), large_bytes)
        before, begun = self._cpu_by_role(), time.monotonic()
        not_counted = self.ask(row.workload, path, row.operations or large_bytes)
        seconds = time.monotonic() - begun
        cpu = {role: now - before[role] for role, now in self._cpu_by_role().items()}
        cpu["jvm"] -= not_counted
        return {"seconds": seconds, "cpu_s": sum(cpu.values()), "cpu_s_by_role": cpu, "operations": row.operations,
                "bytes": 0 if row.operations else large_bytes}


def set_native_sync(cluster: Cluster, synced: bool) -> None:
    """Whether a close over picket:// syncs, in the JVMs that are started afterwards."""
    (cluster.directory / "core-site.xml").write_text(
        f"<configuration><property><name>fs.picket.sync.on.close</name><value>{synced}</value></property>"
        "</configuration>\n")


@contextlib.contextmanager
def java_client(cluster: Cluster, config: str = "", flags: tuple[str, ...] = (),
                variables: dict[str, str] | None = None) -> Iterator[JavaClient]:
    """`config` names a folder of the cluster's directory with Hadoop's settings."""
    command = [*hadoop.java_command(ROOT / "bench/HdfsLoad.java", cluster.directory / config, flags,
                                    more=(BUILD / "client/java/picket-hadoop.jar",)), cluster.hdfs]
    log = cluster.directory / config / "java.log"
    with log.open("w") as errors, subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True,
            env=cluster.environment | (variables or {"HADOOP_USER_NAME": cluster.user})) as process:
        try:
            yield JavaClient(cluster, process, log)
        finally:
            process.kill()


def run_native(cluster: Cluster, row: rows.Gateway, path: str) -> Run:
    amount = (["--clients", rows.GATEWAY_THREADS, "--operations", row.operations] if row.operations
              else ["--bytes", rows.GATEWAY_BYTES])
    run: Run = load(cluster, row.workload, "--path", path, "--no-sync", *amount)
    return run


@contextlib.contextmanager
def prepared_path(cluster: Cluster, row: rows.Gateway | rows.Bulk, owner: str) -> Iterator[str]:
    """The path for one run. A large file is deleted afterwards, so that freeing it is charged to no run."""
    cluster.write_back()
    if row.workload == "read":
        cluster.fetch_pages("/bench/read")
        yield "/bench/read"
    elif row.workload == "write":
        yield LARGE_FILE
        replicas = [replica for chunk in cluster.ask("chunk", "show", LARGE_FILE)["chunks"]
                    for replica in cluster.directory.rglob(f"replicas/{chunk['id']}.data")]
        cluster.run("rm", "-skipTrash", LARGE_FILE)
        wait_until(lambda: not any(replica.exists() for replica in replicas), "its replicas are deleted", 120)
    else:
        assert isinstance(row, rows.Gateway)
        yield f"/bench/{owner}/{row.directory}"


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    """One entry of results[] for each row."""
    runs: dict[tuple[str, str], list[Run]] = {}
    with Cluster(PICKET, parent, chunkservers=3, gateways=3, chunkserver_quarantine="0s",
                 gateway_sync_on_close="false") as cluster, java_client(cluster) as java:
        load(cluster, "write", "--path", "/bench/read", "--bytes", rows.GATEWAY_BYTES, "--no-sync")
        for number in range(1 - WARM_UP_ROUNDS, rounds + 1):
            say(f"==> gateway: round {number} of {rounds}" if number > 0 else "==> gateway: warming up")
            # A large file has thousands of packets, so two rounds warm up its rows.
            for row in (row for row in rows.GATEWAY if row.operations or number >= -1):
                for client in ("native", "java") if number >= 0 else ("java",):
                    with prepared_path(cluster, row, f"{client}{number}") as path:
                        run = java.run(row, path) if client == "java" else run_native(cluster, row, path)
                    if number > 0:
                        runs.setdefault((row.name, client), []).append(run)
    return [report.summarize_gateway(row, runs[row.name, "java"], runs[row.name, "native"]) for row in rows.GATEWAY]
