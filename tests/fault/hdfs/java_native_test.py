"""picket:// in one JVM, on a secure cluster. hdfs:// through a gateway says what statuses and errors must be."""

import contextlib
import os
import pathlib
import random
import shutil
import signal
import subprocess
import unittest
from collections.abc import Iterator
from typing import Any

import hadoop
import native_jar
from gateway_cluster import CHUNK, GatewayTest, JavaTest
from hadoop import JavaObject
from harness import background, eventually, freeze, main
from security.secure_case import SecureTest

DATA = random.Random(1).randbytes(2 * CHUNK + 70_001)
FILE_SYSTEM = "org.apache.hadoop.fs.FileSystem"
BAD_ARGUMENT = "HadoopIllegalArgumentException"


class Native(SecureTest):
    settings = {**SecureTest.settings, "gateways": 1, "master_default_chunk_size": CHUNK,
                "gateway_hadoop_networks": "127.0.0.0/8", "gateway_hadoop_users": "ann"}
    raises = JavaTest.raises
    assert_bytes = GatewayTest.assert_bytes
    assert_content = GatewayTest.assert_content

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        scenes = hadoop.compiled(pathlib.Path(__file__).with_name("NativeScenes.java"))
        cls.class_path = native_jar.JAR, scenes
        # A finding of -Xcheck:jni goes to standard output, where it fails the call.
        cls.jvm = cls.enterClassContext(hadoop.Jvm(flags=("-Xcheck:jni", "-Xmx256m"), more=cls.class_path))
        cls.scenes = cls.jvm.java_class("NativeScenes")
        status = cls.cluster.status()
        cls.uri = f"picket://{status['master']}"
        cls.ann = cls().user("ann")
        cls.hdfs = cls.jvm.file_system(status["hdfs"], "ann", {"dfs.replication": "2", "dfs.blocksize": str(CHUNK)})

    def setUp(self) -> None:
        self.addCleanup(self._keep_logs)
        self.home = f"/user/ann/{self._testMethodName}"
        self.files = self.connect()
        self.files.mkdirs(self.home)

    def connect(self, user: str | JavaObject = "", **settings: str) -> JavaObject:
        """With ann's certificate unless there are other `credentials`. Relative paths are in the test's directory."""
        settings = {"credentials": self.ann.credentials, **settings}
        files = self.jvm.file_system(self.uri, user, {f"fs.picket.{key.replace('_', '.')}": value
                                                      for key, value in settings.items()})
        self.addCleanup(files.close)
        for each in (files, self.hdfs):
            each.setWorkingDirectory(self.home)
        return files

    def put(self, path: str, content: bytes = b"") -> None:
        out = self.files.create(path)
        out.write(content)
        out.close()

    def facts(self, status: JavaObject) -> str:
        return status.toString().partition("; isDirectory")[2].partition("}")[0]

    @contextlib.contextmanager
    def frozen(self, role: str) -> Iterator[None]:
        pids = [process["pid"] for process in self.cluster.processes().values() if process["role"] == role]
        try:
            for pid in pids:
                freeze(pid)
            yield
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
        eventually(lambda: all(server["state"] == "live" for server in self.cluster.report()["servers"]),
                   "the chunkservers are live again")

    def blocked(self, call: JavaObject) -> JavaObject:
        eventually(call.isInNativeCode, "the call waits")
        return call

    def test_every_kind_of_read_returns_what_writes_of_any_size_have_written(self) -> None:
        out, at = self.files.create("f"), 1
        out.write(DATA[0])
        for size in (100, 8191, 8192, 8193, 0, CHUNK + 5, 3, len(DATA)):
            out.write(DATA[at:at + size])
            at += size
        out.close()
        self.assert_content(f"{self.home}/f", DATA)

        stream = self.files.open("f")
        self.assertEqual((stream.read(), stream.skip(9), stream.available()), (DATA[0], 9, len(DATA) - 10))
        self.assert_bytes(stream.readAllBytes(), DATA[10:])
        self.assertEqual((stream.read(), stream.getPos(), stream.skip(5)), (-1, len(DATA), 0))
        for direct in (False, True):
            for at, size in ((CHUNK - 3, 9), (CHUNK + 9, 70_000), (5, CHUNK + 1), (len(DATA) - 1, 1)):
                self.assert_bytes(self.scenes.readBuffer(stream, at, size, direct), DATA[at:at + size], "positional")
                stream.seek(at)
                self.assert_bytes(self.scenes.readBuffer(stream, -1, size, direct), DATA[at:at + size], "sequential")
            stream.unbuffer()
            offsets = [2 * CHUNK, 0, CHUNK - 500, 5000]
            self.assertTrue(self.scenes.readVectored(stream, offsets, 1000, direct)
                            == [DATA[at:at + 1000] for at in offsets])
        self.raises("EOFException", self.scenes.readVectored, stream, [len(DATA) - 1], 2, True)
        self.raises("EOFException", stream.seek, len(DATA) + 1)

    def test_a_positional_read_is_short_only_at_the_end(self) -> None:
        self.ann.ok("put", "-", f"{self.home}/f", stdin=bytes(9 << 20))
        self.assertEqual(self.scenes.readOnce(self.files.open("f"), 1, 10 << 20), (9 << 20) - 1)

    def test_a_read_into_memory_that_has_gone_throws(self) -> None:
        self.put("f", DATA[:9000])
        self.raises("InternalError", self.scenes.readIntoLostMemory, self.files.open("f"))

    @unittest.skipUnless(shutil.which("micromamba"), "micromamba is not on the PATH, so Hadoop 3.3 cannot be installed")
    def test_hadoop_3_3(self) -> None:
        # The verifier loads classes that no call needs.
        jvm = self.enterContext(hadoop.Jvm(old_hadoop=True, flags=("-XX:+BytecodeVerificationRemote",),
                                           more=(native_jar.JAR,)))
        self.assertRegex(jvm.java_class("org.apache.hadoop.util.VersionInfo").getVersion(), r"^3\.3\.")
        self.assertTrue(jvm.file_system("file:///").exists("/"))
        files = jvm.file_system(self.uri, "", {"fs.picket.credentials": self.ann.credentials,
                                               "fs.AbstractFileSystem.picket.impl": "picket.hadoop.PicketFs"})
        path = f"{self.home}/f"
        out = files.create(path)
        out.write(DATA)
        out.hsync()
        eventually(lambda: files.recoverLease(path), "the file is closed")
        context = jvm.java_class("org.apache.hadoop.fs.FileContext").getFileContext(self.uri, files.getConf())
        self.assert_bytes(context.open(path).readAllBytes(), DATA)
        self.assertEqual([len(entry.getBlockLocations()) for entry in files.listLocatedStatus(self.home)], [3])
        self.assertEqual(files.getFileChecksum(path).toString(), self.hdfs.getFileChecksum(path).toString())
        self.raises("FileAlreadyExistsException", files.mkdirs, path)
        recoverable = [each.hasPathCapability("/", "fs.capability.lease.recoverable") for each in (files, self.files)]
        self.assertEqual(recoverable, [False, True])

        # The exit of a JVM closes its file systems, although Hadoop does not cache them.
        one, two, three = (jvm.java_class(FILE_SYSTEM).get(self.configuration(jvm)) for _ in range(3))
        self.assertFalse(one.equals(two))
        one.create(f"{self.home}/open").write(b"saved")
        self.assertTrue(two.deleteOnExit(path) and two.deleteOnExit(f"{self.home}/open"))
        self.assertTrue(three.cancelDeleteOnExit(f"{self.home}/open"))
        jvm.process.terminate()
        jvm.process.communicate(timeout=60)
        self.assertEqual((self.files.open("open").readAllBytes(), self.files.exists("f")), (b"saved", False))

    def test_block_locations_and_checksums(self) -> None:
        self.put("f", DATA)
        self.put("empty")
        servers = sorted(server["address"] for server in self.cluster.report()["servers"])
        expected = [(0, CHUNK, servers), (CHUNK, CHUNK, servers), (2 * CHUNK, 70_001, servers)]

        def described(blocks: list[JavaObject]) -> list[Any]:
            return [(block.getOffset(), block.getLength(), sorted(block.getNames())) for block in blocks]
        self.assertEqual(described(self.files.getFileBlockLocations("f", CHUNK, 1)), expected[1:2])
        self.assertEqual([described(entry.getBlockLocations()) for entry in self.files.listLocatedStatus(".")],
                         [[], expected])
        self.cluster.ok("cp", f"{self.home}/f", "/in-the-root")
        self.assertEqual([len(entry.getBlockLocations()) for entry in self.files.listFiles("/", False)], [3])
        for name in ("f", "empty"):
            self.assertEqual(self.files.getFileChecksum(name).toString(), self.hdfs.getFileChecksum(name).toString())
        shown = [self.jvm.shell("-Ddfs.checksum.combine.mode=COMPOSITE_CRC", "-D", "fs.picket.credentials="
                                + self.ann.credentials, "-checksum", f"{files.getUri().toString()}{self.home}/f",
                                user="ann").out.split()[1:] for files in (self.files, self.hdfs)]
        self.assertEqual((shown[0], shown[0][0]), (shown[1], "COMPOSITE-CRC32C"))

    def test_flushes_show_and_an_overwrite_replaces_at_once(self) -> None:
        self.put("log", b"old")
        out = self.files.create("log")
        self.assertEqual(self.files.open("log").readAllBytes(), b"")
        out.write(b"one")
        out.hflush()
        reader = self.files.open("log")
        self.assertEqual(reader.readAllBytes(), b"one")
        out.write(b"two")
        out.hsync()
        self.assertEqual((reader.readAllBytes(), self.files.getFileStatus("log").getLen()), (b"two", 0))
        out.close()

        out = self.connect(hsync_updates_length="true").append("log")
        out.write(b"three")
        out.hsync()
        self.assertEqual((out.getPos(), self.files.getFileStatus("log").getLen()), (11, 11))
        self.assertFalse(self.files.isFileClosed("log"))

    def test_append_truncate_and_concat(self) -> None:
        self.put("f", DATA[:CHUNK - 10])
        out = self.files.append("f")
        out.write(DATA[CHUNK - 10:CHUNK + 10])
        out.close()
        self.assertTrue(self.files.truncate("f", CHUNK))
        self.put("tail", b"end")
        self.files.concat("f", ["tail"])
        self.assert_content(f"{self.home}/f", DATA[:CHUNK] + b"end")

    def test_a_lease_recovery_fences_the_writer(self) -> None:
        out = self.files.create("log")
        out.write(b"kept")
        out.hflush()
        other = self.connect()
        self.raises("AlreadyBeingCreatedException", other.append, "log")
        self.raises("AlreadyBeingCreatedException", other.truncate, "log", 0)
        eventually(lambda: other.recoverLease("log"), "the file is closed")
        out.write(b"lost")
        for call in (out.hflush, out.close):
            self.raises("LeaseExpiredException", call)
        self.assert_content(f"{self.home}/log", b"kept")

    def test_names_and_statuses(self) -> None:
        names = sorted(["a b", "100%41", "é", "\U0001f600", "q?#"])
        for name in names:
            self.put(f"d/{name}", name.encode())
            self.assert_content(f"{self.home}/d/{name}", name.encode())
        self.files.setPermission("d/é", "1640")
        self.files.setTimes("d/é", 1000, 2000)
        self.assertTrue(self.files.setReplication("d/é", 1))
        listed = self.files.listStatus("d")
        self.assertEqual([status.getPath().getName() for status in listed], names)
        self.assertEqual([self.facts(status) for status in listed], list(map(self.facts, self.hdfs.listStatus("d"))))
        self.assertIn("modification_time=1000; access_time=2000; owner=ann", self.facts(listed[3]))
        self.assertEqual(self.files.listStatus("d/é")[0].getPath().toString(), f"{self.uri}{self.home}/d/é")
        for usage in ("getContentSummary", "getQuotaUsage"):
            self.assertEqual(*(getattr(files, usage)("d").toString() for files in (self.files, self.hdfs)))
        self.assertGreater(self.files.getStatus().getRemaining(), 0)

        moved = self.jvm.java_class("org.apache.hadoop.fs.Options$HandleOpt").reference()
        handle, exact = self.files.getPathHandle(listed[1], moved), self.files.getPathHandle(listed[1], [])
        self.assertEqual([self.files.rename("d/a b", to) for to in ("d/é", ".")], [False, True])
        self.raises("InvalidPathHandleException", self.files.open, exact)
        self.put("d/a b")
        self.assertEqual(self.files.open(handle).readAllBytes(), b"a b")
        self.raises("InvalidPathHandleException", self.files.open, exact)
        self.assertEqual([self.files.delete("d", True) for _ in range(2)], [True, False])

    def test_a_listing_of_several_pages(self) -> None:
        names = [f"{number:04}" for number in range(2100)]
        self.ann.ok("mkdir", *(f"{self.home}/{name}" for name in names))
        shown = self.jvm.shell("-D", f"fs.picket.credentials={self.ann.credentials}", "-ls", "-C", self.uri + self.home)
        self.assertEqual([line.rpartition("/")[2] for line in shown.out.split()], names)

    def test_acls_attributes_and_snapshots(self) -> None:
        self.scenes.modifyAcl(self.files, ".", "user:bob:r-x,default:user:bob:rw-")
        self.put("f", b"before")
        for path in (".", "f"):
            self.assertTrue(self.files.getAclStatus(path).equals(self.hdfs.getAclStatus(path)))
        self.assertIn("user:bob:rw-", self.files.getAclStatus("f").toString())
        self.assertEqual(self.files.getFileStatus("f").getPermission().toString(), "rw-rw-r--", "no umask applies")
        self.files.removeAcl("f")
        self.assertFalse(self.files.getFileStatus("f").hasAcl())

        self.files.setXAttr("f", "USER.\U0001f600", b"\0\xff")
        for files in (self.files, self.hdfs):
            self.assertEqual(files.getXAttrs("f"), {"user.\U0001f600": b"\0\xff"})
        self.files.removeXAttr("f", "user.\U0001f600")
        self.assertEqual(self.files.listXAttrs("f"), [])

        self.assertEqual(self.files.createSnapshot(".", "one").toString(), f"{self.home}/.snapshot/one")
        self.files.rename("f", "g")
        self.put("f", b"after")
        self.files.renameSnapshot(".", "one", "two")
        self.assertEqual(self.files.open(".snapshot/two/f").readAllBytes(), b"before")
        changes = self.files.getSnapshotDiffReport(".", "two", "").getDiffList()
        self.assertEqual([change.toString() for change in changes], ["M\t.", "+\t./f", "R\t./f -> ./g"])
        self.files.deleteSnapshot(".", "two")
        self.assertFalse(self.files.exists(".snapshot/two"))

    def test_errors_have_the_classes_that_the_gateway_gives(self) -> None:
        self.put("d/f", b"x")
        self.files.createSnapshot("d", "s")
        self.files.mkdirs("full")
        self.cluster.ok("quota", "set", "--names", "1", f"{self.home}/full")
        for expected, method, *arguments in (
                ("FileNotFoundException", "open", "none"), ("FileNotFoundException", "open", "d"),
                ("FileNotFoundException", "listStatus", "none"), ("FileNotFoundException", "append", "none"),
                ("FileAlreadyExistsException", "create", "d/f", False), ("FileAlreadyExistsException", "mkdirs", "d/f"),
                ("ParentNotDirectoryException", "mkdirs", "d/f/g"), ("AccessControlException", "mkdirs", "/top"),
                ("PathIsNotEmptyDirectoryException", "delete", ".", False), (BAD_ARGUMENT, "truncate", "d/f", 2),
                ("NSQuotaExceededException", "mkdirs", "full/d"), ("XAttrNotFoundException", "getXAttr", "d", "user.a"),
                ("SnapshotAccessControlException", "mkdirs", "d/.snapshot/s/new"),
                ("SnapshotException", "deleteSnapshot", "d", "none"), ("IllegalArgumentException", "open", "/a:b")):
            with self.subTest(method=method, arguments=arguments):
                for files in (self.hdfs, self.files):
                    self.raises(expected, getattr(files, method), *arguments)

    def test_a_deleted_file_fails_its_close(self) -> None:
        for files in (self.hdfs, self.files):
            for deleted in ("d/f", "d"):
                out = files.create("d/f")
                out.write(b"ab")
                self.cluster.ok("rm", "-r", f"{self.home}/{deleted}")
                self.raises("FileNotFoundException", out.close)

    def test_a_file_beyond_its_quota_is_released(self) -> None:
        self.put("full/old", b"x" * 100)
        out = self.files.create("full/f")
        self.cluster.ok("quota", "set", "--bytes", "1B", f"{self.home}/full")
        out.write(b"ab")
        self.raises("DSQuotaExceededException", out.close)
        self.assertFalse(self.cluster.ok("stat", f"{self.home}/full/f", "--json").json["entries"][0]["open"])

    def test_file_context(self) -> None:
        configuration = self.files.getConf()
        configuration.set("fs.AbstractFileSystem.picket.impl", "picket.hadoop.PicketFs")
        context = self.jvm.java_class("org.apache.hadoop.fs.FileContext").getFileContext(self.uri, configuration)
        context.setWorkingDirectory(self.home)
        for _ in range(2):
            out = self.scenes.create(context, "new", ["CREATE", "APPEND"])
            out.write(b"ab")
            out.close()
        self.raises("FileNotFoundException", self.scenes.create, context, "none/f", ["CREATE"])
        self.raises("FileNotFoundException", context.mkdir, "none/d", "755", False)
        self.put("old")
        self.raises("FileAlreadyExistsException", context.rename, "new", "old", [])
        context.rename("new", "old", ["OVERWRITE"])
        context.setXAttr("old", "user.a", b"b")
        self.assertEqual((context.open("old").readAllBytes(), self.files.getXAttr("old", "user.a")), (b"abab", b"b"))

    def test_a_certificate_decides_who_the_user_is(self) -> None:
        self.user("bob")
        self.assertEqual(self.connect("bob").getHomeDirectory().getName(), "ann")
        users = self.jvm.java_class("org.apache.hadoop.security.UserGroupInformation")
        for_bob = users.createProxyUser("bob", self.jvm.user("ann"))
        self.assertIn("cannot act for bob", self.raises("AccessControlException", self.connect, for_bob).message)

        host = self.enrol("worker", "--role", "host", "--acts-for", "bob", "--names", "127.0.0.1")
        bob = self.connect(for_bob, credentials=host)
        bob.create("/user/bob/f").close()
        self.assertEqual(self.files.getFileStatus("/user/bob/f").getOwner(), "bob")
        self.raises("AccessControlException", bob.create, "f")
        for user, credentials in (("ann", host), ("ann", "")):
            self.raises("AccessControlException", lambda: self.connect(user, credentials=credentials))

    def lock(self, name: str) -> tuple["subprocess.Popen[bytes]", str]:
        """The holder, which a line of input ends, and its sequencer."""
        holder = self.enterContext(background(self.ann.start(
            "lock", f"{self.home}/{name}", "--", "sh", "-c", "echo $PICKET_SEQUENCER; read line",
            stdin=subprocess.PIPE)))
        return holder, holder.stdout.readline().decode()

    def configuration(self, jvm: hadoop.Jvm, sequencer: str = "", defaults: bool = False) -> JavaObject:
        configuration: JavaObject = jvm.call("org.apache.hadoop.conf.Configuration", "new", defaults)
        configuration.set("fs.defaultFS", self.uri)
        configuration.set("fs.picket.credentials", self.ann.credentials)
        if not defaults:
            configuration.set("fs.AbstractFileSystem.picket.impl", "picket.hadoop.PicketFs")
        if sequencer:
            configuration.set("fs.picket.sequencer", sequencer)
        return configuration

    def test_each_job_of_a_jvm_is_fenced_by_its_own_configuration(self) -> None:
        self.check_separate_fences(defaults=True)

    def test_jobs_without_hadoops_defaults_are_fenced_separately_too(self) -> None:
        self.check_separate_fences(defaults=False)

    def check_separate_fences(self, defaults: bool) -> None:
        (holder, ending), (_, lasting) = self.lock("one"), self.lock("two")
        get = self.jvm.java_class(FILE_SYSTEM).get
        before, fenced, other, after, changed, reused = (
            get(self.configuration(self.jvm, lock, defaults)) for lock in ("", ending, lasting, "", "", ending))
        context = self.jvm.java_class("org.apache.hadoop.fs.FileContext").getFileContext(self.uri, changed.getConf())
        changed.getConf().set("fs.picket.sequencer", ending)
        reused.getConf().set("fs.picket.sequencer", lasting)
        both = self.configuration(self.jvm, ending)
        both.set(f"fs.picket.sequencer.{before.getUri().getAuthority()}", lasting)
        twice_fenced = get(both)
        self.assertTrue(changed.mkdirs(f"{self.home}/in-time"))
        holder.communicate(b"\n", timeout=60)

        path = f"{self.home}/late"
        for number, call in enumerate((fenced.mkdirs, changed.mkdirs, changed.create, reused.mkdirs,
                                       twice_fenced.mkdirs, lambda name: context.mkdir(name, "755", True))):
            with self.subTest(number), self.assertRaisesRegex(hadoop.JavaError, "STALE_LOCK.*fs.picket.sequencer"):
                call(path)
        self.assertFalse(before.exists(path))
        for number, files in enumerate((before, other, after, get(reused.getConf()))):
            self.assertTrue(files.mkdirs(f"{path}/{number}"))
            files.close()
        self.assertTrue(get("file:///", fenced.getConf()).equals(get("file:///", other.getConf())), "others are cached")

    def test_advice_names_the_settings_of_hadoop(self) -> None:
        for credentials in ("", f"{self.scratch}/none"):
            with self.assertRaisesRegex(hadoop.JavaError, "set fs.picket.credentials"):
                self.connect(credentials=credentials)
        with self.assertRaisesRegex(hadoop.JavaError, "set fs.picket.master"):
            self.jvm.file_system("picket:///")

    def test_a_sequencer_fences_the_job(self) -> None:
        lock, sequencer = self.lock("lock")
        job = self.connect(sequencer=sequencer)
        out = job.create("part")
        out.write(b"in time")
        out.hflush()
        self.assertTrue(job.mkdirs("staging"))
        self.put("empty")
        lock.communicate(b"\n", timeout=60)
        self.ann.ok("lock", f"{self.home}/lock", "--", "true")

        self.files.create("successor")
        out.write(b", late")
        for call, *arguments in ((out.hflush,), (out.close,), (job.rename, "staging", "result"), (job.create, "new"),
                                 (job.delete, "part", False), (job.create, "part"), (job.append, "part"),
                                 (job.truncate, "part", 1), (job.concat, "empty", ["part"]), (job.mkdirs, "new"),
                                 (job.setPermission, "part", "600"), (job.setTimes, "part", 1, 1),
                                 (job.setReplication, "part", 1), (job.setXAttr, "part", "user.a", b""),
                                 (self.scenes.modifyAcl, job, "part", "user:bob:r--"), (job.createSnapshot, ".", "s"),
                                 (job.recoverLease, "successor")):
            with self.subTest(arguments=arguments), self.assertRaisesRegex(hadoop.JavaError, "STALE_"):
                call(*arguments)
        self.assertEqual(job.open("part").readAllBytes(), b"in time")
        self.assertTrue(self.files.rename("staging", "result"), "a file system without the sequencer is not fenced")

    def test_bad_arguments_throw(self) -> None:
        self.put("f", b"abc")
        files, stream, out = self.files, self.files.open("f"), self.files.create("out")
        for expected, call, *arguments in (
                ("IllegalArgumentException", files.getFileStatus, None),
                ("IllegalArgumentException", files.open, "file:/f"),
                (BAD_ARGUMENT, files.mkdirs, "\ud800"), ("InvalidPathException", files.mkdirs, "a\0b"),
                (BAD_ARGUMENT, files.mkdirs, "x" * (2 << 20)), (BAD_ARGUMENT, files.mkdirs, "x/" * 100_000),
                (BAD_ARGUMENT, files.create, "g", -1), (BAD_ARGUMENT, files.setReplication, "f", -1),
                (BAD_ARGUMENT, files.truncate, "f", -1), (BAD_ARGUMENT, files.setTimes, "f", 2**63 - 1, 0),
                (BAD_ARGUMENT, files.setXAttr, "f", "user.a", bytes(900_000)), (BAD_ARGUMENT, files.concat, "f", []),
                (BAD_ARGUMENT, files.deleteSnapshot, ".", None),
                (BAD_ARGUMENT, files.getFileBlockLocations, "f", -1, 1),
                ("EOFException", stream.seek, -1), ("EOFException", stream.read, -1, b"x", 0, 1),
                ("IndexOutOfBoundsException", stream.read, b"x", 1, 1),
                ("IndexOutOfBoundsException", out.write, b"x", -1, 1),
                ("IndexOutOfBoundsException", out.write, bytes(10_000), 1, 2**31 - 1),
                ("EOFException", self.scenes.readVectored, stream, [-1], 1, True),
                ("IllegalArgumentException", self.scenes.readVectored, stream, [0], -1, True),
                ("ReadOnlyBufferException", self.scenes.readReadOnly, stream),
                ("IllegalArgumentException", self.scenes.readVectored, stream, [0, 1], 2, True)):
            with self.subTest(arguments=str(arguments)[:60]):
                self.raises(expected, call, *arguments)
        self.assertEqual((stream.read(2**63 - 1, b"x", 0, 1), stream.readAllBytes()), (-1, b"abc"))

        for name, value in (("sequencer", " "), ("sequencer", "nonsense"), ("trash", "ture"), ("timeout", "soon")):
            with self.subTest(name=name), self.assertRaisesRegex(hadoop.JavaError, f"fs.picket.{name}"):
                self.connect(**{name: value})

    def test_several_class_loaders_can_have_the_jar(self) -> None:
        self.put("f", b"abc")
        own = str(native_jar.JAR), self.configuration(self.jvm)
        self.scenes.openWithOwnLoader(*own, f"{self.home}/f")
        self.raises("FileNotFoundException", self.scenes.openWithOwnLoader, *own, f"{self.home}/none")
        self.raises("FileNotFoundException", self.files.open, "none")

    def test_an_ordinary_job_needs_no_setting_and_leaves_hadoop_alone(self) -> None:
        jvm = self.enterContext(hadoop.Jvm(more=self.class_path))
        configuration = self.configuration(jvm, defaults=True)
        context = jvm.java_class("org.apache.hadoop.fs.FileContext").getFileContext(self.uri, configuration)
        context.mkdir(f"{self.home}/d", "755", True)
        self.assertTrue(jvm.java_class(FILE_SYSTEM).get(configuration).exists(f"{self.home}/d"))
        self.assertEqual(jvm.java_class("NativeScenes").classOfHadoopsCache(), "java.util.HashMap")

    def test_a_job_keeps_its_working_directory_until_it_closes(self) -> None:
        def directory(files: JavaObject) -> str:
            return str(files.getWorkingDirectory().toUri().getPath())
        system, (_, one), (_, two) = self.jvm.java_class(FILE_SYSTEM), self.lock("one"), self.lock("two")
        for defaults in (True, False):
            own, equal, other_job, uncached = (self.configuration(self.jvm, sequencer, defaults)
                                               for sequencer in ("", "", one, ""))
            uncached.set("fs.picket.impl.disable.cache", "true")
            earlier = system.get(own)
            system.get(own).setWorkingDirectory(self.home)
            for files in (system.get(other_job), system.get(uncached), system.newInstance(own)):
                self.assertEqual(directory(files), "/user/ann")
                files.close()
            own.set("fs.picket.sequencer", two)
            for files in (earlier, system.get(equal), system.get(own)):
                self.assertEqual(directory(files), self.home)
            earlier.close()
            self.assertEqual(directory(system.get(equal)), "/user/ann")

    def test_close_all_for_a_user_closes_each_of_its_file_systems(self) -> None:
        users = self.jvm.java_class("org.apache.hadoop.security.UserGroupInformation")
        for defaults in (True, False):
            leaves, stays = users.createRemoteUser("ann"), users.createRemoteUser("ann")
            *closed, kept = (self.scenes.getAs(user, self.configuration(self.jvm, defaults=defaults))
                             for user in (leaves, leaves, stays))
            self.assertTrue(all(files.exists("/") for files in closed))
            self.jvm.java_class(FILE_SYSTEM).closeAllForUGI(leaves)
            for files in closed:
                self.assertIn("Filesystem closed", self.raises("IOException", files.exists, "/").message)
            self.assertTrue(kept.exists("/"))

    def test_an_interrupt_throws_and_stays_set(self) -> None:
        self.put("f", DATA)
        stream, out, threads = self.files.open("f"), self.files.create("out"), self.jvm.java_class("java.lang.Thread")
        out.write(b"kept")
        threads.currentThread().interrupt()
        try:
            for call, *arguments in ((self.files.mkdirs, "d"), (stream.read,), (out.hflush,)):
                self.raises("InterruptedIOException", call, *arguments)
            with contextlib.suppress(hadoop.JavaError):  # on a busy machine it stops waiting, and goes on by itself
                out.close()
        finally:
            self.assertTrue(threads.interrupted())
        eventually(lambda: self.files.isFileClosed("out"), "the file is closed")
        self.assertEqual((self.files.open("out").readAllBytes(), self.files.exists("d")), (b"kept", False))

    def test_an_interrupt_or_a_close_ends_a_call_that_waits(self) -> None:
        self.put("f", DATA)
        interrupted, closed, out = self.files.open("f"), self.files.open("f"), self.files.create("out")
        out.write(b"kept")
        with self.frozen("chunkserver"):
            for call in (self.scenes.startRead(interrupted), self.scenes.startFlush(out)):
                self.blocked(call).interrupt()
                self.raises("InterruptedIOException", call.result)
            call = self.blocked(self.scenes.startRead(closed))
            closed.close()
            self.assertIn("Stream is closed", self.raises("IOException", call.result).message)
        self.assert_bytes(interrupted.readAllBytes(), DATA)
        for call, *arguments in ((out.write, b"more"), (out.close,)):
            self.assertIn("is incomplete", self.raises("IOException", call, *arguments).message)
        self.assert_content(f"{self.home}/out", b"kept")

        alone = self.connect(timeout="77s")  # with a connection of its own, which ends with the call
        with self.frozen("master"):
            call = self.blocked(self.scenes.startStatus(alone, "f"))
            alone.close()
            self.assertIn("Filesystem closed", self.raises("IOException", call.result).message)

    def test_an_interrupted_append_does_not_keep_the_file(self) -> None:
        self.put("f", b"kept")
        version = self.cluster.ok("stat", "--json", f"{self.home}/f").out
        with self.frozen("master"):
            call = self.blocked(self.scenes.startAppend(self.files, "f"))
            call.interrupt()
            self.raises("InterruptedIOException", call.result)
        eventually(lambda: self.cluster.ok("stat", "--json", f"{self.home}/f").out != version, "the file was opened")
        eventually(lambda: self.files.isFileClosed("f"), "the file is closed")
        self.assert_content(f"{self.home}/f", b"kept")

    def test_a_close_saves_the_streams_before_it_deletes_on_exit(self) -> None:
        job = self.connect(trash="false")
        for name in ("kept", "temporary"):
            job.create(name).write(b"abc")
        job.deleteOnExit("temporary")
        job.close()
        self.assertEqual((self.files.open("kept").readAllBytes(), self.files.exists("temporary")), (b"abc", False))

    def test_a_delete_cancels_the_delete_on_exit(self) -> None:
        self.put("f")
        self.assertTrue(self.files.deleteOnExit("f") and self.files.delete("f", False))
        self.assertFalse(self.files.cancelDeleteOnExit("f"))

    def test_only_some_streams_read_ahead(self) -> None:
        def resident_bytes() -> int:
            with open(f"/proc/{self.jvm.process.pid}/statm") as figures:
                return int(figures.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        self.put("f", DATA)
        before = resident_bytes()
        streams = [self.files.open("f") for _ in range(400)]
        self.assertEqual({stream.read() for stream in streams}, {DATA[0]})
        self.assertLess(resident_bytes() - before, len(streams) * len(DATA) // 2)
        self.assert_bytes(streams[-1].readAllBytes(), DATA[1:])
        for stream in streams[:-2]:
            stream.close()
        self.assert_bytes(streams[-2].readAllBytes(), DATA[1:])

    def test_a_close_during_reads_and_writes(self) -> None:
        self.put("f", DATA)
        for number in range(10):
            readers, writers = self.connect(timeout="71s"), self.connect(timeout="72s")
            stream, out = readers.open("f"), writers.create(f"out{number}")
            whole = number % 2 == 0
            messages = (self.scenes.closeDuringReads(readers if whole else stream, stream)
                        + self.scenes.closeDuringWrites(writers if whole else out, out, DATA[:9000]))
            self.assertEqual([message.partition(":")[0] for message in messages], ["Stream is closed!"] * 8)
            written = self.files.open(f"out{number}").readAllBytes()
            self.assert_bytes(written, DATA[:9000] * max(len(written) // 9000, 4))
            self.assertTrue(self.files.isFileClosed(f"out{number}"))

    def test_the_last_close_or_a_collection_ends_the_connection(self) -> None:
        def descriptors() -> int:
            return len(os.listdir(f"/proc/{self.jvm.process.pid}/fd"))
        self.put("f", b"abc")
        before = descriptors()
        for _ in range(20):
            files = self.connect(timeout="73s")
            files.open("f").read()
            files.close()
        self.assertLess(descriptors(), before + 20)
        self.scenes.forgetContexts(self.uri, self.files.getConf(), 20)
        eventually(lambda: self.jvm.call("java.lang.System", "gc") or descriptors() < before + 20, "they are collected")


if __name__ == "__main__":
    native_jar.require()
    main()
