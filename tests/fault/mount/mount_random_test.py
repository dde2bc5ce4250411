"""The same random calls on mounts and on a local file system, which is the oracle: same results and same tree.

PICKET_MOUNT_SEEDS=FIRST-LAST runs other seeds.
"""

import ctypes
import errno
import fcntl
import hashlib
import mmap
import os
import random
import signal
import stat
import tempfile
import threading
import time

from harness import KIB, MIB, eventually, freeze
from mount.mount_case import QUICK, MountTest, main
from own_mounts import LIBC

STEPS = 500
TURNS = 6
SLOTS = 4
PUNCH_HOLE_KEEP_SIZE = 3
PATHS = ["a", "b", "c", "d", "d/a", "d/b", "d/e", "d/e/a", "e", "e/a"]
NOISE = random.Random(0).randbytes(3 * MIB)


def digest(data):
    return len(data), hashlib.sha256(data).hexdigest()


def summary(status):
    """Without what file systems may choose freely."""
    directory = stat.S_ISDIR(status.st_mode)
    return oct(status.st_mode), None if directory else (status.st_size, status.st_nlink)


def tree(top):
    found = {}
    for directory, directories, files in os.walk(top):
        for path in (os.path.join(directory, name) for name in directories + files):
            facts = [summary(os.lstat(path))]
            if os.path.islink(path):
                facts.append(os.readlink(path))
            else:
                facts.append({name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith("user.")})
            if stat.S_ISREG(os.lstat(path).st_mode):
                with open(path, "rb") as file:
                    facts.append(digest(file.read()))
            found[os.path.relpath(path, top)] = facts
    return found


class Side:
    """One of the directories, with its open files. `more_flags` has further flags of open(2) for each slot."""

    def __init__(self, top, more_flags=(0,) * SLOTS):
        self.top = str(top)
        self.more_flags = more_flags
        self.files = [-1] * SLOTS

    def run(self, call, *args):
        args = [f"{self.top}/{arg}" if arg in PATHS else arg for arg in args]
        for _ in range(10):
            try:
                return (getattr(self, call, None) or getattr(os, call))(*args)
            except InterruptedError:
                continue  # as programs do
            except OSError as error:
                return errno.errorcode[error.errno]
        return "EINTR"

    def descriptors(self):
        return [file for file in self.files if file >= 0]

    def commit(self):
        """Ends the write sessions. The descriptors stay open."""
        for file in self.descriptors():
            os.close(os.dup(file))

    def contents(self):
        return [self.run("pread", slot, 0, 8 * MIB) for slot in range(SLOTS)]

    def open(self, slot, path, flags):
        self.close(slot)
        opened = os.open(path, flags | (0 if os.path.isdir(path) else self.more_flags[slot]), 0o666)
        if stat.S_ISDIR(os.fstat(opened).st_mode):
            os.close(opened)
        else:
            self.files[slot] = opened

    def close(self, slot):
        file, self.files[slot] = self.files[slot], -1
        if file >= 0:
            os.close(file)

    def pwrite(self, slot, offset, size, start):
        return os.pwrite(self.files[slot], NOISE[start:start + size], offset)

    def pread(self, slot, offset, size):
        return digest(os.pread(self.files[slot], size, offset))

    def mapped_write(self, slot, offset, size, start):
        file = self.files[slot]
        length = os.fstat(file).st_size
        if offset + size > length or fcntl.fcntl(file, fcntl.F_GETFL) & os.O_APPEND:
            return None
        with mmap.mmap(file, length) as mapping:
            mapping[offset:offset + size] = NOISE[start:start + size]
            return digest(mapping[:])

    def ftruncate(self, slot, length):
        os.ftruncate(self.files[slot], length)

    def punch(self, slot, offset, size):
        if LIBC.fallocate(self.files[slot], PUNCH_HOLE_KEEP_SIZE, ctypes.c_long(offset), ctypes.c_long(size)) != 0:
            raise OSError(ctypes.get_errno(), "fallocate")

    def fsync(self, slot):
        if self.files[slot] >= 0:
            os.fsync(self.files[slot])

    def fstat(self, slot):
        return summary(os.fstat(self.files[slot]))

    def lstat(self, path):
        return summary(os.lstat(path))

    def listdir(self, path):
        return sorted(os.listdir(path))

    def symlink(self, target, path):
        os.symlink(os.path.basename(target), path)


def random_call(chance):
    path, other, slot = chance.choice(PATHS), chance.choice(PATHS), chance.randrange(SLOTS)
    offset, size = (chance.randrange(1, chance.choice([100, 16 * KIB, 300 * KIB, 2 * MIB])) for _ in range(2))
    start = chance.randrange(MIB)
    flags = chance.choice([os.O_RDONLY, os.O_WRONLY, os.O_RDWR, os.O_RDWR])
    for flag, share in ((os.O_CREAT, 0.8), (os.O_EXCL, 0.1), (os.O_TRUNC, 0.15), (os.O_APPEND, 0.15)):
        flags |= flag if chance.random() < share else 0
    weights, calls = zip(
        (12, ("open", slot, path, flags)), (1, ("close", slot)), (14, ("pwrite", slot, offset, size, start)),
        (10, ("pread", slot, offset, size)), (4, ("mapped_write", slot, offset, size, start)),
        (3, ("ftruncate", slot, offset)), (1, ("truncate", path, offset)), (2, ("fsync", slot)), (3, ("fstat", slot)),
        (3, ("lstat", path)), (2, ("listdir", path)), (3, ("mkdir", path)), (2, ("rmdir", path)), (3, ("unlink", path)),
        (4, ("rename", path, other)), (3, ("link", path, other)), (1, ("symlink", path, other)),
        (1, ("readlink", path)), (1, ("chmod", path, 0o700 | chance.randrange(0o100))),
        (2, ("setxattr", path, f"user.{slot}", NOISE[start:start + size % 50], chance.randrange(3))),
        (1, ("removexattr", path, f"user.{slot}")), (4, ("punch", slot, offset, size)))
    return chance.choices(calls, weights)[0]


