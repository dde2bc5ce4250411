"""The releases whose data must open. Run as a program, it prints the commit of the last release."""

import dataclasses
import pathlib
import tomllib

# The release whose programs must keep working, and from which a cluster is upgraded while it runs.
LAST_VERSION, LAST_COMMIT = "0.6.0", "5dc86116"


@dataclasses.dataclass(frozen=True)
class Release:
    version: str
    commit: str
    master_format: int
    added: tuple[str, ...] = ()  # the features that decide what is recorded and tested

    def has(self, feature: str) -> bool:
        first, = (index for index, release in enumerate(RELEASES) if feature in release.added)
        return RELEASES.index(self) >= first

    def raised_format(self, master_directory: pathlib.Path) -> int | None:
        """The format of an upgraded master's directory, unless it is still the release's."""
        found = int(tomllib.loads((master_directory / "picket.toml").read_text())["format"])
        return found if found != self.master_format else None

    def __str__(self) -> str:
        return self.commit


RELEASES = (
    Release("0.1.0", "ff9bc61", 3),
    Release("0.2.0", "3cc0c08", 4, ("groups", "packed replicas", "reflinks")),
    Release("0.3.0", "2b339c78", 6, ("acls", "links", "coding", "mounts", "machines")),
    Release("0.4.0", "dc8070d2", 7, ("fenced changes", "holes", "sites")),
    Release("0.5.0", "0f9bdb2e", 8, ("guards", "bucket settings", "named schedules", "mirror roles", "hidden files")),
    Release("0.6.0", "5dc86116", 9, ("volumes", "safe clock", "dormant settings")),
)
BY_VERSION = {release.version: release for release in RELEASES}

if __name__ == "__main__":
    print(LAST_COMMIT)
