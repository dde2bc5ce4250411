"""What the test borrows from this machine: cgroups below the caller's. Its kernel settings must stay as they are."""

import contextlib
import os
import pathlib
import re
import time
from collections.abc import Iterator

CGROUPS = pathlib.Path("/sys/fs/cgroup")
SETTINGS = ("/proc/sys", "/sys/module", "/sys/kernel/mm")
COUNTERS = re.compile(r"/proc/sys/kernel/(ns_last_pid|hung_task_warnings)|/proc/sys/vm/stat_refresh"
                      r"|/sys/kernel/mm/damon/.*/regions/.*")


def settings() -> dict[str, bytes]:
    """Every setting of the kernel that can be read and written."""
    found = {}
    for top in SETTINGS:
        for directory, _, names in os.walk(top):
            for path in (pathlib.Path(directory, name) for name in names):
                with contextlib.suppress(OSError):
                    if path.lstat().st_mode & 0o600 == 0o600 and not COUNTERS.fullmatch(str(path)):
                        found[str(path)] = path.read_bytes()
    return found


def changed_settings(before: dict[str, bytes]) -> list[str]:
    return [f"{path} was {before[path]!r}, and is {value!r}" for path, value in settings().items()
            if before.get(path, value) != value]


def obstacle() -> str:
    if os.geteuid() != 0:
        return "needs root"
    return "" if (CGROUPS / "freezer").is_dir() else "needs cgroup v1"


@contextlib.contextmanager
def frozen(freezer: pathlib.Path) -> Iterator[None]:
    """Stops all processes in and below that cgroup."""
    (freezer / "freezer.state").write_text("FROZEN")
    try:
        yield
    finally:
        (freezer / "freezer.state").write_text("THAWED")


class Cgroup:
    """A cgroup of one name in each hierarchy of version 1, by the hierarchy's controllers."""

    def __init__(self, directories: dict[str, pathlib.Path]) -> None:
        self.directories = directories

    @classmethod
    def own(cls) -> "Cgroup":
        lines = (line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
        return cls({names: CGROUPS / names.removeprefix("name=") / path[1:] for _, names, path in lines if names})

    def child(self, name: str) -> "Cgroup":
        return Cgroup({names: directory / name for names, directory in self.directories.items()})

    def of(self, controller: str) -> pathlib.Path:
        return next(directory for names, directory in self.directories.items() if controller in names.split(","))

    def create(self) -> None:
        for directory in self.directories.values():
            directory.mkdir()
        for name in ("cpuset.cpus", "cpuset.mems"):
            (self.of("cpuset") / name).write_text((self.of("cpuset").parent / name).read_text())

    def remove(self) -> None:
        """With all below it. Their processes must have been killed, which takes effect once they are thawed."""
        for state in self.of("freezer").rglob("freezer.state"):
            state.write_text("THAWED")
        for _ in range(120):
            for top in self.directories.values():
                for directory, _, _ in os.walk(top, topdown=False):
                    with contextlib.suppress(OSError):
                        os.rmdir(directory)
            if not any(top.exists() for top in self.directories.values()):
                return
            time.sleep(0.5)
        raise OSError(f"processes remain in the cgroup {self.of('freezer')}")
