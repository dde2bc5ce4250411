"""Servers with default settings that are started one by one, so that each can have its own disk."""

import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
from collections.abc import Iterator
from typing import Any

import scratch
from cluster import TCP_ONLY
from events import START_SECONDS_MAX, wait_until
from programs import BUILD, RUN_SECONDS_MAX
from s3_load import Client
from slow.disk import Disk

PORTS = itertools.count(20_000)  # the network namespace is private


def run(*command: object) -> str:
    words = list(map(str, command))
    done = subprocess.run(words, capture_output=True, text=True, timeout=RUN_SECONDS_MAX)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: {done.stderr.strip() or done.returncode}")
    return done.stdout


class Servers(contextlib.ExitStack):
    """Leaving it ends its processes and removes its directory."""

    def __init__(self, parent: pathlib.Path, host: str = "127.0.0.1") -> None:
        super().__init__()
        self.directory: pathlib.Path = self.enter_context(scratch.directory(parent, "picket-disks-"))
        self.host = host
        self.master_program = BUILD / "master/picket-master"
        self.masters: list[str] = []
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def log(self, name: str) -> str:
        return (self.directory / f"{name}.log").read_text(errors="replace")

    def spawn(self, name: str, *command: object, disk: Disk | None = None) -> None:
        with open(self.directory / f"{name}.log", "ab") as log:
            words = [*(disk.prefix if disk else []), *map(str, command)]
            self.processes[name] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                    env=os.environ | TCP_ONLY)  # the link may be delayed
        self.callback(self.stop, name)

    def stop(self, name: str) -> None:
        self.processes[name].kill()
        self.processes[name].wait()

    def check_running(self, name: str) -> None:
        if self.processes[name].poll() is not None:
            raise RuntimeError(f"{name} has ended: {self.log(name)[-500:].strip()}")

    def await_port(self, name: str, port: int) -> str:
        def listens() -> bool:
            self.check_running(name)
            with socket.socket() as caller:
                return caller.connect_ex((self.host, port)) == 0
        wait_until(listens, f"{name} listens", START_SECONDS_MAX)
        return f"{self.host}:{port}"

    def _serve(self, name: str, program: pathlib.Path, *flags: str, disk: Disk | None) -> str:
        port = next(PORTS)
        self.spawn(name, program, "--dir", self.directory / name, f"--listen=0.0.0.0:{port}",
                   f"--advertise={self.host}:{port}", f"--http=127.0.0.1:{next(PORTS)}", *flags, disk=disk)
        return self.await_port(name, port)

    def add_master(self, name: str, *flags: str, disk: Disk | None = None) -> None:
        if not (self.directory / name).exists():
            run(self.master_program, "init", "--dir", self.directory / name)
        self.masters.append(self._serve(name, self.master_program, "--safemode-extension=1s", *flags, disk=disk))

    def start(self, *disks: Disk | None, master_disk: Disk | None = None) -> None:
        """A master, and for each disk a chunkserver that holds a replica of every file."""
        self.add_master("master", f"--default-replication={len(disks)}", f"--min-write-replicas={min(len(disks), 2)}",
                        disk=master_disk)
        program = BUILD / "chunkserver/picket-chunkserver"
        for number, disk in enumerate(disks):
            name = f"chunkserver{number}"
            run(program, "init", "--dir", self.directory / name, "--secret", self.directory / "master/cluster.secret")
            self._serve(name, program, f"--master={self.masters[0]}", disk=disk)

        def all_live() -> bool:
            return [server["state"] for server in self.ask("admin", "report")["servers"]] == ["live"] * len(disks)
        wait_until(all_live, "all chunkservers are live", START_SECONDS_MAX)
        self.picket("chmod", "777", "/")

    def add_gateway(self) -> Client:
        ports = {name: next(PORTS) for name in ("listen", "data", "http", "s3")}
        self.spawn("gateway", BUILD / "client/gateway/picket-gateway", f"--master={self.masters[0]}",
                   *(f"--{name}={self.host}:{port}" for name, port in ports.items()))
        return Client(self.await_port("gateway", ports["s3"]), "ann", "unchecked", RUN_SECONDS_MAX)

    def picket(self, *words: object) -> str:
        return run(BUILD / "client/cli/picket", "--master", ",".join(self.masters), *words)

    def ask(self, *words: object) -> Any:
        return json.loads(self.picket(*words, "--json"))

    def _load_command(self, workload: str, user: str, options: dict[str, object]) -> list[object]:
        return [BUILD / "bench/picket-load", workload, "--user", user,
                "--master", ",".join(self.masters), "--directory", self.directory,
                *(f"--{name}={value}" for name, value in options.items())]

    def load(self, workload: str, user: str = "ann", **options: object) -> dict[str, float]:
        return dict(json.loads(run(*self._load_command(workload, user, options))))

    @contextlib.contextmanager
    def job(self, workload: str, paths: list[str], **options: object) -> Iterator[None]:
        """A process of the user ann for each path. They must work until the end."""
        names = [f"worker{number}" for number in range(len(paths))]
        for name, path in zip(names, paths):
            self.spawn(name, *self._load_command(workload, "ann", {"path": path, "operations": 2 * 10**9, **options}))
        yield
        for name in names:
            self.check_running(name)
            self.stop(name)
