"""The wrong directory: metadata of an older day, rotten ones, and replica directories that are not the server's own.

Nothing that a master does with metadata that are not the newest may count: meanwhile no client reaches it, and
afterwards it has its own again.
"""

import glob
import os
import shutil

from ..links.network import Cut, cut_both
from .base import Cost, Fault, one_of
from .rot import flip

REFUSED_WITHIN_S = 60
SETTLED_S = 4


class _WrongMetadata(Fault):
    hold = (0.0, 0.2)
    cost = Cost(data=True, master=True)

    def applies(self, world):
        if world.cluster.group:
            return "it is for a single master"
        return world.network.supports(Cut)

    def choose(self, world, rng):
        # All chunkservers have to be there, to say what they have seen.
        servers = world.free(world.cluster.servers)
        return [world.cluster.master] if len(servers) == len(world.cluster.servers) else []

    def inject(self, world, targets, rng):
        """With other metadata up and down again, the right ones back."""
        master, meta = world.cluster.master, self.meta(world)
        id = world.events.new_id()
        world.foreign_master = True
        master.kill()
        right = world.cluster.path("kept", "right")
        shutil.rmtree(right, ignore_errors=True)
        os.makedirs(os.path.dirname(right), exist_ok=True)
        shutil.copytree(meta, right)
        world.network.set(id, cut_both(master.name, self.cut_off(world)))
        try:
            details = self.try_other(world, master, meta, rng)
        finally:
            master.kill()
            shutil.rmtree(meta)
            shutil.copytree(right, meta)
            world.network.clear(id)
            master.start()
            world.foreign_master = False
        return details

    def heal(self, world, targets):
        if not world.cluster.master.running:
            world.cluster.master.start()

    def cut_off(self, world):
        cluster = world.cluster
        return [node.name for node in [*cluster.clients, cluster.final, *cluster.gateways, *cluster.mounts.nodes]]

    def try_other(self, world, master, meta, rng):
        raise NotImplementedError

    @staticmethod
    def meta(world):
        return os.path.join(world.cluster.data(world.cluster.master), "meta")


class OlderMetadata(_WrongMetadata):
    name = "older-metadata"
    text = "the master is started with an older copy of its metadata: it must stop with HISTORY_LOST"

    def prepare(self, world):
        world.cluster.master.stop()
        older = self._older(world)
        os.makedirs(os.path.dirname(older), exist_ok=True)
        shutil.copytree(self.meta(world), older)
        world.cluster.master.start()

    def try_other(self, world, master, meta, rng):
        shutil.rmtree(meta)
        shutil.copytree(self._older(world), meta)
        mark = world.log_size(master)
        master.start()

        def noticed():
            report = world.cluster.report() if master.running else None
            return world.logged(master, "HISTORY_LOST", mark) or bool(report and "HISTORY_LOST" in report["state"])

        refused = world.eventually(lambda: noticed() or not master.running, REFUSED_WITHIN_S)
        if not noticed():
            world.violation("history", f"a master with older metadata did not stop within {REFUSED_WITHIN_S} s"
                            if not refused else f"a master with older metadata ended: {' / '.join(master.last_words())}")
        # From now on this day is the older one.
        shutil.rmtree(self._older(world))
        shutil.copytree(world.cluster.path("kept", "right"), self._older(world))
        return {"refused": noticed()}

    @staticmethod
    def _older(world):
        return world.cluster.path("kept", "older")


