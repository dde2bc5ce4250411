"""Random trees and changes go through sync, put, cp and get, and through rsync and cp. The results must be equal.

PICKET_COPY_SEEDS=FIRST..LAST chooses the seeds; the default is 0..7, and 0..1 for sync -a. The generators leave out
only the cases in the tables of docs/operations/trees.md.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import pwd
import random
import re
import shutil
import stat
import unittest

from copy_fixture import IS_ROOT, ME, ORDINARY, CopyTest, Entry, contents, local_state
from harness import MIB, PICKET, main
from tree_state import Node, digests, hard_links, local_nodes, paths_below, stored_nodes, versions, write_sparse

FIRST_SEED, LAST_SEED = map(int, os.environ.get("PICKET_COPY_SEEDS", "0..7").split(".."))
ROUNDS = 3
NAMES = ("a", "b", "c d", "é", "-x", ".hidden", ".picket-get-notes", "[*]")
FILE_MODES = (0o600, 0o640, 0o604, 0o644, 0o666, 0o700, 0o755, 0o400, 0o444, 0o555, 0o4755, 0o2750)
DIRECTORY_MODES = (0o700, 0o750, 0o711, 0o755, 0o777, 0o500, 0o555)
PATTERNS = ("a", "b", "/a", "/b/", "a/", "*/", "*", "c*", "?", ".*", "-x", "é", "[ab]", "[!a-c]*", "\\[*", "+ a", "!",
            "a/b", "*/a", "/*/b", "a/*", "a/**", "**/b", "/a/**/b", "a**b", "b/***", "/a/***", "n*[0-4]", "[[:alpha:]]")

Place = pathlib.Path | str  # local, or in the store


class Differential(CopyTest):
    seeds = range(FIRST_SEED, LAST_SEED + 1)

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
        for seed in self.seeds:
            with self.subTest(seed=seed):
                self.run_seed(seed, user)

    @unittest.skipUnless(IS_ROOT, "needs root")
    def test_as_root(self) -> None:
        self.run_seeds(ME)

    def test_as_an_ordinary_user(self) -> None:
        self.run_seeds(ORDINARY)


def with_deleted_devices_as_links(statistics: str) -> str:
    return re.sub(r"(Number of deleted files.*?)(?:link: (\d+), )?dev: (\d+)",
                  lambda found: f"{found[1]}link: {int(found[2] or 0) + int(found[3])}", statistics)


class Archive(Differential):
    """sync -a against rsync -aHS: into the store, within it, and out again."""

    seeds = Differential.seeds if "PICKET_COPY_SEEDS" in os.environ else range(2)
    mirror = True

    def set_attributes(self, path: pathlib.Path) -> None:
        owner, group = self.user.pw_uid, self.user.pw_gid
        if owner == 0:
            owner, group = self.random.choice((0, ORDINARY.pw_uid)), self.random.choice((0, ORDINARY.pw_gid))
        os.chown(path, owner, group, follow_symlinks=False)
        if not path.is_symlink():
            # Before rsync deletes a name, it makes the file writable, also under its other names.
            writable = stat.S_IWUSR * (self.user.pw_uid != 0 and path.stat().st_ino in self.linked)
            path.chmod(self.random_mode(path.is_dir()) | writable)
        os.utime(path, ns=(0, self.random.randrange(10**18)), follow_symlinks=False)

    def create(self, path: pathlib.Path, depth: int) -> None:
        kinds = {"directory": 8 * (depth < 3), "file": 8, "sparse": 1, "symlink": 4, "hard link": 5, "special": 2}
        kind = self.random.choices(list(kinds), list(kinds.values()))[0] if depth else "directory"
        others = [each for each in paths_below(self.local / "source") if not stat.S_ISDIR(each.lstat().st_mode)]
        if kind == "hard link" and others:
            os.link(self.random.choice(others), path, follow_symlinks=False)
            self.linked.add(path.lstat().st_ino)
            if self.user.pw_uid != 0 and not path.is_symlink():
                path.chmod(path.stat().st_mode | stat.S_IWUSR)
            return
        if kind == "directory":
            path.mkdir()
            for name in self.random.sample(NAMES, self.random.randrange(5) if depth else 7):
                self.create(path / name, depth + 1)
        elif kind == "symlink":
            path.symlink_to(self.random.choice((*NAMES, ".", "..", "a\nb", self.outside, self.outside / "a")))
        elif kind == "sparse":
            length = self.random.randrange(1, 5 * MIB)
            write_sparse(path, length, {self.random.randrange(length): self.random.randbytes(5000)
                                        for _ in range(self.random.randrange(3))})
        elif kind == "special":
            os.mknod(path, self.random.choice(self.special_kinds), os.makedev(1, self.random.choice((3, 5))))
        else:
            path.write_bytes(self.random.randbytes(self.random.choices((0, 9, 900, MIB + 1), (3, 20, 8, 1))[0]))
        self.set_attributes(path)

    def change(self, top: pathlib.Path) -> None:
        path = self.random.choice(paths_below(top) or [top / "a"])
        path.parent.chmod(0o700)
        fresh = path.with_name(f"n{self.random.randrange(10**9)}")
        action = self.random.choice(("attributes", "rewrite", "add", "rename", "delete", "replace", "replace"))
        if action == "add" or not os.path.lexists(path):
            self.create(fresh, 2)
        elif action == "rename":
            path.rename(fresh)
        elif action in ("attributes", "rewrite"):
            status = path.lstat()
            rewrite = action == "rewrite" and stat.S_ISREG(status.st_mode)
            if rewrite:
                path.chmod(0o600)
                path.write_bytes(self.random.randbytes(status.st_size % 1000 + 1))
            # rsync would also change the names that the copy has and the source no longer has.
            if rewrite or status.st_ino not in self.linked:
                self.set_attributes(path)
        else:
            self.assertEqual(self.execute("sh", "-c", 'find "$0" -type d -exec chmod 700 {} \\; && rm -r "$0"', path),
                             (0, ""))
            if action == "replace":
                self.create(path, 1)
        self.set_attributes(path.parent)

    def nodes(self, place: Place) -> dict[str, Node]:
        if isinstance(place, str):
            return stored_nodes(self.cluster.ok("ls", "-R", "--json", self.remote).json["entries"], place)
        return local_nodes(place)

    def mirror_once(self, flags: list[str], source: Place, target: Place, oracle_source: pathlib.Path,
                    expected: pathlib.Path, selected: set[str], same_start: bool = True) -> None:
        places = [f"picket:{place}" if isinstance(place, str) else place for place in (source, target)]
        command = [PICKET, "sync", "-a", "--stats", *flags, *places]
        oracle_code, oracle_output = self.execute("rsync", "-aHS", "--stats", *flags, f"{oracle_source}/", expected)
        killed = self.random.random() < 0.3
        if killed:
            call = "read */source/*" if isinstance(target, str) else "persist */got/*"
            self.execute(*command, rule=f"{call} kill after={self.random.randrange(8)}")
        code, output = self.execute(*command)
        what = f"{command}: {output}\nrsync: {oracle_output}"
        self.assertEqual(code == 0, oracle_code == 0, what)
        if code != 0:  # A directory is in the way, and the two stop at different points.
            self.assertIn("CONFLICT: it is a directory", output)
            self.assertNotEqual(flags, ["--delete"], what)
            return self.mirror_once(["--delete"], source, target, oracle_source, expected, selected, same_start=False)

        got, wanted = self.nodes(target), self.nodes(expected)
        self.assertEqual(got.keys(), wanted.keys(), what)
        for name, node in wanted.items():
            # rsync leaves an obsolete directory that it cannot empty with a new time and mode.
            if name in selected or node.kind != "directory":
                self.assertEqual(got[name], node, f"{name}: {what}")
            self.assertLessEqual(got[name].stored_bytes, node.stored_bytes + 2 * MIB * isinstance(target, str), name)
        self.assertEqual(*(hard_links({name: tree[name] for name in selected}) for tree in (got, wanted)), what)
        if not isinstance(target, str):
            self.assertEqual(digests(target), digests(expected), what)
        if same_start and not killed:
            if self.oracle_miscounts_devices:
                output = with_deleted_devices_as_links(output)
            compared = r"(?m)^(?:Number of files|Number of deleted files|Total file size):.*"
            self.assertEqual(re.findall(compared, output), re.findall(compared, oracle_output), what)

        self.assertEqual(json.loads(self.picket("sync", "-a", "--json", *flags, *places)),
                         {"dry_run": False, "created": [], "copied": [], "deleted": []}, "the second run")
        self.assertEqual(versions(self.nodes(target)), versions(got), f"the second run of {command}")

    def run_seed(self, seed: int, user: pwd.struct_passwd) -> None:
        self.begin(f"{user.pw_name}-{seed}", user)
        self.random = random.Random(f"archive {seed} {user.pw_uid == 0}")
        self.linked: set[int] = set()
        self.special_kinds = [stat.S_IFIFO, stat.S_IFSOCK]
        self.oracle_miscounts_devices = False
        with contextlib.suppress(PermissionError):
            if user.pw_uid == 0:
                (self.local / "probe").mkdir()
                os.mknod(self.local / "probe/device", stat.S_IFCHR, os.makedev(1, 3))
                self.special_kinds.append(stat.S_IFCHR)
                # rsync 3.2.7 counts a deleted device as a link.
                counts = self.execute("sh", "-c", "mkdir empty && rsync -a --delete --stats empty/ probe")[1]
                self.oracle_miscounts_devices = "deleted files: 1 (link: 1)" in counts
        self.outside = self.local / "outside"
        self.assertEqual(self.execute("sh", "-c", "mkdir outside && echo kept >outside/a"), (0, ""))
        outside = versions(local_nodes(self.outside))
        source = self.local / "source"
        places: list[Place] = [source, f"{self.remote}/0", f"{self.remote}/1", self.local / "got"]
        expected = [source, *(self.local / f"expected{i}" for i in range(1, len(places)))]
        self.create(source, 0)
        for _ in range(ROUNDS):
            rules = [f"--{self.random.choice(('exclude', 'exclude', 'include'))}={pattern}"
                     for pattern in self.random.sample(PATTERNS, self.random.choice((0, 0, 1, 2, 4)))]
            listed = self.execute("rsync", "-an8", "--out-format=%n", *rules, f"{source}/", "none")[1].splitlines()
            selected = {name.rstrip("/") for name in listed if not name.startswith("created directory")}
            flags = ["--delete"] * (self.random.random() < 0.7) + rules
            for i in range(1, len(places)):
                self.mirror_once(flags, places[i - 1], places[i], expected[i - 1], expected[i], selected)
            for _ in range(12):
                self.change(source)
        self.assertEqual(versions(local_nodes(self.outside)), outside)


if __name__ == "__main__":
    main()
