"""Compares `picket cluster status` with the servers' disks, during the faults and after them (status_rules.py).

`picket fsck` says which chunks should exist. Their holders come from the slots on the disks, so rot that nothing has
read yet is exempt. The master's word on a server is accepted only while that server, or a master, is disturbed.
"""

from __future__ import annotations

import contextlib
import struct
import threading
import time
from collections.abc import Callable
from typing import Any

from . import replicas, status_rules
from .cluster import RACKS
from .status_rules import Chunk, Finding
from .world import World

PERIOD_SECONDS = 4
LOOKS_TO_FAIL = 3
ASK_SECONDS = 10
# Detection times. Each begins again when a master is disturbed.
REPORT_SECONDS = 10  # for a change on the disk of a working server
DEAD_DISK_SECONDS = 30
ALARM_END_SECONDS = 75  # a server that has refused a replica counts as full for dead_after, which is at most 60 s
SLOT_BYTES = 4096
SLOT = struct.Struct("<8s4xIQ80xQ")  # magic, state, sequence number, version (docs/formats/chunkserver.md)
CORRUPT = 5  # a tombstone has the next number


class Disk:
    """One server's directory, for the time of one look."""

    def __init__(self, world: World, node: Any) -> None:
        self._world = world
        self._node = node
        self._logged: set[tuple[int, int]] | None = None

    def holds(self, chunk: str, version: int) -> bool:
        with contextlib.suppress(OSError, struct.error, ValueError):
            with open(replicas.meta_file(self._world.cluster, self._node, chunk), "rb") as file:
                slots = [SLOT.unpack_from(file.read(SLOT_BYTES)) for _ in range(2)]
            _, state, found = max((rest[1], rest[0], rest[2]) for magic, *rest in slots if magic == b"PCKTSLT1")
            if state < CORRUPT and found >= version:
                return True
        if self._logged is None:
            records = replicas.records(self._world.cluster.data(self._node))
            self._logged = {(number, found) for number, found, _, _, data in records if data}
        return (int(chunk, 16), version) in self._logged


class StatusWatch:
    def __init__(self, world: World) -> None:
        self._world = world
        cluster = world.cluster
        self._sites = {node.name: (node.name, node.address.rpartition(":")[0], f"r{number % RACKS}")
                       for number, node in enumerate(cluster.chunkservers)}
        self._started = time.monotonic()
        self._disturbed: dict[str, float] = {}  # when each node was last
        self._seen: dict[tuple[str, str], int] = {}  # how many looks in a row have shown each disagreement
        self._reported: set[str] = set()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.looks = 0
        world.events.listeners.append(self._on_event)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()

    def judge_calm_cluster(self, stopping: Callable[[], bool]) -> None:
        """After the faults and the clients have ended: waits until the status agrees with the disks."""
        self.stop()
        deadline = time.monotonic() + ALARM_END_SECONDS
        while not stopping():
            found = [Finding(status_rules.FALSE_ALARM, "", "the master does not answer")]
            if look := self._look(reporting=set(self._sites), gone=set()):
                found = status_rules.judge_calm_cluster(*look, self._sites)
            if not found or time.monotonic() > deadline:
                for finding in found:
                    self._report(finding)
                return
            time.sleep(1)

    def _on_event(self, event: dict[str, Any]) -> None:
        if event["kind"] in ("fault", "heal", "node"):
            for name in event["targets"]:
                self._disturbed[name] = time.monotonic()

    def _calm_seconds(self, nodes: list[Any]) -> float:
        """For how long these nodes, the masters and etcd have been undisturbed."""
        nodes = [*nodes, *self._world.cluster.masters, *self._world.cluster.etcd]
        if any(node.name in self._world.busy or not node.expected for node in nodes):
            return 0
        return time.monotonic() - max(self._disturbed.get(node.name, self._started) for node in nodes)

    def _calm_servers(self, seconds: float) -> set[str]:
        return {node.name for node in self._world.cluster.chunkservers if self._calm_seconds([node]) >= seconds}

    def _run(self) -> None:
        while not self._stop.wait(PERIOD_SECONDS):
            found = self._judge() if self._calm_seconds([]) > 0 else []
            self._seen = {finding[:2]: self._seen.get(finding[:2], 0) + 1 for finding in found}
            for finding in found:
                if self._seen[finding[:2]] >= LOOKS_TO_FAIL:
                    self._report(finding)

    def _judge(self) -> list[Finding]:
        gone = {name for name, since in self._world.dead_disks.copy().items()
                if min(time.monotonic() - since, self._calm_seconds([])) >= DEAD_DISK_SECONDS}
        well = self._calm_servers(ALARM_END_SECONDS)
        look = self._look(self._calm_servers(REPORT_SECONDS), gone)
        if look is None:
            return []
        status, chunks = look
        return [*status_rules.judge_chunks(status, chunks, self._sites),
                *status_rules.judge_servers(status, len(self._sites), well, gone)]

    def _look(self, reporting: set[str], gone: set[str]) -> tuple[status_rules.Status, list[Chunk]] | None:
        """The status and the sealed chunks, or None if the master does not answer."""
        cluster = self._world.cluster
        listing = cluster.ask("fsck", "--chunks", "/", seconds=ASK_SECONDS)
        status = cluster.ask("cluster", "status", seconds=ASK_SECONDS)
        if not listing or not status or "files" not in listing or "margin" not in status:
            return None
        self.looks += 1
        disks = {node.name: Disk(self._world, node) for node in cluster.chunkservers if node.name in reporting}
        # A disturbed server may hold anything, for all that the master can know.
        unsure = {node.address: node.name for node in cluster.chunkservers if node.name not in reporting | gone}

        def holders(chunk: dict[str, Any], id: str, index: int | None) -> set[str]:
            version = chunk["version"] if index is None else 0
            listed = {replica["address"] for replica in chunk["replicas"] if replica.get("fragment_index") == index}
            return ({name for name, disk in disks.items() if disk.holds(id, version)}
                    | {name for address, name in unsure.items() if address in listed})

        chunks = []
        for file in listing["files"]:
            for chunk in file["chunks"]:
                if not chunk["sealed"] or not chunk["length"]:
                    continue
                coding = chunk.get("coding", {"data": 0, "fragments": []})
                fragments = [holders(chunk, fragment["id"], fragment["index"]) for fragment in coding["fragments"]]
                chunks.append(Chunk(chunk["id"], file["replication"], holders(chunk, chunk["id"], None), fragments,
                                    coding["data"]))
        return status, chunks

    def _report(self, finding: Finding) -> None:
        """One violation of each kind is enough: a wrong margin is wrong for most chunks."""
        if finding.invariant not in self._reported:
            self._reported.add(finding.invariant)
            self._world.violation(finding.invariant, finding.text)
