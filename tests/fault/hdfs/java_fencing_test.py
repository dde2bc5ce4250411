"""The fence holds from Hadoop's Java client down to the chunkservers."""

import contextlib
import hashlib
import os
import pathlib
import random
import signal

import conda_env
from gateway_cluster import JavaTest
from hadoop import JavaObject, Jvm
from harness import MIB, _is_ending, eventually, freeze, main

BLOCK = 4 * MIB
DATA = random.Random(0).randbytes(BLOCK + MIB)
FLUSHED = 300_001  # in the middle of a block, a packet and a checksum
SETTINGS = {"dfs.blocksize": str(BLOCK)}
# To leave a stopped gateway sooner. Java adds 5 s to the socket timeout for each node of the pipeline.
# dfs.datanode.socket.write.timeout must stay long: it also limits a whole hflush, including the pipeline's recovery.
SHORT_TIMEOUTS = {"dfs.client.socket-timeout": "2000", "ipc.client.rpc-timeout.ms": "8000"}


class JavaFencing(JavaTest):
    settings = {"gateways": 3}

    def setUp(self) -> None:
        super().setUp()
        self.cluster.up()  # what an earlier test has killed
        # A gateway that has not yet heard of the others makes a pipeline of itself alone.
        eventually(lambda: all(self.metric(f"gateway-{number}", "picket_gateway_peers") == 3 for number in (1, 2, 3)),
                   "every gateway knows the others")
        self.files = self.jvm.file_system("hdfs://picket", settings=SETTINGS)
        self.addCleanup(self.files.close)

    def start_writing(self, files: JavaObject, path: str) -> JavaObject:
        """Flushes twice, because the gateway stores a small first flush as a sealed chunk."""
        stream = files.create(path)
        for piece in (DATA[:1000], DATA[1000:FLUSHED]):
            stream.write(piece)
            stream.hflush()
        self.assertEqual([chunk["sealed"] for chunk in self.cluster.chunks(path)], [False])
        return stream

    def working_gateway(self, stream: JavaObject) -> str:
        """The first node of the stream's pipeline."""
        address = stream.getWrappedStream().getPipeline()[0].getXferAddr()
        return next(name for name, facts in self.cluster.processes().items() if facts.get("data_address") == address)

    def pause(self, pid: int) -> None:
        freeze(pid)
        self.addCleanup(os.kill, pid, signal.SIGCONT)

    def recover(self, path: str) -> None:
        self.files.recoverLease(path)
        eventually(lambda: self.files.isFileClosed(path), f"{path} is closed")

    def fenced_packets(self) -> float:
        return sum(self.metric(f"chunkserver-{number}", "picket_mutations_refused_total") for number in (1, 2, 3))

    def replicas(self, path: str) -> dict[pathlib.Path, str]:
        """The digest of every file in which a chunkserver stores the chunks of `path`."""
        # A slow chunkserver may have been left out of a write, and its repair would change the files later.
        eventually(lambda: all([replica["counted"] for replica in chunk["replicas"]] == [True] * 3
                               for chunk in self.cluster.chunks(path)), f"{path} has all its replicas")
        names = [f"*{chunk['id']}*" for chunk in self.cluster.chunks(path)]
        files = [file for name in names for file in pathlib.Path(self.cluster.directory, "data").rglob(name)]
        self.assertGreaterEqual(len(files), 3 * len(names))
        return {file: hashlib.sha256(file.read_bytes()).hexdigest() for file in files}

    def test_a_stopped_writer_is_fenced(self) -> None:
        writer = self.enterContext(Jvm(self.hadoop_config))
        files = writer.file_system("hdfs://picket", settings=SETTINGS)
        stream, empty, small = self.start_writing(files, "/w"), files.create("/w-empty"), files.create("/w-small")
        small.write(b"flushed once")
        small.hflush()
        generation = self.cluster.ok("lease", "show", "/w", "--json").json["lease"]["generation"]
        freeze(writer.process.pid)
        for path in ("/w", "/w-empty", "/w-small"):
            self.recover(path)
        successor = self.files.append("/w")
        successor.write(b"the successor's bytes")
        successor.close()
        replicas, refused = self.replicas("/w"), self.fenced_packets()

        writer.process.send_signal(signal.SIGCONT)
        stream.write(b"the old writer's bytes")
        error = self.raises("LeaseExpiredException", stream.hflush)
        for part in ("STALE_GENERATION", f"token {generation >> 32}.{generation & 0xFFFFFFFF}", "current token "):
            self.assertIn(part, error.message)
        self.raises("LeaseExpiredException", stream.close)
        self.assertGreater(self.fenced_packets(), refused, "no chunkserver refused the packet")
        self.assertEqual(self.replicas("/w"), replicas)
        self.assert_content("/w", DATA[:FLUSHED] + b"the successor's bytes")

        # Without an open chunk, it is the master that refuses.
        for other, path, content in ((empty, "/w-empty", b""), (small, "/w-small", b"flushed once")):
            other.write(b"late")
            self.raises("LeaseExpiredException", other.close)
            self.assert_content(path, content)

    def test_a_killed_gateway_costs_the_writer_nothing(self) -> None:
        stream = self.start_writing(self.files, "/k")
        first = self.working_gateway(stream)
        self.cluster.kill(first)
        self.assert_content("/k", DATA[:FLUSHED])
        stream.write(DATA[FLUSHED:MIB])
        stream.hflush()
        self.assert_content("/k", DATA[:MIB])

        # The next one dies with packets that it has received and not acknowledged.
        second = self.working_gateway(stream)
        self.assertNotEqual(second, first)
        freeze(self.cluster.pid(second))
        stream.write(DATA[MIB:2 * MIB])
        self.cluster.kill(second)
        stream.write(DATA[2 * MIB:])
        stream.close()
        self.assert_content("/k", DATA)
        self.assert_bytes(self.files.open("/k").readAllBytes(), DATA, "read through the last gateway")

    def test_a_stopped_gateway_is_replaced_and_fenced(self) -> None:
        # A gateway may see the connection's reset before its packets, and then forwards nothing.
        self.assertTrue(any(self.late_packet_is_refused(f"/s{attempt}") for attempt in range(3)))

    def late_packet_is_refused(self, path: str) -> bool:
        files = self.jvm.file_system("hdfs://picket", settings=SETTINGS | SHORT_TIMEOUTS)
        self.addCleanup(files.close)
        stream = self.start_writing(files, path)
        stopped = self.working_gateway(stream)
        pid = self.cluster.pid(stopped)
        self.pause(pid)
        # This waits in the socket. It is so much that the gateway forwards some before it sees the connection's end.
        stream.write(DATA[FLUSHED:3 * MIB])
        stream.hflush()
        self.assertNotEqual(self.working_gateway(stream), stopped)
        stream.write(DATA[3 * MIB:])
        stream.close()
        self.assert_content(path, DATA)

        # The packets that the gateway finds on waking would now be the next bytes of the file again.
        self.assertTrue(files.truncate(path, FLUSHED))
        replicas, refused = self.replicas(path), self.fenced_packets()
        os.kill(pid, signal.SIGCONT)
        with contextlib.suppress(AssertionError):
            eventually(lambda: self.fenced_packets() > refused, "a chunkserver refuses the old gateway's packet", 30)
        self.assertEqual(self.replicas(path), replicas)
        self.assert_content(path, DATA[:FLUSHED])
        self.assertEqual(self.cluster.processes()[stopped]["state"], "running")
        return self.fenced_packets() > refused

    def test_a_writer_outlives_a_chunkserver_and_the_master(self) -> None:
        stream = self.start_writing(self.files, "/c")
        self.cluster.kill(self.cluster.server_name(self.cluster.chunks("/c")[0]["primary"]))
        stream.write(DATA[FLUSHED:MIB])
        stream.hflush()
        self.cluster.kill("master")
        stream.write(DATA[MIB:])  # the next block needs the master
        self.cluster.up()
        stream.close()
        self.assert_content("/c", DATA)

    def test_clients_fail_over_to_the_last_gateway(self) -> None:
        self.cluster.ok("put", "-", "/f", stdin=DATA)
        for name in ("gateway-1", "gateway-2"):
            self.cluster.kill(name)
        for scheme in ("hdfs", "webhdfs"):
            files = self.jvm.file_system(f"{scheme}://picket", settings=SETTINGS)
            self.assert_bytes(files.open("/f").readAllBytes(), DATA, scheme)
            stream = files.create(f"/f-{scheme}")
            stream.write(DATA)
            stream.close()
            self.assert_content(f"/f-{scheme}", DATA)

    def test_flushed_bytes_survive_the_writer_and_every_server(self) -> None:
        writer = self.enterContext(Jvm(self.hadoop_config))
        files = writer.file_system("hdfs://picket", settings=SETTINGS)
        flushed = {}
        for method in ("hflush", "hsync"):
            for size in (1, FLUSHED, BLOCK, BLOCK + 513):
                path = f"/{method}-{size}"
                stream = files.create(path)
                for start, end in ((0, size // 2), (size // 2, size)):
                    stream.write(DATA[start:end])
                    getattr(stream, method)()
                stream.write(DATA[size:size + 100_000])  # may be lost
                flushed[path] = size
        pids = [writer.process.pid, *(facts["pid"] for facts in self.cluster.processes().values())]
        for sent in (signal.SIGSTOP, signal.SIGKILL):  # none may react to the end of another
            for pid in pids:
                os.kill(pid, sent)
        eventually(lambda: self.cluster.status()["state"] == "stopped", "every server has ended")
        eventually(lambda: not any(map(_is_ending, pids)), "their last threads have released the locks and ports")
        self.cluster.up()
        self.cluster.ok("admin", "safemode", "wait")
        for path, size in flushed.items():
            self.recover(path)
            content = self.files.open(path).readAllBytes()
            self.assert_bytes(content, DATA[:max(size, len(content))], path)


if __name__ == "__main__":
    conda_env.require()
    main()
