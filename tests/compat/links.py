"""The step of tests/upgrade about links, on two existing builds: links.py OLD_BUILD NEW_BUILD.

A release without links shows them as empty files and refuses to store them. One with links sees the same tree as this
build, through its client, its gateway and its mount.
"""

import contextlib
import getpass
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from gateways import WebHdfs, gateway
from local_cluster import LocalCluster, Programs, expect
from mounts import Mount, require_fuse

sys.path.append(str(pathlib.Path(__file__).parents[1] / "fault"))

from torture.hdfs.rpc import RpcConnection  # noqa: E402

ONE_REPLICA = ("--default-replication=1", "--min-write-replicas=1")
NAMES = ["file", "hard", "pipe", "soft"]
EXIT_PARTIAL = 8
LISTING = "find . -mindepth 1 -printf '%P %M %n %s %l\\n' | sort; cat soft"


def make_tree(top: pathlib.Path) -> None:
    top.mkdir()
    (top / "file").write_bytes(b"content")
    os.link(top / "file", top / "hard")
    os.mkfifo(top / "pipe")
    (top / "soft").symlink_to("file")


def check_old_client(cluster: LocalCluster, old: Programs) -> None:
    entries = json.loads(cluster.run("ls", "--json", "/client", client=old))["entries"]
    expect([(os.path.basename(entry["path"]), entry["type"], entry["length"]) for entry in entries],
           [(name, "file", size) for name, size in zip(NAMES, (7, 7, 0, 0))], "the listing")
    got = cluster.attempt("get", "/client", str(cluster.directory / "got"), client=old)
    expect((got.returncode, b"symbolic link" in got.stderr), (EXIT_PARTIAL, True), f"get ({got.stderr!r})")
    expect({path.name: path.read_bytes() for path in (cluster.directory / "got").iterdir()},
           {"file": b"content", "hard": b"content"}, "the copy")
    for name in "soft", "hard":
        cluster.run("mv", f"/client/{name}", f"/client/moved-{name}", client=old)
    expect(cluster.run("readlink", "/client/moved-soft"), b"file\n", "the renamed link")
    cluster.run("rm", "/client/moved-soft", "/client/file", client=old)
    expect(cluster.run("cat", "/client/moved-hard", client=old), b"content", "the remaining name")
    cluster.run("rm", "-r", "/client", client=old)


def located_names(address: str, path: str) -> list[str]:
    """By the call that listLocatedStatus makes."""
    host, port = address.split(":")
    with contextlib.closing(RpcConnection((host, int(port)), 60, getpass.getuser())) as connection:
        listing = connection.call("getListing", {1: path, 2: b"", 3: 1}).message(1)
    return [entry.text(2) for entry in listing.messages(1)]


def check_old_gateway(web: WebHdfs, rpc_address: str) -> None:
    def call(method: str, name: str, operation: str) -> bytes:
        return web.attempt(method, f"/gateway{name}?op={operation}")[1]

    def answer(method: str, name: str, operation: str) -> Any:
        return json.loads(call(method, name, operation))

    statuses = answer("GET", "", "LISTSTATUS")["FileStatuses"]["FileStatus"]
    expect([(status["pathSuffix"], status["type"]) for status in statuses], [(name, "FILE") for name in NAMES],
           "the gateway's listing")
    expect(located_names(rpc_address, "/gateway"), NAMES, "the gateway's listing with locations")
    expect(call("GET", "/hard", "OPEN"), b"content", "a hard link")
    expect("symbolic link" in answer("GET", "/soft", "OPEN")["RemoteException"]["message"], True, "opening a link")
    expect(answer("PUT", "/soft", "RENAME&destination=/gateway/moved"), {"boolean": True}, "renaming a link")
    for name in "/moved", "/file", "":
        expect(answer("DELETE", name, "DELETE&recursive=true"), {"boolean": True}, f"deleting /gateway{name}")


def old_clients_on_new_servers(directory: pathlib.Path, old: Programs, new: Programs) -> None:
    with LocalCluster(directory, new, *ONE_REPLICA) as cluster:
        cluster.create(new, ["chunkserver"])
        make_tree(directory / "tree")
        for top in "client", "gateway":
            cluster.run("sync", "-a", str(directory / "tree"), f"picket:/{top}")
        check_old_client(cluster, old)
        if old.release().has("gateways"):
            with gateway(cluster, old) as web:
                check_old_gateway(web, cluster.address("gateway-rpc"))


