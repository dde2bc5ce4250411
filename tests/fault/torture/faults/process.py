"""Processes that die, and processes that stop for longer than a lease and come back late."""

from .base import Cost, Fault, one_of


class _Kill(Fault):
    hold = (0.0, 2.0)

    def inject(self, world, targets, rng):
        for node in targets:
            node.kill()
        return {}

    def heal(self, world, targets):
        for node in targets:
            if not node.running:
                node.start()


class KillChunkserver(_Kill):
    name = "kill-chunkserver"
    text = "SIGKILL of a chunkserver, started again up to two leases later"
    weight = 3
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)


class KillMaster(_Kill):
    name = "kill-master"
    text = "SIGKILL of the master, started again"
    weight = 2
    hold = (0.0, 1.5)
    cost = Cost(master=True)

    def choose(self, world, rng):
        return world.free([world.cluster.master])


class KillClient(_Kill):
    name = "kill-client"
    text = "SIGKILL of a client in the middle of what it does, started again"
    weight = 2
    cost = Cost(clients=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.workers), rng)


class KillAll(_Kill):
    name = "kill-all-servers"
    text = "SIGKILL of the master and all chunkservers at once"
    hold = (0.0, 0.5)
    cost = Cost(servers=1, data=True, master=True)

    def choose(self, world, rng):
        free = world.free(world.cluster.servers)
        return free if len(free) == len(world.cluster.servers) else []


class _Pause(Fault):
    hold = (1.1, 2.5)

    def inject(self, world, targets, rng):
        for node in targets:
            node.pause()
        return {}

    def heal(self, world, targets):
        for node in targets:
            node.resume()


class PauseClient(_Pause):
    name = "pause-client"
    text = "SIGSTOP of a client for longer than a lease: its writes come late"
    weight = 3
    cost = Cost(clients=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.workers), rng)


class PausePrimary(_Pause):
    name = "pause-primary"
    text = "SIGSTOP of a chunk's primary for longer than its lease"
    weight = 3
    cost = Cost(servers=1)

    def choose(self, world, rng):
        primaries, _ = world.members(rng)
        return one_of(world.free(primaries), rng)


class PauseSecondary(_Pause):
    name = "pause-secondary"
    text = "SIGSTOP of a chunkserver that holds an open chunk and is not its primary"
    weight = 2
    cost = Cost(servers=1)

    def choose(self, world, rng):
        _, secondaries = world.members(rng)
        return one_of(world.free(secondaries), rng)


class PauseMaster(_Pause):
    name = "pause-master"
    text = "SIGSTOP of the master for longer than a lease"
    weight = 2
    cost = Cost(master=True)

    def choose(self, world, rng):
        return world.free([world.cluster.master])


class _OfGateways(Fault):
    def applies(self, world):
        return "" if world.cluster.gateways else "the run has no gateways"


class _OfOneGateway(_OfGateways):
    """Mostly the one that is receiving a block. If there are several, one stays well."""

    weight = 3

    def choose(self, world, rng):
        free = world.free(world.cluster.gateways)
        if len(free) < min(2, len(world.cluster.gateways)):
            return []
        writing = world.cluster.writing_gateway()
        return [writing] if rng.random() < 0.75 and writing in free else one_of(free, rng)


class _OfHdfsClient(_OfGateways):
    def choose(self, world, rng):
        return world.free(world.cluster.hdfs_clients)


class KillGateway(_OfOneGateway, _Kill):
    name = "kill-gateway"
    text = "SIGKILL of a gateway, usually the one that receives the HDFS writer's block, started again"


class PauseGateway(_OfOneGateway, _Pause):
    name = "pause-gateway"
    text = "SIGSTOP of a gateway until its clients have gone elsewhere: its packets and calls come late"


class KillHdfsClient(_OfHdfsClient, _Kill):
    name = "kill-hdfs-client"
    text = "SIGKILL of the HDFS client, started again"


class PauseHdfsClient(_OfHdfsClient, _Pause):
    name = "pause-hdfs-client"
    text = "SIGSTOP of the HDFS client, at times until the master has recovered its file"
    hold = (1.1, 4.0)


class _OfMounts(Fault):
    weight = 2

    def applies(self, world):
        return "" if world.cluster.mounts.nodes else "the run has no mounts"

    def choose(self, world, rng):
        """If there are several, one stays well and takes over."""
        mounts = world.cluster.mounts.nodes
        free = world.free(mounts)
        return one_of(free, rng) if len(free) >= min(2, len(mounts)) else []


class KillMount(_OfMounts, _Kill):
    name = "kill-mount"
    text = "SIGKILL of a mount, mounted again on the same directory"

    def over(self, world):
        """A mount does not start without a master."""
        masters = world.cluster.masters
        return world.free(masters) == masters and not world.foreign_master and bool(world.cluster.report(seconds=2))

    def heal(self, world, targets):
        """Waits for the mount, so that no fault takes the master away during its start."""
        [node] = targets
        since = world.log_size(node)
        super().heal(world, targets)
        world.eventually(lambda: not node.running or world.logged(node, "has mounted", since), 30)


class PauseMount(_OfMounts, _Pause):
    name = "pause-mount"
    text = "SIGSTOP of a mount for longer than its lease, often while it holds a lock or unwritten bytes"
    hold = (1.1, 4.0)


FAULTS = [KillChunkserver, KillMaster, KillClient, KillAll, PauseClient, PausePrimary, PauseSecondary, PauseMaster,
          KillGateway, PauseGateway, KillHdfsClient, PauseHdfsClient, KillMount, PauseMount]
