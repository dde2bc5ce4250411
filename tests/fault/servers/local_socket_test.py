"""Clients on a chunkserver's machine find its socket without a setting, and prefer its replicas."""

import os
import pathlib
import re
import shutil
import tempfile
import unittest
from typing import Any

from harness import CHUNKSERVER_PROGRAM, MASTER_PROGRAM, MIB, PICKET, Cluster, eventually, main
from security.secure_case import Person, SecureTest, tls_context, web

SIZE = 12 * MIB
NOBODY = 65534


class LocalSocket(SecureTest):
    settings = {**SecureTest.settings, "chunkserver_local_reads": "none"}

    def setUp(self) -> None:
        self.content = os.urandom(SIZE)
        self.name = self.id().rpartition(".")[2]
        self.reader = self.user(self.name)
        self.path = f"/user/{self.name}/file"
        self.monitor = tls_context(self.enrol(f"monitor_{self.name}", "--role", "monitor"))

    def figures(self, name: str, method: str = "") -> list[float]:
        """Of each chunkserver."""
        sample = re.compile(rf'^picket_{name}(?:{{method="{method}"}})? (\S+)$', re.M)
        pages = (web(self.cluster.processes()[f"chunkserver-{n}"]["http"], "/metrics", self.monitor)[1] for n in (1, 2))
        return [sum(map(float, sample.findall(page.decode()))) for page in pages]

    def read_locally(self) -> list[float]:
        """How much of the file comes through each server's socket."""
        before = self.figures("rpc_local_bytes_total", "READ")
        self.assertTrue(self.reader.ok("cat", self.path).raw == self.content)
        return [after - old for old, after in zip(before, self.figures("rpc_local_bytes_total", "READ"))]

    def socket_of(self, server: str) -> pathlib.Path:
        return pathlib.Path(re.findall(r"connect through (\S+)", self.cluster.log(server))[-1])

    def test_writes_and_reads(self) -> None:
        self.assertEqual(self.figures("local_socket"), [1, 1])
        self.reader.ok("put", "-", self.path, stdin=self.content)
        self.assertGreaterEqual(min(self.figures("rpc_local_bytes_total", "WRITE_PACKET")), SIZE)
        self.assertGreaterEqual(sum(self.read_locally()), SIZE)
        self.reader.variables["PICKET_SOCKET_DIR"] = "none"
        self.assertEqual(self.read_locally(), [0, 0])

    def test_the_local_replica_is_read_first(self) -> None:
        self.content = self.content[:MIB // 2]
        self.reader.ok("put", "-", self.path, stdin=self.content)
        for local in (0, 1):
            # This client's machine has only one of the servers.
            socket = self.socket_of(f"chunkserver-{local + 1}")
            self.reader.variables["PICKET_SOCKET_DIR"] = directory = tempfile.mkdtemp(dir=self.scratch)
            os.symlink(socket, f"{directory}/{socket.name}")
            for _ in range(5):
                self.assertEqual(self.read_locally()[local], len(self.content))

    def test_a_kill_and_a_stop(self) -> None:
        self.reader.ok("put", "-", self.path, stdin=self.content)
        self.cluster.kill("chunkserver-1")
        self.assertTrue(self.socket_of("chunkserver-1").is_socket())
        self.assertTrue(self.reader.ok("cat", self.path).raw == self.content)
        self.socket_of("chunkserver-2").rename(away := self.socket_of("chunkserver-2").with_suffix(".away"))
        self.cluster.up()
        eventually(lambda: self.figures("local_socket") == [1, 0], "the lost socket shows")
        away.rename(self.socket_of("chunkserver-2"))
        self.cluster.ok("dev", "down")
        self.assertFalse(self.socket_of("chunkserver-2").exists())
        self.cluster.up()
        eventually(lambda: self.figures("local_socket") == [1, 1], "both listen again")
        self.assertGreaterEqual(sum(self.read_locally()), SIZE)


class ClusterOfNobody(Person):
    """It has copies of the programs, because the build may be in a private home directory."""

    def __init__(self, scratch: str) -> None:
        super().__init__(scratch)
        self.picket = shutil.copy(PICKET, scratch)
        for program in (self.picket, *(shutil.copy(each, scratch) for each in (MASTER_PROGRAM, CHUNKSERVER_PROGRAM))):
            os.chmod(program, 0o755)

    def start(self, *args: str, **popen: Any) -> Any:
        return super().start(*args, executable=self.picket, user=NOBODY, group=NOBODY, extra_groups=[], cwd="/",
                             **popen)


class Directories(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = tempfile.mkdtemp(prefix="picket-fault-")
        self.addCleanup(shutil.rmtree, self.scratch, ignore_errors=True)

    def use(self, cluster: Cluster) -> str:
        """Returns the chunkserver's log."""
        self.addCleanup(cluster.destroy)
        cluster.ok("dev", "up", "--chunkservers=2")
        cluster.ok("put", "-", "/file", stdin=b"content")
        self.assertEqual(cluster.ok("cat", "/file").raw, b"content")
        return str(cluster.log("chunkserver-1"))

    def test_a_directory_that_others_can_write_is_reported_and_tcp_is_used(self) -> None:
        directory = tempfile.mkdtemp(dir=self.scratch)
        os.chmod(directory, 0o777)
        log = self.use(Person(self.scratch, PICKET_SOCKET_DIR=directory))
        self.assertIn(f"will use TCP: {directory} is writable by other users", log)
        self.assertEqual(os.listdir(directory), [])

    @unittest.skipUnless(os.geteuid() == 0, "it needs root")
    def test_the_local_cluster_of_an_ordinary_user(self) -> None:
        os.chmod(self.scratch, 0o755)
        cluster = ClusterOfNobody(self.scratch)
        for directory in (cluster.directory, cluster.home):
            os.chown(directory, NOBODY, NOBODY)
        self.assertIn(f"connect through /tmp/picket-{NOBODY}/", self.use(cluster))
        page = web(cluster.processes()["chunkserver-1"]["http"], "/metrics")[1]
        self.assertIn(b"picket_rpc_local_bytes_total", page)


if __name__ == "__main__":
    main()
