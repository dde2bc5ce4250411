"""The step of tests/upgrade about erasure coding, on two existing builds: coding.py OLD_BUILD NEW_BUILD.

A cluster of the release stores a file, and five of its six chunkservers and its master are upgraded. The file is
converted, by the release if it can, and the release's client still uses it.
"""

import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from local_cluster import MASTER, LocalCluster, Programs, eventually, expect

MIB = 1 << 20
SERVERS = [f"chunkserver{number}" for number in range(6)]
TIMERS = ("--suspect-after=3s", "--dead-after=4s", "--excess-settle=1s", "--default-chunk-size=4MiB")
POLICY = ("attr", "set", "--coding", "rs-3-2", "--coding-after", "0s", "/cold")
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


def convert_after_the_upgrade(cluster: LocalCluster, new: Programs) -> None:
    refused = cluster.attempt(*POLICY)
    expect((refused.returncode != 0, b"upgrade" in refused.stderr), (True, True), repr(refused.stderr))

    replace(cluster, [MASTER, *SERVERS[:4]], new)
    warning = cluster.attempt(*POLICY).stderr
    expect(b"rs-3-2 needs 5" in warning, True, f"the warning about too few upgraded chunkservers ({warning!r})")
    time.sleep(2)
    expect(any("coding" in chunk for chunk in cluster.json("chunk", "show", PATH)["chunks"]), False, "a conversion")
    before = stored(cluster, SERVERS[5])
    replace(cluster, SERVERS[4:5], new)
    await_conversion(cluster)
    expect(stored(cluster, SERVERS[5]) - before, set(), "fragments on the release's chunkserver")


def convert_before_the_upgrade(cluster: LocalCluster, old: Programs, new: Programs, content: bytes) -> None:
    """Under each master, chunkservers of both builds rebuild fragments, and both clients read without them."""
    def fragments() -> list[list[str]]:
        chunks = cluster.json("chunk", "show", PATH)["chunks"]
        return [fragment["servers"] for chunk in chunks for fragment in chunk["coding"]["fragments"]]

    cluster.run(*POLICY)
    await_conversion(cluster)
    for upgraded in (SERVERS[:3], [MASTER]):
        replace(cluster, upgraded, new)
        holder = cluster.json("server", "show", fragments()[0][0])["servers"][0]
        name = next(name for name, address in cluster.addresses.items() if address == holder["address"])
        cluster.stop(name, signal.SIGKILL)
        for client in old, new:
            expect(cluster.run("cat", PATH, client=client) == content, True, f"{client.picket}'s read without {name}")
        eventually(lambda: all(set(servers) - {holder["id"]} for servers in fragments()), "the fragments are rebuilt")
        cluster.start(name, new if name in SERVERS[:3] else old)
    replace(cluster, SERVERS[3:5], new)


def run(directory: pathlib.Path, old: Programs, new: Programs) -> None:
    content = os.urandom(7 * MIB + 1234)
    repair = ("--repair-grace=0s", "--coding-interval=500ms") if old.release().has("coding") else ()
    with LocalCluster(directory, new, *TIMERS, *repair) as cluster:
        cluster.create(old, SERVERS)
        cluster.run("mkdir", "/cold", client=old)
        cluster.run("put", "-", PATH, stdin=content, client=old)
        if old.release().has("coding"):
            convert_before_the_upgrade(cluster, old, new, content)
        else:
            convert_after_the_upgrade(cluster, new)

        expect(cluster.run("cat", PATH, client=old) == content, True, "the coded file")
        cluster.run("fsck", "/cold", client=old)
        cluster.run("setrep", "-w", "3", PATH, client=old)
        cluster.run("cp", PATH, "/copy", client=old)
        cluster.run("appendToFile", "-", PATH, stdin=b"more", client=old)
        cluster.run("truncate", str(len(content) + 2), PATH, client=old)
        await_conversion(cluster)
        for name in SERVERS[:2]:
            cluster.stop(name, signal.SIGKILL)
        expect(cluster.run("cat", PATH, client=old) == content + b"mo", True, "the changed file, without two servers")
        expect(cluster.run("cat", "/copy", client=old) == content, True, "its copy")


def main() -> None:
    try:
        old, new = (Programs.of_build(pathlib.Path(build)) for build in sys.argv[1:])
        print(f"==> erasure coding, with release {old.release()}", flush=True)
        with tempfile.TemporaryDirectory(prefix="picket-coding-") as directory:
            run(pathlib.Path(directory), old, new)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"tests/upgrade: {error}")
    print("==> passed")


if __name__ == "__main__":
    main()
