"""Rot in every replica or fragment of a chunk, in a different block of each, so that every byte can be recovered."""

from __future__ import annotations

import hashlib
import random
from typing import Any

from ..coding import worker as coding
from ..replicas import stored_at
from ..world import World
from .base import Cost, Fault
from .rot import BLOCK, flip

ROOT = "/torture-scattered"
BLOCKS = 8  # at the end of each replica or fragment, of which it gets one
COMMAND_SECONDS = 30


class RotScattered(Fault):
    name = "rot-scattered"
    text = "a different block changes in every replica of a chunk, and the chunk must still be read and repaired"
    hold = (0.2, 1.0)
    cost = Cost(data=True)
    directory = f"{ROOT}/replicated"
    size = BLOCKS * BLOCK
    policy: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        return f"{self.directory}/file"

    @property
    def content(self) -> str:
        return hashlib.shake_128(self.name.encode()).hexdigest(self.size // 2)

    def applies(self, world: World) -> str:
        return "" if len(world.cluster.chunkservers) >= 3 else "it needs 3 chunkservers"

    def prepare(self, world: World) -> None:
        """Writes the file anew. No workload changes it."""
        local = world.cluster.path("kept", self.name)
        with open(local, "w") as file:
            file.write(self.content)
        for words in (("mkdir", "-p", self.directory),
                      ("attr", "set", "--chunk-size", "4MiB", *self.policy, self.directory),
                      ("put", "-f", local, self.path)):
            if world.cluster.picket(*words, seconds=COMMAND_SECONDS)[0] != 0:
                return

    def choose(self, world: World, rng: random.Random) -> list[Any]:
        chunks = world.cluster.chunks(self.path)
        fragments = chunks[0].get("coding", {}).get("fragments", []) if chunks else []
        if not chunks or any(one["id"] in world.rotten for one in [chunks[0], *fragments]):
            self.prepare(world)
            return []
        ids = world.cluster.server_ids()
        whole = [one for one in chunks[0]["replicas"] if one["counted"] and "fragment_index" not in one]
        if self.policy:
            copies = [(one["id"], server) for one in fragments for server in one["servers"]]
            ready = bool(fragments) and not whole and all(len(one["servers"]) == 1 for one in fragments)
        else:
            copies = [(chunks[0]["id"], one["server"]) for one in whole]
            ready = len(whole) == 3
        if not ready or any(server not in ids for _, server in copies):
            return []
        self._copies = [(id, ids[server]) for id, server in copies]
        nodes = [node for _, node in self._copies]
        return nodes if world.free(nodes) == nodes else []

    def inject(self, world: World, targets: list[Any], rng: random.Random) -> dict[str, Any]:
        for (id, node), block in zip(self._copies, rng.sample(range(BLOCKS), len(self._copies))):
            try:
                path, begin, size = stored_at(world.cluster.data(node), id)
                flip(path, begin + size - (block + 1) * BLOCK + rng.randrange(BLOCK // 2), rng)
            except FileNotFoundError:  # it has moved meanwhile
                continue
            world.rotten.setdefault(id, set()).add(node.name)
        self._read(world)
        return {"chunks": sorted({id for id, _ in self._copies})}

    def heal(self, world: World, targets: list[Any]) -> None:
        self._read(world)

    def healed(self, world: World) -> bool:
        if not world.at_goal():
            return False
        self._read(world)
        self.prepare(world)
        return True

    def _read(self, world: World) -> None:
        code, text = world.cluster.picket("cat", self.path, seconds=COMMAND_SECONDS)
        if code != 0 or text != self.content:
            problem = "has wrong bytes" if code == 0 else f"cannot be read (exit code {code})"
            world.violation("salvaged", f"{self.path} {problem}, although each block has a good source", path=self.path)


class RotScatteredFragments(RotScattered):
    name = "rot-scattered-fragments"
    text = "the same in every fragment of an erasure-coded chunk"
    directory = f"{ROOT}/coded"
    size = 3 * coding.MIB
    policy = ("--coding", coding.CODE, "--coding-after", "0s")

    def applies(self, world: World) -> str:
        enough = len(world.cluster.chunkservers) >= coding.CHUNKSERVERS_MIN
        return "" if enough else f"it needs {coding.CHUNKSERVERS_MIN} chunkservers"


FAULTS = [RotScattered, RotScatteredFragments]
