"""Without security, picket dev admits only its owner and root (I1270)."""

import contextlib
import encodings.idna  # noqa: F401  (another user may be unable to load it)
import http.client
import json
import os
import pathlib
import signal
import socket
import unittest
from collections.abc import Iterator
from typing import Any

from group.group_case import ETCD, GroupCluster, etcd_call
from harness import EXIT_USAGE, ClusterTest, PrivateCluster, Result, eventually, freeze, main
from security.secure_case import EXIT_PERMISSION
from torture import overrides
from torture.hdfs.rpc import RemoteError, RpcConnection

OTHER = 54321
REFUSAL = f"admits only its owner (uid 0) and root, and this client has uid {OTHER}"


@contextlib.contextmanager
def as_other() -> Iterator[None]:
    os.seteuid(OTHER)
    try:
        yield
    finally:
        os.seteuid(0)


def endpoint(address: str) -> tuple[str, int]:
    return "127.0.0.1", int(address.rpartition(":")[2])


def fetch(address: str, target: str, method: str = "GET", **request: Any) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(*endpoint(address), timeout=60)) as connection:
        connection.request(method, target, **request)
        response = connection.getresponse()
        return response.status, response.read().decode()


@unittest.skipUnless(os.geteuid() == 0, "it needs root")
class AccessTest(ClusterTest):
    chunkservers = 1

    def setUp(self) -> None:
        super().setUp()
        os.chmod(self.scratch, 0o755)
        self.cluster.ok("put", "-f", "-", "/file", stdin=b"content")
        self.cluster.ok("chmod", "644", "/file")

    def run_as_other(self, *words: str) -> Result:
        result: Result = self.cluster.run(*words, cwd="/", user=OTHER, group=OTHER, extra_groups=[])
        return result

    def read_as_other(self) -> Result:
        return self.run_as_other("--master", self.cluster.status()["master"], "cat", "/file")

    def assert_refused(self, result: Result, cause: str = REFUSAL) -> None:
        self.assertEqual((result.code, result.out), (EXIT_PERMISSION, ""), repr(result))
        self.assertIn(cause, result.err)


class Ports(AccessTest):
    cluster_class = PrivateCluster
    settings = {"gateways": 1, **overrides.ONE_SERVER.settings}

    def test_every_port_of_rpc(self) -> None:
        for name in ("master", "chunkserver-1"):
            result = self.run_as_other("--master", self.cluster.processes()[name]["address"], "cat", "/file")
            self.assert_refused(result)
            self.one_line(result, "picket dev up --admit all")

    def test_every_port_of_http(self) -> None:
        for process in self.cluster.processes().values():
            for target in ("/metrics", "/healthz", "/"):
                with as_other():
                    status, text = fetch(process["http"], target)
                self.assertEqual(status, 403)
                self.assertIn(REFUSAL, text)
            self.assertEqual(fetch(process["http"], "/metrics")[0], 200)

    def test_webhdfs_and_s3_get_their_own_errors(self) -> None:
        status = self.cluster.status()
        with as_other():
            web = fetch(status["webhdfs"], "/webhdfs/v1/file?op=DELETE&user.name=root", "DELETE")
            s3 = fetch(status["s3"], "/bucket/key", "PUT", body=bytes(4 << 20),
                       headers={"Authorization": "AWS4-HMAC-SHA256 Credential=root"})
        self.assertIn(REFUSAL, json.loads(web[1])["RemoteException"]["message"])
        self.assertIn("<Code>AccessDenied</Code>", s3[1])
        self.assertEqual((web[0], s3[0]), (403, 403))
        self.assertEqual(self.cluster.ok("cat", "/file").out, "content")

    def test_hadoop_rpc(self) -> None:
        address = endpoint(self.cluster.status()["hdfs"])
        with as_other(), contextlib.closing(RpcConnection(address, 60, "root")) as connection:
            with self.assertRaisesRegex(RemoteError, f"AccessControlException.*uid {OTHER}"):
                connection.call("getFileInfo", {1: "/file"})
        with contextlib.closing(RpcConnection(address, 60, "root")) as connection:
            self.assertTrue(connection.call("getFileInfo", {1: "/file"}).has(1))

    def test_the_data_port_and_the_local_socket(self) -> None:
        local = self.cluster.log("chunkserver-1").rpartition("connect through ")[2].split()[0]
        data = endpoint(self.cluster.processes()["gateway-1"]["data_address"])
        for family, address in ((socket.AF_INET, data), (socket.AF_UNIX, local)):
            with as_other(), socket.socket(family) as client, client.makefile("rb") as reply:
                client.settimeout(60)
                client.connect(address)
                client.sendall(b"GET / HTTP/1.1\r\n\r\n")  # only the gate answers this there
                self.assertIn(REFUSAL.encode(), reply.read())

    def test_a_client_that_has_closed_is_not_taken_for_root(self) -> None:
        """The kernel reports uid 0 for such a socket."""
        def shown_as_root() -> bool:
            rows = (line.split() for line in pathlib.Path("/proc/thread-self/net/tcp").read_text().splitlines())
            return any(row[1].endswith(f":{port:04X}") and row[7] == "0" for row in rows)

        gateway = self.cluster.processes()["gateway-1"]
        request = "PUT /webhdfs/v1/{}?op=MKDIRS&user.name=root HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
        freeze(gateway["pid"])
        try:
            with as_other(), socket.create_connection(endpoint(gateway["http"])) as client:
                port = client.getsockname()[1]
                client.sendall(request.format("closed").encode())
            eventually(shown_as_root, "the socket has no owner")
            owner = self.enterContext(socket.create_connection(endpoint(gateway["http"]), 60))
            owner.sendall(request.format("half-closed").encode())
            owner.shutdown(socket.SHUT_WR)
        finally:
            os.kill(gateway["pid"], signal.SIGCONT)
        self.assertIn(b" 200 ", owner.recv(4096))
        self.assertEqual(self.cluster.run("test", "-e", "/closed").code, 1)

    def test_the_directory(self) -> None:
        with as_other(), self.assertRaises(PermissionError):
            os.stat(f"{self.cluster.directory}/logs")
        self.assert_refused(self.run_as_other("dev", "status"), "as its owner")


