"""The mounts of a run, each with three clients."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from typing import Any

from ..node import Node
from . import closes, renames
from .filling import QUOTA_BYTES
from .worker import LIMITED, ROOT

FIRST_RENAMER = 100  # above the IDs of the other clients
FIRST_CLOSER = 200


def missing(program: str | None) -> str:
    """Why this machine cannot mount, or ""."""
    if not program:
        return "picket-mount was not found"
    try:
        os.close(os.open("/dev/fuse", os.O_RDWR))
    except OSError as error:
        return f"/dev/fuse: {error.strerror}"
    return "" if os.geteuid() == 0 or shutil.which("fusermount3") else "fusermount3 was not found"


class Mounts:
    def __init__(self, cluster: Any, count: int, environment: dict[str, str]) -> None:
        self._cluster = cluster
        self._environment = environment
        self.nodes = [self._mount(f"mount{number}") for number in range(1, count + 1)]
        picket = ("--picket", cluster.programs["picket"])
        self.clients = [self._client(f"m{number}", f"m{number}", "worker", number, *picket,
                                     "--mount", self._directory(node.name))
                        for number, node in enumerate(self.nodes, 1)]
        self._renamers = range(FIRST_RENAMER + 1, FIRST_RENAMER + 1 + count)
        for number, (node, own) in enumerate(zip(self.nodes, self._renamers), 1):
            others = (str(other) for other in self._renamers if other != own)
            self.clients.append(self._client(f"m{number}r", f"m{number}r", "renames", own,
                                             "--mount", self._directory(node.name), "--others", *others))
        self._closers = range(FIRST_CLOSER + 1, FIRST_CLOSER + 1 + count)
        for number, (node, own) in enumerate(zip(self.nodes, self._closers), 1):
            self.clients.append(self._client(f"m{number}c", f"m{number}c", "closes", own, *picket,
                                             "--mount", self._directory(node.name)))
        self.finals = [self._client("m-final", "final", "worker", 0, *picket)] if count else []

    def _directory(self, name: str) -> str:
        return str(self._cluster.path("mounts", name))

    def _mount(self, name: str) -> Node:
        os.makedirs(self._directory(name))
        argv = [self._cluster.programs["picket"], "mount", self._directory(name), "--foreground"]
        node: Node = self._cluster.make_node(name, "mount", argv, self._environment)
        return node

    def _client(self, name: str, history_name: str, module: str, number: int, *more: str) -> Node:
        os.makedirs(self._cluster.path("history", "mounts"), exist_ok=True)
        history = self._cluster.path("history", "mounts", f"{history_name}.jsonl")
        package = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
        node = self._cluster.make_node(name, "mount-client", [
            sys.executable, "-B", "-m", f"torture.mounts.{module}", "--history", history, "--id", str(number),
            "--seed", str(self._cluster.options.seed), *more],
            {"PYTHONPATH": package, **self._environment})
        node.workload = "mount"
        node.history = history
        return node  # type: ignore[no-any-return]

    def start(self) -> None:
        if self.nodes:
            self._cluster.picket("mkdir", "-p", LIMITED, *(os.path.dirname(renames.name_of(own, kind))
                                                           for own in self._renamers for kind in renames.WEIGHTS))
            self._cluster.picket("mkdir", "-p", *map(closes.directory_of, self._closers))
            self._cluster.picket("quota", "set", "--bytes", str(QUOTA_BYTES), LIMITED)
        for node in self.nodes:
            node.start()

    def ready(self) -> bool:
        return all(os.path.isdir(self._directory(node.name) + ROOT) for node in self.nodes)

    def remove(self) -> None:
        """Must precede the end of the clients: a process cannot die while it waits for a stopped mount."""
        for node in self.nodes:
            node.kill()
            command = ["umount", "--lazy"] if os.geteuid() == 0 else ["fusermount3", "-u", "-z"]
            subprocess.run([*command, self._directory(node.name)], capture_output=True, check=False)
