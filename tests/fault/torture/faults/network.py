"""Links that are cut, in both directions or one, slow, lossy, late; peers that vanish without a word."""

from ..links.network import Cut, Delay, Loss, Rate, SendRate, cut_both
from .base import Cost, Fault, one_of


class _Links(Fault):
    """Rules of the network, for as long as the fault lasts."""

    needs = Cut
    hold = (0.5, 2.5)

    def __init__(self):
        self.id = None

    def applies(self, world):
        return world.network.supports(self.needs)

    def rules(self, world, targets, rng):
        raise NotImplementedError

    def inject(self, world, targets, rng):
        rules = self.rules(world, targets, rng)
        self.id = world.events.new_id()
        world.network.set(self.id, rules)
        return {}

    def heal(self, world, targets):
        world.network.clear(self.id)


def others(world, node):
    return [name for name in world.network.nodes if name != node.name]


class PartitionChunkserver(_Links):
    name = "partition-chunkserver"
    text = "a chunkserver is cut off from everybody"
    weight = 2
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def rules(self, world, targets, rng):
        return cut_both(targets[0].name, others(world, targets[0]))


class PartitionMaster(PartitionChunkserver):
    name = "partition-master"
    text = "the master is cut off from everybody"
    weight = 1
    cost = Cost(master=True)

    def choose(self, world, rng):
        return world.free([world.cluster.master])


class PartitionClient(PartitionChunkserver):
    name = "partition-client"
    text = "a client is cut off from everybody"
    cost = Cost(clients=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.workers), rng)


class PartitionFromMaster(_Links):
    name = "partition-from-master"
    text = "a chunkserver is cut off from the master alone; clients still reach it"
    weight = 2
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def rules(self, world, targets, rng):
        return cut_both(targets[0].name, [world.cluster.master.name])


class PartitionPair(_Links):
    name = "partition-pair"
    text = "two chunkservers do not reach each other; all others reach both"
    cost = Cost(servers=2)

    def choose(self, world, rng):
        free = world.free(world.cluster.chunkservers)
        return rng.sample(free, 2) if len(free) >= 2 else []

    def rules(self, world, targets, rng):
        return cut_both(targets[0].name, [targets[1].name])


class OneWay(_Links):
    name = "one-way"
    text = "a chunkserver hears and is not heard, or the other way round"
    weight = 2
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def rules(self, world, targets, rng):
        node, deaf = targets[0].name, rng.random() < 0.5
        return [Cut(other, node) if deaf else Cut(node, other) for other in others(world, targets[0])]


class SlowLink(_Links):
    name = "slow-link"
    text = "a chunkserver or client receives 1 to 16 Mbit/s"
    needs = Rate
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers + world.cluster.workers), rng)

    def rules(self, world, targets, rng):
        return [Rate(targets[0].name, rng.choice((1, 4, 16)) * 1_000_000)]


class SlowUplink(SlowLink):
    name = "slow-uplink"
    text = "a chunkserver or client sends 0.25 to 4 Mbit/s"
    needs = SendRate
    hold = (1.0, 4.0)

    def rules(self, world, targets, rng):
        return [SendRate(targets[0].name, rng.choice((250_000, 1_000_000, 4_000_000)))]


class SlowNetwork(SlowUplink):
    name = "slow-network"
    text = "every chunkserver without another fault sends and receives 1 to 16 Mbit/s"

    def choose(self, world, rng):
        return world.free(world.cluster.chunkservers)

    def rules(self, world, targets, rng):
        bits = rng.choice((1, 4, 16)) * 1_000_000
        return [kind(node.name, bits) for node in targets for kind in (Rate, SendRate)]


class Lossy(_Links):
    name = "lossy"
    text = "2 to 20 % of the packets of a node are lost"
    needs = Loss
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers + world.cluster.workers), rng)

    def rules(self, world, targets, rng):
        node, part = targets[0].name, rng.choice((0.02, 0.05, 0.2))
        return [rule for other in others(world, targets[0]) for rule in (Loss(node, other, part), Loss(other, node, part))]


class Late(_Links):
    name = "delay"
    text = "what a server receives comes 20 to 300 ms late"
    needs = Delay
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.servers), rng)

    def rules(self, world, targets, rng):
        return [Delay(targets[0].name, rng.choice((20, 100, 300)))]


class HalfOpen(_Links):
    name = "half-open"
    text = "a chunkserver dies while its packets are dropped: its peers keep connections to nobody"
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def rules(self, world, targets, rng):
        return cut_both(targets[0].name, others(world, targets[0]))

    def inject(self, world, targets, rng):
        details = super().inject(world, targets, rng)
        targets[0].kill()
        return details

    def heal(self, world, targets):
        if not targets[0].running:
            targets[0].start()
        super().heal(world, targets)


FAULTS = [PartitionChunkserver, PartitionMaster, PartitionClient, PartitionFromMaster, PartitionPair, OneWay, SlowLink,
          SlowUplink, SlowNetwork, Lossy, Late, HalfOpen]