def new_client_on_old_servers(directory: pathlib.Path, old: Programs, new: Programs) -> None:
    with LocalCluster(directory, new, *ONE_REPLICA) as cluster:
        cluster.create(old, ["chunkserver"])
        make_tree(directory / "tree")
        with open(directory / "tree/sparse", "wb") as sparse:
            sparse.truncate(1 << 30)
        done = cluster.attempt("sync", "-a", str(directory / "tree"), "picket:/tree")
        expect((done.returncode, done.stderr.count(b"upgrade the master")), (EXIT_PARTIAL, 4), repr(done.stderr))
        expect(cluster.run("ls", "-C", "/tree"), b"/tree/file\n", "what an old master takes")
        expect(b"too old" in cluster.attempt("lease", "mounts").stderr, True, "lease mounts asks for an upgrade")


def local_listing(top: pathlib.Path) -> bytes:
    return subprocess.run(["sh", "-ec", LISTING], cwd=top, check=True, capture_output=True,
                          env={"LC_ALL": "C.UTF-8", "PATH": os.environ["PATH"]}).stdout


def check_gateway(web: WebHdfs, rpc_address: str) -> None:
    statuses = web.json("/synced?op=LISTSTATUS")["FileStatuses"]["FileStatus"]
    expect([(status["pathSuffix"], status.get("symlink")) for status in statuses],
           [(name, "file" if name == "soft" else None) for name in NAMES], "the gateway's listing")
    expect(located_names(rpc_address, "/synced")[:2], NAMES[:2], "the gateway's listing with locations")
    web.call("POST", "/synced/hard?op=APPEND", b" and more")
    web.call("PUT", "/by-gateway?op=CREATESYMLINK&destination=/synced/file")
    web.call("PUT", "/synced/hard?op=MODIFYACLENTRIES&aclspec=user:ann:r--")
    expect(web.cluster.run("cat", "/synced/file"), b"content and more", "the other name of an appended file")
    expect(web.cluster.run("readlink", "/by-gateway"), b"/synced/file\n", "the gateway's link")
    expect(b"user:ann:r--" in web.cluster.run("getfacl", "/synced/file"), True, "the gateway's ACL")


def shared_links(directory: pathlib.Path, clients: Programs, servers: Programs) -> None:
    """What the client, the mount and the gateway of one build store, those of the servers' build read, and back."""
    with LocalCluster(directory, servers, *ONE_REPLICA) as cluster:
        cluster.create(servers, ["chunkserver"])
        make_tree(tree := directory / "tree")
        expected = local_listing(tree)
        with Mount(cluster, clients, "theirs") as theirs, Mount(cluster, servers, "ours") as ours:
            cluster.run("sync", "-a", str(tree), "picket:/synced", client=clients)
            theirs.run(f"cp -a '{tree}' theirs")
            ours.run(f"cp -a '{tree}' ours")
            for top in "synced", "theirs", "ours":
                for mount in theirs, ours:
                    expect(mount.run(f"cd {top}; {LISTING}"), expected, f"/{top} in {mount.path}")
                cluster.run("sync", "-a", f"picket:/{top}", str(directory / f"{top}.back"), client=clients)
                expect(local_listing(directory / f"{top}.back"), expected, f"the copy of /{top}")
            refused = theirs.attempt(f"flock lock flock --conflict-exit-code 9 --nonblock '{ours.path}/lock' true")
            expect(refused.returncode, 9, "a lock that the other build's mount holds")
            theirs.unmount(servers)
            ours.unmount(clients)
        with gateway(cluster, clients) as web:
            check_gateway(web, cluster.address("gateway-rpc"))


def main() -> None:
    try:
        old, new = (Programs.of_build(pathlib.Path(build)) for build in sys.argv[1:])
        print(f"==> links, with release {old.release()}", flush=True)
        steps: list[Any] = [(old_clients_on_new_servers, old, new), (new_client_on_old_servers, old, new)]
        if old.release().has("links"):
            require_fuse()
            steps = [(shared_links, old, new), (shared_links, new, old)]
        for step, *builds in steps:
            with tempfile.TemporaryDirectory(prefix="picket-links-") as directory:
                step(pathlib.Path(directory), *builds)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"tests/upgrade: {error}")
    print("==> passed")


if __name__ == "__main__":
    main()