class RotMetadata(_WrongMetadata):
    name = "rot-metadata"
    text = "bytes of the master's LevelDB files change: it may refuse or not notice, and must not crash"

    def cut_off(self, world):
        return [name for name in world.network.nodes if name != "master"]

    def try_other(self, world, master, meta, rng):
        files = [path for pattern in ("*.ldb", "*.log", "MANIFEST-*") for path in glob.glob(os.path.join(meta, pattern))
                 if os.path.getsize(path) > 64]
        path = rng.choice(sorted(files))
        offset = rng.randrange(os.path.getsize(path) - 8)
        flip(path, offset, rng)
        master.start()
        world.eventually(lambda: not master.running or world.cluster.report(seconds=2), SETTLED_S)
        code = master.exit_code
        if code is not None and code < 0:
            world.violation("runs", f"the master ended by signal {-code} over a rotten {os.path.basename(path)}: "
                                    f"{' / '.join(master.last_words())}")
        return {"file": os.path.basename(path), "offset": offset, "refused": code is not None}


class _WrongDirectory(Fault):
    cost = Cost(servers=1, data=True)

    def own_disks(self, world):
        """Those whose directory can be renamed."""
        return [node for node in world.free(world.cluster.chunkservers) if node is not world.cluster.small_disk]

    def choose(self, world, rng):
        return one_of(self.own_disks(world), rng)

    def may_end(self, node):
        return True


class ForeignDirectory(_WrongDirectory):
    name = "foreign-directory"
    text = "a chunkserver is started with the directory of another cluster: it must be refused"
    hold = (0.0, 0.5)

    def prepare(self, world):
        master, foreign = world.cluster.path("kept", "other-master"), self._foreign(world)
        os.makedirs(os.path.dirname(master), exist_ok=True)
        world.cluster.init_master(master)
        world.cluster.init_chunkserver(foreign, os.path.join(master, "cluster.secret"))

    def inject(self, world, targets, rng):
        node, own = targets[0], world.cluster.data(targets[0])
        node.kill()
        os.rename(own, own + ".own")
        shutil.copytree(self._foreign(world), own)
        mark = world.log_size(node)
        node.start()
        refusal = "PERMISSION_DENIED" if world.cluster.options.secure else "WRONG_CLUSTER"
        refused = world.eventually(lambda: world.logged(node, refusal, mark), REFUSED_WITHIN_S)
        if not refused:
            world.violation("cluster", f"{node.name} with another cluster's directory was not refused "
                                       f"within {REFUSED_WITHIN_S} s")
        return {"refused": refused}

    def heal(self, world, targets):
        node, own = targets[0], world.cluster.data(targets[0])
        node.kill()
        shutil.rmtree(own)
        os.rename(own + ".own", own)
        node.start()

    @staticmethod
    def _foreign(world):
        return world.cluster.path("kept", "foreign")


class SwappedDirectories(_WrongDirectory):
    name = "swapped-directories"
    text = "two chunkservers are started with each other's directory, later with their own again"
    hold = (0.5, 2.0)
    cost = Cost(servers=2, data=True)

    def choose(self, world, rng):
        nodes = self.own_disks(world)
        return rng.sample(nodes, 2) if len(nodes) >= 2 else []

    def inject(self, world, targets, rng):
        self._swap(world, targets)
        return {}

    def heal(self, world, targets):
        self._swap(world, targets)

    @staticmethod
    def _swap(world, targets):
        for node in targets:
            node.kill()
        one, two = (world.cluster.data(node) for node in targets)
        os.rename(one, one + ".swap")
        os.rename(two, one)
        os.rename(one + ".swap", two)
        for node in targets:
            node.start()


class EmptiedDirectory(_WrongDirectory):
    name = "emptied-directory"
    text = "a chunkserver comes back without any of its replicas"
    hold = (0.0, 0.5)

    def applies(self, world):
        return "" if world.repairs() else "this build does not replace lost replicas"

    def inject(self, world, targets, rng):
        node = targets[0]
        replicas = os.path.join(world.cluster.data(node), "replicas")
        node.kill()
        shutil.rmtree(replicas)
        os.mkdir(replicas)
        node.start()
        return {}

    def heal(self, world, targets):
        if not targets[0].running:
            targets[0].start()

    def healed(self, world):
        return world.at_goal()


FAULTS = [OlderMetadata, RotMetadata, ForeignDirectory, SwappedDirectories, EmptiedDirectory]
