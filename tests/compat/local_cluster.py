"""A cluster on loopback whose servers are started one by one, each from the build that the caller chooses."""

import dataclasses
import json
import os
import pathlib
import random
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")

MASTER = "master"
COMMAND_SECONDS_MAX = 180
CLOCK_SHIM = "tests/compat/libpicket-clock-shim.so"  # in a build directory


@dataclasses.dataclass(frozen=True)
class Programs:
    picket: pathlib.Path
    master: pathlib.Path
    chunkserver: pathlib.Path

    @property
    def gateway(self) -> pathlib.Path:
        return self.picket.parents[1] / "gateway/picket-gateway"

    @property
    def mount(self) -> pathlib.Path:
        return self.picket.parents[1] / "mount/picket-mount"

    @property
    def python_package(self) -> pathlib.Path:
        return self.picket.parents[1] / "python/site"

    @property
    def jar(self) -> pathlib.Path:
        return self.picket.parents[1] / "java/picket-hadoop.jar"

    @classmethod
    def of_build(cls, build: pathlib.Path) -> "Programs":
        build = build.resolve()
        programs = cls(build / "client/cli/picket", build / "master/picket-master",
                       build / "chunkserver/picket-chunkserver")
        for path in dataclasses.astuple(programs):
            if not os.access(path, os.X_OK):
                raise RuntimeError(f"{path}: no such program; name a build directory such as build/release")
        return programs

    @classmethod
    def under_test(cls) -> "Programs":
        """The programs that ctest names in the environment."""
        variables = ("PICKET", "PICKET_MASTER_PROGRAM", "PICKET_CHUNKSERVER_PROGRAM")
        return cls(*(pathlib.Path(os.environ[variable]).resolve() for variable in variables))

    def version(self) -> str:
        return subprocess.run([self.picket, "version"], check=True, capture_output=True, text=True).stdout.split()[1]


def expect(actual: object, expected: object, what: str) -> None:
    if actual != expected:
        raise RuntimeError(f"{what}: expected {expected!r}, got {actual!r}")


