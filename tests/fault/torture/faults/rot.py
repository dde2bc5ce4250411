"""Bits that rot, in one replica of a chunk at a time: the others stay good, so what was stored stays stored."""

import struct

from ..coding import worker as coding
from ..replicas import data_file, meta_file, records
from .base import Cost, Fault

REPLICAS_AT_ONCE = 3
PATHS_LOOKED_AT = 12
BLOCK = 64 << 10
SLOT_BYTES = 4096
TABLE_OFFSET = 3 * SLOT_BYTES
SEQUENCE_AT = 16
FLIPPED_BYTES = 8


def flip(path, offset, rng):
    """Some bytes there become others."""
    with open(path, "r+b") as file:
        file.seek(offset)
        before = file.read(FLIPPED_BYTES)
        file.seek(offset)
        file.write(bytes(byte ^ rng.randrange(1, 256) for byte in before))


class _Rot(Fault):
    hold = (0.2, 1.0)
    cost = Cost(data=True)

    def applies(self, world):
        return "" if world.repairs() else "this build does not replace lost replicas"

    def choose(self, world, rng):
        """A server with sealed chunks, of which two other replicas, or all other fragments, are good."""
        ids = world.cluster.server_ids()
        found = {}
        paths = world.cluster.files() or []
        rng.shuffle(paths)
        paths.sort(key=lambda path: not (path.startswith(coding.ROOT) and rng.random() < 0.5))  # they are few
        for path in paths[:PATHS_LOOKED_AT]:
            for chunk in world.cluster.chunks(path):
                if "coding" in chunk:
                    fragments = chunk["coding"]["fragments"]
                    if all(f["servers"] and f["id"] not in world.rotten for f in fragments):
                        fragment = rng.choice(fragments)
                        if node := ids.get(fragment["servers"][0]):
                            found.setdefault(node.name, []).append({**fragment, "version": 0})
                    continue
                nodes = [ids[r["server"]] for r in chunk["replicas"] if r["counted"] and r["server"] in ids]
                if not chunk["sealed"] or not chunk["length"] or len(nodes) < 3 or chunk["id"] in world.rotten:
                    continue
                for node in nodes:
                    found.setdefault(node.name, []).append(chunk)
        free = [node for node in world.free(world.cluster.chunkservers) if node.name in found]
        if not free:
            return []
        node = rng.choice(free)
        self.chunks = found[node.name][:REPLICAS_AT_ONCE]
        return [node]

    def inject(self, world, targets, rng):
        node = targets[0]
        spoilt = []
        for chunk in self.chunks:
            try:
                self.spoil(world, node, chunk, rng)
            except FileNotFoundError:  # a small one has no meta file, or it was deleted meanwhile
                continue
            world.rotten.setdefault(chunk["id"], set()).add(node.name)
            spoilt.append(chunk["id"])
        return {"chunks": spoilt}

    def spoil(self, world, node, chunk, rng):
        raise NotImplementedError

    def heal(self, world, targets):
        pass

    def healed(self, world):
        return world.at_goal()


class RotData(_Rot):
    name = "rot-data"
    text = "some bytes of up to three replicas on one server change"

    def spoil(self, world, node, chunk, rng):
        for found, version, path, begin, data in records(world.cluster.data(node)):
            if (found, version) == (int(chunk["id"], 16), chunk["version"]) and len(data) >= FLIPPED_BYTES:
                flip(path, begin + rng.randrange(len(data) - FLIPPED_BYTES + 1), rng)
                return
        flip(data_file(world.cluster, node, chunk["id"]), rng.randrange(chunk["length"]), rng)


class RotCrc(_Rot):
    name = "rot-crc"
    text = "some checksums of up to three replicas on one server change"

    def spoil(self, world, node, chunk, rng):
        blocks = -(-chunk["length"] // BLOCK)
        flip(meta_file(world.cluster, node, chunk["id"]), TABLE_OFFSET + 4 * rng.randrange(blocks), rng)


class RotSlot(_Rot):
    name = "rot-slot"
    text = "a server is down, and finds the newest slots of up to three replicas spoilt"
    cost = Cost(servers=1, data=True)

    def inject(self, world, targets, rng):
        targets[0].kill()
        details = super().inject(world, targets, rng)
        targets[0].start()
        return details

    def spoil(self, world, node, chunk, rng):
        path = meta_file(world.cluster, node, chunk["id"])
        flip(path, newest_slot(path) * SLOT_BYTES + rng.randrange(8, 64), rng)


def newest_slot(path):
    """0 or 1: the one with the higher sequence (docs/formats/chunkserver.md)."""
    with open(path, "rb") as file:
        sequences = [struct.unpack_from("<Q", file.read(SLOT_BYTES).ljust(SLOT_BYTES, b"\0"), SEQUENCE_AT)[0]
                     for _ in (0, 1)]
    return sequences.index(max(sequences))


FAULTS = [RotData, RotCrc, RotSlot]
