"""Hadoop's FileSystem API and FsShell, over hdfs:// and webhdfs://."""

import random

import checksums
import conda_env
from clients import JAVA_PACKET
from gateway_cluster import CHUNK, SUPERUSER, JavaTest
from hadoop import JavaObject
from harness import main

DATA = random.Random(0).randbytes(3 * CHUNK)


def write(files: JavaObject, path: str, content: bytes, append: bool = False) -> None:
    stream = files.append(path) if append else files.create(path)
    try:
        stream.write(content)
    finally:
        stream.close()


def read(files: JavaObject, path: str) -> bytes:
    stream = files.open(path)
    try:
        return stream.readAllBytes()
    finally:
        stream.close()


def over_both_schemes(test):
    """Runs test(self, files, directory) with each scheme's FileSystem, in a new directory."""
    def run(self: "JavaApi") -> None:
        for url in (self.hdfs, self.webhdfs):
            with self.subTest(scheme=url.partition(":")[0]):
                self.url = url
                directory = f"/{url.partition(':')[0]}/{test.__name__}"
                files = self.connect()
                self.assertTrue(files.mkdirs(directory))
                test(self, files, directory)
    return run


class JavaApi(JavaTest):
    def setUp(self) -> None:
        super().setUp()
        self.url = self.hdfs

    @property
    def bad_argument(self) -> str:
        """WebHDFS specifies the superclass."""
        return "HadoopIllegalArgumentException" if self.url == self.hdfs else "IllegalArgumentException"

    def connect(self, user: str = SUPERUSER, settings: dict[str, str] | None = None) -> JavaObject:
        return self.jvm.file_system(self.url, user, {"dfs.blocksize": str(CHUNK), **(settings or {})})

    def shell(self, *arguments: str) -> str:
        result = self.jvm.shell("-fs", self.url, *arguments)
        self.assertEqual(result.code, 0, result.err)
        return result.out

    @over_both_schemes
    def test_seeks_and_positioned_reads(self, files: JavaObject, top: str) -> None:
        content = DATA[:2 * CHUNK + 1000]
        write(files, f"{top}/f", content)
        stream = files.open(f"{top}/f")
        driver = self.jvm.java_class("Driver")
        for offset in (2 * CHUNK + 999, 0, CHUNK - 1, 511, 512, CHUNK, 65_535, 65_537, 2 * CHUNK - 300):
            for length in (1, 513, 70_000, CHUNK + 2):
                expected = content[offset:offset + length]
                self.assert_bytes(driver.readFully(stream, offset, len(expected)), expected, f"{length} at {offset}")
            stream.seek(offset)
            self.assert_bytes(stream.readNBytes(600), content[offset:offset + 600], f"after a seek to {offset}")
        stream.seek(len(content))
        self.assertEqual(stream.read(), -1)
        self.raises("EOFException", driver.readFully, stream, len(content) - 1, 2)
        stream.close()
        blocks = files.getFileBlockLocations(files.getFileStatus(f"{top}/f"), 0, len(content))
        self.assertEqual([(block.getOffset(), block.getLength()) for block in blocks],
                         [(0, CHUNK), (CHUNK, CHUNK), (2 * CHUNK, 1000)])

    @over_both_schemes
    def test_append_and_truncate(self, files: JavaObject, top: str) -> None:
        path = f"{top}/f"
        write(files, path, b"")
        start = 0
        for end in (1, 1, 511, 512, 513, JAVA_PACKET + 600, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK + 5000):
            write(files, path, DATA[start:end], append=True)
            self.assertEqual(files.getFileStatus(path).getLen(), end)
            start = end
        self.assert_bytes(read(files, path), DATA[:start])
        self.raises(self.bad_argument, files.truncate, path, start + 1)
        for length in (2 * CHUNK, CHUNK + 77, 513, 0):
            self.assertTrue(files.truncate(path, length))
            write(files, path, b"new end", append=True)
            self.assert_bytes(read(files, path), DATA[:length] + b"new end")
            self.assert_content(path, DATA[:length] + b"new end")

    def test_writers_choose_checksums_packets_and_blocks(self) -> None:
        content = DATA[:2 * CHUNK + 777]
        for key, value in (("dfs.checksum.type", "CRC32"), ("dfs.checksum.type", "NULL"),
                           ("dfs.bytes-per-checksum", 4096), ("dfs.client-write-packet-size", 2 * CHUNK),
                           ("dfs.client-write-packet-size", 1000), ("dfs.blocksize", CHUNK + 512),
                           ("dfs.blocksize", 1024), ("dfs.replication", 1)):
            with self.subTest(key=key, value=value):
                files, path = self.connect(settings={key: str(value)}), f"/{key}-{value}"
                write(files, path, content[:CHUNK + 333])
                write(files, path, content[CHUNK + 333:], append=True)
                self.assert_content(path, content)
                self.assert_bytes(read(files, path), content)

    @over_both_schemes
    def test_holes_are_read_as_zeros(self, files: JavaObject, top: str) -> None:
        self.cluster.ok("put", "-", f"{top}/f", stdin=b"head")
        self.cluster.ok("write", f"--offset={2 * CHUNK + 5}", "-", f"{top}/f", stdin=b"tail")
        content = b"head".ljust(2 * CHUNK + 5, b"\0") + b"tail"
        self.assert_bytes(read(files, f"{top}/f"), content)
        self.assertEqual([len(block.getHosts()) for block in files.getFileBlockLocations(f"{top}/f", 0, 3 * CHUNK)],
                         [3, 3, 3])  # or -setrep -w would wait for ever
        self.assertEqual(files.getFileChecksum(f"{top}/f").getBytes()[:28], checksums.md5_of_md5(content, CHUNK)[1])

    @over_both_schemes
    def test_shell_commands(self, files: JavaObject, top: str) -> None:
        write(files, f"{top}/f", DATA[:5000])
        self.shell("-setrep", "-w", "3", f"{top}/f")
        self.shell("-D", "dfs.replication=1", "-cp", f"{top}/f", f"{top}/single")
        self.shell("-setrep", "-w", "1", f"{top}/single")
        files.delete(f"{top}/single", False)
        self.shell("-chmod", "1750", top)
        self.assertIn("user::rwx\ngroup::r-x\nother::---", self.shell("-getfacl", top))
        self.assertEqual(self.shell("-stat", "%a %F", top), "1750 directory\n")
        self.shell("-touch", "-m", "-t", "20200102:030405", f"{top}/f")
        self.shell("-cp", "-p", f"{top}/f", f"{top}/copy")
        self.assertEqual(self.shell("-stat", "%y %b", f"{top}/copy"), "2020-01-02 03:04:05 5000\n")
        self.assertEqual(self.jvm.shell("-fs", self.url, "-tail", f"{top}/copy").raw, DATA[5000 - 1024:5000])
        self.assertEqual(self.shell("-du", "-s", top).split(), ["10000", "30000", top])
        self.assertGreater(int(self.shell("-df", top).splitlines()[1].split()[1]), 0)
        self.shell("-D", "fs.trash.interval=60", "-rm", f"{top}/copy")  # Hadoop's own trash
        self.assert_content(f"/user/{SUPERUSER}/.Trash/Current{top}/copy", DATA[:5000])
        self.shell("-expunge", "-immediate")
        self.assertFalse(files.exists(f"/user/{SUPERUSER}/.Trash/Current"))
        self.assertNotIn("listEncryptionZones", self.jvm.log())

    def test_flushed_bytes_are_visible_to_new_readers(self) -> None:
        files, other = self.connect(), self.connect()
        write(files, "/flushed", b"the old content")
        stream = files.create("/flushed")
        start = 0
        for step, end in enumerate((1, 2, 511, 512, 513, 65_536, 200_000, CHUNK, CHUNK + 1, 2 * CHUNK + 300)):
            stream.write(DATA[start:end])
            (stream.hsync if step % 2 else stream.hflush)()
            self.assert_bytes(read(other, "/flushed"), DATA[:end], "hdfs://")
            self.assert_content("/flushed", DATA[:end])
            start = end
        self.assert_bytes(read(self.jvm.file_system(self.webhdfs), "/flushed"), DATA[:start], "webhdfs://")
        self.assertFalse(other.isFileClosed("/flushed"))
        self.assertIn("/flushed", [entry.getFilePath() for entry in other.listOpenFiles()])
        self.raises("AlreadyBeingCreatedException", other.append, "/flushed")
        stream.close()
        self.assertTrue(other.isFileClosed("/flushed"))
        self.assertEqual(other.getFileStatus("/flushed").getLen(), start)

    def test_a_stream_follows_a_rename(self) -> None:
        files = self.connect()
        stream = files.create("/moving")
        stream.write(DATA[:1000])
        stream.hflush()
        self.assertTrue(files.rename("/moving", "/moved"))
        stream.write(DATA[1000:CHUNK + 1000])
        stream.close()
        self.assert_content("/moved", DATA[:CHUNK + 1000])

    def test_a_delete_ends_a_stream(self) -> None:
        files = self.connect()
        stream = files.create("/deleted")
        self.assertTrue(files.delete("/deleted", False))
        write(files, "/deleted", b"another file")
        stream.write(b"late")
        self.raises("FileNotFoundException", stream.close)
        self.assert_content("/deleted", b"another file")

    @over_both_schemes
    def test_concat(self, files: JavaObject, top: str) -> None:
        for name, content in (("a", DATA[:CHUNK]), ("b", DATA[CHUNK:CHUNK + 10]), ("c", b"c")):
            write(files, f"{top}/{name}", content)
        files.concat(f"{top}/a", [f"{top}/b"])
        self.assertFalse(files.exists(f"{top}/b"))
        self.raises(self.bad_argument, files.concat, f"{top}/a", [f"{top}/c"])
        self.assert_content(f"{top}/a", DATA[:CHUNK + 10])
        self.assert_content(f"{top}/c", b"c")

    @over_both_schemes
    def test_status_and_listing(self, files: JavaObject, top: str) -> None:
        write(files, f"{top}/d/f", b"12345")
        self.assertTrue(files.setReplication(f"{top}/d/f", 2))
        files.setPermission(f"{top}/d/f", "640")
        files.setOwner(f"{top}/d/f", "ann", "staff")
        files.setTimes(f"{top}/d/f", 1_600_000_000_123, -1)
        status = files.getFileStatus(f"{top}/d/f")
        self.assertEqual((status.getModificationTime(), status.getBlockSize()), (1_600_000_000_123, CHUNK))
        self.assertEqual(self.shell("-ls", f"{top}/d").split(),
                         f"Found 1 items -rw-r----- 2 ann staff 5 2020-09-13 12:26 {top}/d/f".split())
        self.assertEqual(self.shell("-count", top).split(), ["2", "1", "5", top])
        self.assertEqual([entry.getPath().getName() for entry in files.listStatus(f"{top}/d/f")], ["f"])
        many = [f"{top}/many/{number:04}" for number in range(1100)]  # more than one page
        self.cluster.ok("mkdir", "-p", *many)
        self.assertEqual(self.shell("-ls", "-C", f"{top}/many").split(), many)

    @over_both_schemes
    def test_snapshots(self, files: JavaObject, top: str) -> None:
        write(files, f"{top}/changed", DATA[:CHUNK + 100])
        write(files, f"{top}/deleted", b"deleted")
        files.allowSnapshot(top)
        self.assertEqual(files.createSnapshot(top, "s").toUri().getPath(), f"{top}/.snapshot/s")
        files.truncate(f"{top}/changed", 50)
        write(files, f"{top}/changed", b"new", append=True)
        files.delete(f"{top}/deleted", False)
        self.assertEqual(self.shell("-ls", "-C", f"{top}/.snapshot").split(), [f"{top}/.snapshot/s"])
        self.assert_bytes(read(files, f"{top}/.snapshot/s/changed"), DATA[:CHUNK + 100])
        self.assertEqual(read(files, f"{top}/.snapshot/s/deleted"), b"deleted")
        self.assertEqual(read(files, f"{top}/changed"), DATA[:50] + b"new")
        self.assertNotEqual(self.jvm.shell("-fs", self.url, "-touchz", f"{top}/.snapshot/s/new").code, 0)
        files.deleteSnapshot(top, "s")
        self.assertFalse(files.exists(f"{top}/.snapshot/s"))

    @over_both_schemes
    def test_extended_attributes(self, files: JavaObject, top: str) -> None:
        values = {"user.text": b"value", "user.binary": bytes(range(256))}
        for name, value in values.items():
            files.setXAttr(top, name, value)
        self.assertEqual(files.getXAttrs(top), values)
        self.assertEqual(files.getXAttr(top, "user.binary"), values["user.binary"])
        self.assertIn('user.text="value"', self.cluster.ok("getfattr", "-n", "user.text", top).out)
        files.removeXAttr(top, "user.text")
        self.assertEqual(files.listXAttrs(top), ["user.binary"])
        self.raises("XAttrNotFoundException", files.getXAttr, top, "user.text")
        self.raises("AccessControlException", files.setXAttr, top, "system.x", b"1")

    @over_both_schemes
    def test_quotas(self, files: JavaObject, top: str) -> None:
        names, space = f"{top}/names", f"{top}/space"
        unchanged = (1 << 63) - 1
        for directory, limits in ((names, (3, unchanged)), (space, (unchanged, 4 * CHUNK))):
            files.mkdirs(directory)
            self.jvm.file_system(self.hdfs).setQuota(directory, *limits)
        files.mkdirs(f"{names}/a")
        write(files, f"{names}/b", b"b")
        self.raises("NSQuotaExceededException", files.mkdirs, f"{names}/c")
        usage = files.getQuotaUsage(names)
        self.assertEqual((usage.getQuota(), usage.getFileAndDirectoryCount(), usage.getSpaceQuota()), (3, 3, -1))
        write(files, f"{space}/fits", b"x")
        self.assertEqual(files.getContentSummary(space).getSpaceQuota(), 4 * CHUNK)
        self.raises("DSQuotaExceededException", write, files, f"{space}/large", DATA)

    @over_both_schemes
    def test_permissions(self, files: JavaObject, top: str) -> None:
        ann, bob = self.connect("ann"), self.connect("bob")
        self.raises("AccessControlException", ann.mkdirs, f"{top}/d")
        files.setOwner(top, "ann", None)
        write(ann, f"{top}/f", b"secret")
        self.assertEqual(bob.getFileStatus(f"{top}/f").getOwner(), "ann")
        self.assertEqual(read(bob, f"{top}/f"), b"secret")
        ann.setPermission(f"{top}/f", "600")
        ann.access(f"{top}/f", "READ_WRITE")
        for call, *arguments in ((read, bob, f"{top}/f"), (write, bob, f"{top}/f", b"x"),
                                 (write, bob, f"{top}/f", b"x", True), (bob.truncate, f"{top}/f", 0),
                                 (bob.getFileChecksum, f"{top}/f"), (bob.access, f"{top}/f", "READ"),
                                 (bob.delete, f"{top}/f", False), (bob.rename, f"{top}/f", f"{top}/g"),
                                 (bob.setPermission, f"{top}/f", "666"), (ann.setOwner, f"{top}/f", "bob", None)):
            self.raises("AccessControlException", call, *arguments)
        ann.setPermission(top, "700")
        self.raises("AccessControlException", bob.listStatus, top)
        self.assertEqual(read(files, f"{top}/f"), b"secret")

    @over_both_schemes
    def test_errors(self, files: JavaObject, top: str) -> None:
        file, missing = f"{top}/d/f", f"{top}/missing"
        write(files, file, b"x")
        for expected, call, *arguments in (
                ("FileNotFoundException", files.getFileStatus, missing),
                ("FileNotFoundException", files.listStatus, missing),
                ("FileNotFoundException", read, files, missing),
                ("FileNotFoundException", read, files, top),
                ("FileNotFoundException", write, files, missing, b"x", True),
                ("FileNotFoundException", files.setPermission, missing, "600"),
                ("FileAlreadyExistsException", lambda: files.create(file, False).close()),
                ("FileAlreadyExistsException", write, files, f"{top}/d", b"x"),
                ("FileAlreadyExistsException", files.mkdirs, file),
                ("ParentNotDirectoryException", files.mkdirs, f"{file}/below"),
                ("ParentNotDirectoryException", write, files, f"{file}/below", b"x"),
                ("PathIsNotEmptyDirectoryException", files.delete, f"{top}/d", False),
                ("FileAlreadyExistsException", files.rename, file, f"{top}/d", ["NONE"]),
                ("UnsupportedOperationException", files.setStoragePolicy, file, "COLD")):
            with self.subTest(expected=expected, arguments=arguments):
                self.raises(expected, call, *arguments)
        self.assertFalse(files.delete(missing, True))
        self.assertFalse(files.rename(missing, f"{top}/other"))
        self.assertFalse(files.rename(file, f"{missing}/f"))
        self.assertFalse(files.rename(f"{top}/d", f"{top}/d/below"))
        self.assert_content(file, b"x")

    def test_checksums(self) -> None:
        files = self.connect()
        composite = self.connect(settings={"dfs.checksum.combine.mode": "COMPOSITE_CRC"})
        for size in (0, 1, 512, 65_537, CHUNK, 2 * CHUNK + 700):
            with self.subTest(size=size):
                path, content = f"/checksum-{size}", DATA[:size]
                write(files, path, content[:size // 3])
                write(files, path, content[size // 3:], append=True)
                name, value = checksums.md5_of_md5(content, CHUNK)
                for self.url in (self.webhdfs, self.hdfs):
                    self.assertEqual(self.shell("-checksum", path).split(), [path, name, value.hex()], self.url)
                if size > 0:  # Java answers for an empty file itself
                    line = self.shell("-D", "dfs.checksum.combine.mode=COMPOSITE_CRC", "-checksum", path)
                    self.assertEqual(line.split(), [path, "COMPOSITE-CRC32C", checksums.crc32c(content).hex()])
        # Of a prefix, as DistCp asks before it appends.
        for length in (700, CHUNK + 65_537):
            self.assertEqual(composite.getFileChecksum(path, length).getBytes(), checksums.crc32c(DATA[:length]))
            self.assertEqual(files.getFileChecksum(path, length).getBytes()[12:28],
                             checksums.md5_of_md5(DATA[:length], CHUNK)[1][12:])


if __name__ == "__main__":
    conda_env.require()
    main()
