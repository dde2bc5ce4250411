"""Through every interface, a file of up to 4 MiB costs a chunkserver one sync: that of its shared put log."""

import contextlib
import itertools
import os
import pathlib
from collections.abc import Callable

import hadoop
import native_jar
from defaults import commands
from gateway_cluster import SUPERUSER, GatewayTest
from harness import KIB, MASTER_PROGRAM, MIB, Cluster, main
from own_mounts import prepare_fuse

BUILD = pathlib.Path(MASTER_PROGRAM).parents[1]
SIZES = (1100 * KIB, 4 * MIB)
# A writer that stalls is streamed, and the log also syncs when a segment is full.
ATTEMPTS = 12
NUMBERS = itertools.count()
WRITE_BYTES = "import picket, sys; picket.Client().write_bytes(sys.argv[2], sys.stdin.buffer.read())"


class Syncs(GatewayTest):
    settings = {"gateways": 1, "master_archive_copies": 0}
    no_fuse = ""

    @classmethod
    def setUpClass(cls) -> None:
        cls.no_fuse = prepare_fuse()
        super().setUpClass()
        cls.cluster.ok("mkdir", "/bucket")

    def setUp(self) -> None:
        super().setUp()
        self.cleanups = self.enterContext(contextlib.ExitStack())
        self.plain = {"PATH": os.environ["PATH"], "HOME": self.cluster.home}
        self.native = {**self.plain, "PICKET_MASTER": self.cluster.status()["master"]}

    def syncs_of(self, write: Callable[[], object]) -> float:
        before = self.metric("chunkserver-1", "picket_file_sync_seconds_count")
        write()
        return self.metric("chunkserver-1", "picket_file_sync_seconds_count") - before

    def is_packed(self, path: str) -> bool:
        chunk, = self.cluster.chunks(path)
        return not any(pathlib.Path(self.cluster.data_dir("chunkserver-1"), "replicas").glob(f"{chunk['id']}.*"))

    def check(self, write: Callable[[str, pathlib.Path], object], stored_as: str = "{}") -> None:
        for size in SIZES:
            local = pathlib.Path(self.make_file("input", size))
            seen = []
            for _ in range(ATTEMPTS):
                path = f"/bucket/file-{next(NUMBERS)}"
                syncs = self.syncs_of(lambda: write(path, local))
                self.assert_content(stored_as.format(path), local.read_bytes())
                packed = self.is_packed(stored_as.format(path))
                self.assertGreater(syncs, 0, "a close that succeeds has synced")
                if packed and syncs <= 1:
                    break
                seen.append((syncs, packed))
            else:
                self.fail(f"syncs for {size} bytes, and whether they are in the log: {seen}")

    def check_java(self, url: str) -> None:
        jvm = self.enterContext(hadoop.Jvm(more=(native_jar.JAR,)))

        def put(path: str, local: pathlib.Path) -> None:
            done = jvm.shell("-fs", url, "-put", str(local), path, user=SUPERUSER)
            self.assertEqual(done.code, 0, done.err)
        self.check(put)

    def python(self, *arguments: str) -> commands.Library:
        built = BUILD / "client/python"
        return commands.Library(self.cleanups, {**self.native, "PYTHONPATH": str(built / "site")},
                                (built / "interpreter").read_text(), "-B", *arguments)

    def test_cli(self) -> None:
        self.check(commands.Cli(self.cleanups, self.native).connect_and_write)

    def test_library(self) -> None:
        program = str(BUILD / "tests/fault/library-client")
        self.check(commands.Library(self.cleanups, self.native, program).connect_and_write)

    def test_python_file(self) -> None:
        self.check(self.python(str(pathlib.Path(commands.__file__).with_name("python_client.py"))).connect_and_write)

    def test_python_bytes(self) -> None:
        self.check(self.python("-c", WRITE_BYTES).connect_and_write)

    def test_mount(self) -> None:
        if self.no_fuse:
            self.skipTest(self.no_fuse)
        mount = commands.Mount(self.cleanups, self.native, pathlib.Path(self.scratch, "mnt"))
        self.addCleanup(mount.remove)
        self.check(mount.connect_and_write)

    def test_hdfs(self) -> None:
        self.check_java(self.hdfs)

    def test_webhdfs(self) -> None:
        self.check(commands.CurlWebHdfs(self.cleanups, self.plain, self.http, SUPERUSER).connect_and_write)

    def test_webhdfs_without_a_length(self) -> None:
        self.check_java(self.webhdfs)

    def test_native_java(self) -> None:
        self.check_java(f"picket://{self.native['PICKET_MASTER']}")

    def test_s3(self) -> None:
        config = pathlib.Path(self.scratch, "rclone.conf")
        config.write_bytes(self.cluster.ok("s3", "key", "create", "--format=rclone").raw)
        variables = {**self.plain, "RCLONE_CONFIG": str(config), "AWS_EC2_METADATA_DISABLED": "true"}
        self.check(commands.RcloneS3(self.cleanups, variables).connect_and_write)

    def test_mirror(self) -> None:
        source = Cluster(f"{self.scratch}/source", 3)
        self.addCleanup(source.destroy)
        source.up()
        source.ok("mkdir", "/bucket")

        def mirror(path: str, local: pathlib.Path) -> None:
            source.ok("put", str(local), path)
            source.ok("mirror", "/bucket", f"picket://{self.native['PICKET_MASTER']}/copy/bucket")
        self.cluster.ok("mkdir", "/copy")
        self.check(mirror, "/copy{}")


if __name__ == "__main__":
    native_jar.require()
    main()
