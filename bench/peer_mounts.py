"""Mount beside mount for bench/peers: the same programs on Picket's mount and on that of MooseFS, with three replicas.

Both run with their default options, and Picket's has a PID namespace of its own, as in a container. A row that
reads begins with a new mount, so the client has nothing cached.
MooseFS answers fsync while the bytes are still in its servers' page cache. So for both stores, a synced row ends when
the file system below the servers has been synced.
In the rows mount_2ms_*, a relay adds 2 ms to each round trip between the mount and its master.
"""

import dataclasses
import os
import pathlib
import shutil
import subprocess
import time
import types
from collections.abc import Callable

import delay_relay
import trees
from cluster import Cluster
from peer_stores import ADDRESS, MooseFs, Store
from programs import PICKET, load
from seaweed import Run, metered

LARGE_BYTES = 256 << 20
TREE_FILES = 1000
TINY_DIVISOR = 32
ROUND_TRIP_S = 0.002
EXPIRY_S = 2  # after which neither store's kernel caches are valid
MOOSEFS_PORT = 9421


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    workload: str  # of picket-load, or a program
    place: str
    time_ratio_min: float
    cpu_ratio_min: float = 0
    clients: int = 1
    operations: int = 1
    synced: bool = False
    reads: bool = False  # what an earlier row with the same place has made
    far: bool = False  # from the master
    again: bool = False  # the program's second run is measured


ROWS = (
    Row("mount_write", "mounted-write", "large", 1.5, 1 / 0.6),
    Row("mount_write_synced", "mounted-write", "large", 1.5, 1 / 0.6, synced=True),
    Row("mount_read", "mounted-read", "large", 1.5, 1 / 0.6, reads=True),
    Row("mount_read_random_4k", "mounted-read-random", "large", 2, operations=2000, reads=True),
    Row("mount_small_write", "mounted-write-small", "small", 1.2, clients=8, operations=1000),
    Row("mount_small_write_synced", "mounted-write-small", "small", 1, clients=8, operations=1000, synced=True),
    Row("mount_small_read", "mounted-read-small", "small", 1.2, clients=8, operations=1000, reads=True),
    Row("mount_ls_l", "ls", "small", 1.2, operations=1000, reads=True),
    # MooseFS does not sync its metadata.
    Row("mount_mkdir", "mounted-mkdir", "names", 0.5, operations=500),
    Row("mount_untar", "tar", "untar", 1, operations=TREE_FILES),
    Row("mount_git_clone", "git", "clone", 1, operations=TREE_FILES),
    Row("mount_2ms_small_read", "mounted-read-small", "small", 1, clients=8, operations=1000, reads=True, far=True),
    Row("mount_2ms_ls_l", "ls", "small", 1, operations=1000, reads=True, far=True),
    Row("mount_2ms_ls_lr_again", "ls-tree", "untar", 1, operations=TREE_FILES, reads=True, far=True, again=True),
    Row("mount_2ms_git_status_again", "status", "clone", 1, operations=TREE_FILES, reads=True, far=True, again=True),
)


class PicketMount(Store):
    far = False

    def __init__(self, directory: pathlib.Path, cluster: Cluster, *options: str) -> None:
        super().__init__(directory)
        self.cluster, self.options = cluster, options
        host, _, port = cluster.master.rpartition(":")
        self.far_master = f"{host}:{delay_relay.start(host, int(port), ROUND_TRIP_S)}"
        cluster.run("mkdir", "-p", "/r3")
        self.mount()

    def mount(self) -> None:
        # As mfsmount does by default, it serves all users, so the kernel checks permissions.
        self.client = self.spawn("mount", "unshare", "--pid", "--fork", "--kill-child", PICKET, "--master",
                                 self.far_master if self.far else self.cluster.master, "mount", "--foreground",
                                 "-o", ",".join(["allow_other", *self.options]), self.mount_point)
        self.eventually("the mount is there", lambda: self.is_mounted(self.mount_point))
        children = pathlib.Path(f"/proc/{self.client.pid}/task/{self.client.pid}/children")
        self.pids = [self.client.pid, *map(int, children.read_text().split())]

    def unmount(self) -> None:
        self.run(PICKET, "umount", self.mount_point)
        self.client.wait()


