"""Running transfers outlast the replacement of their file, and the stop of their gateway."""

import http.client
import random
import socket
import subprocess
import time

import hadoop
import native_jar
from gateway_input_test import InputTest, http_response, request
from harness import KIB, MIB, background, eventually, main
from lone_gateway import TIMEOUT_S, LoneGateway, target
from security.secure_case import SecureTest, tls_context

DATA = random.Random(1).randbytes(24 * MIB)  # more than sockets hold
NEXT_BLOCK_WAIT_S = 2  # of a stopping gateway
SMALL_CHUNKS = {"master_default_chunk_size": MIB, "master_default_replication": 1}


class SlowReaders(SecureTest):
    settings = {**SecureTest.settings, **SMALL_CHUNKS, "gateways": 1, "master_read_grace": "20s",
                "gateway_hadoop_networks": "127.0.0.0/8", "gateway_hadoop_users": "ann"}

    def test_replaced_files_stay_for_them(self) -> None:
        ann, status = self.user("ann"), self.cluster.status()
        jvm = self.enterContext(hadoop.Jvm(more=(native_jar.JAR,)))
        paths = "/hdfs", "/native", "/web", "/cli", "/unread"
        for path in paths:
            self.cluster.ok("put", "-", path, stdin=DATA)
        last_chunks = {path: self.cluster.chunks(path)[-1]["id"] for path in paths}
        native = jvm.file_system(f"picket://{status['master']}", settings={"fs.picket.credentials": ann.credentials})
        web = http.client.HTTPSConnection(status["webhdfs"].split("/")[2], timeout=TIMEOUT_S,
                                          context=tls_context(ann.credentials))
        self.addCleanup(web.close)
        web.request("GET", target("OPEN", "/web", "ann", datanode="true"))
        readers = {"/hdfs": jvm.file_system(status["hdfs"], "ann").open("/hdfs").readNBytes,
                   "/native": native.open("/native").readNBytes, "/web": web.getresponse().read,
                   "/cli": self.enterContext(background(ann.start("cat", "/cli", stdout=subprocess.PIPE))).stdout.read}
        received = {path: read(1) for path, read in readers.items()}
        for path in paths:
            self.cluster.ok("put", "-f", "-", path, stdin=b"new")

        def is_kept(path: str) -> bool:
            return bool(self.cluster.run("chunk", "show", last_chunks[path]).code == 0)

        def read_until_grace_ends() -> bool:
            for path, read in readers.items():
                received[path] += read(10 * KIB)  # so what a client has buffered lasts longer than the grace period
            time.sleep(0.5)
            return not is_kept("/unread")

        eventually(read_until_grace_ends, "the file without a reader is purged", seconds=240)
        self.assertEqual([path for path in paths if is_kept(path)], list(readers))
        for path, read in readers.items():
            for _ in range(len(DATA) // MIB):
                received[path] += read(MIB)
            self.assertTrue(received[path] == DATA, path)


class Stopping(InputTest):
    chunkservers = 1
    settings = SMALL_CHUNKS

    def stop(self, gateway: LoneGateway) -> None:
        gateway.process.terminate()
        eventually(lambda: "for running transfers" in gateway.log(), "the gateway waits")
        self.assertRaises(ConnectionRefusedError, socket.create_connection, gateway.http)

    def test_webhdfs(self) -> None:
        gateway, path = self.another_gateway(drain_timeout="1h", io_threads=3), self.put("old", DATA)
        download = self.connect(gateway.http, request("GET " + target("OPEN", path, datanode="true")))
        line = "PUT " + target("CREATE", f"{self.dir}/new", datanode="true")
        upload = self.connect(gateway.http, request(line, f"Content-Length: {len(DATA)}", body=DATA[:MIB]))
        eventually(lambda: gateway.metric("picket_gateway_streams") == 2, "both have begun")
        self.stop(gateway)
        upload.send(DATA[MIB:])
        self.assertEqual(http_response(upload).status, 201)
        self.assertTrue(http_response(download).body == self.read(f"{self.dir}/new") == DATA)
        self.assertEqual(gateway.process.wait(TIMEOUT_S), 0)

    def test_hdfs_streams_of_several_blocks(self) -> None:
        gateway, data = self.another_gateway(drain_timeout="1h", io_threads=3), DATA[:3 * MIB]
        settings = {"dfs.blocksize": str(MIB), "dfs.replication": "1"}
        files = self.enterContext(hadoop.Jvm()).file_system("hdfs://%s:%d" % gateway.rpc, settings=settings)
        reader, writer = files.open(self.put("old", data)), files.create(f"{self.dir}/new")
        writer.write(reader.readNBytes(1))
        writer.hflush()
        # Without this upload, the gateway would exit if the JVM stalled between two blocks.
        line = "PUT " + target("CREATE", f"{self.dir}/upload", datanode="true")
        streamed = DATA[:5 * MIB]
        upload = self.connect(gateway.http, request(line, f"Content-Length: {len(streamed)}", body=streamed[:-1]))
        eventually(lambda: f"{self.dir}/upload" in self.cluster.ok("lease", "ls").out, "the upload has begun")
        self.stop(gateway)
        writer.write(data[1:])
        writer.close()
        before_last_block = time.monotonic()
        self.assertTrue(reader.readAllBytes() == data[1:])
        upload.send(streamed[-1:])
        self.assertEqual(gateway.process.wait(TIMEOUT_S), 0)
        self.assertGreater(time.monotonic() - before_last_block, NEXT_BLOCK_WAIT_S)
        self.assertTrue(self.read(f"{self.dir}/new") == data)

    def test_a_watch_and_idle_connections_are_not_waited_for(self) -> None:
        gateway = self.another_gateway()
        self.rpc(gateway).call("getFileInfo", {1: "/"})
        self.connect(gateway.data)
        cursor = self.ok("GET", "WATCH", self.dir, timeout=0).json["cursor"]
        self.connect(gateway.http, request("GET " + target("WATCH", self.dir, cursor=cursor)))
        eventually(lambda: gateway.metric("picket_gateway_streams") == 1, "the watch waits")
        gateway.process.terminate()
        self.assertEqual(gateway.process.wait(TIMEOUT_S), 0)
        self.assertNotIn("running transfers", gateway.log())


if __name__ == "__main__":
    native_jar.require()
    main()
