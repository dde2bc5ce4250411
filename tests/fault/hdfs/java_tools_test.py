"""What Hadoop's tools, scripts and older clients depend on, as two ordinary users."""

import concurrent.futures
import pathlib
import shutil
import unittest
import urllib.parse

import conda_env
import hadoop
from gateway_cluster import CHUNK, JavaTest
from harness import eventually, main
from java_api_test import DATA, read, write
from lone_gateway import send, target


def over_both_schemes(test):
    def run(self: "JavaTools") -> None:
        for url in (self.hdfs, self.webhdfs):
            with self.subTest(url=url):
                self.connect(url)
                test(self)
    return run


class JavaTools(JavaTest):
    def connect(self, url: str, jvm: hadoop.Jvm | None = None) -> None:
        """Sets the file systems `root`, `ann` and `bob`. `top` is a new directory of ann's that contains `file`."""
        self.root, self.ann, self.bob = ((jvm or self.jvm).file_system(url, user, {"dfs.blocksize": str(CHUNK)})
                                         for user in ("", "ann", "bob"))
        self.top = f"/{url.partition(':')[0]}/{self.id().rpartition('.')[2]}"
        self.file = f"{self.top}/file"
        self.root.mkdirs(self.top)
        self.root.setOwner(self.top, "ann", None)
        write(self.ann, self.file, b"content")

    def by_id(self, path: str) -> str:
        return f"/.reserved/.inodes/{self.root.getFileStatus(path).getFileId()}"

    def test_path_handles(self) -> None:
        self.connect(self.hdfs)
        options = self.jvm.java_class("org.apache.hadoop.fs.Options$HandleOpt")
        status = self.bob.getFileStatus(self.file)
        exact, content, reference = (self.bob.getPathHandle(status, kind)
                                     for kind in (options.exact(), options.content(), options.reference()))
        moved = f"{self.top}/moved"
        self.ann.rename(self.file, moved)
        write(self.ann, self.file, b"another file")
        self.raises("InvalidPathHandleException", read, self.bob, exact)
        self.assertEqual(read(self.bob, content), b"content")
        write(self.ann, moved, b" and more", append=True)
        self.raises("InvalidPathHandleException", read, self.bob, content)
        self.assertEqual(read(self.bob, reference), b"content and more")
        self.ann.delete(moved, False)
        self.raises("InvalidPathHandleException", read, self.ann, reference)

    @over_both_schemes
    def test_paths_by_file_id(self) -> None:
        directory, file = self.by_id(self.top), self.by_id(self.file)
        write(self.ann, f"{directory}/new/a", b"a")
        self.assertTrue(self.ann.rename(file, f"{directory}/new/b"))
        self.assertTrue(self.ann.truncate(file, 4))
        write(self.ann, file, b"act", append=True)
        self.ann.setXAttr(file, "user.a", b"1")
        self.assert_content(f"{self.top}/new/b", b"contact")
        self.assertEqual(read(self.bob, file), b"contact")
        self.assertEqual([entry.getPath().getName() for entry in self.bob.listStatus(f"{directory}/new")], ["a", "b"])
        self.assertEqual(self.bob.getContentSummary(directory).getFileCount(), 2)
        self.raises("AccessControlException", self.bob.delete, file, False)
        self.ann.setPermission(directory, "700")
        self.assertNotIn(self.top, self.raises("AccessControlException", read, self.bob, file).message)
        self.assertTrue(self.ann.delete(file, False))
        for missing in (file, "/.reserved/.inodes/0", "/.reserved/.inodes/x", "/.reserved/raw/.reserved"):
            self.assertFalse(self.root.exists(missing), missing)
        self.assertEqual([entry.getPath().getName() for entry in self.bob.listStatus("/.reserved")], [".inodes", "raw"])

    @over_both_schemes
    def test_namespaces_of_extended_attributes(self) -> None:
        raw = f"/.reserved/raw{self.file}"
        self.root.setXAttr(self.file, "trusted.a", b"1")
        self.ann.setXAttr(raw, "raw.b", b"2")
        self.ann.setXAttr(self.file, "user.c", b"3")
        self.assertEqual(self.bob.getXAttrs(self.file), {"user.c": b"3"})
        self.assertEqual(self.bob.getXAttrs(raw), {"raw.b": b"2", "user.c": b"3"})
        self.assertEqual(self.root.getXAttrs(self.file), {"trusted.a": b"1", "user.c": b"3"})
        self.assertEqual(read(self.bob, raw), b"content")
        self.raises("AccessControlException", self.ann.removeXAttr, self.file, "trusted.a")
        self.raises("AccessControlException", self.ann.setXAttr, self.file, "raw.b", b"")
        self.raises("UnsupportedOperationException", self.ann.setXAttr, raw, "raw.hdfs.crypto.encryption.zone", b"")

    def test_concurrent_creation_of_extended_attributes(self) -> None:
        self.connect(self.hdfs)
        self.ann.setPermission(self.file, "666")
        port = urllib.parse.urlsplit(self.http).port

        def create(name: str, user: str) -> int:
            for _ in range(16):  # a request that stalls can be overtaken by each of the others
                response = send(port, "PUT", target("SETXATTR", self.file, user, xattr_name=name, flag="CREATE"))
                if b"RetriableException" not in response.body:
                    break
            return response.status
        names, users = [f"user.{number:02}" for number in range(16)], ["ann", "bob"] * 8
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            self.assertEqual(list(pool.map(create, names, users)), [200] * 16)
            stream = self.ann.append(self.file)  # an open file has no version that a condition could name
            self.assertEqual(sorted(pool.map(create, ["user.same"] * 16, users)), [200] + [403] * 15)
            stream.close()
        self.assertEqual(sorted(self.bob.listXAttrs(self.file)), names + ["user.same"])

    @over_both_schemes
    def test_storage_policy(self) -> None:
        self.ann.setStoragePolicy(self.top, "HOT")
        for policy in (self.bob.getStoragePolicy(self.file), self.bob.getAllStoragePolicies()[0]):
            self.assertEqual((policy.getId(), policy.getName(), policy.getStorageTypes()), (7, "HOT", ["DISK"]))
        self.ann.unsetStoragePolicy(self.top)
        self.raises("AccessControlException", self.bob.setStoragePolicy, self.top, "HOT")
        self.raises("FileNotFoundException", self.ann.getStoragePolicy, f"{self.top}/missing")

    @over_both_schemes
    def test_access_time(self) -> None:
        self.ann.setTimes(self.file, 1000, 2000)
        self.ann.setTimes(self.file, -1, 3000)
        self.ann.setTimes(self.file, 4000, -1)
        for status in (self.bob.getFileStatus(self.file), self.bob.listStatus(self.top)[0]):
            self.assertEqual((status.getModificationTime(), status.getAccessTime()), (4000, 3000))
        self.raises("AccessControlException", self.bob.setTimes, self.file, -1, 5000)

    def test_errors_begin_as_in_hdfs(self) -> None:
        self.connect(self.hdfs)
        root, ann, bob, top, file = self.root, self.ann, self.bob, self.top, self.file
        missing, full = f"{top}/missing", f"{top}/full"
        ann.mkdirs(full)
        root.setQuota(full, 1, CHUNK)
        for name, words, call, *arguments in (
                ("AccessControl", "Permission denied: user=bob", bob.mkdirs, missing),
                ("AccessControl", "Access denied for user ann. Superuser privilege", ann.setQuota, top, 9, 9),
                ("FileNotFound", f"File does not exist: {missing}", ann.open, missing),
                ("FileNotFound", f"Directory does not exist: {missing}", root.setQuota, missing, 9, 9),
                ("FileNotFound", f"Parent directory doesn't exist: {missing} ", ann.mkdir, f"{missing}/d", "755"),
                ("FileNotFound", f"rename source {missing} is not found", ann.rename, missing, file, ["NONE"]),
                ("FileNotFound", "rename destination parent", ann.rename, file, f"{missing}/f", ["NONE"]),
                ("FileAlreadyExists", f"Path is not a directory: {file}", ann.mkdirs, file),
                ("PathIsNotDirectory", f"`{file}': Is not a directory", root.setQuota, file, 9, 9),
                ("NSQuotaExceeded", "The NameSpace quota (directories and files)", ann.mkdirs, f"{full}/d"),
                ("SnapshotAccessControl", "Modification on a read-only snapshot", ann.mkdirs, f"{top}/.snapshot/s/d"),
                ("InvalidPath", "Invalid path name /.reserved", root.mkdirs, "/.reserved"),
                ("InvalidPath", "Invalid path name", root.rename, file, "/.reserved"),
                ("FSLimitException$PathComponentTooLong", "The maximum path component", ann.mkdirs, file + "n" * 252),
                ("HadoopIllegalArgument", "Cannot truncate to a larger file size", ann.truncate, file, 99),
                ("XAttrNotFound", "At least one of the attributes provided", bob.getXAttr, file, "user.a"),
                ("IO", "No matching attributes found", ann.removeXAttr, file, "user.a")):
            with self.subTest(words):
                self.assertEqual(self.raises(f"{name}Exception", call, *arguments).message[:len(words)], words)
        for url in (self.hdfs, self.webhdfs):
            self.assertRegex(self.jvm.shell("-fs", url, "-rm", file, user="bob").err, "^rm: Permission denied")

    def test_the_calls_of_dfsadmin_report_and_corrupt_files(self) -> None:
        self.connect(self.hdfs)
        namenode = self.root.getClient().getNamenode()
        self.assertEqual(namenode.getReplicatedBlockStats().getMissingReplicaBlocks(), 0)
        self.assertEqual(namenode.getECBlockGroupStats().getMissingBlockGroups(), 0)
        self.assertEqual((len(self.root.getDataNodeStats("LIVE")), self.root.getSlowDatanodeStats()), (3, []))
        self.assertEqual(self.bob.listCachePools(), [])
        self.assertEqual(self.ann.listCorruptFileBlocks("/"), [])
        lost = f"{self.top}/lost"
        self.cluster.ok("put", "--replication=1", "--chunk-size=8M", "-", lost, stdin=b"x" * (5 << 20))
        files = pathlib.Path(self.cluster.directory, "data").rglob(f"*{self.cluster.chunks(lost)[0]['id']}*")
        with max(files, key=lambda file: file.stat().st_size).open("r+b") as replica:
            replica.write(b"damage")
        self.assertNotEqual(self.cluster.run("cat", lost).code, 0)
        eventually(lambda: namenode.getReplicatedBlockStats().getMissingReplicaBlocks() == 1, "the chunk is missing")
        self.ann.setPermission(self.top, "700")
        self.assertEqual([path.toString() for path in self.ann.listCorruptFileBlocks("/")], [lost])
        self.assertEqual(self.ann.listCorruptFileBlocks(self.file), [])
        self.assertEqual(self.bob.listCorruptFileBlocks("/"), [])

    @unittest.skipUnless(shutil.which("micromamba"), "micromamba is not on the PATH, so Hadoop 3.3 cannot be installed")
    def test_hadoop_3_3(self) -> None:
        jvm = self.enterContext(hadoop.Jvm(old_hadoop=True))
        self.assertRegex(jvm.java_class("org.apache.hadoop.util.VersionInfo").getVersion(), r"^3\.3\.")
        for url in (self.hdfs, self.webhdfs):
            self.connect(url, jvm)
            write(self.ann, self.file, DATA[:CHUNK + 5])
            write(self.ann, f"{self.top}/empty", b"")
            # As Spark lists its input.
            blocks = [[(block.getOffset(), block.getLength(), block.getHosts()) for block in entry.getBlockLocations()]
                      for entry in self.bob.listLocatedStatus(self.top)]
            hosts = ["127.0.0.1"] * 3
            self.assertEqual(blocks, [[], [(0, CHUNK, hosts), (CHUNK, 5, hosts)]], url)
            self.assert_bytes(read(self.bob, self.file), DATA[:CHUNK + 5], url)


if __name__ == "__main__":
    conda_env.require()
    main()
