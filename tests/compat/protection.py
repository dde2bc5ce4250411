"""The snapshot schedules and the mirrors that a release begins, and that must go on after an upgrade."""

from typing import Any

from guards import expect_fenced
from local_cluster import MASTER, eventually, expect
from secure_group import SUPERUSER
from sites import Sites

SCHEDULE_SECONDS = 3600
DORMANT = "/dormant"
FILES = ("changed", "kept", "removed", "renamed")


def _mirror_command(sites: Sites, source: str, destination: str) -> tuple[str, ...]:
    return ("mirror", f"--source-credentials={sites.directory / SUPERUSER}",
            f"picket://{sites.addresses[MASTER]}{source}", destination)


def _mirror(sites: Sites) -> Any:
    return sites.offsite.json(*_mirror_command(sites, "/mirrored", "/copy"))


def _snapshots(sites: Sites, directory: str = "/scheduled") -> set[str]:
    return {snapshot["name"] for snapshot in sites.json("snapshot", "ls", directory)["snapshots"]}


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


def begin_named_schedules(sites: Sites) -> list[str]:
    """Returns the first snapshots of the daily and the hourly schedule."""
    sites.run("mkdir", "/named")
    for name, seconds in (("daily", 24 * SCHEDULE_SECONDS), ("hourly", SCHEDULE_SECONDS)):
        sites.run("snapshot", "schedule", f"--name={name}", f"--every={seconds}s", "--keep=1", "/named")
    eventually(lambda: len(_snapshots(sites, "/named")) == 2, "each schedule has taken a snapshot")
    return sorted(_snapshots(sites, "/named"))


def check_named_schedules(sites: Sites, first: list[str]) -> None:
    """Only the hourly one is due."""
    daily, hourly = first
    eventually(lambda: hourly not in _snapshots(sites, "/named"), "the hourly schedule has removed its old snapshot")
    kept, new = sorted(_snapshots(sites, "/named"))
    expect((kept, new.startswith("auto-hourly-")), (daily, True), f"the snapshots {kept} and {new}")


def hasten_schedules(sites: Sites, scheduled: str, hourly: str) -> None:
    """For snapshots that the safe clock has stamped. The outage does not count for them, so no schedule is due."""
    for directory, old, name in (("/scheduled", scheduled, ()), ("/named", hourly, ("--name=hourly",))):
        expect(old in _snapshots(sites, directory), True, f"whether {directory} still has the snapshot {old}")
        command = ("snapshot", "schedule", *name, "--keep=1", "--prune")
        sites.run(*command, "--every=5s", directory)
        eventually(lambda: old not in _snapshots(sites, directory), f"the schedule has replaced {old}")
        sites.run(*command, f"--every={SCHEDULE_SECONDS}s", directory)


def mirror_settings(sites: Sites) -> None:
    sites.run("mkdir", "-p", f"{DORMANT}/out")
    sites.run("guard", "set", f"--lock={DORMANT}.lock", f"{DORMANT}/out")
    sites.run("quota", "set", "--names=9", DORMANT)
    sites.offsite.run(*_mirror_command(sites, DORMANT, DORMANT))


def check_dormant_settings(sites: Sites) -> None:
    """The copy has only the mirror's guard, until a promotion puts the source's guard and quota in force."""
    def in_force() -> tuple[list[str], list[int]]:
        return ([guard["path"] for guard in sites.offsite.json("guard", "ls", DORMANT)["guards"]],
                [quota["max_names"] for quota in sites.offsite.json("quota", "ls", DORMANT)["quotas"]])
    expect(in_force(), ([DORMANT], []), "the settings of the copy")
    sites.offsite.run("mirror", "promote", DORMANT)
    expect(in_force(), ([f"{DORMANT}/out"], [9]), "the settings of the promoted copy")


def promote_mirror(sites: Sites) -> None:
    sites.run("mkdir", "/lost")
    sites.run("put", "--replication=1", "-", "/lost/file", stdin=b"mirrored")
    sites.offsite.run(*_mirror_command(sites, "/lost", "/promoted"))
    sites.offsite.run("mirror", "promote", "/promoted")
    sites.offsite.run("appendToFile", "-", "/promoted/file", stdin=b" and changed")


def check_mirror_roles(sites: Sites) -> None:
    """The ordinary destination stays read-only. The promoted one keeps its mirror out until it is demoted."""
    offsite, mirror = sites.offsite, (*_mirror_command(sites, "/lost", "/promoted"), "--overwrite")
    ends = offsite.json("mirror", "status")["mirrors"]
    expect({end["path"]: end["state"] for end in ends if end["path"] != DORMANT},
           {"/copy": "ok", "/promoted": "promoted"}, "the states of the mirrors")
    expect_fenced(offsite, "touch", "/copy/foreign")
    expect_fenced(offsite, *mirror)
    offsite.run("appendToFile", "-", "/promoted/file", stdin=b" twice")
    expect(offsite.run("cat", "/promoted/file"), b"mirrored and changed twice", "the promoted copy")
    offsite.run("mirror", "demote", "/promoted")
    offsite.run(*mirror)
    expect(offsite.run("cat", "/promoted/file"), b"mirrored", "the demoted copy")
