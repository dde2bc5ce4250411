"""A coded file's whole life on ten chunkservers. PICKET_CODED_MIB sets its size."""

import concurrent.futures
import hashlib
import os
import pathlib
import random
import shutil

import conda_env
from gateway_cluster import JavaTest
from harness import MIB, eventually, main

SIZE = int(os.environ.get("PICKET_CODED_MIB", "48")) * MIB
PIECE = 8 * MIB
PATH = "/cold/big"
PATIENCE_S = 300


def piece_at(offset: int) -> bytes:
    return random.Random(offset).randbytes(min(PIECE, SIZE - offset))


class JavaCodedCluster(JavaTest):
    chunkservers = 10
    settings = {"gateways": 1, "master_default_chunk_size": min(64 * MIB, 1 << (SIZE // 3).bit_length() - 1),
                "master_heartbeat": "500ms", "master_suspect_after": "6s", "master_dead_after": "8s",
                "master_repair_grace": "0s", "master_excess_settle": "1s", "master_safemode_extension": "0s"}

    def stored(self) -> set[str]:
        return {file.stem for file in pathlib.Path(self.cluster.directory).glob("data/*/replicas/*.data")}

    def converted(self) -> bool:
        chunks, stored = self.cluster.chunks(PATH), self.stored()
        return all("coding" in chunk and chunk["id"] not in stored for chunk in chunks if chunk["length"] >= 6 * MIB)

    def java_read(self, stream) -> None:
        for offset in range(0, SIZE, PIECE):
            expected = piece_at(offset)
            self.assert_bytes(stream.readNBytes(len(expected)), expected, f"the piece at {offset}")

    def native_digest(self) -> str:
        with self.cluster.start("cat", PATH) as process:
            digest = hashlib.file_digest(process.stdout, "sha256").hexdigest()
            self.assertEqual(process.wait(), 0, process.stderr.read())
        return digest

    def test_conversion_loss_append_and_repair(self) -> None:
        self.cluster.ok("mkdir", "/cold")
        expected = hashlib.sha256()
        with self.cluster.start("put", "-", PATH, stdin=-1) as put:
            for offset in range(0, SIZE, PIECE):
                expected.update(piece := piece_at(offset))
                put.stdin.write(piece)
            put.stdin.close()
            self.assertEqual(put.wait(), 0, put.stderr.read())

        # The stream is opened before the conversion, and read until the whole replicas are gone.
        files = self.jvm.file_system(self.hdfs)
        stream = files.open(PATH)
        self.cluster.ok("attr", "set", "--coding", "rs-6-3", "--coding-after", "0s", "/cold")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            conversion = pool.submit(eventually, self.converted, "the file is converted", PATIENCE_S)
            while not conversion.done():
                self.java_read(stream)
                stream.seek(0)
            conversion.result()
        self.java_read(stream)
        stream.close()

        for name in ("chunkserver-2", "chunkserver-5", "chunkserver-9"):
            directory = self.cluster.data_dir(name)
            self.cluster.kill(name)
            shutil.rmtree(f"{directory}/replicas")
        self.assertEqual(self.native_digest(), expected.hexdigest())
        stream = files.open(PATH)
        self.java_read(stream)
        stream.close()

        # The last chunk is full, so cut into it: the append then needs a decoded chunk.
        self.cluster.ok("truncate", str(SIZE - 1), PATH)
        appender = files.append(PATH)
        appender.write(piece_at((SIZE - 1) // PIECE * PIECE)[-1:] + b"appended")
        appender.close()
        expected.update(b"appended")
        self.assertEqual(self.native_digest(), expected.hexdigest())

        eventually(lambda: self.cluster.run("fsck", "/cold").code != 0, "fsck notices the loss")
        for name in ("chunkserver-2", "chunkserver-5", "chunkserver-9"):
            shutil.rmtree(self.cluster.data_dir(name))
        self.cluster.up()
        eventually(lambda: self.cluster.run("fsck", "/cold").code == 0 and self.converted(), "all is healthy",
                   PATIENCE_S)
        self.assertEqual(self.native_digest(), expected.hexdigest())


if __name__ == "__main__":
    conda_env.require()
    main()
