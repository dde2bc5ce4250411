"""A cluster with default settings on the hosts of a topology."""

import contextlib
import json
import os
import pathlib
import subprocess
import time
from typing import Any

from programs import USER, as_user

from .scenes import Scene
from .topology import Topology

PROGRAMS = {"picket": "client/cli", "picket-master": "master", "picket-chunkserver": "chunkserver"}
START_SECONDS_MAX = 120
DISK_GIB = 40  # in a scene with half-full servers


class Deployment(contextlib.ExitStack):
    """Leaving the context ends every process that it started."""

    def __init__(self, topology: Topology, build: pathlib.Path, directory: pathlib.Path) -> None:
        super().__init__()
        self.topology = topology
        self.directory = directory
        self._build = build
        self._master = f"{topology.addresses['m']}:7400"
        self._environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "PICKET_MASTER": self._master,
                             "PICKET_SOCKET_DIR": "none"}  # the hosts share a file system
        self._environment_of_user: dict[str, str] = {}
        self._servers: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, scene: Scene, secure: bool) -> None:
        self._run("picket-master", "init", "--dir=m", *(["--secure"] if secure else []))
        if secure:
            self._environment["PICKET_CREDENTIALS"] = str(self.directory / "m" / "superuser")
        self._servers["m"] = self.spawn("m", "m", "picket-master", "--dir=m", f"--listen={self._master}",
                                        *scene.master_flags)
        self._await_live(0)
        for i in range(scene.servers):
            host = f"s{i}"
            self._init_chunkserver(host, secure, own_disk=scene.half_full > 0)
            # A server reports its reserve as space that is not free.
            reserve = [f"--reserve={DISK_GIB // 2}GiB"] if i < scene.half_full else []
            self._servers[host] = self.spawn(
                host, host, "picket-chunkserver", f"--dir={host}/data", f"--master={self._master}",
                f"--listen={self.topology.addresses[host]}:7401", *reserve)
        self._await_live(scene.servers)
        if secure:
            invitation = self._run("picket", "user", "add", USER, "--groups", USER)
            self._run("picket", "login", "--out", USER, stdin=invitation)
            self._environment_of_user = {"PICKET_CREDENTIALS": str(self.directory / USER)}
        self._run("picket", "chown", USER, "/")

    def _init_chunkserver(self, host: str, secure: bool, own_disk: bool) -> None:
        disk = self.directory / host
        disk.mkdir()
        if own_disk:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_GIB}g", "tmpfs", disk], check=True)
            self.callback(subprocess.call, ["umount", disk])
        init = ("picket-chunkserver", "init", f"--dir={host}/data")
        if secure:
            self._run(*init, "--join=-", f"--master={self._master}", stdin=self._run("picket", "server", "invite"))
        else:
            self._run(*init, "--secret=m/cluster.secret")

    def _await_live(self, count: int) -> None:
        deadline = time.monotonic() + START_SECONDS_MAX
        while time.monotonic() < deadline:
            self.check_servers()
            try:
                live = sum(server["state"] == "live" for server in self.ask("admin", "report")["servers"])
                if live == count:
                    return
                problem = f"{live} of {count} chunkservers are live"
            except RuntimeError as error:
                problem = str(error)
            time.sleep(0.3)
        raise RuntimeError(f"the cluster did not start within {START_SECONDS_MAX} s: {problem}")

    def kill(self, host: str) -> None:
        self._servers.pop(host).kill()

    def check_servers(self) -> None:
        for host, process in self._servers.items():
            if process.poll() is not None:
                raise RuntimeError(f"the server {host} exited with {process.returncode}: {self.log(host)[-1:]}")

    def _command(self, host: str, program: str, *words: str) -> list[str]:
        return [*self.topology.prefix(host), str(self._build / PROGRAMS[program] / program), *words]

    def _run(self, *words: str, stdin: str = "") -> str:
        done = subprocess.run(self._command("m", *words), cwd=self.directory, env=self._environment, input=stdin,
                              capture_output=True, text=True, timeout=START_SECONDS_MAX)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(words)}: {done.stderr.strip()}")
        return done.stdout

    def run(self, *words: str) -> None:
        self._run("picket", *words)

    def ask(self, *words: str) -> Any:
        return json.loads(self._run("picket", *words, "--json"))

    def is_healthy(self, path: str) -> bool:
        return subprocess.run(self._command("m", "picket", "fsck", path), env=self._environment, capture_output=True,
                              timeout=START_SECONDS_MAX).returncode == 0

    def spawn(self, host: str, log: str, *words: str) -> subprocess.Popen[bytes]:
        """The `picket` command runs as an ordinary user."""
        command, environment = self._command(host, *words), self._environment
        if words[0] == "picket":
            prefix = self.topology.prefix(host)
            command = [*prefix, *as_user(), *command[len(prefix):]]
            environment = environment | self._environment_of_user
        with open(self.directory / f"{log}.log", "wb") as stderr:
            process = subprocess.Popen(command, cwd=self.directory, env=environment,
                                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=stderr)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def log(self, name: str) -> list[str]:
        return (self.directory / f"{name}.log").read_text(errors="replace").splitlines()
