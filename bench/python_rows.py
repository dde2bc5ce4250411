"""The Python rows of bench/run: the package next to the C++ library, and next to fsspec's WebHDFS."""

import json
import pathlib
import subprocess

import gateway
import report
import rows
from cluster import Cluster
from programs import BUILD, PICKET, ROOT, RUN_SECONDS_MAX, load, say
from result import Result

import conda_env  # gateway has put its folder on the path

PACKAGE = BUILD / "client/python"
WRITE = rows.Bulk("python_write", "write", "calls of 1 MiB in the main thread, 3 replicas, not synced",
                  baseline="library_write", speed_ratio_min=0.85)
READ = rows.Bulk("python_read", "read", "readinto of 1 MiB in the main thread, cached", bytes=rows.READ_BYTES,
                 baseline="library_read", speed_ratio_min=0.85)
PARQUET = rows.Bulk("python_parquet", "read_parquet", "pyarrow reads a whole table through fsspec, cached",
                    bytes=128 * rows.MIB, baseline="webhdfs", speed_ratio_min=2)
ROWS = (WRITE, READ, PARQUET)


def missing() -> str:
    """Why these rows cannot run here, or "" if they can."""
    return "" if conda_env.DATA_TOOLS.is_installed() else f"pyarrow is missing; run `{conda_env.INSTALL_COMMAND}`"


def run_load(cluster: Cluster, *arguments: object, interpreter: pathlib.Path | None = None) -> gateway.Run:
    """The arguments override the options that describe the cluster."""
    command = [interpreter or (PACKAGE / "interpreter").read_text(), ROOT / "bench/python_load.py", "--server-pids",
               *cluster.pids, "--master", cluster.master, "--user", cluster.user, "--directory", cluster.directory,
               *arguments]
    variables = {"PYTHONPATH": str(PACKAGE / "site"), "PYTHONPYCACHEPREFIX": str(PACKAGE / "pycache"),
                 "PYTHONDONTWRITEBYTECODE": "", "no_proxy": "*", "AWS_EC2_METADATA_DISABLED": "true"}
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=RUN_SECONDS_MAX,
                          env=cluster.environment | variables)
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip())
    return dict(json.loads(done.stdout))


def _run(cluster: Cluster, row: rows.Bulk, baseline: bool) -> gateway.Run:
    if row is PARQUET:
        cluster.fetch_pages("/bench/table")
        return run_load(cluster, row.workload, "--path", "/bench/table",
                        "--webhdfs", cluster.webhdfs if baseline else "")
    with gateway.prepared_path(cluster, row, "") as path:
        arguments = "--path", path, "--bytes", row.bytes
        if baseline:
            return dict(load(cluster, "read-copied" if row is READ else "write", "--no-sync", *arguments))
        return run_load(cluster, row.workload, *arguments)


def measure(parent: pathlib.Path, rounds: int, selected: set[str]) -> list[Result]:
    wanted = [row for row in ROWS if {"python", row.name} & selected]
    runs: dict[str, list[gateway.Run]] = {}
    with Cluster(PICKET, parent, chunkservers=3, gateways=1, chunkserver_quarantine="0s") as cluster:
        cluster.mkdir("/bench")
        if READ in wanted:
            load(cluster, "write", "--path", "/bench/read", "--bytes", READ.bytes, "--no-sync")
        if PARQUET in wanted:
            run_load(cluster, "write_parquet", "--path", "/bench/table", "--bytes", PARQUET.bytes)
        for number in range(rounds + 1):
            say(f"==> python: round {number} of {rounds}" if number else "==> python: warming up")
            for row in wanted:
                for baseline in (True, False) if number % 2 else (False, True):
                    run = _run(cluster, row, baseline)
                    if number > 0:
                        runs.setdefault(row.baseline if baseline else row.name, []).append(run)
    return [report.summarize(row, runs) for row in wanted]
