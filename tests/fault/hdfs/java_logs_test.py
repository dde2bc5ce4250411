"""Logs that stay open: one ordinary user writes and another reads, through gateways at different addresses."""

import random

import conda_env
from fan_out_log import FanOutLog, hadoop_class
from gateway_cluster import CHUNK, JavaTest
from hadoop import JavaObject
from harness import eventually, main
from lone_gateway import LoneGateway

DATA = random.Random(0).randbytes(2 * CHUNK)
ACKNOWLEDGED = ["SUCCESS"] * 3


class JavaLogs(JavaTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster.ok("chmod", "777", "/")
        _, cls.second = cls.start_gateway("127.0.0.2")
        _, third = cls.start_gateway("127.0.0.3")
        cls.alice, cls.bob = cls.connect(cls.second, "alice"), cls.connect(third, "bob")

    @classmethod
    def start_gateway(cls, host: str) -> tuple[LoneGateway, str]:
        gateway = LoneGateway(cls.cluster.status()["master"], listen=f"{host}:0", data=f"{host}:0")
        cls.addClassCleanup(gateway.close)
        gateway.wait_until_healthy()
        return gateway, f"hdfs://{host}:{gateway.rpc[1]}"

    @classmethod
    def connect(cls, url: str, user: str, block_size: int = CHUNK, unit: int = 512) -> JavaObject:
        return cls.jvm.file_system(url, user, {"dfs.blocksize": str(block_size), "dfs.bytes-per-checksum": str(unit),
                                               "fs.permissions.umask-mode": "000"})

    def assert_readable(self, path: str, expected: bytes) -> None:
        self.assert_bytes(self.bob.open(path).readAllBytes(), expected, path)

    def assert_length(self, path: str, length: int) -> None:
        for files in (self.bob, self.connect(self.webhdfs, "bob")):
            self.assertEqual(files.getFileStatus(path).getLen(), length)
            listed = {"/" + entry.getPath().getName(): entry.getLen() for entry in files.listStatus("/")}
            self.assertEqual(listed[path], length)
            self.assertEqual(sum(block.getLength() for block in files.getFileBlockLocations(path, 0, length)), length)

    def test_a_fan_out_log_is_tailed_and_closed(self) -> None:
        log = FanOutLog(self.bob, "/wal", CHUNK)
        self.assertEqual(len({node.getIpAddr() for node in log.nodes}), 3)
        for number, size in enumerate((1, 510, 1, 700, CHUNK, 3)):
            self.assertEqual(log.flush(DATA[:size], sync=number % 2 == 1), ACKNOWLEDGED)
            self.assertEqual(log.heartbeat(), ACKNOWLEDGED)
            self.assert_bytes(self.alice.open("/wal").readAllBytes(), log.content)
        self.assertEqual(log.end_block(), ACKNOWLEDGED)
        self.assertTrue(log.complete())
        self.assertTrue(self.alice.isFileClosed("/wal"))
        self.assert_content("/wal", log.content)

    def test_a_fan_out_log_is_fenced_after_its_directory_is_renamed(self) -> None:
        self.alice.mkdirs("/server")
        log = FanOutLog(self.alice, "/server/wal", CHUNK)
        for edit in (b"first ", b"second"):
            self.assertEqual(log.flush(edit), ACKNOWLEDGED)
        self.assertTrue(self.bob.rename("/server", "/splitting"))
        self.raises("FileNotFoundException", FanOutLog, self.alice, "/server/next", CHUNK)
        eventually(lambda: self.bob.recoverLease("/splitting/wal"), "the log is closed")
        self.assertEqual(log.flush(b"late"), ["ERROR"] * 3)
        self.assertIn("'/splitting/wal': the write lease was lost: lease recovery by user 'bob' on host 127.",
                      self.raises("LeaseExpiredException", log.complete).message)
        self.assert_readable("/splitting/wal", b"first second")

    def test_when_its_gateway_dies_a_fan_out_log_is_rolled(self) -> None:
        gateway, url = self.start_gateway("127.0.0.4")
        log = FanOutLog(self.connect(url, "alice"), "/old", CHUNK)
        for edit in (b"first ", b"second"):
            self.assertEqual(log.flush(edit), ACKNOWLEDGED)
        gateway.process.kill()
        gateway.process.wait()
        self.assertEqual(log.flush(b"lost"), ["CLOSED"] * 3)
        rolled = FanOutLog(self.alice, "/new", CHUNK, excluded=log.nodes[:1])
        self.assertEqual(rolled.flush(b"lost"), ACKNOWLEDGED)
        eventually(lambda: self.alice.recoverLease("/old"), "the log is closed")
        self.assert_readable("/old", b"first second")

    def test_text_input_format_reads_every_synced_row(self) -> None:
        stream = self.alice.create("/rows")
        for _ in range(10):
            stream.write(b"row\n" * 10)
            self.jvm.call("Driver", "hsync", stream, "UPDATE_LENGTH")
        job = hadoop_class(self.jvm, "mapred.JobConf").new()
        job.set("mapreduce.input.fileinputformat.inputdir", f"{self.second}/rows")
        text = hadoop_class(self.jvm, "mapred.TextInputFormat").new()
        text.configure(job)
        rows = 0
        for split in text.getSplits(job, 3):
            reader = hadoop_class(self.jvm, "mapred.LineRecordReader").new(job, split)
            key, value = reader.createKey(), reader.createValue()
            while rows <= 100 and reader.next(key, value):
                rows += 1
        self.assertEqual(rows, 100)

    def test_the_synced_length_survives_the_master(self) -> None:
        stream = self.alice.create("/length")
        stream.write(DATA[:77])
        stream.close()
        stream = self.alice.append("/length")  # its blocks are not aligned with the chunks
        for end in (78, 1000, CHUNK, CHUNK + 10, CHUNK + 77, CHUNK + 5000):
            stream.write(DATA[stream.getPos():end])
            self.jvm.call("Driver", "hsync", stream, "UPDATE_LENGTH")
            self.assert_length("/length", end)
        self.cluster.kill("master")
        self.cluster.up()
        self.assert_length("/length", CHUNK + 5000)
        stream.write(DATA[CHUNK + 5000:])
        stream.close()
        self.assert_readable("/length", DATA)

    def test_the_checksum_unit_need_not_be_a_power_of_two(self) -> None:
        stream = self.connect(self.second, "alice", block_size=1200, unit=400).create("/unit")
        for end, flag in ((1001, "END_BLOCK"), (2002, "UPDATE_LENGTH"), (len(DATA) - 1, "UPDATE_LENGTH")):
            stream.write(DATA[stream.getPos():end])
            self.jvm.call("Driver", "hsync", stream, flag)
            self.assert_length("/unit", end)
        stream.close()
        self.assert_readable("/unit", DATA[:-1])

    def test_others_are_told_who_writes(self) -> None:
        stream = self.alice.create("/held")
        refused = self.raises("AlreadyBeingCreatedException", self.bob.create, "/held", False)
        for text in (refused.message, self.cluster.ok("explain", "/held").out,
                     self.cluster.run("concat", "/held", "/other").err):
            self.assertIn("user 'alice' on host 127.", text)
        for command in (("ls", "--path"), ("show",)):
            self.assertIn(" alice on 127.", self.cluster.ok("lease", *command, "/held").out)
        self.alice.setPermission("/held", "644")
        self.raises("AccessControlException", self.bob.recoverLease, "/held")
        stream.close()
        self.assertTrue(self.bob.recoverLease("/held"))


if __name__ == "__main__":
    conda_env.require()
    main()
