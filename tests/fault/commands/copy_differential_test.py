"""Random trees and changes go through sync, put, cp and get, and through rsync and cp. The results must be equal.

PICKET_COPY_SEEDS=FIRST..LAST chooses the seeds; the default is 0..7. The generator leaves out only the cases in the
table of docs/operations/trees.md.
"""

import dataclasses
import os
import pathlib
import pwd
import random
import shutil
import stat
import unittest

from copy_fixture import IS_ROOT, ME, ORDINARY, CopyTest, Entry, contents, local_state
from harness import MIB, PICKET, main

FIRST_SEED, LAST_SEED = map(int, os.environ.get("PICKET_COPY_SEEDS", "0..7").split(".."))
ROUNDS = 3
NAMES = ("a", "b", "c d", "é", "-x", ".hidden", ".picket-get-notes", "[*]")
FILE_MODES = (0o600, 0o640, 0o604, 0o644, 0o666, 0o700, 0o755, 0o400, 0o444, 0o555, 0o4755, 0o2750)
DIRECTORY_MODES = (0o700, 0o750, 0o711, 0o755, 0o777, 0o500, 0o555)

Place = pathlib.Path | str  # local, or in the store


class Differential(CopyTest):
    def random_mode(self, directory: bool) -> int:
        mode = self.random.choice(DIRECTORY_MODES if directory else FILE_MODES)
        return mode if self.mirror else mode | stat.S_IWUSR

    def stamp(self, path: pathlib.Path) -> None:
        self.give(path)
        if self.user.pw_uid == 0:
            os.chown(path, self.random.choice((0, ORDINARY.pw_uid)), self.random.choice((0, ORDINARY.pw_gid)))
        path.chmod(self.random_mode(path.is_dir()))

    def create(self, path: pathlib.Path, depth: int) -> None:
        if depth == 0 or (depth < 3 and self.random.random() < 0.4):
            path.mkdir()
            for name in self.random.sample(NAMES, self.random.randrange(4) if depth else 6):
                self.create(path / name, depth + 1)
        else:
            path.write_bytes(self.random.randbytes(self.random.choices((0, 9, 900, MIB + 1), (3, 20, 8, 1))[0]))
        os.utime(path, ns=(0, self.random.randrange(10**18)))
        self.stamp(path)

    def change(self, top: pathlib.Path) -> None:
        path = self.random.choice(sorted(top.rglob("*")) or [top / "a"])
        parent_mode = path.parent.stat().st_mode
        path.parent.chmod(0o700)
        fresh = path.with_name(f"n{self.random.randrange(10**9)}")
        action = self.random.choice(("attributes", "touch", "rewrite", "rewrite", "add", "rename", "delete", "replace"))
        if action == "add" or not path.exists():
            self.create(fresh, 2)
        elif action == "attributes":
            self.stamp(path)
        elif action == "rename":
            path.rename(fresh)
        elif action in ("touch", "rewrite"):
            if action == "rewrite" and path.is_file():
                path.chmod(0o600)
                path.write_bytes(self.random.randbytes(path.stat().st_size + self.random.randrange(2)))
                self.stamp(path)
            os.utime(path, ns=(0, self.random.randrange(10**18)))
        else:
            if path.is_dir():
                for below in (path, *path.rglob("*")):
                    below.chmod(0o700)
                shutil.rmtree(path)
            else:
                path.unlink()
            if action == "replace" and (self.delete or not self.mirror):
                self.create(path, 1)
        path.parent.chmod(parent_mode)
        os.utime(path.parent, ns=(0, self.random.randrange(10**18)))

    def state(self, place: Place) -> dict[str, Entry]:
        state = self.stored_state(place) if isinstance(place, str) else local_state(place)
        return {name: entry if self.preserve or (self.mirror and not entry.directory)
                else dataclasses.replace(entry, mtime_ns=0) for name, entry in state.items()}

    def change_destination(self, target: Place, expected: pathlib.Path) -> None:
        path = self.random.choice(sorted(expected.rglob("*")))
        name, mode = path.relative_to(expected), self.random_mode(path.is_dir()) & 0o777
        path.chmod(mode)
        if isinstance(target, str):
            self.cluster.ok("--no-glob", "chmod", f"{mode:o}", f"{target}/{name}")
        else:
            (target / name).chmod(mode)

    def stop_halfway(self, command: list[object], target: Place, expected: pathlib.Path) -> None:
        """Nothing is lost or partly written, and nobody has a right that neither the old nor the new tree gives."""
        before, final = self.state(target), self.state(expected)
        old = {} if isinstance(target, str) else contents(target)
        call = "read */source/*" if isinstance(target, str) else "write */.picket-get-*"
        after = self.random.randrange(4)
        killed = False
        if (self.preserve or not self.mirror) and self.random.random() < 0.5:
            killed = self.execute(PICKET, *command, rule=f"{call} kill after={after}")[0] < 0
        else:
            self.interrupt(*command, call=call, after=after)
        now = self.state(target)
        # SIGINT may come so late that everything is copied, and deleting has begun.
        self.assertLessEqual(before.keys() if killed else before.keys() & final.keys(), now.keys())
        for name, entry in now.items():
            known = [tree[name] for tree in (before, final) if name in tree]
            self.assertTrue(known or killed, f"{name} was left behind")
            allowed = 0o700
            for other in known:
                allowed |= other.mode & 0o007 | (other.mode & 0o4000 if other.owner == entry.owner else 0)
                allowed |= other.mode & 0o2070 if other.group == entry.group else (other.mode & 0o007) << 3
            self.assertFalse(known and entry.mode & ~allowed, f"{name}: {entry} is wider than {known}")
        if not isinstance(target, str):
            new = contents(expected)
            for name, content in contents(target).items():
                self.assertTrue(name not in old | new or content in (old.get(name), new.get(name)), name)

    def copy(self, source: Place, target: Place, oracle_source: pathlib.Path, expected: pathlib.Path) -> None:
        if expected.exists() and any(expected.iterdir()):
            self.change_destination(target, expected)
        flags = ["-p"] * self.preserve
        command: list[object]
        if self.mirror:
            common = ["--delete"] * self.delete + ["--checksum"] * (self.random.random() < 0.3)
            oracle = ["rsync", "-a" if self.preserve else "-rtO", *common, f"{oracle_source}/", expected]
            command = ["sync", *flags, *common, *(f"picket:{p}" if isinstance(p, str) else p for p in (source, target))]
        else:
            oracle = ["cp", "-rf", *flags, oracle_source, expected.parent]
            verb = "get" if not isinstance(target, str) else "cp" if isinstance(source, str) else "put"
            command = [verb, "-rf", *flags, source, os.path.dirname(target)]
        oracle_code, oracle_output = self.execute(*oracle)
        if command[0] != "cp" and self.random.random() < 0.5:
            self.stop_halfway(command, target, expected)
        code, output = self.execute(PICKET, *command)
        self.assertEqual(code == 0, oracle_code == 0, f"{command}: {output}\n{oracle}: {oracle_output}")
        got, wanted = self.state(target), self.state(expected)
        self.assertEqual({name: (got.get(name), wanted.get(name)) for name in got | wanted
                          if got.get(name) != wanted.get(name)}, {}, f"{command}: {output}")
        if not isinstance(target, str):
            self.assertTrue(contents(target) == contents(expected), command)

    def run_seed(self, seed: int, user: pwd.struct_passwd) -> None:
        self.begin(f"{user.pw_name}-{seed}", user)
        self.random = random.Random(f"{seed} {user.pw_uid == 0}")
        self.preserve, self.mirror = seed % 2 == 1, seed % 8 < 6
        self.delete = seed % 8 < 4
        self.umask = self.random.choice((0o022, 0o002, 0o027, 0o077))
        source = self.local / "source"
        stored = [f"{self.remote}/{i}" for i in range(1 if self.mirror else 2)]
        places: list[Place] = [source, *(f"{each}/source" for each in stored), self.local / "got/source"]
        expected = [source, *(self.local / f"expected{i}/source" for i in range(1, len(places)))]
        self.picket("mkdir", *stored)
        self.assertEqual(self.execute("mkdir", "got", *(each.parent for each in expected[1:])), (0, ""))
        self.create(source, 0)
        if not self.preserve:  # rsync can fail in a read-only top directory
            source.chmod(source.stat().st_mode | stat.S_IWUSR)
        for _ in range(ROUNDS):
            for i in range(1, len(places)):
                self.copy(places[i - 1], places[i], expected[i - 1], expected[i])
            for _ in range(10):
                self.change(source)

    def run_seeds(self, user: pwd.struct_passwd) -> None:
        self.maxDiff = None
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            with self.subTest(seed=seed):
                self.run_seed(seed, user)

    @unittest.skipUnless(IS_ROOT, "needs root")
    def test_as_root(self) -> None:
        self.run_seeds(ME)

    def test_as_an_ordinary_user(self) -> None:
        self.run_seeds(ORDINARY)


if __name__ == "__main__":
    main()
