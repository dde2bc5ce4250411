"""The rows of bench/disks. Each yields its figures once for every round."""

import contextlib
import dataclasses
import itertools
import math
import os
import pathlib
import secrets
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import lone_etcd
import trees
from events import START_SECONDS_MAX, wait_until
from peer_stores import MooseFs
from programs import BUILD, RUN_SECONDS_MAX
from s3_load import Client
from slow import link
from slow.disk import Disk, evict
from slow.servers import PORTS, Servers, run

KIB = 1 << 10


@dataclasses.dataclass(frozen=True)
class Plan:
    directory: pathlib.Path
    rounds: int
    scale: int


@dataclasses.dataclass(frozen=True)
class Figure:
    name: str
    value: float
    detail: str = ""
    least: float = 0
    most: float = math.inf


def _ratio(name: str, above: float, below: float, unit: str, least: float = 0, most: float = math.inf) -> Figure:
    return Figure(name, above / below, f"{above:.4g} / {below:.4g} {unit}", least, most)


def _alternating(number: int) -> tuple[int, int]:
    """The order of two contestants in that round."""
    return (1, 0) if number % 2 else (0, 1)


def _active_epoch(servers: Servers) -> int:
    servers.picket("stat", "/")  # waits for an active master
    return max(int(master["epoch"] or 0) for master in servers.ask("admin", "masters")["masters"])


def _list_cold(plan: Plan, filled: pathlib.Path, paths: list[str], read_ms: int) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        etcd = servers.enter_context(lone_etcd.etcd(servers.directory, next(PORTS), next(PORTS)))
        first = shutil.copytree(filled, servers.directory / "first")
        run(servers.master_program, "group", "create", "--dir", first, "--etcd", etcd)
        shutil.copytree(first, servers.directory / "second")
        disks = {name: Disk(servers.directory, name) for name in ("first", "second")}
        for name, disk in disks.items():
            servers.add_master(name, f"--etcd={etcd}", disk=disk)
        epoch = _active_epoch(servers)
        time.sleep(3)  # a new master counts its chunks

        def p99_ms() -> float:
            return servers.load("stat", "bob", path="/cached", files=1, operations=2000)["p99_us"] / 1000
        idle = statistics.median(p99_ms() for _ in range(5))
        for name, disk in disks.items():
            evict(servers.directory / name)
            disk.slow_down(read_ms=read_ms)
        busy = []
        with servers.job("list", paths):
            time.sleep(0.5)
            end = time.monotonic() + 6 * plan.scale
            while (begun := time.monotonic()) < end:
                reads = sum(map(Disk.reads, disks.values()))
                p99 = p99_ms()
                disk_s = (sum(map(Disk.reads, disks.values())) - reads) * read_ms / 1000
                if disk_s > (time.monotonic() - begun) / 4:
                    busy.append(p99)
        if not busy:
            raise RuntimeError("the listings did not keep the disk busy")
        yield Figure(f"Takeovers with 8 cold listers, {read_ms} ms a read", _active_epoch(servers) - epoch, most=0)
        yield _ratio(f"p99 of a cached stat beside them / idle, {read_ms} ms", statistics.median(busy), idle, "ms",
                     most=3)


