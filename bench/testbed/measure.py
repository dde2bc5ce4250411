"""One run of a row: the TCP baseline, and then the `picket` command on every client at once."""

import contextlib
import dataclasses
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import host
from programs import USER

from . import baseline
from .deployment import Deployment
from .scenes import MIB, TRUNK, Row

SHARE_MIN = 0.1  # slower clients are stopped, and count as failed
GRACE_SECONDS = 120
BASELINE_FRACTION = 0.5  # of the row's bytes
REPAIR_CHUNK_SIZE = "2M"  # so many copies that their last wave, which leaves links idle, is a small part
REPAIR_POLL_SECONDS = 0.2


@dataclasses.dataclass
class Run:
    share: float
    tcp_share: float
    seconds: float
    cpu_busy: float  # of the whole machine
    errors: list[str]
    warnings: int  # lines on the clients' standard error


class Runner:
    def __init__(self, cluster: Deployment, scale: float) -> None:
        self._cluster = cluster
        self._topology = cluster.topology
        self._scale = scale
        self._stored: set[str] = set()

    def measure(self, row: Row) -> Run:
        if row.action == "repair":
            return self._measure_repair(row)
        return self._measure_during_conversion(row) if row.converting_mib else self._measure(row)

    @contextlib.contextmanager
    def _fast_links(self) -> Iterator[None]:
        """For storing a row's files, which is not measured."""
        hosts = [name for name in self._topology.addresses if name != "m"]
        for name in hosts:
            self._topology.shape(name, TRUNK)
        yield
        for name in hosts:
            self._topology.shape(name, 1)

    def _measure_repair(self, row: Row) -> Run:
        """The share is of the bytes that are copied, from the first copy until the last has ended."""
        self._cluster.run("attr", "set", "--chunk-size", REPAIR_CHUNK_SIZE, "/")
        with self._fast_links():
            self._prepare(dataclasses.replace(row, action="cat"))
        for name, rate in row.links.items():
            self._topology.shape(name, rate)
        os.sync()
        limit = row.limit * self._topology.link_bytes_per_s
        tcp = baseline.bytes_per_s(self._topology, row.routes, round(row.size(self._scale) * BASELINE_FRACTION))
        # A copy that is under way for another reason would be taken for the repair.
        self._await_repair(lambda status: not status["clones"], GRACE_SECONDS)
        self._cluster.kill("s0")
        before = self._await_repair(lambda status: bool(status["clones"]), GRACE_SECONDS)
        ticks, start = host.ticks(), time.monotonic()
        after = self._await_repair(lambda status: not status["clones"] and self._cluster.is_healthy("/"),
                                   GRACE_SECONDS + row.clients * row.size(self._scale) / limit / SHARE_MIN)
        seconds, busy = time.monotonic() - start, host.shares_since(ticks)[0]
        self._cluster.check_servers()
        return Run(share=(after["bytes_copied"] - before["bytes_copied"]) / seconds / limit, tcp_share=tcp / limit,
                   seconds=seconds, cpu_busy=busy, warnings=0,
                   errors=[f"{after['clones_failed']} copies failed"] if after["clones_failed"] else [])

    def _await_repair(self, reached: Callable[[Any], bool], seconds: float) -> Any:
        """Returns the status of repair at that moment."""
        deadline = time.monotonic() + seconds
        while not reached(status := self._cluster.ask("admin", "repair", "status")):
            if time.monotonic() > deadline:
                raise RuntimeError(f"repair has not begun, or not ended, within {seconds:.0f} s")
            time.sleep(REPAIR_POLL_SECONDS)
        return status

    def _measure_during_conversion(self, row: Row) -> Run:
        """The share is the clients' rate divided by their rate in the same work directly before."""
        cold = f"/cold-{row.name}"
        self._cluster.run("mkdir", cold)
        self._cluster.run("chown", USER, cold)
        self._prepare(dataclasses.replace(row, action="cat", path=cold + "/{}", mib=row.converting_mib // row.clients))
        alone = self._measure(dataclasses.replace(row, path=row.path + "-alone") if row.action == "put" else row)
        beside = self._measure(row, before_clients=lambda: self._begin_conversion(cold))
        errors = alone.errors + beside.errors
        files = [self._cluster.ask("chunk", "show", f"{cold}/{client}") for client in _clients(row)]
        if all("coding" in chunk for file in files for chunk in file["chunks"]):
            errors.append("the conversion ended before the clients did")
        self._cluster.run("rm", "-r", "-skipTrash", cold)
        return dataclasses.replace(beside, share=alone.seconds / beside.seconds, errors=errors)

    def _begin_conversion(self, directory: str) -> None:
        self._cluster.run("attr", "set", "--coding", "rs-6-3", "--coding-after", "0s", directory)
        deadline = time.monotonic() + GRACE_SECONDS
        while not self._cluster.ask("admin", "repair", "status")["conversion"]["running"]:
            if time.monotonic() > deadline:
                raise RuntimeError(f"the conversion of {directory} does not begin")
            time.sleep(0.2)

    def _measure(self, row: Row, before_clients: Callable[[], None] = lambda: None) -> Run:
        size = row.size(self._scale)
        limit = row.limit * self._topology.link_bytes_per_s
        with self._fast_links():
            self._prepare(row)
        for name, rate in row.links.items():
            self._topology.shape(name, rate)
        tcp = baseline.bytes_per_s(self._topology, row.routes, round(row.clients * size * BASELINE_FRACTION))
        before_clients()
        ticks, start = host.ticks(), time.monotonic()
        errors = self._run_clients(row)
        seconds, busy = time.monotonic() - start, host.shares_since(ticks)[0]
        for name in row.links:
            self._topology.shape(name, 1)
        self._cluster.check_servers()
        return Run(share=(row.clients - len(errors)) * size / seconds / limit, tcp_share=tcp / limit, seconds=seconds,
                   cpu_busy=busy, errors=errors or self._verify(row),
                   warnings=sum(len(self._cluster.log(f"{row.name}-{client}")) for client in _clients(row)))

    def _input(self, row: Row) -> str:
        return f"input-{row.size(self._scale)}-{row.record_bytes}-{row.file_bytes}"

    def _prepare(self, row: Row) -> None:
        """Makes the local input, and stores the files that the row reads unless an earlier row has written them."""
        local, size = self._cluster.directory / self._input(row), row.size(self._scale)
        if row.file_bytes and not local.exists():
            local.mkdir()
            for number in range(size // row.file_bytes):
                (local / f"file-{number}").write_bytes(os.urandom(row.file_bytes))
        elif not local.exists():
            step = row.record_bytes or MIB
            with open(local, "wb") as file:
                for offset in range(0, size, step):
                    file.write(b"x" * (step - 1) + b"\n" if row.record_bytes else os.urandom(min(step, size - offset)))
                os.fsync(file)
        if row.action in ("cat", "get") and row.path not in self._stored:
            put = dataclasses.replace(row, name=f"{row.name}-setup", action="put", clients=len(_paths(row)), limit=1)
            if errors := self._run_clients(put):
                raise RuntimeError(f"cannot store the files of {row.name}: {errors[0]}")
        self._stored.add(row.path)

    def _arguments(self, row: Row, client: str) -> list[str]:
        path = row.path.format(client)
        return {"put": ["put", self._input(row), path],
                "cat": ["cat", path],
                "get": ["get", path, f"{row.name}-{client}.out"],
                "append": ["records", "append", "--lines", path, self._input(row)]}[row.action]

    def _run_clients(self, row: Row) -> list[str]:
        """Returns one error for each client that failed."""
        ideal_seconds = row.clients * row.size(self._scale) / (row.limit * self._topology.link_bytes_per_s)
        timeout = GRACE_SECONDS + ideal_seconds / SHARE_MIN
        deadline = time.monotonic() + timeout
        running = {client: self._cluster.spawn(client, f"{row.name}-{client}", "picket", *self._arguments(row, client))
                   for client in _clients(row)}
        errors = []
        for client, process in running.items():
            try:
                if code := process.wait(max(0, deadline - time.monotonic())):
                    message = " ".join(self._cluster.log(f"{row.name}-{client}")[-2:])
                    errors.append(f"{client} exited with {code}: {message}")
            except subprocess.TimeoutExpired:
                process.kill()
                errors.append(f"{client} did not finish within {timeout:.0f} s")
        return errors

    def _verify(self, row: Row) -> list[str]:
        directory = self._cluster.directory
        if row.action == "get":
            return [f"{client} got wrong bytes" for client in _clients(row) if subprocess.run(
                ["diff", "-rq", self._input(row), f"{row.name}-{client}.out"], cwd=directory,
                capture_output=True).returncode != 0]
        if row.action == "cat" or not row.even:
            return []
        # Writing fewer replicas would raise the share.
        return [f"{path} is not healthy" for path in _paths(row) if not self._cluster.is_healthy(path)]


def _clients(row: Row) -> list[str]:
    return [f"c{i}" for i in range(row.clients)]


def _paths(row: Row) -> list[str]:
    return sorted({row.path.format(client) for client in _clients(row)})