class Changes(AccessTest):
    each = True
    cluster_class = PrivateCluster
    settings = overrides.ONE_SERVER.settings

    def test_others_are_admitted_until_that_is_undone(self) -> None:
        self.cluster.run("dev", "up", "--admit=others", code=EXIT_USAGE)
        self.cluster.ok("dev", "up", "--admit=all")
        self.cluster.ok("dev", "down")
        self.cluster.up()
        self.assertEqual((self.cluster.status()["admit"], self.read_as_other().out), ("all", "content"))
        self.cluster.ok("dev", "up", "--admit=owner")
        self.assertEqual(self.cluster.status()["admit"], "owner")
        self.assert_refused(self.read_as_other())

    def test_a_running_cluster_of_an_earlier_release_is_closed(self) -> None:
        self.cluster.ok("dev", "up", "--admit=all")
        marker = pathlib.Path(self.cluster.directory, "picket-dev.json")
        state = json.loads(marker.read_text())
        del state["admit"], state["owner_only"]
        marker.write_text(json.dumps(state))
        os.chmod(self.cluster.directory, 0o755)
        self.cluster.up()
        self.assert_refused(self.read_as_other())
        self.assertEqual(os.stat(self.cluster.directory).st_mode & 0o77, 0)
        self.assertEqual(self.cluster.ok("cat", "/file").out, "content")


@unittest.skipUnless(ETCD, "etcd is not installed (Debian: etcd-server)")
class Group(AccessTest):
    cluster_class = GroupCluster
    settings = {"masters": 2, "etcd_members": 3, **overrides.ONE_SERVER.settings}

    def test_an_open_etcd_moves_to_tls_and_keeps_the_journal(self) -> None:
        self.assertTrue(etcd_call(self.cluster.processes()["etcd-1"]["address"], "kv/range", key="AA=="))
        self.cluster.ok("dev", "up", "--admit=owner")
        self.assert_refused(self.read_as_other())
        for process in self.cluster.processes().values():
            if process["role"] != "etcd":
                continue
            self.assertNotIn(b"http://", pathlib.Path(f"/proc/{process['pid']}/cmdline").read_bytes())
            for address in (process["address"], process["peer_address"]):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    self.assertNotEqual(fetch(address, "/version")[0], 200)
        self.cluster.ok("mkdir", "/private")
        self.cluster.ok("dev", "up", "--admit=all")
        self.cluster.ok("rmdir", "/private")
        self.assertEqual(self.read_as_other().out, "content")


if __name__ == "__main__":
    main()
