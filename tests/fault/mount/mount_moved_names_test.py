"""After another mount has moved a name, each call has the same result and effect as on a local file system."""

import errno
import itertools
import os
import pathlib
import shutil
import stat
import subprocess
import tempfile
from collections.abc import Callable

from mount.mount_case import QUICK, MountTest, main

Action = Callable[[pathlib.Path], object]
SOME_TIME = 1000


def make_file(path: pathlib.Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho {text}\n")
    path.chmod(0o755)


def move(name: str, successor: str = "") -> Action:
    def act(top: pathlib.Path) -> None:
        (top / name).rename(top / "moved")
        if successor:
            make_file(top / successor, "new")
    return act


def in_descriptor(flags: int) -> Action:
    def act(top: pathlib.Path) -> None:
        descriptor = os.open(top / "a/b", flags)
        try:
            os.unlink("f", dir_fd=descriptor)
        finally:
            os.close(descriptor)
    return act


def plain(top: pathlib.Path) -> None:
    make_file(top / "a/b/f", "old")


def with_hard_link(top: pathlib.Path) -> None:
    plain(top)
    os.link(top / "a/b/f", top / "second")


def with_symlink(top: pathlib.Path) -> None:
    make_file(top / "first/b/f", "old")
    (top / "a").symlink_to("first")


def switch_symlink(top: pathlib.Path) -> None:
    make_file(top / "second/b/f", "new")
    (top / "next").symlink_to("second")
    (top / "next").rename(top / "a")


MOVES: dict[str, tuple[Action, Action]] = {
    "parent renamed": (plain, move("a/b")),
    "ancestor swapped": (plain, move("a", "a/b/f")),
    "directory becomes a file": (plain, move("a/b", "a/b")),
    "file becomes a directory": (plain, move("a/b/f", "a/b/f/g")),
    "hard link replaced": (with_hard_link, move("a/b/f", "a/b/f")),
    "symbolic link replaced": (with_symlink, switch_symlink),
}
CALLS: dict[str, Action] = {
    "read": lambda top: (top / "a/b/f").read_text(),
    "read below": lambda top: (top / "a/b/f/g").read_text(),
    "read by ..": lambda top: (top / "a/b/../b/f").read_text(),
    "overwrite": lambda top: (top / "a/b/f").write_text("written"),
    "create": lambda top: (top / "a/b/made").write_text("written"),
    "create in its place": lambda top: (top / "a/b").write_text("written"),
    "opendir": lambda top: os.listdir(top / "a/b"),
    "chdir": lambda top: subprocess.check_output(["touch", "made"], cwd=top / "a/b"),
    "O_PATH": in_descriptor(os.O_PATH),
    "O_RDONLY": in_descriptor(os.O_RDONLY),
    "O_DIRECTORY": in_descriptor(os.O_DIRECTORY | os.O_NONBLOCK),
    "mkdir": lambda top: (top / "a/b").mkdir(),
    "rmdir": lambda top: (top / "a/b").rmdir(),
    "unlink": lambda top: (top / "a/b/f").unlink(),
    "rename": lambda top: os.rename(top / "a/b/f", top / "a/made"),
    "link": lambda top: os.link(top / "a/b/f", top / "a/made"),
    "symlink": lambda top: (top / "a/b/made").symlink_to("f"),
    "readlink": lambda top: os.readlink(top / "a"),
    "chmod": lambda top: (top / "a/b").chmod(0o700),
    "chown": lambda top: os.chown(top / "a/b/f", 1, 1),
    "utimes": lambda top: os.utime(top / "a/b/f", (SOME_TIME, SOME_TIME)),
    "truncate": lambda top: os.truncate(top / "a/b/f", 2),
    "exec": lambda top: subprocess.check_output([top / "a/b/f"]),
}


def describe(path: pathlib.Path) -> object:
    status = path.lstat()
    content: object = None
    if stat.S_ISDIR(status.st_mode):
        content = {child.name: describe(child) for child in path.iterdir()}
    elif stat.S_ISREG(status.st_mode):
        content = path.read_text()
    return oct(status.st_mode), status.st_uid, status.st_mtime == SOME_TIME, content


def play(here: pathlib.Path, there: pathlib.Path, how: str, call: str) -> object:
    prepare, change = MOVES[how]
    prepare(there)
    for _ in range(2):
        os.listdir(here / "a/b")
        (here / "a/b/f").read_text()
    change(there)
    try:
        outcome = CALLS[call](here)
    except OSError as error:
        outcome = errno.errorcode[error.errno]
    return outcome, describe(there)


class MovedNames(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def compare_with_local(self, moves: list[str], *options: str) -> None:
        here, there = self.mount(*options), self.mount("-o", "cache_timeout=0s")
        local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for how, call in itertools.product(moves, CALLS):
            with self.subTest(name := f"{how}, {call}"):
                self.assertEqual(play(here / name, there / name, how, call),
                                 play(local / name, local / name, how, call))

    def test_every_call_after_every_move(self) -> None:
        self.compare_with_local(list(MOVES))

    def test_with_a_kernel_that_checks_permissions(self) -> None:
        self.compare_with_local(["parent renamed", "ancestor swapped"], "-o", "allow_other")

    def test_a_creation_among_other_new_files(self) -> None:
        def outcome(here: pathlib.Path, there: pathlib.Path, change: Action, path: str, mode: str) -> object:
            plain(here)
            change(there)
            try:
                with open(here / path, mode) as file:
                    return file.write("written"), file.tell()
            except OSError as error:
                return errno.errorcode[error.errno]

        def link_to_namesake(top: pathlib.Path) -> None:
            (top / "a/new").mkdir()
            (top / "a/b/new").symlink_to("../new/target")

        cases: list[tuple[Action, str]] = [
            (move("a"), "a/b/new"), (move("a", "a/b/f"), "a/b/new"), (move("a", "a/b/new"), "a/b/new"),
            (move("a/b/f", "a/b/new"), "a/b/new"), (move("a/b/f", "a/b/new/f"), "a/b/new"),
            (move("a/b/f", "a/b/new/f"), "a/b/new/new"), (link_to_namesake, "a/b/new")]
        here, there = self.mount(), self.mount("-o", "cache_timeout=0s")
        local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for (number, (change, path)), mode in itertools.product(enumerate(cases), "ax"):
            with self.subTest(name := f"{number}{mode}"):
                self.assertEqual(outcome(here / name, there / name, change, path, mode),
                                 outcome(local / name, local / name, change, path, mode))
                self.assertEqual(describe(there / name), describe(local / name))

    def test_what_was_published_or_trashed_is_out_of_reach(self) -> None:
        mount = self.mount()
        for words in ("mv", f"{self.root}/a", f"{self.root}/published"), ("rm", "-r", f"{self.root}/a"):
            plain(mount.path)
            self.cluster.ok(*words)
            with self.fails_with("ENOENT"):
                os.setxattr(mount / "a/b/f", "user.mark", b"x")
            shutil.rmtree(mount / "a", ignore_errors=True)
        self.assertEqual(os.listxattr(mount / "published/b/f"), [])

    def test_an_unlink_after_a_listing_acts_on_what_has_the_name_now(self) -> None:
        here, there = self.mount(), self.mount()
        for name in "replaced", "gone", "directory":
            make_file(there / name, "old")
        program = self.program(here.path)
        program("os.listdir(d := os.open('.', os.O_DIRECTORY))")
        for name, successor, error in (("replaced", "replaced", None), ("gone", "", "ENOENT"),
                                       ("directory", "directory/f", "EISDIR")):
            move(name, successor)(there.path)
            self.assertEqual(program.errno(f"os.unlink('{name}', dir_fd=d)"), error)
            self.assertIn("old", (there / "moved").read_text())
        self.assertEqual(sorted(os.listdir(there.path)), ["directory", "moved"])

    def test_a_working_directory_and_descriptors_follow_the_rename(self) -> None:
        here, there = self.mount(), self.mount()
        plain(here.path)
        program = self.program(here / "a")
        program("(b := os.open('b', os.O_DIRECTORY)), (f := os.open('b/f', os.O_RDONLY))")
        move("a", "a/b/f")(there.path)
        for name in "before", "after":
            program(f"os.mkdir('{name}'), os.mkdir('{name}', dir_fd=b), os.fchmod(f, 0o600), os.fchmod(b, 0o700)")
            self.assertIn("old", program("open('b/f').read()"))
            self.assertIn("new", program(f"open('{here / 'a/b/f'}').read()"))
        self.assertEqual(sorted(os.listdir(there / "moved/b")), ["after", "before", "f"])
        self.assertEqual(os.listdir(there / "a"), ["b"])


if __name__ == "__main__":
    main()
