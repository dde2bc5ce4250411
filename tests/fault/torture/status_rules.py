"""Where the output of `picket cluster status` disagrees with the disks. Pure, and independent of the master's code."""

from __future__ import annotations

import itertools
from typing import Any, NamedTuple

LEVELS = ("servers", "hosts", "racks")
CHUNK_CHECKS = {"chunks_readable", "replication", "last_replica", "repair", "open_chunks", "placement"}
SERVER_CHECKS = {"chunkservers", "disks"}
WRITE_CHECKS = {"any_chunkserver", "write_replicas", "space_left"}
# No backup is taken, clocks stay wrong after a jump, damage is remembered, and the machine's disk may be nearly full.
EXCUSED_CHECKS = {"first_backup", "clocks", "damaged_disks", "space", "metadata_space"}
SERVERS_FOR_A_WRITE = 2
FALSE_HEALTHY = "false-healthy"
FALSE_ALARM = "false-alarm"

Status = dict[str, Any]
Sites = dict[str, tuple[str, str, str]]  # of each server: its name, host and rack


class Chunk(NamedTuple):
    id: str
    replication: int
    whole: set[str]  # the servers with a replica
    fragments: list[set[str]]  # the same for each fragment; empty unless the chunk is coded
    data_fragments: int = 0


class Finding(NamedTuple):
    invariant: str
    subject: str  # the same as long as the disagreement lasts
    text: str


def is_readable(chunk: Chunk, lost: set[str]) -> bool:
    return bool(chunk.whole - lost) or 0 < chunk.data_fragments <= sum(bool(one - lost) for one in chunk.fragments)


def survived_losses(chunk: Chunk, sites: Sites, level: int) -> int:
    """Any so many servers, hosts or racks may be lost. It tries every loss."""
    holders = chunk.whole.union(*chunk.fragments)
    units = {sites[name][level] for name in holders}
    for count in range(1, len(units) + 1):
        for lost in itertools.combinations(units, count):
            if not is_readable(chunk, {name for name in holders if sites[name][level] in lost}):
                return count - 1
    return 0


def lacks_redundancy(chunk: Chunk, sites: Sites) -> bool:
    """It survives fewer losses than docs/operations/status.md promises."""
    spare = len(chunk.fragments) - chunk.data_fragments if chunk.fragments else chunk.replication - 1
    hosts, racks = (len({site[level] for site in sites.values()}) for level in (1, 2))
    promised = (spare, min(spare, hosts - 1), min(spare, 1, racks - 1))
    return (not is_readable(chunk, set()) or not all(chunk.fragments)
            or any(survived_losses(chunk, sites, level) < losses for level, losses in enumerate(promised)))


def failing(status: Status) -> dict[str, str]:
    """The findings of each failed check that affects the verdict."""
    return {check["name"]: "; ".join(check["findings"]) for check in status["checks"]
            if check["failures"] and check["severity"] != "info"}


def warns(status: Status, checks: set[str]) -> bool:
    return status["verdict"] != "healthy" and bool(checks & failing(status).keys())


def describe(chunk: Chunk) -> str:
    fragments = f" and fragments on {[sorted(one) for one in chunk.fragments]}" if chunk.fragments else ""
    return f"chunk {chunk.id} has replicas on {sorted(chunk.whole)}{fragments}"


def claimed_losses(status: Status, level: int) -> int | None:
    return status["margin"][LEVELS[level]]["losses"] if status["margin"] else None


def judge_chunks(status: Status, chunks: list[Chunk], sites: Sites) -> list[Finding]:
    """`chunks` have every holder that the master may count."""
    found = []
    for chunk in chunks if status["margin"] else []:
        if not warns(status, CHUNK_CHECKS) and lacks_redundancy(chunk, sites):
            found.append(Finding(FALSE_HEALTHY, chunk.id, f"no check of the chunks fails, although {describe(chunk)}"))
        for level, name in enumerate(LEVELS):
            claimed = claimed_losses(status, level)
            if claimed and claimed > survived_losses(chunk, sites, level):
                found.append(Finding(FALSE_HEALTHY, f"{name} {chunk.id}",
                                     f"the margin is {claimed} {name}, although {describe(chunk)}"))
    return found


def judge_servers(status: Status, servers: int, well: set[str], dead_disks: set[str]) -> list[Finding]:
    """The master must know by now that these servers are `well`, and that those have `dead_disks`."""
    found = []
    if dead_disks and not warns(status, SERVER_CHECKS):
        found.append(Finding(FALSE_HEALTHY, "servers", f"no check names the dead disks of {sorted(dead_disks)}"))
    if servers - len(dead_disks) < SERVERS_FOR_A_WRITE and not warns(status, WRITE_CHECKS):
        found.append(Finding(FALSE_HEALTHY, "writes", "no check says that too few servers can take a write"))
    for name, text in failing(status).items():
        needed = SERVERS_FOR_A_WRITE if name in WRITE_CHECKS else servers
        if name in WRITE_CHECKS | SERVER_CHECKS and len(well) >= needed:
            found.append(Finding(FALSE_ALARM, name, f"the check {name} fails ({text}), but {sorted(well)} are well"))
    return found


def judge_calm_cluster(status: Status, chunks: list[Chunk], sites: Sites) -> list[Finding]:
    """For a cluster without faults and clients, whose margin must be exactly that of `chunks`."""
    found = judge_chunks(status, chunks, sites)
    causes = CHUNK_CHECKS if any(lacks_redundancy(chunk, sites) for chunk in chunks) else set()
    for name, text in failing(status).items():
        if name not in EXCUSED_CHECKS | causes:
            found.append(Finding(FALSE_ALARM, name, f"the check {name} fails ({text}), although nothing is wrong"))
    for level, name in enumerate(LEVELS if chunks else ()):
        claimed, least = claimed_losses(status, level), min(survived_losses(chunk, sites, level) for chunk in chunks)
        if claimed is None or claimed < least:
            found.append(Finding(FALSE_ALARM, name,
                                 f"the margin is {claimed} {name}, although every chunk survives the loss of {least}"))
    return found
