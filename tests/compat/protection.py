"""The snapshot schedule and the mirror that a release begins, and that must go on after an upgrade."""

from typing import Any

from local_cluster import MASTER, eventually, expect
from secure_group import SUPERUSER
from sites import Sites

SCHEDULE_SECONDS = 3600
FILES = ("changed", "kept", "removed", "renamed")


def _mirror(sites: Sites) -> Any:
    return sites.offsite.json("mirror", f"--source-credentials={sites.directory / SUPERUSER}",
                              f"picket://{sites.addresses[MASTER]}/mirrored", "/copy")


def _snapshots(sites: Sites) -> set[str]:
    return {snapshot["name"] for snapshot in sites.json("snapshot", "ls", "/scheduled")["snapshots"]}


def begin(sites: Sites) -> dict[str, Any]:
    """Returns the record for the other functions."""
    sites.run("mkdir", "/scheduled", "/mirrored")
    sites.run("put", "-", "/scheduled/file", stdin=b"scheduled")
    sites.run("snapshot", "schedule", f"--every={SCHEDULE_SECONDS}s", "--keep=1", "/scheduled")
    scheduled, = eventually(lambda: _snapshots(sites), "the schedule has taken a snapshot")
    sites.run("snapshot", "create", "/scheduled", "manual")
    for name in FILES:
        sites.run("put", "--replication=1", "-", f"/mirrored/{name}", stdin=name.encode())
    mirrored = _mirror(sites)["snapshot"]
    sites.run("mv", "/mirrored/renamed", "/mirrored/moved")  # left for the next round
    return {"scheduled": scheduled, "mirrored": mirrored}


def check_schedule(sites: Sites, record: dict[str, Any]) -> None:
    """Once its interval has passed, the schedule must replace its own snapshot and no other."""
    eventually(lambda: record["scheduled"] not in _snapshots(sites), "the schedule has removed its old snapshot")
    names = _snapshots(sites)
    expect((len(names), "manual" in names), (2, True), f"the snapshots {names}")
    for name in names:
        expect(sites.run("cat", f"/scheduled/.snapshot/{name}/file"), b"scheduled", f"the file in snapshot {name}")


def continue_mirror(sites: Sites, record: dict[str, Any]) -> None:
    """The round must build on the release's last one, so it copies only what has changed."""
    def inodes(*names: str) -> list[int]:
        return [sites.offsite.json("ls", f"/copy/{name}")["entries"][0]["inode"] for name in names]

    def files(snapshot: str) -> dict[str, bytes]:
        paths = sites.offsite.run("ls", "-C", f"/copy/.snapshot/{snapshot}").decode().split()
        return {path.rpartition("/")[2]: sites.offsite.run("cat", path) for path in paths}

    before = inodes("kept", "renamed")
    sites.run("appendToFile", "-", "/mirrored/changed", stdin=b" again")
    sites.run("rm", "/mirrored/removed")
    expect(files(_mirror(sites)["snapshot"]), {"changed": b"changed again", "kept": b"kept", "moved": b"renamed"},
           "the mirror's new snapshot")
    expect(inodes("kept", "moved"), before, "the inodes of the files that needed no copy")
    expect(files(record["mirrored"]), {name: name.encode() for name in FILES}, "the mirror's old snapshot")
