"""What is measured. Rates and limits are multiples of one link. Servers are s0, s1, ... and clients c0, c1, ..."""

import dataclasses
from typing import Literal

KIB = 1 << 10
MIB = 1 << 20
REPLICATION = 3
TRUNK = 10  # between the servers' switch and the clients'

Action = Literal["put", "cat", "get", "append", "repair"]
Route = tuple[str, ...]  # the hosts that a stream passes through


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    title: str
    action: Action
    path: str  # "{}" stands for the client's name
    clients: int
    mib: int  # for each client
    limit: float
    target: float  # a share of the limit
    routes: list[Route]  # of the TCP baseline
    paper: float | None = None  # the share in section 6.1 of the GFS paper
    every_round: bool = False  # the target applies to the worst round instead of the median
    record_bytes: int = 0
    file_bytes: int = 0  # the input is a directory of files of this size
    links: dict[str, float] = dataclasses.field(default_factory=dict)  # hosts with another rate
    # So much is being converted to RS(6,3) meanwhile. The share is then of the clients' rate without a conversion.
    converting_mib: int = 0

    def size(self, scale: float) -> int:
        unit = self.record_bytes or self.file_bytes or KIB
        return max(1, round(self.mib * MIB * scale / unit)) * unit

    @property
    def even(self) -> bool:
        """No single server is slow, so there is no reason to drop a replica."""
        return sum(host.startswith("s") for host in self.links) != 1


@dataclasses.dataclass(frozen=True)
class Scene:
    """Rows that run one after the other on one cluster."""
    name: str
    servers: int
    rows: list[Row]
    half_full: int = 0  # servers
    master_flags: tuple[str, ...] = ()


def _pipelines(clients: int, servers: int, first: int = 0) -> list[Route]:
    return [(f"c{i}", *(f"s{first + (REPLICATION * i + hop) % servers}" for hop in range(REPLICATION)))
            for i in range(clients)]


def _downloads(clients: int, servers: int, first: int = 0) -> list[Route]:
    return [(f"s{first + i % servers}", f"c{i % clients}") for i in range(max(clients, servers))]


SCENES = [
    Scene("gfs", 16, [
        Row("write_1", "1 client writes", "put", "/one", clients=1, mib=192,
            limit=1, target=0.85, paper=0.50, routes=_pipelines(1, 16)),
        Row("read_1", "1 client reads", "cat", "/one", clients=1, mib=192,
            limit=1, target=0.85, paper=0.80, routes=_downloads(1, 1)),
        Row("write_16", "16 clients write", "put", "/{}", clients=16, mib=192,
            limit=16 / REPLICATION, target=0.70, paper=0.52, routes=_pipelines(16, 16), every_round=True),
        Row("read_16", "16 clients read", "cat", "/{}", clients=16, mib=192,
            limit=TRUNK, target=0.80, paper=0.75, routes=_downloads(16, 16)),
    ]),
    Scene("append", 4, [
        Row("append_1", "1 client appends 256 KiB records", "append", "/one", clients=1, mib=64,
            limit=1, target=0.75, paper=0.48, routes=_pipelines(1, 3), record_bytes=256 * KIB),
        Row("append_16", "16 clients append 256 KiB records", "append", "/large", clients=16, mib=8,
            limit=1, target=0.75, paper=0.38, routes=_pipelines(16, 3), record_bytes=256 * KIB),
        Row("append_4k_16", "16 clients append 4 KiB records", "append", "/small", clients=16, mib=4,
            limit=1, target=0.75, routes=_pipelines(16, 3), record_bytes=4 * KIB),
    ]),
    Scene("hot_file", 6, [
        Row("hot_file", "24 clients read one file", "cat", "/hot", clients=24, mib=32,
            limit=REPLICATION, target=0.80, routes=_downloads(24, 3)),
    ]),
    Scene("slow_client", 3, [
        Row("slow_client_put", "A client with 1/50 of a link writes", "put", "/new", clients=1, mib=12,
            limit=0.02, target=0.75, routes=_pipelines(1, 3), links={"c0": 0.02}),
        Row("slow_client_get", "A client with 1/50 of a link reads", "get", "/old", clients=1, mib=12,
            limit=0.02, target=0.75, routes=_downloads(1, 1), links={"c0": 0.02}),
    ]),
    Scene("new_server", 12, half_full=11, rows=[
        Row("new_server", "12 clients write; one server is empty", "put", "/{}", clients=12, mib=64,
            limit=12 / REPLICATION, target=0.60, routes=_pipelines(12, 12)),
    ]),
    Scene("slow_server", 5, [
        Row("slow_server_read", "1 client reads; one server is slow", "cat", "/old", clients=1, mib=320,
            limit=1, target=0.70, routes=_downloads(1, 1, first=1), links={"s0": 0.05}),
        Row("slow_server_write", "1 client writes; one server is slow", "put", "/new", clients=1, mib=1280,
            limit=1, target=0.60, routes=_pipelines(1, 4, first=1), links={"s0": 0.05}),
    ]),
    Scene("fast_client", 9, [
        Row("fast_client", "A client with 10 times a link reads", "get", "/old", clients=1, mib=1536,
            limit=9, target=0.60, routes=_downloads(1, 9), links={"c0": 10}),
    ]),
    Scene("conversion", 10, [
        Row("conversion_write", "4 clients write during a conversion", "put", "/{}", clients=4, mib=128,
            limit=10 / REPLICATION, target=0.80, routes=_pipelines(4, 10), converting_mib=512),
        Row("conversion_read", "10 clients read during a conversion", "cat", "/read-{}", clients=10, mib=128,
            limit=TRUNK, target=0.80, routes=_downloads(10, 10), converting_mib=512),
    ]),
    # The flags only shorten the wait until the server is given up. Thinner links make it long with little data.
    Scene("repair", 8, master_flags=("--suspect-after=7s", "--dead-after=10s", "--repair-grace=0s"), rows=[
        Row("repair", "One of 8 servers is lost and repaired", "repair", "/{}", clients=8, mib=256,
            limit=7 / 4, target=0.75, routes=[(f"s{1 + i}", f"s{1 + (i + 1) % 7}") for i in range(7)],
            links={f"s{i}": 0.25 for i in range(8)}),
    ]),
]

