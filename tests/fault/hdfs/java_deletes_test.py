"""What deletes and overwrites do to readers and quotas, with Hadoop's client as two ordinary users."""

import random
from typing import Any

import conda_env
from gateway_cluster import CHUNK, JavaTest
from hadoop import JavaError, JavaObject
from harness import eventually, main
from lone_gateway import LoneGateway

OTHER_HOST = "127.0.0.2"
UNCHANGED = (1 << 63) - 1
SETTINGS = {"dfs.blocksize": str(CHUNK), "dfs.replication": "2"}


def write(files: JavaObject, path: str, content: bytes) -> None:
    stream = files.create(path)
    stream.write(content)
    stream.close()


class JavaDeletes(JavaTest):
    def setUp(self) -> None:
        super().setUp()
        self.top = f"/{self._testMethodName}"
        self.admin = self.jvm.file_system(self.hdfs)
        self.ann, self.bob = (self.jvm.file_system(self.hdfs, user, SETTINGS) for user in ("ann", "bob"))
        self.admin.mkdirs(self.top)
        self.cluster.ok("chmod", "777", self.top)

    def quota(self) -> Any:
        return self.cluster.ok("quota", "ls", self.top, "--json").json["quotas"][0]

    def assert_usage(self, names: int, space: int) -> None:
        quota = self.quota()
        self.assertEqual((quota["names"], quota["bytes"]), (names, space))
        for files in self.bob, self.jvm.file_system(self.webhdfs, "bob"):
            for usage in files.getQuotaUsage(self.top), files.getContentSummary(self.top):
                self.assertEqual((usage.getFileAndDirectoryCount(), usage.getSpaceConsumed()), (names, space))

    def test_readers_survive_when_another_gateway_serves_the_data(self) -> None:
        other = LoneGateway(self.cluster.processes()["master"]["address"],
                            listen=f"{OTHER_HOST}:0", data=f"{OTHER_HOST}:0")
        self.addCleanup(other.close)
        other.wait_until_healthy()
        bob = self.jvm.file_system(f"hdfs://{OTHER_HOST}:{other.rpc[1]}", "bob", SETTINGS)
        top = self.top
        contents = {name: name.encode() for name in ("renamed", "put", "trashed/f", "quota/f")}
        contents["created"] = random.Random(0).randbytes(11 * CHUNK + 1)  # Java asks for ten blocks when it opens
        for name, content in contents.items():
            write(self.ann, f"{top}/{name}", content)
        eventually(lambda: bob.getFileBlockLocations(f"{top}/put", 0, 1)[0].getNames()[0].startswith("127.0.0.1:"),
                   "the first gateway serves the data")
        readers = {name: bob.open(f"{top}/{name}") for name in contents}

        write(self.ann, f"{top}/new", b"new")
        self.assertEqual(other.call("PUT", "RENAME", f"{top}/new", user="ann", destination=f"{top}/renamed",
                                    renameoptions="OVERWRITE").status, 200)
        write(self.ann, f"{top}/created", b"new")
        self.cluster.ok("put", "-f", "-", f"{top}/put", stdin=b"new")
        self.admin.setQuota(f"{top}/quota", 2, UNCHANGED)
        for name in "trashed/f", "trashed", "quota/f":
            self.assertTrue(self.ann.delete(f"{top}/{name}", True))
        write(self.ann, f"{top}/quota/f", b"new")
        eventually(lambda: "in_trash" not in self.quota(), "the trash has given way")

        for name, reader in readers.items():
            self.assert_bytes(reader.readAllBytes(), contents[name], name)
        self.assertEqual(bob.open(f"{top}/renamed").readAllBytes(), b"new")

    def test_a_table_is_overwritten_again_and_again(self) -> None:
        self.admin.setQuota(self.top, 10, 10_000)
        table = f"{self.top}/table"
        for run, files in enumerate([self.ann, self.bob] * 3):
            for part in "a", "b":
                write(files, f"{table}/{part}", bytes([run]) * 1000)
            self.assertTrue(files.delete(table, True))
            self.assert_usage(1, 0)
        eventually(lambda: self.quota()["in_trash"] == {"names": 6, "bytes": 8000}, "two versions are left")
        self.cluster.ok("trash", "restore", "--user", "bob", table)
        self.assert_content(f"{table}/a", bytes([5]) * 1000)

    def test_reports_include_what_snapshots_hold(self) -> None:
        self.admin.setQuota(self.top, 5, UNCHANGED)
        for name in "d/moved", "d/sub/deleted":
            write(self.ann, f"{self.top}/{name}", bytes(100))
        self.cluster.ok("snapshot", "create", self.top, "s")
        self.assertTrue(self.ann.rename(f"{self.top}/d/moved", f"{self.top}/d/here"))
        self.assertTrue(self.ann.delete(f"{self.top}/d/sub", True))
        self.assert_usage(5, 400)
        self.assertEqual(self.quota()["in_snapshots"], {"names": 2, "bytes": 200})
        self.raises("NSQuotaExceededException", self.bob.mkdirs, f"{self.top}/more")
        for url in self.hdfs, self.webhdfs:
            for options, counts in ((), ["2", "2", "200"]), (("-x",), ["1", "1", "100"]):
                shown = self.jvm.shell("-fs", url, "-count", *options, f"{self.top}/d", user="bob")
                self.assertEqual(shown.out.split()[:3], counts, shown.err)
        self.assertEqual(self.bob.getContentSummary("/").getQuota(), UNCHANGED, "Ann's trash does not stop Bob")

    def test_a_stream_that_exceeds_the_space_quota_fails(self) -> None:
        path = f"{self.top}/f"
        for limit, kept in (1, 0), (199, 100):
            self.admin.setQuota(self.top, UNCHANGED, limit)
            self.raises("DSQuotaExceededException", write, self.ann, path, bytes(100))
            self.assertTrue(self.ann.isFileClosed(path))
            self.assert_content(path, bytes(kept))
        write(self.ann, path, bytes(99))

    def test_a_last_block_that_does_not_fit_throws_the_class_itself(self) -> None:
        def exceed(stream: JavaObject, size: int) -> None:
            with self.assertRaises(JavaError) as caught:
                stream.write(bytes(size))
                stream.close()
            self.assertEqual(caught.exception.classes[0], "DSQuotaExceededException", caught.exception)

        for room, excess in (2000, 1000), (2 * CHUNK + 300_000, 5000):
            with self.subTest(room):
                directory = f"{self.top}/{room}"
                self.ann.mkdirs(directory)
                self.admin.setQuota(directory, UNCHANGED, 2 * room)
                path = f"{directory}/f"
                write(self.ann, path, bytes(room))
                self.assert_content(path, bytes(room))
                exceed(self.ann.create(path), room + excess)
                self.ann.delete(path, False)
                write(self.ann, path, bytes(700))
                exceed(self.ann.append(path), room - 700 + excess)


if __name__ == "__main__":
    conda_env.require()
    main()
