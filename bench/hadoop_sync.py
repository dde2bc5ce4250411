"""The hadoop_sync rows of bench/run: what Hadoop's client pays for the sync of every close."""

import contextlib
import pathlib
import statistics

import gateway
import rows
from cluster import Cluster
from programs import PICKET, say
from result import Result

WORK = (rows.Gateway("write", "write", "write 512 MiB, 3 replicas", 0),
        rows.Gateway("file_write_4k_8", "write-whole", "write 1,000 files of 4 KiB, 8 threads", 0, "files", 1_000))
SCHEMES = {"hdfs": False, "picket": True}  # and whether it is the native file system


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    """Each setting has its own cluster and JVM. They take turns at going first, and the first round only warms up."""
    seconds: dict[tuple[str, str, bool], list[float]] = {}
    with contextlib.ExitStack() as stack:
        sides = []
        for synced in (True, False):
            cluster = stack.enter_context(Cluster(PICKET, parent, chunkservers=3, gateways=1,
                                                  chunkserver_quarantine="0s",
                                                  gateway_sync_on_close=str(synced).lower()))
            gateway.set_native_sync(cluster, synced)
            sides.append((synced, cluster, stack.enter_context(gateway.java_client(cluster))))
        for number in range(rounds + 1):
            say(f"==> hadoop_sync: round {number} of {rounds}" if number else "==> hadoop_sync: warming up")
            for work in WORK:
                for scheme, native in SCHEMES.items():
                    for synced, cluster, java in sides[::1 if number % 2 else -1]:
                        java.use(cluster, native)
                        with gateway.prepared_path(cluster, work, f"{scheme}{number}") as path:
                            seconds.setdefault((work.name, scheme, synced), []).append(java.run(work, path)["seconds"])
    return [Result("event", f"sync_{scheme}_{work.name}", f"{work.what}, over {scheme}://",
                   {"figures": ["synced_s", "not_synced_s"],
                    "synced_s": statistics.median(seconds[work.name, scheme, True][1:]),
                    "not_synced_s": statistics.median(seconds[work.name, scheme, False][1:])})
            for work in WORK for scheme in SCHEMES]
