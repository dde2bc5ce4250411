"""Which fault when: a pure function of the seed. And the budget that keeps a run satisfiable."""

import random
from typing import NamedTuple

from .coding import worker as coding

GAP_S = (0.5, 3.0)  # between the starts of two faults


class Step(NamedTuple):
    at: float      # seconds since the faults began; later if the budget is used up then
    fault: str
    hold: float    # seconds
    seed: int      # of what the fault itself chooses


def make(seed, faults, seconds, lease_s, urgent=()):
    """Steps in order of time. Every fault comes once before any comes twice as often as its weight says.
    The faults named in `urgent` come before all others."""
    rng = random.Random(f"picket-torture plan {seed}")
    steps, deck, at = [], [], 0.0
    while faults:
        at += rng.uniform(*GAP_S)
        if at >= seconds:
            break
        if not deck:
            deck = [fault for fault in faults for _ in range(fault.weight)]
            rng.shuffle(deck)
            if not steps:
                # In the first deal, one of each comes first, so that short runs have them all.
                firsts = list({fault.name: fault for fault in deck}.values())
                firsts.sort(key=lambda fault: fault.name not in urgent)
                for fault in firsts:
                    deck.remove(fault)
                deck += reversed(firsts)
        fault = deck.pop()
        steps.append(Step(at, fault.name, rng.uniform(*fault.hold) * lease_s, rng.getrandbits(48)))
    return steps


def one_of_each(seed: int, faults: list, lease_s: float) -> list[Step]:
    """The first step of each fault, in a plan that is long enough to have them all."""
    return make(seed, faults, GAP_S[1] * (len(faults) + 1), lease_s)[:len(faults)]


class Budget:
    """What may be wrong at once: so many chunkservers that a chunk keeps a replica and comes back, the master,
    half the clients. A fault that loses replicas for good is alone."""

    def __init__(self, chunkservers, replication, clients):
        self.servers = max(1, min(replication - 1, chunkservers - replication)) if chunkservers > 1 else 0
        self.clients = max(1, clients // 2)
        # A cluster that is large enough has coded files, and must keep a server for each of their fragments.
        coded = chunkservers >= coding.CHUNKSERVERS_MIN
        self.decommissions = chunkservers - coding.FRAGMENTS if coded else self.servers
        self._active = {}

    def allows(self, cost):
        costs = list(self._active.values())
        if cost.data or any(other.data for other in costs):
            if cost.servers + cost.master + cost.data and any(c.servers or c.master or c.data for c in costs):
                return False
        return (sum(c.servers for c in costs) + cost.servers <= self.servers
                and sum(c.decommissions for c in costs) + cost.decommissions <= self.decommissions
                and sum(c.master for c in costs) + cost.master <= 1
                and sum(c.clients for c in costs) + cost.clients <= self.clients)

    def take(self, id, cost):
        self._active[id] = cost

    def give_back(self, id):
        self._active.pop(id, None)