class Random(MountTest):
    settings = {**QUICK, "master_default_chunk_size": "1MiB"}

    def seeds(self):
        try:
            os.setxattr(self.scratch, "user.probe", b"")
        except OSError:
            self.skipTest("the file system has no ACLs")
        first, last = map(int, os.environ.get("PICKET_MOUNT_SEEDS", "1-2").split("-"))
        return range(first, last + 1)

    def test_against_a_local_file_system(self):
        seeds = self.seeds()
        mount, witness = self.mount(), self.mount()
        for seed in seeds:
            (mount / str(seed)).mkdir()
            sides = Side(tempfile.mkdtemp(dir=self.scratch)), Side(mount / str(seed))
            chance, calls = random.Random(seed), []
            for step in range(STEPS):
                calls.append(random_call(chance))
                expected, got = (side.run(*calls[-1]) for side in sides)
                self.assertEqual(got, expected, f"seed {seed}, step {step}; the last calls: {calls[-12:]}")
            for side in sides:
                for slot in range(SLOTS):
                    side.close(slot)
            for top in (mount, witness):
                self.assertEqual(tree(top / str(seed)), tree(sides[0].top), f"seed {seed}")
        mount.umount()

    def stall_with_signals(self, name):
        """Stops a server for three seconds, during which this thread gets a signal again and again."""
        pid, thread = self.cluster.pid(name), threading.get_ident()

        def stall():
            try:
                for _ in range(10):
                    time.sleep(0.3)
                    signal.pthread_kill(thread, signal.SIGHUP)
            finally:
                os.kill(pid, signal.SIGCONT)
        freeze(pid)
        staller = threading.Thread(target=stall)
        staller.start()
        return staller

    def hand_over(self, local, mounted):
        """The descriptors of the next mount catch up by themselves."""
        eventually(lambda: not self.cluster.ok("lease", "ls", "--json").json["leases"], "no file is being written")
        time.sleep(1.1)  # names and attributes are cached for a second
        eventually(lambda: mounted.contents() == local.contents(), "the open files show the other mount's writes")
        for file in mounted.descriptors():  # a mapping may be written only from pages that are known to be current
            if os.fstat(file).st_nlink > 0:
                fcntl.flock(file, fcntl.LOCK_SH)
                fcntl.flock(file, fcntl.LOCK_UN)

    def take_turn(self, chance, local, mounted, calls):
        for _ in range(STEPS // TURNS):
            call, *args = random_call(chance)
            writes = call in ("pwrite", "mapped_write", "ftruncate")
            if writes and local.files[args[0]] >= 0 and os.fstat(local.files[args[0]]).st_nlink == 0:
                continue  # only the mount that has removed a file can still write it
            if call in ("unlink", "rename"):
                mounted.commit()  # other mounts cannot keep a file that is removed while it is being written
            calls.append((call, *args))
            self.assertEqual(mounted.run(call, *args), local.run(call, *args), f"the last calls: {calls[-12:]}")
        mounted.commit()

    def test_two_mounts_that_keep_their_descriptors(self):
        """They take turns. Half of the descriptors are direct or synchronous, and servers stall."""
        seeds = self.seeds()
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, lambda *_: None))
        mounts = [self.mount("-o", "write_buffer=16M,read_buffer=16M,max_nodes=1000") for _ in range(2)]
        for seed in seeds:
            (mounts[0] / str(seed)).mkdir()
            top, chance, calls = tempfile.mkdtemp(dir=self.scratch), random.Random(seed), [f"seed {seed}"]
            pairs = [(Side(top), Side(mount / str(seed), (0, 0, os.O_DIRECT, os.O_DSYNC))) for mount in mounts]
            stalled_turn = chance.randrange(TURNS)
            for turn in range(TURNS):
                self.hand_over(*pairs[turn % 2])
                staller = turn == stalled_turn and self.stall_with_signals(chance.choice(["master", "chunkserver-1"]))
                try:
                    self.take_turn(chance, *pairs[turn % 2], calls)
                finally:
                    if staller:
                        staller.join()
            for pair in pairs:
                self.hand_over(*pair)
                for side in pair:
                    for slot in range(SLOTS):
                        side.close(slot)
            for mount in mounts:
                self.assertEqual(tree(mount / str(seed)), tree(top), f"seed {seed}")
        for mount in mounts:
            mount.umount()


if __name__ == "__main__":
    main()