def eventually(condition: Callable[[], T], what: str, seconds: float = 90) -> T:
    """Polls `condition` and returns its first true value."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise RuntimeError(f"not within {seconds} s: {what}")
        time.sleep(0.1)
    return value


def free_address() -> str:
    """Uses a port below the ephemeral range, so that no outgoing connection takes it while its server restarts."""
    for port in random.sample(range(10_000, 30_000), 100):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        return f"127.0.0.1:{port}"
    raise RuntimeError("no free port on loopback")


class LocalCluster:
    """The server NAME keeps its data in DIRECTORY/NAME and logs to DIRECTORY/NAME.log. `client` runs commands."""

    def __init__(self, directory: pathlib.Path, client: Programs, *master_flags: str) -> None:
        self.directory = directory
        self.client = client
        self.addresses = {MASTER: free_address()}
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("PICKET")}
        self.environment.update(HOME=str(directory), TZ="UTC", LC_ALL="C.UTF-8", PICKET_MASTER=self.addresses[MASTER])
        self._master_flags = ("--heartbeat=200ms", "--safemode-extension=0s", "--disk-reserve=0B", *master_flags)
        self._servers: dict[str, subprocess.Popen[bytes]] = {}
        self._clients: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "LocalCluster":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill_clients()
        for name in list(self._servers):
            self.stop(name, signal.SIGKILL)

    def create(self, programs: Programs, chunkservers: list[str]) -> None:
        """Initialises and starts a new cluster."""
        self.tool(programs.master, "init", "--dir", self.directory / MASTER)
        self.start(MASTER, programs)
        self.add_chunkservers(programs, chunkservers)

    def add_chunkservers(self, programs: Programs, names: list[str]) -> None:
        for name in names:
            self.tool(programs.chunkserver, "init", "--dir", self.directory / name,
                      "--secret", self.directory / MASTER / "cluster.secret")
            self.start(name, programs)
        self.wait_until_serving()

    def set_clock(self, now: float) -> None:
        """Sets the wall clock of the processes that are started from now on."""
        shim = os.environ.get("PICKET_CLOCK_SHIM") or Programs.under_test().picket.parents[2] / CLOCK_SHIM
        if not os.path.exists(shim):
            raise RuntimeError(f"{shim}: no such library; build the target picket-clock-shim")
        self.environment.update(LD_PRELOAD=str(shim), CLOCK_SHIM_SECONDS=str(int(now - time.time())))
        self.environment.setdefault("ASAN_OPTIONS", "verify_asan_link_order=0")

    def move(self, now: float) -> None:
        """For an unpacked fixture: sets the clock, and gives the credentials the masters' new addresses."""
        self.set_clock(now)
        for masters in self.directory.rglob("masters"):
            masters.write_text(self.environment["PICKET_MASTER"] + "\n")

    def address(self, name: str) -> str:
        while name not in self.addresses:
            if (address := free_address()) not in self.addresses.values():
                self.addresses[name] = address
        return self.addresses[name]

    def start(self, name: str, programs: Programs, *flags: str) -> None:
        command = [str(programs.master), *self._master_flags] if name.startswith(MASTER) else [
            str(programs.chunkserver), "--master", self.environment["PICKET_MASTER"], "--reserve=0B"]
        with open(self.directory / f"{name}.log", "ab") as log:
            self._servers[name] = subprocess.Popen(
                [*command, *flags, "--dir", str(self.directory / name), "--listen", self.address(name)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment)

    def stop(self, name: str, how: signal.Signals = signal.SIGTERM) -> None:
        self._servers[name].send_signal(how)
        self._servers[name].wait(COMMAND_SECONDS_MAX)
        del self._servers[name]

    def restart(self, name: str, programs: Programs) -> None:
        self.stop(name)
        self.start(name, programs)
        self.wait_until_serving()

    def is_listening(self, name: str) -> bool:
        host, _, port = self.addresses[name].partition(":")
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    def wait_for_refusal(self, name: str, *words: str) -> None:
        """The server must fail by itself, with those words in its last lines."""
        code = self._servers[name].wait(COMMAND_SECONDS_MAX)
        del self._servers[name]
        log = (self.directory / f"{name}.log").read_text()[-1000:]
        if code <= 0 or not all(word in log for word in words):
            raise RuntimeError(f"{name} did not refuse with {words}; exit code {code}: {log}")

    def check_running(self) -> None:
        for name, process in self._servers.items():
            if process.poll() is not None:
                raise RuntimeError(f"{name} exited: {(self.directory / f'{name}.log').read_text()[-2000:]}")

    def wait_until_serving(self) -> None:
        """Waits until the master has left safe mode and every started chunkserver is live."""
        def serving() -> bool:
            self.check_running()
            report = self.attempt("admin", "report", "--json")
            if report.returncode != 0:
                return False
            live = {server["address"] for server in json.loads(report.stdout)["servers"] if server["state"] == "live"}
            return all(self.addresses[name] in live for name in self._servers if name.startswith("chunkserver"))
        eventually(serving, "every chunkserver is live")
        if "manual" not in self.json("admin", "safemode", "get")["mode"]:
            self.run("admin", "safemode", "wait", "--timeout=90s")

    def attempt(self, *words: str, stdin: bytes = b"",
                client: Programs | None = None) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([(client or self.client).picket, *words], input=stdin, capture_output=True,
                              env=self.environment, timeout=COMMAND_SECONDS_MAX)

    def run(self, *words: str, stdin: bytes = b"", client: Programs | None = None) -> bytes:
        """Runs a command that must succeed, and returns its standard output."""
        done = self.attempt(*words, stdin=stdin, client=client)
        if done.returncode != 0:
            raise RuntimeError(f"picket {' '.join(words)}: exit code {done.returncode}: "
                               f"{(done.stderr or done.stdout).decode(errors='replace')}")
        return done.stdout

    def json(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json"))

    def add_user(self, name: str, *options: str) -> None:
        """On a secure cluster. The credentials go to DIRECTORY/NAME."""
        self.run("login", f"--out={self.directory / name}", stdin=self.run("user", "add", name, *options))

    def act_as(self, user: str) -> None:
        self.environment["PICKET_CREDENTIALS"] = str(self.directory / user)

    def fail_over_to(self, address: str, client: Programs | None = None) -> None:
        """On a busy machine another member may win the election, so the command is repeated."""
        eventually(lambda: self.attempt("admin", "failover", "--to", address, client=client).returncode == 0,
                   f"{address} takes over")

    def spawn(self, *words: str) -> subprocess.Popen[bytes]:
        """Starts a command with unbuffered pipes to its standard input and output."""
        self._clients.append(subprocess.Popen([self.client.picket, *words], stdin=subprocess.PIPE,
                                              stdout=subprocess.PIPE, bufsize=0, env=self.environment))
        return self._clients[-1]

    def kill_clients(self) -> None:
        while self._clients:
            with self._clients.pop() as process:
                process.kill()

    def tool(self, *command: str | pathlib.Path, stdin: str = "") -> str:
        """Runs another program than the client, which must succeed, and returns its standard output."""
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, env=self.environment,
                              timeout=COMMAND_SECONDS_MAX)
        if done.returncode != 0:
            raise RuntimeError(f"{command[0]}: {done.stderr.strip()}")
        return done.stdout
