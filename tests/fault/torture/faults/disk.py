"""Disks that fail, fill up and are slow, by the preloaded library of fail points; and power that goes at a bad moment."""

import contextlib
import os
import time

from .base import Cost, Fault, one_of

CRASH_POINTS = 64  # the sweep ends a process at its 1st, 2nd, … change of the disk, then begins again


class _Rules(Fault):
    """Rules for one chunkserver's directory, for as long as the fault lasts."""

    hold = (0.5, 2.0)
    cost = Cost(servers=1, data=True)

    def applies(self, world):
        return "" if world.cluster.options.preload else "libpicket-failpoints.so is not there"

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.chunkservers), rng)

    def rules(self, glob, world, rng):
        raise NotImplementedError

    def inject(self, world, targets, rng):
        rules = self.rules(world.cluster.data(targets[0]) + "/*", world, rng)
        world.set_failpoints(targets[0], [*rules, f"seed {rng.getrandbits(30)}"])
        return {"rules": rules}

    def heal(self, world, targets):
        world.set_failpoints(targets[0], [])
        if not targets[0].running:
            targets[0].start()

    def healed(self, world):
        return not world.repairs() or world.at_goal()


class DiskEio(_Rules):
    name = "disk-eio"
    text = "some or all of a chunkserver's reads, writes or syncs fail with EIO"

    def rules(self, glob, world, rng):
        return [f"{rng.choice(('read', 'write', 'persist', 'any'))} {glob} eio p={rng.choice((0.02, 0.2, 1))}"]

    def may_end(self, node):
        return True


class FsyncFails(DiskEio):
    name = "fsync-fails"
    text = "the syncs of a chunkserver fail with EIO"

    def rules(self, glob, world, rng):
        return [f"fsync {glob} eio p={rng.choice((0.1, 1))}"]


class DeadDisk(DiskEio):
    name = "dead-disk"
    text = "every operation on a chunkserver's only disk fails, for longer than the status may take to say so"
    hold = (11.5, 12.5)

    def rules(self, glob, world, rng):
        return [f"any {glob} eio"]

    def inject(self, world, targets, rng):
        details = super().inject(world, targets, rng)
        world.dead_disks[targets[0].name] = time.monotonic()
        return details

    def heal(self, world, targets):
        del world.dead_disks[targets[0].name]
        super().heal(world, targets)


class DiskSlow(_Rules):
    name = "disk-slow"
    text = "each tenth to each operation of a chunkserver's disk takes 20 to 500 ms longer"
    cost = Cost(servers=1)

    def rules(self, glob, world, rng):
        return [f"any {glob} delay:{rng.choice((20, 100, 500))} p={rng.choice((0.1, 1))}"]

    def healed(self, world):
        return True


class SlowSyncs(DiskSlow):
    name = "slow-fsync"
    text = "each sync takes 20 to 100 ms longer, on the master and every chunkserver without another fault"
    hold = (1.0, 4.0)

    def choose(self, world, rng):
        return world.free([world.cluster.master, *world.cluster.chunkservers])

    def inject(self, world, targets, rng):
        delay_ms = rng.choice((20, 50, 100))
        for node in targets:
            world.set_failpoints(node, [f"fsync {world.cluster.data(node)}* delay:{delay_ms}"])
        return {"delay_ms": delay_ms}

    def heal(self, world, targets):
        for node in targets:
            super().heal(world, [node])


class DiskFull(_Rules):
    name = "disk-full"
    text = "a chunkserver's disk is full: a small file system of its own, or ENOSPC where mounting is not allowed"

    def applies(self, world):
        return "" if world.cluster.small_disk else super().applies(world)

    def choose(self, world, rng):
        if world.cluster.small_disk:
            return world.free([world.cluster.small_disk])
        return super().choose(world, rng)

    def rules(self, glob, world, rng):
        return [f"write {glob} enospc", f"fallocate {glob} enospc"]

    def inject(self, world, targets, rng):
        if targets[0] is not world.cluster.small_disk:
            return super().inject(world, targets, rng)
        disk = os.statvfs(world.cluster.path("disk"))
        size = disk.f_bavail * disk.f_frsize
        with contextlib.suppress(OSError), open(self._ballast(world), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, size)
        with contextlib.suppress(OSError), open(self._ballast(world) + ".rest", "wb", buffering=0) as file:
            while file.write(bytes(4096)) == 4096:
                pass
        return {"filled_bytes": size}

    def heal(self, world, targets):
        if targets[0] is not world.cluster.small_disk:
            super().heal(world, targets)
            return
        for path in (self._ballast(world), self._ballast(world) + ".rest"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)
        if not targets[0].running:
            targets[0].start()

    @staticmethod
    def _ballast(world):
        return world.cluster.path("disk", "ballast")


class TornWrite(_Rules):
    name = "torn-write"
    text = "a chunkserver dies with half of a write done, and is started again"
    hold = (0.3, 1.5)

    def rules(self, glob, world, rng):
        return [f"write {glob} torn after={rng.randrange(40)} count=1"]

    def may_end(self, node):
        return True


class CrashPoint(_Rules):
    name = "crash-point"
    text = "a server dies before its 1st, 2nd, … change of the disk after a start: each comes in turn"
    weight = 2
    hold = (0.3, 1.0)
    cost = Cost(servers=1)

    def choose(self, world, rng):
        return one_of(world.free(world.cluster.servers), rng)

    def inject(self, world, targets, rng):
        node = targets[0]
        place = f"{self.name} {node.role}"
        point = world.kept[place] = world.kept.get(place, 0) % CRASH_POINTS + 1
        node.kill()
        world.set_failpoints(node, [f"persist {world.cluster.data(node)}/* kill after={point - 1}"])
        node.start()
        return {"point": point}

    def healed(self, world):
        return True

    def may_end(self, node):
        return True


class MasterFsync(_Rules):
    name = "master-fsync-fails"
    text = "the syncs of the master's metadata fail; it is started again when the disk is well"
    cost = Cost(master=True)

    def choose(self, world, rng):
        return world.free([world.cluster.master])

    def rules(self, glob, world, rng):
        return [f"fsync {glob} eio"]

    def heal(self, world, targets):
        world.set_failpoints(targets[0], [])
        targets[0].kill()
        targets[0].start()

    def healed(self, world):
        return True

    def may_end(self, node):
        return True


FAULTS = [DiskFull, DiskEio, FsyncFails, DeadDisk, DiskSlow, SlowSyncs, TornWrite, CrashPoint, MasterFsync]
