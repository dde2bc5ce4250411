"""A gateway with several event loops behaves as one. Connections that are open together go to different loops."""

import contextlib
import http.client
import json
import pathlib
import random
import select
import urllib.parse

from gateway_input_test import InputTest, http_response, is_closed, request, rest_of
from harness import MIB, eventually, main
from kerberos_case import KerberosTest
from lone_gateway import target
from security.secure_case import tls_context
from torture.hdfs import transfer, wire

LOOPS = 3
HOME = "/webhdfs/v1/?op=GETHOMEDIRECTORY"


def cpu_ns_of_loops(pid):
    """Of the loops beside the first."""
    return [int((thread / "schedstat").read_text().split()[0]) for thread in pathlib.Path(f"/proc/{pid}/task").iterdir()
            if (thread / "comm").read_text().startswith("picket-loop-")]


class Loops(InputTest):
    def start(self, **settings):
        gateway = self.another_gateway(io_threads=LOOPS, **settings)
        self.wait_for_connections(gateway, 0)
        return gateway

    def wait_for_connections(self, gateway, count):
        eventually(lambda: gateway.metric("picket_gateway_connections") == count + 1, "other connections have ended")

    def upload(self, gateway, name):
        """One that waits for the last byte of its body."""
        line = "PUT " + target("CREATE", f"{self.dir}/{name}", datanode="true")
        connection = self.connect(gateway.http, request(line, "Content-Length: 1", "Expect: 100-continue"))
        self.assertEqual(connection.read(25), b"HTTP/1.1 100 Continue\r\n\r\n")
        return connection

    def idle(self, gateway, page="/healthz"):
        connection = self.connect(gateway.http, request(f"GET {page}"))
        self.assertEqual(http_response(connection).status, 200)
        return connection

    def test_every_loop_serves_and_the_metrics_add_up(self):
        gateway, content = self.start(), random.randbytes(4 * MIB)
        path = self.put("file", content)
        self.assertEqual(gateway.metric("picket_gateway_loops"), LOOPS)
        connections = [self.idle(gateway) for _ in range(2 * LOOPS)]
        before = cpu_ns_of_loops(gateway.process.pid)
        for connection in connections:
            connection.send(request("GET " + target("OPEN", path, datanode="true")))
            self.assertTrue(http_response(connection).body == content)
        spent = [after - at for after, at in zip(cpu_ns_of_loops(gateway.process.pid), before)]
        self.assertEqual([ns > 500_000 for ns in spent], [True] * (LOOPS - 1), spent)
        uploads = [self.upload(gateway, str(number)) for number in range(LOOPS)]
        self.assertEqual(gateway.metric("picket_gateway_streams"), LOOPS)
        for connection in uploads:
            connection.send(b"x")
            self.assertEqual(http_response(connection).status, 201)
        for name, value in (("read_bytes_total", len(connections) * len(content)), ("written_bytes_total", LOOPS),
                            ('requests_total{operation="open",protocol="webhdfs"}', len(connections)), ("streams", 0)):
            self.assertEqual(gateway.metric(f"picket_gateway_{name}"), value, name)
        self.wait_for_connections(gateway, 3 * LOOPS)
        gateway.process.terminate()
        self.assertEqual(gateway.process.wait(60), 0, gateway.log())
        self.assertEqual([rest_of(connection) for connection in uploads], [b""] * LOOPS)

    def test_a_gateway_that_is_stopped_removes_its_unfinished_uploads(self):
        gateway = self.start(drain_timeout="1s")
        for number in range(8):
            line = "PUT " + target("CREATE", f"{self.dir}/unfinished{number}", datanode="true")
            self.connect(gateway.http, request(line, f"Content-Length: {8 * MIB}")).send(bytes(2 * MIB))
        gateway.process.terminate()
        self.assertEqual(gateway.process.wait(60), 0, gateway.log())
        self.assertNotIn("unfinished", self.cluster.ok("ls", self.dir).out)

    def test_max_streams_counts_all_loops(self):
        gateway, path = self.start(max_streams=2), self.put("file", b"abc")
        uploads = [self.upload(gateway, name) for name in "ab"]
        self.refused(gateway.first_step("GET", "OPEN", path, datanode="true"), 403, "RetriableException", "max_streams")
        uploads[1].close()
        eventually(lambda: gateway.first_step("GET", "OPEN", path, datanode="true").body == b"abc", "a stream is free")

    def test_max_connections_counts_all_loops(self):
        gateway = self.start(max_connections=4)
        # The metrics wait for a turn of every loop, so the earlier connections are idle before this one is.
        idle = [self.idle(gateway, "/metrics") for _ in range(7)]
        self.assertEqual([is_closed(connection) for connection in idle], [True] * 3 + [False] * 4)
        busy = [self.upload(gateway, str(number)) for number in range(4)]
        for address in (gateway.rpc, gateway.data, gateway.http):
            self.assertEqual(rest_of(self.connect(address)), b"")
        for connection in busy:
            connection.send(b"x")
            self.assertEqual(http_response(connection).status, 201)
        self.assertEqual(gateway.metric("picket_gateway_refused_connections_total"), 3)

    def test_an_unconfirmed_read_is_not_relayed_by_another_loop(self):
        gateway, content = self.start(), random.randbytes(8 * MIB)
        block = self.first_block(self.put("file", content))

        def relays():
            """Its connection stays open, and so the next one goes to another loop."""
            before = gateway.metric("picket_gateway_relayed_bytes_total")
            connection = self.connect(gateway.data, transfer.request(
                transfer.READ_BLOCK, {1: block.header("DFSClient_reader"), 2: 0, 3: block.length}))
            self.assertEqual(connection.read_delimited().number(1), 0)
            received = b""
            while data := wire.read_packet(connection)[2]:
                received += data
            self.assertTrue(received == content)
            return gateway.metric("picket_gateway_relayed_bytes_total") > before

        self.assertEqual([relays() for _ in range(2 * LOOPS)], [True] + [False] * (2 * LOOPS - 1))

    def test_the_connections_of_a_fan_out_write_share_one_session(self):
        gateway = self.start()
        path, write = self.new_block("log")
        client = self.client(gateway)
        block, _ = transfer.located(client.call("addBlock", {1: path, 2: client.name}).message(1))
        block = block._replace(token=wire.encode({1: b"", 2: b"", 3: "", 4: ""}))  # names no other gateway
        write = {**write, 1: block.header(client.name), 2: []}
        connections, content = [self.pipeline(write, gateway) for _ in range(LOOPS)], b""
        for sequence, size in enumerate((512, 3 * MIB, 1024)):
            data = random.randbytes(size)
            for connection in connections:
                connection.send(wire.packet(len(content), sequence, data))
            self.assertEqual([connection.read_delimited().numbers(2) for connection in connections], [[0]] * LOOPS)
            content += data
        self.assertEqual(gateway.metric("picket_gateway_written_bytes_total"), len(content))
        self.assertEqual(gateway.metric("picket_gateway_streams"), LOOPS)

        for connection in connections:
            connection.close()
        eventually(lambda: gateway.metric("picket_gateway_streams") == 0, "all transfers have ended")
        self.assertTrue(self.recovered(path) == content)
        refused = [self.connect(gateway.data) for _ in range(LOOPS)]
        for connection in refused:
            connection.send(transfer.request(transfer.WRITE_BLOCK, write))
            self.assertRegex(connection.read_delimited().text(5), "STALE_GENERATION|NOT_LEASE_HOLDER")


