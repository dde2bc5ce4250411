"""The part of tests/upgrade about erasure coding: the old release codes a file, and its client goes on using it."""

import os
import pathlib
import signal

from local_cluster import MASTER, LocalCluster, Programs, eventually, expect

MIB = 1 << 20
SERVERS = [f"chunkserver{number}" for number in range(6)]
TIMERS = ("--suspect-after=3s", "--dead-after=4s", "--excess-settle=1s", "--repair-grace=0s", "--coding-interval=500ms")
PATH = "/cold/file"


def replace(cluster: LocalCluster, names: list[str], programs: Programs) -> None:
    for name in names:
        cluster.stop(name)
        cluster.start(name, programs)
    cluster.wait_until_serving()


def stored(cluster: LocalCluster, name: str) -> set[str]:
    return {file.stem for file in (cluster.directory / name / "replicas").glob("*.data")}


def await_conversion(cluster: LocalCluster) -> None:
    def converted() -> bool:
        chunks = cluster.json("chunk", "show", PATH)["chunks"]
        left = set().union(*(stored(cluster, name) for name in SERVERS))
        return all("coding" in chunk and chunk["id"] not in left for chunk in chunks)
    eventually(converted, "the file is converted, and its whole replicas are gone")


def lose_fragments(cluster: LocalCluster, content: bytes, running: dict[str, Programs]) -> None:
    """Kills a server until its fragments are rebuilt. `running` has the build of each server."""
    def fragments() -> list[list[str]]:
        chunks = cluster.json("chunk", "show", PATH)["chunks"]
        return [fragment["servers"] for chunk in chunks for fragment in chunk["coding"]["fragments"]]

    holder = cluster.json("server", "show", fragments()[0][0])["servers"][0]
    name = next(name for name, address in cluster.addresses.items() if address == holder["address"])
    cluster.stop(name, signal.SIGKILL)
    for client in {cluster.client, running[MASTER]}:
        expect(cluster.run("cat", PATH, client=client) == content, True, f"{client.picket}'s read without {name}")
    eventually(lambda: all(set(servers) - {holder["id"]} for servers in fragments()), "the fragments are rebuilt")
    cluster.start(name, running[name])
    cluster.wait_until_serving()


def coded_file_during_an_upgrade(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """Fragments are rebuilt by chunkservers of both builds, and then under the new master."""
    content = os.urandom(7 * MIB + 1234)
    with LocalCluster(directory, old, *TIMERS, "--default-chunk-size=4MiB") as cluster:
        cluster.create(old, SERVERS)
        cluster.run("mkdir", "/cold")
        cluster.run("put", "-", PATH, stdin=content)
        cluster.run("attr", "set", "--coding", "rs-3-2", "--coding-after", "0s", "/cold")
        await_conversion(cluster)
        running = dict.fromkeys((*SERVERS, MASTER), old)
        for steps in ([SERVERS[:3]], [SERVERS[3:], [MASTER]]):
            for names in steps:
                replace(cluster, names, new)
                running |= dict.fromkeys(names, new)
            lose_fragments(cluster, content, running)

        expect(cluster.run("cat", PATH) == content, True, "the coded file")
        cluster.run("fsck", "/cold")
        cluster.run("setrep", "-w", "3", PATH)
        cluster.run("cp", PATH, "/copy")
        cluster.run("appendToFile", "-", PATH, stdin=b"more")
        cluster.run("truncate", str(len(content) + 2), PATH)
        await_conversion(cluster)
        for name in SERVERS[:2]:
            cluster.stop(name, signal.SIGKILL)
        expect(cluster.run("cat", PATH) == content + b"mo", True, "the changed file, without two servers")
        expect(cluster.run("cat", "/copy") == content, True, "its copy")
