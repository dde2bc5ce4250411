"""Volumes on a local cluster, and programs that hold them with `picket volume run`."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

from harness import PICKET, Cluster, background, freeze
from mount.mount_case import INTERPRETER, QUICK, Mount, MountTest, Program
from torture import overrides

EXIT_FENCED = 5


class Holder(Program):
    """`picket volume run` of a Python process, which is the leader of its own process group."""

    def __init__(self, process: "subprocess.Popen[str]", mount: Mount) -> None:
        super().__init__(process)
        self.mount = mount
        self.pid = self.supervisor = 0

    def begun(self) -> "Holder":
        """Waits until it has the volume, and makes that its working directory."""
        self.start("os.getpid(), os.getppid(), os.chdir(os.path.expandvars('$PICKET_VOLUME'))")
        assert self.process.stdout
        assert self.process.stdout.buffer.peek(), self.mount.log.read_text()  # type: ignore[attr-defined]
        self.pid, self.supervisor, _ = self.outcome()["value"]
        self.mount.adopt()
        return self

    def store(self, name: str, text: str) -> None:
        self(f"(f := os.open({name!r}, os.O_CREAT | os.O_WRONLY)), os.write(f, {text.encode()!r}), os.fsync(f)")

    def end(self) -> int:
        self.process.communicate(timeout=120)
        return self.process.returncode

    @contextlib.contextmanager
    def unsupervised(self) -> Iterator[None]:
        """Nothing stops the program meanwhile."""
        try:
            freeze(self.process.pid)
            freeze(self.supervisor)
            yield
        finally:
            os.killpg(self.process.pid, signal.SIGCONT)


class VolumeTest(MountTest):
    """Each test has the name `self.name` for its volume, whose files are then at `self.stored`."""

    chunkservers = 1
    settings: dict[str, Any] = QUICK | overrides.ONE_SERVER.settings

    def setUp(self) -> None:
        super().setUp()
        self.name = self.root[1:60]
        self.stored = f"/volumes/{self.name}/data"

    def create(self, *options: str, size: str = "1GiB") -> None:
        self.cluster.ok("volume", "create", self.name, "--size", size, *options)

    def listed(self) -> Any:
        return self.cluster.ok("volume", "ls", self.name, "--json").json["volumes"][0]

    def contend(self, *options: str, who: Cluster | None = None, volume: str = "") -> Holder:
        mount = self.mount_point()
        with mount.log.open("w") as log:
            process = subprocess.Popen(
                [PICKET, "volume", "run", volume or self.name, "--at", mount.path, *options, "--",
                 "/usr/bin/python3", "-Ic", INTERPRETER], env=(who or self.cluster).environment, cwd="/", text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, start_new_session=True)
        return Holder(self.enterContext(background(process)), mount)

    def hold(self, *options: str, who: Cluster | None = None, volume: str = "") -> Holder:
        return self.contend(*options, who=who, volume=volume).begun()
