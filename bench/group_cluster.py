"""A benchmark cluster with three masters on etcd."""

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
from typing import Any

from cluster import Cluster
from events import START_SECONDS_MAX, wait_until
from lone_etcd import HTTP
from programs import BUILD, PICKET

MASTERS = 3
CHUNKSERVERS = 3

Json = dict[str, Any]


def missing() -> str:
    """Why a group cannot run here, or "" if it can."""
    if os.environ.get("PICKET_ETCD_PROGRAM") or shutil.which("etcd"):
        return ""
    return "etcd is not on the PATH (Debian: etcd-server), and PICKET_ETCD_PROGRAM is not set"


def lease_seconds() -> float:
    """The default lease_duration of the master that is measured."""
    sample = subprocess.run([BUILD / "master" / "picket-master", "--sample-config"], check=True, capture_output=True,
                            text=True).stdout
    found = re.search(r'^#? ?lease_duration = "(\d+)(ms|s)"', sample, re.MULTILINE)
    if not found:
        raise RuntimeError("picket-master --sample-config shows no lease_duration: this build has no fail-over")
    return int(found[1]) / (1000 if found[2] == "ms" else 1)


class Group(Cluster):
    """Starts as a single master, which gets `files` files, and then becomes a group."""

    def __init__(self, parent: pathlib.Path, etcd_members: int, files: int = 0, **settings: str) -> None:
        super().__init__(PICKET, parent, CHUNKSERVERS, **settings)
        self._pieces: list[tuple[str, int]] = []
        try:
            if files:
                self._checked("down")
                subprocess.run([BUILD / "bench" / "picket-fill", self.directory / "cluster/data/master", str(files)],
                               check=True)
            self.recover(f"--masters={MASTERS}", f"--etcd-members={etcd_members}", "--admit=all")  # to call etcd
        except BaseException:
            self.__exit__()
            raise

    def _checked(self, *words: str) -> str:
        done = self._dev(*words)
        if done.returncode != 0:
            raise RuntimeError(f"picket dev {words[0]}: {done.stderr.strip()}")
        return str(done.stdout)

    def recover(self, *flags: str) -> None:
        """Starts what does not run, and waits until both standbys have applied the journal."""
        status = json.loads(self._checked("up", *flags))
        self.master: str = status["master"]
        self.processes: list[Json] = status["processes"]
        self.pids = [process["pid"] for process in self.processes]

        def following() -> bool:
            masters = self.ask("admin", "masters")["masters"]
            ready = [master["role"] for master in masters if master["lag"] == 0 and not master["problem"]]
            return sorted(ready) == ["active", *["standby"] * (MASTERS - 1)]
        wait_until(following, "one master is active and the others follow it", START_SECONDS_MAX)

    def with_role(self, role: str) -> list[Json]:
        return [process for process in self.processes if process["role"] == role]

    def active(self) -> tuple[Json, int]:
        """The active master's process, and its epoch."""
        for master in self.ask("admin", "masters")["masters"]:
            if master["role"] == "active":
                return next(each for each in self.processes if each["address"] == master["address"]), master["epoch"]
        raise RuntimeError("no master is active")

    @staticmethod
    def metric(master: Json, name: str) -> float:
        """0 if the master does not answer, as while it restarts."""
        try:
            with HTTP.open(f"http://{master['http']}/metrics", timeout=10) as page:
                found = re.search(rf"^{name} (\S+)$", page.read().decode(), re.MULTILINE)
        except OSError:
            return 0
        return float(found[1]) if found else 0

    def etcd(self) -> str:
        """The endpoint that the masters try first."""
        return str(self.with_role("etcd")[0]["address"])

    def newest_pieces(self, count: int) -> list[tuple[str, int]]:
        """The keys and sizes of up to `count` of the journal's newest pieces.

        If the journal has just been trimmed to nothing, those of the previous call."""
        request = {"key": base64.b64encode(b"/picket/").decode(), "range_end": base64.b64encode(b"/picket0").decode(),
                   "sort_target": "MOD", "sort_order": "DESCEND", "limit": count}
        with HTTP.open(f"http://{self.etcd()}/v3/kv/range", json.dumps(request).encode(), timeout=60) as response:
            found = json.load(response)["kvs"]
        rows = [(base64.b64decode(row["key"]).decode(), len(base64.b64decode(row["value"]))) for row in found]
        self._pieces = [(key, size) for key, size in rows if "/log/" in key] or self._pieces
        return self._pieces
