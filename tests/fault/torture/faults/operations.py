"""What operators do on purpose, with the commands that they would use: each takes its time, while clients work and
other servers fail.

A procedure is a generator of Waits, one for each thing that an operator waits for. The scheduler asks whether the
fault is over, and so moves it on, also after the last fault has begun: what was begun is brought to its end.
"""

import os
import shutil
import time
from typing import Callable, NamedTuple

from ..command import Command
from .base import Cost, Fault, one_of

STEP_S = 180   # for one step; then what it waits for is a violation, and the procedure is broken off
LOOK_S = 0.3   # between two looks at a condition


class Wait(NamedTuple):
    what: str
    is_over: Callable[[], bool]
    found: Callable[[], str] = lambda: ""  # what there is instead
    end: Callable[[], None] = lambda: None  # when nobody waits any more


class _Procedure(Fault):
    hold = (0.0, 0.0)
    cost = Cost(servers=1)

    def steps(self, world, targets, rng):
        """Yields Waits."""
        raise NotImplementedError

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def inject(self, world, targets, rng):
        self._steps = self.steps(world, targets, rng)
        self._next()
        return {}

    def over(self, world):
        """Moves on as far as it goes without waiting."""
        while self._wait is not None and time.monotonic() >= self._look_at:
            if self._wait.is_over():
                self._wait.end()
                self._next()
            elif time.monotonic() - self._since > STEP_S:
                world.violation("operates", f"{self.name}: not within {STEP_S} s: {self._wait.what} {self._wait.found()}")
                self._wait.end()
                self._steps.close()
                self._wait = None
            else:
                self._look_at = time.monotonic() + LOOK_S
        return self._wait is None

    def _next(self):
        self._wait = next(self._steps, None)
        self._since = self._look_at = time.monotonic()

    def heal(self, world, targets):
        for node in targets:
            if not node.running:
                node.start()

    # Steps that procedures have in common.

    @staticmethod
    def command(world, *arguments):
        command = Command(world.cluster, *arguments)
        return Wait(str(command), command.done, lambda: f"({command.tries} tries): {command.last_words()}",
                    command.end)

    @staticmethod
    def pause(world, rng, leases):
        until = time.monotonic() + rng.uniform(0, leases) * world.lease_s
        return Wait("time passes", lambda: time.monotonic() >= until)

    @staticmethod
    def is_back(world, node):
        return Wait(f"{node.name} is live", lambda: node.address in world.cluster.live_addresses())

    def restart(self, world, node, leases, rng):
        """Stopped in order, away for a while, here again."""
        self.stop(world, node)
        yield self.pause(world, rng, leases)
        node.start()
        yield self.is_back(world, node)

    def maintain(self, world, node, leases, rng):
        """The same, in maintenance meanwhile."""
        yield self.command(world, "server", "maintenance", "--for=10m", "--wait", node.address)
        yield from self.restart(world, node, leases, rng)
        yield self.command(world, "server", "recommission", node.address)

    @staticmethod
    def stop(world, node):
        if not node.stop():
            world.violation("ends", f"{node.name} did not end after SIGTERM")


class Drain(_Procedure):
    name = "drain"
    text = "a chunkserver is decommissioned, killed the moment it is said to be, and taken in again later"
    cost = Cost(servers=1, decommissions=1)
    weight = 2

    def steps(self, world, targets, rng):
        node = targets[0]
        yield self.command(world, "server", "decommission", "--wait", node.address)
        node.kill()
        yield self.pause(world, rng, 3)
        node.start()
        yield self.is_back(world, node)
        yield self.command(world, "server", "recommission", node.address)


class ReplaceServer(_Procedure):
    name = "replace-server"
    text = "a chunkserver is decommissioned, its directory removed, and a new one takes its address"
    cost = Cost(servers=1, decommissions=1)
    weight = 2

    def steps(self, world, targets, rng):
        node, cluster = targets[0], world.cluster
        yield self.command(world, "server", "decommission", "--wait", node.address)
        node.kill()
        directory = cluster.data(node)
        for entry in os.listdir(directory):  # the directory itself may be a mount point
            if entry != "lost+found":
                path = os.path.join(directory, entry)
                (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
        yield Wait(f"{node.name} has a new directory", lambda: cluster.add_chunkserver(directory))
        node.start()
        yield self.is_back(world, node)


class Maintenance(_Procedure):
    name = "maintenance"
    text = "a chunkserver is in maintenance, stopped for longer than it takes to be called dead, and back"
    weight = 2

    def steps(self, world, targets, rng):
        node = targets[0]
        yield from self.maintain(world, node, 4, rng)


class RestartMaster(_Procedure):
    name = "restart-master"
    text = "the master is stopped in order and started again"
    cost = Cost(master=True)

    def choose(self, world, rng):
        return world.free([world.cluster.master])

    def steps(self, world, targets, rng):
        self.stop(world, targets[0])
        yield self.pause(world, rng, 1)
        targets[0].start()
        yield self.command(world, "admin", "safemode", "wait")


class RollingRestart(_Procedure):
    name = "rolling-restart"
    text = "all servers are restarted, one after the other, each chunkserver in maintenance meanwhile"
    cost = Cost(servers=1, master=True)

    def choose(self, world, rng):
        servers = world.free(world.cluster.servers)
        return servers if len(servers) == len(world.cluster.servers) else []

    def steps(self, world, targets, rng):
        for node in world.cluster.masters:
            self.stop(world, node)
            node.start()
            yield self.command(world, "admin", "safemode", "wait")
        for node in world.cluster.chunkservers:
            yield from self.maintain(world, node, 0.2, rng)


class ExchangeDisk(_Procedure):
    name = "exchange-disk"
    text = "a chunkserver gets a second disk, which is taken out, put back, and taken out for good"
    cost = Cost(servers=1, data=True)

    def steps(self, world, targets, rng):
        node = targets[0]
        directory = world.cluster.path("data", f"{node.name}-second")
        for _ in range(2):
            yield self.command(world, "disk", "add", node.address, directory)
            yield self.pause(world, rng, 3)
            yield self.command(world, "disk", "rm", node.address, directory)
            yield Wait("every chunk is at its goal", world.at_goal)
        shutil.rmtree(directory)


FAULTS = [Drain, ReplaceServer, Maintenance, RestartMaster, RollingRestart, ExchangeDisk]
