"""A secure group of `picket dev`, with the settings that ship."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any, TypeVar

from .ledger import Violation, now
from .services import search_path

T = TypeVar("T")
PATIENCE_S = 180
EXIT_PARTIAL = 8
MASTERS = 3
CHUNKSERVERS = 4  # three replicas fit while one is lost


def wait_until(condition: Callable[[], T | None], what: str) -> T:
    deadline = now() + PATIENCE_S
    while not (value := condition()):
        if now() > deadline:
            raise Violation("goes-on", f"not within {PATIENCE_S} s: {what}")
        time.sleep(0.05)
    return value


class Cluster:
    def __init__(self, directory: str, picket: str, etcd: str) -> None:
        self.picket = picket
        self.lost_servers: set[str] = set()  # their IDs, whose addresses others have now
        self.environment = {"PATH": search_path(), "HOME": directory, "PICKET_DEV_DIR": f"{directory}/cluster",
                            "PICKET_ETCD_PROGRAM": etcd, "TZ": "UTC", "LC_ALL": "C.UTF-8"}

    def run(self, *words: str, also: int = 0) -> str:
        done = subprocess.run([self.picket, *words], env=self.environment, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=2 * PATIENCE_S)
        if done.returncode not in (0, also):
            raise Violation("operates", f"picket {' '.join(words)} exits with {done.returncode}: {done.stderr}")
        return done.stdout

    def json(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json"))

    def up(self) -> None:
        """Creates it, or starts what was killed."""
        self.run("dev", "up", "--secure", f"--masters={MASTERS}", f"--chunkservers={CHUNKSERVERS}")

    def await_standbys(self) -> None:
        wait_until(lambda: [master["problem"] or "" for master in self.json("admin", "masters")["masters"]]
                   == [""] * MASTERS, "the standby masters follow")

    def processes(self, role: str) -> list[dict[str, Any]]:
        status = json.loads(self.run("dev", "status", "--json", also=EXIT_PARTIAL))
        return [process for process in status["processes"] if process["role"] == role]

    def active_master(self) -> dict[str, Any]:
        return wait_until(lambda: [one for one in self.processes("master") if one["active"]], "a master is active")[0]

    def kill(self, process: dict[str, Any]) -> None:
        os.kill(process["pid"], signal.SIGKILL)
        wait_until(lambda: not os.path.exists(f"/proc/{process['pid']}"), f"{process['name']} ends")
