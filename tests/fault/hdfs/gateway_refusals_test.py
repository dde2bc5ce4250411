"""A gateway logs what it refuses, on each of its ports."""

from harness import eventually, main
from lone_gateway import SUPERUSER, TIMEOUT_S, LoneGateway
from torture.hdfs import transfer, wire
from torture.hdfs.rpc import RemoteError, RpcConnection
from web_case import WebTest

MAX_PER_MINUTE = 10


def logged(gateway: LoneGateway, text: str) -> None:
    eventually(lambda: text in gateway.log(), f"the log has {text!r}", seconds=20)


class Refusals(WebTest):
    def rpc(self, user: str) -> RpcConnection:
        connection = RpcConnection(self.gateway.rpc, TIMEOUT_S, user)
        self.addCleanup(connection.close)
        return connection

    def test_the_data_port(self) -> None:
        rpc, path = self.rpc(SUPERUSER), self.put("file")
        rpc.call("append", {1: path, 2: "DFSClient_a"})
        block, nodes = transfer.located(rpc.call("addBlock", {1: path, 2: "DFSClient_a"}).message(1))
        with self.assertRaises(transfer.OperationFailed):
            transfer.begin(self.gateway.data, TIMEOUT_S, transfer.WRITE_BLOCK,
                           transfer.write_request("DFSClient_b", block, nodes))
        logged(self.gateway, "refused data writeBlock from 127.0.0.1: NOT_LEASE_HOLDER")

    def test_webhdfs(self) -> None:
        path = self.put("file", b"content", permission="600")
        self.assertEqual(self.gateway.call("GET", "OPEN", path, user="bob").status, 403)
        logged(self.gateway, f"refused webhdfs open of '{path}' by 'bob' from 127.0.0.1: PERMISSION_DENIED")
        self.assertEqual(self.gateway.call("DELETE", "DELETE", path, headers={"If-Match": '"other"'}).status, 412)
        logged(self.gateway, f"refused webhdfs delete of '{path}' by '{SUPERUSER}' from 127.0.0.1: CONFLICT")

    def test_the_console(self) -> None:
        connection = wire.Connection(self.gateway.http, TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.send(b"POST /console/api/viewer?user.name=bob HTTP/1.1\r\nHost: localhost\r\n\r\n")
        logged(self.gateway, "refused console query from 127.0.0.1: INVALID_ARGUMENT")

    def test_other_protocols_and_unknown_calls(self) -> None:
        for address, protocol in (self.gateway.rpc, "rpc connection"), (self.gateway.http, "webhdfs request"):
            connection = wire.Connection(address, TIMEOUT_S)
            self.addCleanup(connection.close)
            connection.send(b"SSH-2.0-client\r\n\r\n")
            logged(self.gateway, f"refused {protocol} from 127.0.0.1: INVALID_ARGUMENT")
        with self.assertRaises(RemoteError):
            self.rpc("bob").call("noSuchCall", {})
        logged(self.gateway, "refused rpc call by 'bob' from 127.0.0.1: UNSUPPORTED: Unknown method noSuchCall")

    def test_a_flood_is_cut_short_hides_nothing_else_and_stays_text(self) -> None:
        rpc = self.rpc("bob")
        for _ in range(3 * MAX_PER_MINUTE):
            with self.assertRaises(RemoteError):
                rpc.call("setOwner", {1: "/no\n\x1b[2J{}", 2: "bob"})
        with self.assertRaises(RemoteError):
            rpc.call("setOwner", {1: self.dir, 2: "bob"})
        logged(self.gateway, f"refused rpc setOwner of '{self.dir}' by 'bob' from 127.0.0.1: PERMISSION_DENIED")
        flood = [line for line in self.gateway.log().splitlines() if r"of '/no\n\x1b[2J{}' by 'bob'" in line]
        self.assertEqual(len(flood), MAX_PER_MINUTE, self.gateway.log())
        self.assertIn("more of these are not logged", flood[-1])
        self.assertNotIn("\x1b", self.gateway.log())


if __name__ == "__main__":
    main()
