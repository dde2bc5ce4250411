"""Every master is destroyed, and the cluster is restored from the metadata archive.

The clients are paused for as long as the archive may lag, and until the restore is finished. So the checkers demand
every acknowledged change, and each client comes back late with its open files and locks.
"""

import random
import shutil
import subprocess
import time
from typing import Any

from ..node import Node
from .base import Cost, Fault

ARCHIVE_LAG_S = 1.0
REQUESTS_END_S = 0.5  # those that a client had sent when it was paused
RESTORE_S = 120


class DestroyMasters(Fault):
    name = "destroy-masters"
    text = "the directories of all masters and of etcd are deleted, and the cluster is restored from its archive"
    hold = (0.0, 0.2)
    cost = Cost(data=True, master=True)

    def applies(self, world: Any) -> str:
        usage = subprocess.run([world.cluster.programs["picket-master"], "--help"], capture_output=True, check=False)
        return "" if b"restore-cluster" in usage.stdout + usage.stderr else "this build has no metadata archive"

    def choose(self, world: Any, _rng: random.Random) -> list[Node]:
        cluster = world.cluster
        if world.free(cluster.nodes) != cluster.nodes:
            return []
        checks = (cluster.ask("cluster", "status") or {}).get("checks", [])
        archived = any(check["name"] == "archive" and not check["failures"] for check in checks)
        return [*cluster.masters, *cluster.etcd, *self._users(cluster)] if archived else []

    def inject(self, world: Any, _targets: list[Node], _rng: random.Random) -> dict[str, Any]:
        cluster = world.cluster
        keys = self._copy_keys(cluster)
        for node in self._users(cluster):
            node.pause()
        time.sleep(REQUESTS_END_S + ARCHIVE_LAG_S)
        for node in [*cluster.masters, *cluster.etcd]:
            node.kill()
            shutil.rmtree(cluster.data(node))
        cluster.run_once(cluster.programs["picket-master"], "restore-cluster", "--dir",
                         cluster.data(cluster.masters[0]), "--chunkserver", cluster.chunkservers[0].address, *keys)
        if not cluster.group:
            cluster.masters[0].start()
        elif problem := cluster.group.start():
            world.violation("recovers", f"after the restore, {problem}")
        if not world.eventually(lambda: cluster.picket("cluster", "restore-report")[0] == 0, RESTORE_S):
            world.violation("recovers", f"the restore was not finished within {RESTORE_S} s")
        # As the manual says: what is left are fragments that make no chunk, such as those of deleted files.
        elif not world.eventually(lambda: cluster.picket("admin", "discard")[0] == 0, RESTORE_S):
            world.violation("recovers", "the replicas that the restore left over cannot be discarded")
        # No client uses an outside leader's token, so there is no lock to reset first.
        elif not world.eventually(lambda: cluster.picket("guard", "resume")[0] == 0, RESTORE_S):
            world.violation("recovers", "the locks that the restore suspended cannot be resumed")
        return {"report": cluster.ask("cluster", "restore-report")}

    def heal(self, world: Any, _targets: list[Node]) -> None:
        for node in self._users(world.cluster):
            node.resume()

    def healed(self, world: Any) -> bool:
        return bool(world.at_goal())

    @staticmethod
    def _users(cluster: Any) -> list[Node]:
        return [*cluster.clients, *cluster.mounts.nodes, *cluster.gateways]

    @staticmethod
    def _copy_keys(cluster: Any) -> list[str]:
        """The arguments of the restore that name them."""
        keys = ["--secret", shutil.copy(cluster.secret(), cluster.path("kept"))]
        if cluster.options.secure:
            authority = f"{cluster.data(cluster.masters[0])}/security/authority.pem"
            keys += ["--ca", shutil.copy(authority, cluster.path("kept"))]
        return keys


FAULTS = [DestroyMasters]
