"""Digests of the files that a step reads or makes."""

import fnmatch
import hashlib
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterable, Sequence


def digest_of(parts: Iterable[str]) -> str:
    return hashlib.sha256(os.fsencode("\0".join(parts))).hexdigest()[:16]


def select(names: Sequence[str], patterns: Iterable[str]) -> list[str]:
    """In order, a pattern adds names, and one that begins with ! removes them. A * also matches slashes."""
    chosen: set[str] = set()
    for pattern in patterns:
        matching = set(fnmatch.filter(names, pattern.removeprefix("!")))
        chosen = chosen - matching if pattern.startswith("!") else chosen | matching
    return sorted(chosen)


class Checkout:
    """The files that git does not ignore, as they are now. Committing them changes no digest."""

    def __init__(self, root: pathlib.Path) -> None:
        self._root = root
        names = self._git("ls-files", "-z", "--cached", "--others", "--exclude-standard")
        if names is None:
            sys.exit(f"git cannot list the files of {root}; these checks need a clone of the repository")
        self._files = {name: self._describe(root / name) for name in names.split("\0") if (root / name).is_file()}

    def _git(self, *arguments: str) -> str | None:
        done = subprocess.run(["git", "--no-optional-locks", *arguments], cwd=self._root, stdout=subprocess.PIPE)
        return os.fsdecode(done.stdout).rstrip("\n") if done.returncode == 0 else None

    def _describe(self, path: pathlib.Path) -> str:
        try:
            with path.open("rb") as file:
                content = hashlib.file_digest(file, "sha256").hexdigest()
        except FileNotFoundError:
            content = "just removed"
        return f"{path.relative_to(self._root)} {os.access(path, os.X_OK)} {content}"

    def digest_of_inputs(self, patterns: Iterable[str]) -> str:
        return digest_of(self._files[name] for name in select(list(self._files), patterns))

    def digest_of_outputs(self, globs: Iterable[str]) -> str:
        return digest_of(self._describe(path) for glob in globs for path in sorted(self._root.glob(glob)))

    def commit(self) -> str:
        """With a + if there are uncommitted changes."""
        head = self._git("rev-parse", "--quiet", "--verify", "--short=8", "HEAD") or "none"
        return head + ("+" if self._git("status", "--porcelain") else "")