def cold_listers(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        servers.add_master("master")
        servers.picket("mkdir", "-p", "/cached/f0")
        paths = [f"/cold{number}" for number in range(8)]
        servers.picket("mkdir", *paths)
        servers.stop("master")
        run(BUILD / "bench/picket-fill", servers.directory / "master", 40_000 * plan.scale, "--hashed",
            *(f"--path={path}" for path in paths))
        for read_ms in (1, 8) * plan.rounds:
            yield from _list_cold(plan, servers.directory / "master", paths, read_ms)


def _upload_seconds(client: Client, count: int, size: int, connections: int) -> float:
    """Into a new bucket. Like the AWS clients, it repeats a request after 503 SlowDown."""
    bucket, body = f"/{secrets.token_hex(8)}", os.urandom(size)
    client.request("PUT", bucket)
    requests = iter([client.sign("PUT", f"{bucket}/{number}") for number in range(count)])
    begun = time.monotonic()

    def upload(_: int) -> None:
        with contextlib.closing(client.connect()) as connection:
            for target, headers in requests:
                while True:
                    connection.request("PUT", target, body, headers)
                    response = connection.getresponse()
                    text = response.read()
                    if response.status == 200:
                        break
                    if b"SlowDown" not in text or time.monotonic() > begun + RUN_SECONDS_MAX:
                        raise RuntimeError(f"PUT {target}: {response.status} {text[:300]!r}")
                    time.sleep(0.1)
    with ThreadPoolExecutor(connections) as pool:
        list(pool.map(upload, range(connections)))
    return time.monotonic() - begun


def many_connections(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        disks = [Disk(servers.directory, str(number)) for number in range(3)]
        servers.start(*disks)
        client, count = servers.add_gateway(), 1000 * plan.scale
        for disk in disks:
            disk.slow_down(sync_ms=40)
        for _ in range(plan.rounds):
            few, many = (count / _upload_seconds(client, count, 100 * KIB, n) for n in (16, 500))
            yield _ratio("Uploads over 500 connections / over 16, 40 ms a sync", many, few, "per s", least=0.9)
        yield Figure("Uploads that were written twice", servers.log("gateway").count("not put whole"), most=0)


def listing_job(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        servers.start(None)
        servers.load("mkdir-many", path="/input", operations=4000)

        def stat_ms(workers: int) -> float:
            with servers.job("list", ["/input"] * workers):
                time.sleep(2)
                measured = servers.load("stat", "bob", path="/input", files=4000, operations=2000 * plan.scale)
            return 1000 * measured["seconds"] / measured["operations"]
        for _ in range(plan.rounds):
            yield _ratio("A stat beside 32 listing workers / beside one", stat_ms(32), stat_ms(1), "ms", most=2)


def reading_job(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        disk, files = Disk(servers.directory, "disk"), 4000 * plan.scale
        servers.start(disk)
        for user in ("ann", "bob"):
            servers.load("write-whole-many", user, path=f"/{user}", operations=files, replication=1)

        def read_ms() -> float:
            evict(servers.directory / "chunkserver0")
            measured = servers.load("read-small", "bob", path="/bob", files=files, operations=30 * plan.scale)
            return measured["p50_us"] / 1000
        disk.slow_down(read_ms=8)
        for _ in range(plan.rounds):
            idle = read_ms()
            if idle < 8:
                raise RuntimeError("the reads did not come from the disk")
            with servers.job("read-small", ["/ann"], files=files, clients=64):
                time.sleep(2)
                yield _ratio("A read on a saturated disk / idle, 8 ms a read", read_ms(), idle, "ms", most=8)
            time.sleep(1)  # for the reads that the job has left behind


def syncs(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        disk = Disk(servers.directory, "disk")
        servers.start(disk)
        sources = [trees.make_tree(servers.directory / str(kib), 300 * plan.scale, kib * KIB) for kib in (100, 64)]
        files = 100 * plan.scale
        large = [trees.make_tree(servers.directory / str(kib), files, kib * KIB) for kib in (1100, 1000, 4095)]

        def count(source: pathlib.Path) -> int:
            disk.slow_down(sync_ms=10)
            servers.picket("put", source, f"/{secrets.token_hex(8)}")
            return disk.syncs()
        for _ in range(plan.rounds):
            larger, smaller = map(count, sources)
            yield _ratio("Syncs for files of 100 KiB / of 64 KiB", larger, smaller, "syncs", most=3)
            larger, smaller, largest = map(count, large)
            yield _ratio("Syncs for files of 1,100 KiB / of 1,000 KiB", larger, smaller, "syncs", most=3)
            yield _ratio("Syncs for files of 4,095 KiB / the files", largest, files, "", most=2)


def _start_minio(servers: Servers, disk: Disk) -> Client:
    port, secret = next(PORTS), secrets.token_hex(20)
    servers.spawn("minio", "env", "MINIO_UPDATE=off", "MINIO_BROWSER=off", f"HOME={servers.directory}",
                  "MINIO_ROOT_USER=bench", f"MINIO_ROOT_PASSWORD={secret}", "minio", "server",
                  f"--address={servers.host}:{port}", servers.directory / "minio", disk=disk)
    client = Client(servers.await_port("minio", port), "bench", secret, RUN_SECONDS_MAX)
    wait_until(lambda: client.request("GET", "/", expected=(200, 503)).status == 200, "MinIO answers",
               START_SECONDS_MAX)
    return client


def minio(plan: Plan) -> Iterator[Figure]:
    with Servers(plan.directory) as servers:
        theirs, ours = Disk(servers.directory, "theirs"), Disk(servers.directory, "ours")
        servers.start(ours, master_disk=ours)
        clients = _start_minio(servers, theirs), servers.add_gateway()
        for disk, client in zip((theirs, ours), clients):
            _upload_seconds(client, 32, 1024 * KIB, 16)
            disk.slow_down(sync_ms=8)
        for number in range(plan.rounds):
            for connections, (kib, count) in itertools.product((16, 64), ((100, 400), (1024, 200))):
                took = {i: _upload_seconds(clients[i], count * plan.scale, kib * KIB, connections)
                        for i in _alternating(number)}
                yield _ratio(f"MinIO's time / ours, PUTs of {kib} KiB on {connections} connections, 8 ms a sync",
                             took[0], took[1], "s", least=3)


class DistantMooseFs(MooseFs):
    master_host, listen_host = link.FAR, "*"

    def __init__(self, servers: Servers) -> None:
        super().__init__(servers.directory / "moosefs")
        self.servers = servers

    def spawn(self, name: str, *command: object) -> None:
        self.servers.spawn(f"moosefs-{name}", *command)


def untar(plan: Plan) -> Iterator[Figure]:
    with link.distant(0.001) as round_trip_s, Servers(plan.directory, host=link.FAR) as servers:
        yield Figure("Measured round trip between machines, ms", round_trip_s * 1000)
        archive, ours = servers.directory / "tree.tar", servers.directory / "mounted"
        run("tar", "-cf", archive, "-C", trees.make_tree(servers.directory / "tree", 300 * plan.scale).parent, "tree")
        moosefs = DistantMooseFs(servers)
        for point in ours, moosefs.mount_point:
            servers.callback(subprocess.call, ["umount", "--lazy", "--quiet", point])
        moosefs.start()
        servers.start(None, None, None)
        ours.mkdir()
        servers.spawn("mount", BUILD / "client/cli/picket", "--master", servers.masters[0], "mount", "--foreground",
                      ours)
        wait_until(ours.is_mount, "Picket is mounted", START_SECONDS_MAX)

        def seconds(into: pathlib.Path) -> float:
            into.mkdir()
            run("sync", "--file-system", servers.directory)
            begun = time.monotonic()
            run("tar", "-xf", archive, "-C", into)
            return time.monotonic() - begun
        for number in range(plan.rounds):
            took = {i: seconds((moosefs.path(3), ours)[i] / str(number)) for i in _alternating(number)}
            yield _ratio("MooseFS's time / ours for untar", took[0], took[1], "s", least=0.9)


ROWS = {"cold": cold_listers, "connections": many_connections, "listing": listing_job, "reading": reading_job,
        "syncs": syncs, "minio": minio, "untar": untar}
PROGRAMS = {"cold": ("etcd",), "minio": ("minio",), "untar": ("mfsmaster", "mfschunkserver", "mfsmount")}
