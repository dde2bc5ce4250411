"""A coded file through the gateway: block locations, checksums, the relay, and corrupt or lost fragments."""

import pathlib
import random

import checksums
import conda_env
from gateway_cluster import JavaTest, http_get
from harness import MIB, eventually, main

CHUNK = 16 * MIB
DATA = random.Random(0).randbytes(11 * MIB + 4321)  # three data fragments of four pieces
HEADER = 64 << 10
PATH = "/cold/f"


class JavaCodedReads(JavaTest):
    chunkservers = 5
    settings = {"gateways": 1, "master_default_chunk_size": CHUNK, "master_heartbeat": "200ms",
                "master_coding_interval": "1s", "master_excess_settle": "1s", "master_suspect_after": "6s",
                "master_dead_after": "8s", "master_repair_grace": "0s", "master_safemode_extension": "0s"}

    def data_files(self, chunk: str) -> list[pathlib.Path]:
        return list(pathlib.Path(self.cluster.directory).glob(f"data/*/replicas/{chunk}.data"))

    def converted(self) -> bool:
        chunk = self.cluster.chunks(PATH)[0]
        return "coding" in chunk and not self.data_files(chunk["id"])

    def java_read(self) -> float:
        """Returns the bytes that were relayed."""
        before = self.metric("gateway-1", "picket_gateway_relayed_bytes_total")
        stream = self.jvm.file_system(self.hdfs).open(PATH)
        self.assert_bytes(stream.readAllBytes(), DATA, PATH)
        stream.close()
        return self.metric("gateway-1", "picket_gateway_relayed_bytes_total") - before

    def check_readers(self) -> None:
        self.java_read()
        self.assert_content(PATH, DATA)
        start = 4 * MIB - 100
        url = f"{self.http}/webhdfs/v1{PATH}?op=OPEN&offset={start}&length=200"
        self.assert_bytes(http_get(url), DATA[start:start + 200], "WebHDFS")
        name, value = checksums.md5_of_md5(DATA, CHUNK)
        for scheme in (self.hdfs, self.webhdfs):
            self.assertEqual(self.jvm.shell("-fs", scheme, "-checksum", PATH).out.split(), [PATH, name, value.hex()])

    def test_healthy_corrupt_degraded_and_lost(self) -> None:
        self.cluster.ok("mkdir", "/cold")
        self.cluster.ok("put", "-", PATH, stdin=DATA)
        self.cluster.ok("attr", "set", "--coding", "rs-3-2", "--coding-after", "0s", "/cold")
        eventually(self.converted, "the file is converted", 120)
        chunk = self.cluster.chunks(PATH)[0]
        fragments = chunk["coding"]["fragments"]
        servers = [fragment["servers"][0] for fragment in fragments]
        names = [self.cluster.server_name(server) for server in servers]

        [block] = self.jvm.file_system(self.hdfs).getFileBlockLocations(PATH, 0, len(DATA))
        self.assertEqual((len(block.getNames()), block.isStriped()), (3, False))
        # All whole pieces but the first. The relay gives up when a loaded machine stalls it for a second.
        eventually(lambda: self.java_read() == 10 * MIB, "the relay crosses both boundaries")
        self.check_readers()

        with self.data_files(fragments[1]["id"])[0].open("r+b") as file:
            file.seek(HEADER + MIB)
            self.assertEqual(file.read(16), DATA[5 * MIB:5 * MIB + 16])
            file.seek(HEADER + MIB)
            file.write(bytes([DATA[5 * MIB] ^ 1]))
        self.java_read()
        eventually(lambda: f"{fragments[1]['id']} on chunkserver {servers[1]} is corrupt" in self.cluster.log("master"),
                   "the corrupt fragment is reported")

        self.cluster.kill(names[1])
        self.cluster.kill(names[2])
        self.check_readers()

        self.cluster.kill(names[4])
        failed = self.cluster.run("cat", PATH)
        self.assertNotEqual(failed.code, 0)
        for part in (PATH, chunk["id"], servers[2], servers[4]):
            self.assertIn(part, failed.err)


if __name__ == "__main__":
    conda_env.require()
    main()