class SecureLoops(KerberosTest):
    settings = {**KerberosTest.settings, "gateway_io_threads": LOOPS, "gateway_max_connections": 16}

    def on_every_loop(self, credentials=""):
        """Open connections, with the certificate in `credentials` or without one."""
        tls = tls_context(credentials) if credentials else tls_context(str(self.home), "")
        connections = [http.client.HTTPSConnection(self.gateways[0]["http"], timeout=60, context=tls)
                       for _ in range(LOOPS + 1)]
        for connection in connections:
            self.enterContext(contextlib.closing(connection)).connect()
        return connections

    def ask(self, connection, url, method="GET"):
        connection.request(method, url)
        response = connection.getresponse()
        return response.status, response.read()

    def test_a_cancelled_token_ends_transfers_on_every_loop(self):
        uploads = self.on_every_loop()
        for number, upload in enumerate(uploads):
            status, body = self.ask(
                upload, f"/webhdfs/v1/user/ann/{number}?op=CREATE&noredirect=true&delegation={self.token}", "PUT")
            self.assertEqual(status, 200, body)
            url = urllib.parse.urlsplit(json.loads(body)["Location"])
            upload.request("PUT", f"{url.path}?{url.query}", bytes(2 * MIB), {"Content-Length": str(1 << 30)})
        self.assertFalse(select.select([upload.sock for upload in uploads], [], [], 0.5)[0], "refused at once")
        self.cluster.ok("token", "cancel", "--user", "ann")

        def has_ended(upload):
            return bool(select.select([upload.sock], [], [], 0)[0]) or upload.send(b"x")

        eventually(lambda: all([has_ended(upload) for upload in uploads]), "every upload is answered")
        for upload in uploads:
            self.assertIn(b"was cancelled", upload.getresponse().read())

    def test_a_revoked_certificate_loses_its_connections_on_every_loop(self):
        connections = self.on_every_loop(self.user("eve").credentials)
        self.assertEqual({self.ask(connection, HOME)[0] for connection in connections}, {200})
        self.cluster.ok("user", "revoke", "eve")
        for connection in connections:
            self.assertEqual(connection.sock.recv(1), b"")

    def test_every_loop_accepts_kerberos_and_reports_failures(self):
        for connection in self.on_every_loop():
            self.assertEqual(self.ask(connection, HOME + "&delegation=bad")[0], 403)
        eventually(lambda: self.gateway_logs().count("failed (webhdfs)") >= LOOPS + 1, "the failures are logged")
        curl = f"curl -sS --cacert ca.pem --negotiate -u : 'https://node1:9870{HOME}'"
        for _ in range(LOOPS):
            self.assertIn("/user/ann", self.shell(curl, **self.tickets["ann"]))
            waiting = http.client.HTTPSConnection(self.gateways[0]["http"], context=tls_context(str(self.home), ""))
            self.enterContext(contextlib.closing(waiting)).connect()  # so the next request goes to another loop


if __name__ == "__main__":
    main()
