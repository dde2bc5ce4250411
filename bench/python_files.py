"""The rows of bench/run for a training set: fsspec's put and get of many small files, next to s3fs on MinIO.

Both stores keep one synced copy, without TLS, and both clients have their default settings.
"""

import contextlib
import filecmp
import os
import pathlib
import secrets
import shutil
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator

import gateway
import python_rows
import report
import rows
from cluster import Cluster
from programs import PICKET, say
from result import Result

import conda_env  # gateway has put its folder on the path

FILES, FILE_BYTES, DIRECTORIES = 10_000, 100 << 10, 10
START_SECONDS = 60
TOOLS = conda_env.Environment("conda-s3fs", "s3fs and MinIO", (
    "--no-pyc", "python=3.12", "fsspec=2026.9.0", "s3fs=2026.9.0", "minio-server"))
ROWS = tuple(rows.Bulk(f"python_{call}", call, f"fsspec's {call} of {FILES:,} files of 100 KiB, 1 replica, {state}",
                       bytes=FILES * FILE_BYTES, baseline=f"s3fs_{call}", speed_ratio_min=5)
             for call, state in (("put", "synced"), ("get", "cached")))


@contextlib.contextmanager
def _minio(directory: pathlib.Path, secret: str) -> Iterator[tuple[str, int]]:
    """Yields its URL and its process ID."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    directory.mkdir()
    variables = {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_ROOT_USER": "bench",
                 "MINIO_ROOT_PASSWORD": secret, "HOME": str(directory), "PATH": os.defpath}
    command = [str(TOOLS.find() / "bin/minio"), "server", "--address", address, str(directory / "data")]
    with open(directory / "log", "w") as log, subprocess.Popen(command, env=variables, stdout=log, stderr=log) as minio:
        try:
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            for _ in range(START_SECONDS):
                time.sleep(1)
                with contextlib.suppress(OSError), direct.open(f"http://{address}/minio/health/cluster", timeout=5):
                    break
            else:
                raise RuntimeError(f"MinIO has not started: {(directory / 'log').read_text()}")
            yield f"http://{address}", minio.pid
        finally:
            minio.kill()


def _make_samples(directory: pathlib.Path) -> list[str]:
    names = [f"{number % DIRECTORIES}/{number}" for number in range(FILES)]
    for name in names:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(os.urandom(FILE_BYTES))
    return names


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    with conda_env.cache_lock():
        if not TOOLS.is_installed():
            TOOLS.install()
    samples, copy, secret = parent / "samples", parent / "samples-copy", secrets.token_hex(20)
    names = _make_samples(samples)
    runs: dict[str, list[gateway.Run]] = {}
    with (Cluster(PICKET, parent, chunkservers=1, master_default_replication=1, chunkserver_quarantine="0s") as cluster,
          _minio(parent / "minio", secret) as (url, pid)):
        cluster.mkdir("/bench")
        cluster.environment |= {"AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": ""}
        for number in range(1, rounds + 1):
            say(f"==> python_files: round {number} of {rounds}")
            for baseline in (True, False) if number % 2 else (False, True):
                store = ("--s3", url, "--server-pids", pid) if baseline else ()
                for row, directory in zip(ROWS, (samples, copy)):
                    cluster.write_back()
                    runs.setdefault(row.baseline if baseline else row.name, []).append(python_rows.run_load(
                        cluster, row.workload, "--path", f"bench/{number}", "--directory", directory,
                        "--bytes", row.bytes, *store, interpreter=TOOLS.find() / "bin/python"))
                if filecmp.cmpfiles(samples, copy, names, shallow=False)[0] != names:
                    raise RuntimeError(f"the files that came back from {'MinIO' if baseline else 'Picket'} differ")
                shutil.rmtree(copy)
    shutil.rmtree(samples)
    return [report.summarize(row, runs) for row in ROWS]