class MountRuns:
    def __init__(self, store: "PicketMount | MooseFsMount", servers: Callable[[], list[int]], inputs: pathlib.Path,
                 divisor: int) -> None:
        self.store, self.servers, self.inputs, self.divisor = store, servers, inputs, divisor

    def run(self, row: Row, place: str) -> Run:
        if row.reads or row.far != self.store.far:
            self.store.far = row.far
            self.store.remount()
        path = self.store.path(3) / f"mount-{place}"
        path.mkdir(exist_ok=True)
        operations = max(row.operations // self.divisor, 1)
        programs: dict[str, list[object]] = {
            "ls": ["ls", "-l", path],
            "ls-tree": ["ls", "-lR", path],
            "status": ["git", "-C", path, "status"],
            "tar": ["tar", "-xf", self.inputs / "tree.tar", "-C", path],
            "git": ["git", "clone", "--quiet", f"file://{self.inputs / 'tree'}", path]}
        if row.again:
            self.store.run(*programs[row.workload])
            time.sleep(EXPIRY_S / self.divisor)
        if row.workload in programs:
            return metered(programs[row.workload], self.servers(), operations)
        servers = types.SimpleNamespace(master="", directory=self.store.directory, pids=self.servers())
        run = dict(load(servers, row.workload, "--path", path, "--replication", 3, "--clients", row.clients,
                        "--operations", operations, "--bytes", LARGE_BYTES // self.divisor,
                        *([] if row.synced else ["--no-sync"])))
        if row.synced:
            begun = time.monotonic()
            self.store.run("sync", "--file-system", self.store.directory)
            run["seconds"] += time.monotonic() - begun
        return run


class MooseFsMount(MooseFs):
    far = False

    def __init__(self, directory: str) -> None:
        super().__init__(directory)
        self.far_port = delay_relay.start(ADDRESS, MOOSEFS_PORT, ROUND_TRIP_S)

    def mount(self) -> None:
        self.client = self.spawn("mount", "mfsmount", "-f", self.mount_point, "-H", ADDRESS,
                                 "-P", self.far_port if self.far else MOOSEFS_PORT)
        self.eventually("the mount is there", lambda: self.is_mounted(self.mount_point))

    @classmethod
    def missing(cls) -> list[str]:
        return [*super().missing(), *([] if shutil.which("git") else ["git"])]

    def _make_inputs(self, files: int) -> pathlib.Path:
        inputs: pathlib.Path = self.make("inputs")
        tree = trees.make_tree(inputs / "tree", files)
        self.run("tar", "-cf", inputs / "tree.tar", "-C", inputs, "tree")
        for words in (["init"], ["add", "."], ["commit", "-m", "tree"], ["gc"]):
            subprocess.run(["git", "-c", "user.name=bench", "-c", "user.email=bench@picket.invalid", *words],
                           cwd=tree, check=True, capture_output=True, env={"PATH": os.environ["PATH"]})
        return inputs

    def runners(self, cluster: Cluster, processes: Callable[[], list[int]], tiny: bool) -> list[MountRuns]:
        """Picket's and its own. `processes` lists those of both stores."""
        divisor = TINY_DIVISOR if tiny else 1
        inputs = self._make_inputs(TREE_FILES // divisor)
        picket = PicketMount(self.directory / "picket", cluster)

        def ours() -> list[int]:
            return [*cluster.pids, *picket.pids]
        return [MountRuns(picket, ours, inputs, divisor),
                MountRuns(self, lambda: sorted(set(processes()) - set(ours())), inputs, divisor)]