_COPIES: list[Action] = ["put", "get"]
_THIN = {f"s{i}": 0.02 for i in range(3)}
# Beyond the paper. They run only if they are named.
STRESS = [
    Scene("overload", 3, [
        Row("overload_read", "30 clients read from thin links", "get", "/old", clients=30, mib=2,
            limit=0.06, target=0.60, routes=_downloads(30, 3), links=_THIN),
        Row("overload_write", "10 clients write to thin links", "put", "/large-{}", clients=10, mib=2,
            limit=0.02, target=0.60, routes=_pipelines(10, 3), links=_THIN),
        Row("overload_files", "20 clients write 60 KiB files to thin links", "put", "/tree-{}", clients=20, mib=1,
            limit=0.02, target=0.60, routes=_pipelines(20, 3), links=_THIN, file_bytes=60 * KIB),
        Row("overload_append", "20 clients append over thin links", "append", "/log", clients=20, mib=1,
            limit=0.02, target=0.60, routes=_pipelines(20, 3), links=_THIN, record_bytes=64 * KIB),
    ]),
    # The master is the bottleneck, so these rows only must not fail.
    Scene("slow_master", 3, [
        Row(f"slow_master_{action}", f"20 clients {action} trees; the master is slow", action, "/{}", clients=20, mib=1,
            limit=1, target=0, routes=_pipelines(20, 3), links={"m": 0.005}, file_bytes=4 * KIB)
        for action in _COPIES
    ]),
    *(Scene("slow_server_trees", 5, [
        Row(f"tree_{action}_{kib}k", f"{action} of {kib} KiB files; one server is slow", action, f"/{action}",
            clients=1, mib=320, limit=1, target=0.60, links={"s0": 0.05}, file_bytes=kib * KIB,
            routes=_pipelines(1, 4, first=1) if action == "put" else _downloads(1, 1, first=1))
        for action in reversed(_COPIES)
    ]) for kib in (60, 700, 4096)),
]
NAMES = sorted({name for scene in SCENES + STRESS for row in scene.rows for name in (scene.name, row.name)})


def select(names: list[str]) -> list[Scene]:
    """The scenes and rows with these names; SCENES if there are no names."""
    if not names:
        return SCENES
    scenes = [dataclasses.replace(scene, rows=[row for row in scene.rows if scene.name in names or row.name in names])
              for scene in SCENES + STRESS]
    return [scene for scene in scenes if scene.rows]
