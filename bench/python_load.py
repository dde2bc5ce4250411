"""One run of a row of python_rows.py or python_files.py. Prints its figures as picket-load does."""

import argparse
import contextlib
import json
import os
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

import picket

from events import cpu_seconds

CALL_BYTES = 1 << 20  # as in load/bulk.cc
REPLICAS = 3
PARQUET_COLUMNS = 8
PARQUET_GROUP_ROWS = 128 << 10


@contextlib.contextmanager
def measured(options: argparse.Namespace) -> Iterator[dict[str, float]]:
    def cpu() -> float:
        return time.process_time() + float(sum(map(cpu_seconds, options.server_pids)))
    run = {"bytes": 0, "cpu_s": -cpu(), "seconds": -time.perf_counter()}
    yield run
    run["seconds"] += time.perf_counter()
    run["cpu_s"] += cpu()
    print(json.dumps(run), flush=True)


def write(client: Any, options: argparse.Namespace) -> None:
    piece = os.urandom(CALL_BYTES)
    with tempfile.TemporaryFile(dir=options.directory, buffering=0) as warm:  # see load/warm.h
        while warm.tell() < options.bytes * REPLICAS + (64 << 20):
            warm.write(piece[:128 << 10])
        held = warm.truncate(options.bytes * REPLICAS)
        with measured(options) as run, client.open(options.path, "wb", sync=False) as file:
            while run["bytes"] < options.bytes:
                run["bytes"] += file.write(piece)
                before = time.thread_time()
                held = warm.truncate(held - CALL_BYTES * REPLICAS)
                run["cpu_s"] -= time.thread_time() - before


def read(client: Any, options: argparse.Namespace) -> None:
    piece = bytearray(CALL_BYTES)
    with measured(options) as run, client.open(options.path, "rb") as file:
        while count := file.readinto(piece):
            run["bytes"] += count


def write_parquet(client: Any, options: argparse.Namespace) -> None:
    import pyarrow.compute
    import pyarrow.parquet
    table = pyarrow.table({str(column): pyarrow.compute.random(options.bytes // 8 // PARQUET_COLUMNS)
                           for column in range(PARQUET_COLUMNS)})
    with measured(options), client.open(options.path, "wb") as file:
        pyarrow.parquet.write_table(table, file, row_group_size=PARQUET_GROUP_ROWS, use_dictionary=False)


def read_parquet(client: Any, options: argparse.Namespace) -> None:
    import fsspec
    import pyarrow.parquet
    gateway = urllib.parse.urlsplit(options.webhdfs)
    files = (fsspec.filesystem("webhdfs", host=gateway.hostname, port=gateway.port, user=options.user)
             if options.webhdfs else fsspec.filesystem("picket", **client.storage_options))
    pyarrow.parquet.read_table(options.path, filesystem=files)  # the first call imports modules and starts threads
    with measured(options) as run:
        run["bytes"] = pyarrow.parquet.read_table(options.path, filesystem=files).nbytes


def _store(client: Any, options: argparse.Namespace) -> Any:
    import fsspec
    files = (fsspec.filesystem("s3", endpoint_url=options.s3) if options.s3
             else fsspec.filesystem("picket", **client.storage_options))
    files.makedirs("bench", exist_ok=True)  # also connects
    return files


def put(client: Any, options: argparse.Namespace) -> None:
    files = _store(client, options)
    with measured(options) as run:
        files.put(options.directory, options.path, recursive=True)
        run["bytes"] = options.bytes


def get(client: Any, options: argparse.Namespace) -> None:
    files = _store(client, options)
    with measured(options) as run:
        files.get(options.path, options.directory, recursive=True)
        run["bytes"] = options.bytes
    if options.s3:
        files.rm(options.path, recursive=True)
    else:
        client.remove(f"/{options.path}", recursive=True, skip_trash=True)


def main() -> None:
    workloads = {function.__name__: function for function in (write, read, write_parquet, read_parquet, put, get)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("workload", choices=workloads)
    for name in ("--master", "--user", "--directory", "--path"):
        parser.add_argument(name, required=True)
    parser.add_argument("--bytes", type=int, default=0)
    parser.add_argument("--webhdfs", default="")
    parser.add_argument("--s3", default="")
    parser.add_argument("--server-pids", type=int, nargs="+", required=True)
    options = parser.parse_args()
    workloads[options.workload](picket.Client(options.master, user=options.user), options)
    os._exit(0)  # pyarrow can abort during the interpreter's shutdown; see picket/filesystem.py


if __name__ == "__main__":
    main()
