"""The step of tests/upgrade about links, on two existing builds: links.py OLD_BUILD NEW_BUILD."""

import contextlib
import getpass
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from typing import Any

from local_cluster import MASTER, LocalCluster, Programs, eventually

sys.path.append(str(pathlib.Path(__file__).parents[1] / "fault"))

from torture.hdfs.rpc import RpcConnection  # noqa: E402

ONE_REPLICA = ("--default-replication=1", "--min-write-replicas=1")
NAMES = ["file", "hard", "pipe", "soft"]
EXIT_PARTIAL = 8


def expect(actual: object, expected: object, what: str) -> None:
    if actual != expected:
        raise RuntimeError(f"{what}: expected {expected!r}, got {actual!r}")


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


def check_old_gateway(address: str, rpc_address: str) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(method: str, name: str, operation: str) -> bytes:
        url = f"http://{address}/webhdfs/v1/gateway{name}?user.name={getpass.getuser()}"
        try:
            with opener.open(urllib.request.Request(f"{url}&op={operation}", method=method), timeout=60) as response:
                return bytes(response.read())
        except urllib.error.HTTPError as refusal:
            return refusal.read()
        except urllib.error.URLError:
            return b""

    def answer(method: str, name: str, operation: str) -> Any:
        return json.loads(call(method, name, operation))

    eventually(lambda: b"FileStatuses" in call("GET", "", "LISTSTATUS"), "the old gateway serves")
    statuses = answer("GET", "", "LISTSTATUS")["FileStatuses"]["FileStatus"]
    expect([(status["pathSuffix"], status["type"]) for status in statuses], [(name, "FILE") for name in NAMES],
           "the gateway's listing")
    expect(located_names(rpc_address, "/gateway"), NAMES, "the gateway's listing with locations")
    expect(call("GET", "/hard", "OPEN"), b"content", "a hard link")
    expect("symbolic link" in answer("GET", "/soft", "OPEN")["RemoteException"]["message"], True, "opening a link")
    expect(answer("PUT", "/soft", "RENAME&destination=/gateway/moved"), {"boolean": True}, "renaming a link")
    for name in "/moved", "/file", "":
        expect(answer("DELETE", name, "DELETE&recursive=true"), {"boolean": True}, f"deleting /gateway{name}")


def old_clients_on_new_servers(directory: pathlib.Path, old: Programs, new: Programs, gateway: pathlib.Path) -> None:
    with LocalCluster(directory, new, *ONE_REPLICA) as cluster:
        cluster.create(new, ["chunkserver"])
        make_tree(directory / "tree")
        for top in "client", "gateway":
            cluster.run("sync", "-a", str(directory / "tree"), f"picket:/{top}")
        check_old_client(cluster, old)
        if old.release() == "ff9bc61":  # it has no gateway
            return
        http, rpc = cluster.address("gateway-http"), cluster.address("gateway-rpc")
        command = [str(gateway), f"--master={cluster.address(MASTER)}", f"--listen={rpc}", "--data=127.0.0.1:0",
                   f"--http={http}"]
        with subprocess.Popen(command, env=cluster.environment, stderr=subprocess.DEVNULL) as process:
            try:
                check_old_gateway(http, rpc)
            finally:
                process.kill()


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


def main() -> None:
    try:
        old_build, new_build = map(pathlib.Path, sys.argv[1:])
        old, new = Programs.of_build(old_build), Programs.of_build(new_build)
        print(f"==> links, with release {old.release()}", flush=True)
        with tempfile.TemporaryDirectory(prefix="picket-links-") as directory:
            old_clients_on_new_servers(pathlib.Path(directory), old, new, old_build / "client/gateway/picket-gateway")
        with tempfile.TemporaryDirectory(prefix="picket-links-") as directory:
            new_client_on_old_servers(pathlib.Path(directory), old, new)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"tests/upgrade: {error}")
    print("==> passed")


if __name__ == "__main__":
    main()
