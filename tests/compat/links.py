"""The part of tests/upgrade about links, which the old client, gateway and mount share with the new ones."""

import contextlib
import getpass
import os
import pathlib
import subprocess
import sys

from gateways import WebHdfs, gateway
from local_cluster import LocalCluster, Programs, expect
from mounts import Mount

sys.path.append(str(pathlib.Path(__file__).parents[1] / "fault"))

from torture.hdfs.rpc import RpcConnection  # noqa: E402

ONE_REPLICA = ("--default-replication=1", "--min-write-replicas=1")
NAMES = ["file", "hard", "pipe", "soft"]
LISTING = "find . -mindepth 1 -printf '%P %M %n %s %l\\n' | sort; cat soft"


def make_tree(top: pathlib.Path) -> None:
    top.mkdir()
    (top / "file").write_bytes(b"content")
    os.link(top / "file", top / "hard")
    os.mkfifo(top / "pipe")
    (top / "soft").symlink_to("file")


def located_names(address: str, path: str) -> list[str]:
    """By the call that listLocatedStatus makes."""
    host, port = address.split(":")
    with contextlib.closing(RpcConnection((host, int(port)), 60, getpass.getuser())) as connection:
        listing = connection.call("getListing", {1: path, 2: b"", 3: 1}).message(1)
    return [entry.text(2) for entry in listing.messages(1)]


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


def shared_links(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    with LocalCluster(directory, new, *ONE_REPLICA) as cluster:
        cluster.create(new, ["chunkserver"])
        make_tree(tree := directory / "tree")
        expected = local_listing(tree)
        with Mount(cluster, old, "theirs") as theirs, Mount(cluster, new, "ours") as ours:
            cluster.run("sync", "-a", str(tree), "picket:/synced", client=old)
            theirs.run(f"cp -a '{tree}' theirs")
            ours.run(f"cp -a '{tree}' ours")
            for top in "synced", "theirs", "ours":
                for mount in theirs, ours:
                    expect(mount.run(f"cd {top}; {LISTING}"), expected, f"/{top} in {mount.path}")
                cluster.run("sync", "-a", f"picket:/{top}", str(directory / f"{top}.back"), client=old)
                expect(local_listing(directory / f"{top}.back"), expected, f"the copy of /{top}")
            refused = theirs.attempt(f"flock lock flock --conflict-exit-code 9 --nonblock '{ours.path}/lock' true")
            expect(refused.returncode, 9, "a lock that the other build's mount holds")
            theirs.unmount(new)
            ours.unmount(old)
        with gateway(cluster, old) as web:
            check_gateway(web, cluster.address("gateway-rpc"))
