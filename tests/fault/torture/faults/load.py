"""A neighbour who fills the queues of the disks."""

from __future__ import annotations

import random
import subprocess
from typing import Any

from ..sandbox import die_with_parent
from ..world import World
from .disk import SlowSyncs

USER = "greedy"
ROOT = "/torture-greedy"
EXIT_WRONG_BYTES = 3


class GreedyUser(SlowSyncs):
    name = "greedy-user"
    text = "another user writes and reads many files at once, on disks that take 10 ms for each read and sync"
    hold = (1.0, 2.0)

    def prepare(self, world: World) -> None:
        if world.cluster.options.secure:
            world.cluster.enrol(USER)
        world.cluster.picket("mkdir", "-p", ROOT)
        world.cluster.picket("chmod", "777", ROOT)

    def choose(self, world: World, rng: random.Random) -> list[Any]:
        return list(world.free(world.cluster.chunkservers))

    def inject(self, world: World, targets: list[Any], rng: random.Random) -> dict[str, Any]:
        cluster = world.cluster
        for node in targets:
            world.set_failpoints(node, [f"{call} {cluster.data(node)}/* delay:10" for call in ("read", "fsync")])
        environment = cluster.user_environment()
        if cluster.options.secure:
            environment["PICKET_CREDENTIALS"] = cluster.credentials(USER)
        with open(cluster.path("logs", f"{USER}.log"), "ab") as log:
            self._process = subprocess.Popen(
                [cluster.programs["picket-torture-worker"], "--masters", cluster.master_list, "--greedy-as", USER,
                 "--root", ROOT], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=die_with_parent)
        return {"user": USER}

    def heal(self, world: World, targets: list[Any]) -> None:
        code = self._process.poll()
        self._process.kill()
        self._process.wait()
        if code is not None:
            problem = "read wrong bytes" if code == EXIT_WRONG_BYTES else f"ended with code {code}"
            world.violation("readable", f"the greedy user {problem}", path=ROOT)
        super().heal(world, targets)
        world.cluster.picket("rm", "-f", "-skipTrash", f"{ROOT}/*", seconds=2)


FAULTS = [GreedyUser]
