"""Writing through each of the eight interfaces, with its usual client and no option but the one to overwrite."""

import abc
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.parse

import hadoop
import native_jar
from gateway_cluster import SUPERUSER
from harness import COMMAND_SECONDS_MAX, MASTER_PROGRAM, PICKET, Cluster
from mount.mount_case import Mount

BUILD = pathlib.Path(MASTER_PROGRAM).parents[1]
UMASK = 0o007  # of every client; the libraries set it only after they have connected


class Refused(Exception):
    pass


class Writer(abc.ABC):
    """`fence` is what `picket lock` has put into the client's environment."""

    def __init__(self, cleanups: contextlib.ExitStack, cluster: Cluster, scratch: str, fence: str) -> None:
        self.cleanups, self.cluster, self.scratch, self.status = cleanups, cluster, scratch, cluster.status()
        self.environment = {"PATH": os.environ["PATH"], "HOME": cluster.home, "PICKET_MASTER": self.status["master"],
                            "PICKET_FENCE": fence, "AWS_EC2_METADATA_DISABLED": "true"}
        self.prepare()

    def prepare(self) -> None:
        """Starts what the client needs."""

    def run(self, *command: object, stdin: bytes = b"", umask: int = UMASK) -> bytes:
        done = subprocess.run(list(map(str, command)), env=self.environment, input=stdin, capture_output=True,
                              umask=umask, timeout=COMMAND_SECONDS_MAX)
        if done.returncode != 0:
            raise Refused(f"{command}: exit {done.returncode}: {done.stderr.decode()}")
        return done.stdout

    @abc.abstractmethod
    def upload(self, path: str, local: pathlib.Path) -> None:
        """Creates or replaces a file, whose whole content the client has at the start."""

    @abc.abstractmethod
    def stream(self, path: str, content: bytes) -> None:
        """The same, but the client does not know the length."""

    @abc.abstractmethod
    def mkdir(self, path: str) -> None:
        """Creates one directory."""


class Cli(Writer):
    def upload(self, path: str, local: pathlib.Path) -> None:
        self.run(PICKET, "put", "-f", local, path)

    def stream(self, path: str, content: bytes) -> None:
        self.run(PICKET, "put", "-f", "-", path, stdin=content)

    def mkdir(self, path: str) -> None:
        self.run(PICKET, "mkdir", path)


class Cpp(Writer):
    def program(self) -> list[object]:
        return [BUILD / "tests/fault/library-client"]

    def step(self, *words: str, stdin: bytes = b"") -> None:
        self.run("env", f"LATER_UMASK={UMASK:o}", *self.program(), *words, stdin=stdin, umask=0o022)

    def upload(self, path: str, local: pathlib.Path) -> None:
        self.step("upload", path, stdin=local.read_bytes())

    def stream(self, path: str, content: bytes) -> None:
        self.step("replace", path, stdin=content)

    def mkdir(self, path: str) -> None:
        self.step("mkdir", path)


class Python(Cpp):
    def program(self) -> list[object]:
        built = BUILD / "client/python"
        return [f"PYTHONPATH={built / 'site'}", (built / "interpreter").read_text(), "-B",
                pathlib.Path(__file__).parents[1] / "defaults/python_client.py"]


class Mounted(Writer):
    def prepare(self) -> None:
        self.mount = Mount(self.scratch, self.cluster)
        self.cleanups.callback(self.mount.abort)
        self.run(PICKET, "mount", self.mount.path, "-o", f"log={self.mount.log}")
        self.mount.adopt()

    def upload(self, path: str, local: pathlib.Path) -> None:
        self.stream(path, local.read_bytes())

    def stream(self, path: str, content: bytes) -> None:
        self.run("dd", "bs=64K", f"of={self.mount / path[1:]}", stdin=content)

    def mkdir(self, path: str) -> None:
        self.run("mkdir", self.mount / path[1:])


class Hdfs(Writer):
    def url(self) -> str:
        return str(self.status["hdfs"])

    def prepare(self) -> None:
        with contextlib.ExitStack() as restore:
            restore.callback(os.umask, os.umask(UMASK))
            self.jvm = self.cleanups.enter_context(
                hadoop.Jvm(variables={"PICKET_FENCE": self.environment["PICKET_FENCE"]}, more=(native_jar.JAR,)))

    def shell(self, *words: str) -> None:
        done = self.jvm.shell("-fs", self.url(), *words, user=SUPERUSER)
        if done.code != 0:
            raise Refused(done.err)

    def upload(self, path: str, local: pathlib.Path) -> None:
        self.shell("-put", "-f", str(local), path)

    def stream(self, path: str, content: bytes) -> None:
        output = self.jvm.file_system(self.url(), SUPERUSER).create(path)
        output.write(content)
        output.close()

    def mkdir(self, path: str) -> None:
        self.shell("-mkdir", path)


class NativeHadoop(Hdfs):
    def url(self) -> str:
        return f"picket://{self.status['master']}"


class WebHdfs(Writer):
    def curl(self, *words: object, stdin: bytes = b"") -> bytes:
        return self.run("curl", "--silent", "--show-error", "--fail", "--location", *words, stdin=stdin)

    def url(self, path: str, **parameters: str) -> str:
        query = urllib.parse.urlencode({"user.name": SUPERUSER, **parameters})
        return f"{self.status['webhdfs']}/webhdfs/v1{path}?{query}"

    def upload(self, path: str, local: pathlib.Path) -> None:
        self.curl("-T", local, self.url(path, op="CREATE", overwrite="true"))

    def stream(self, path: str, content: bytes) -> None:
        found = self.curl("-X", "PUT", self.url(path, op="CREATE", overwrite="true", noredirect="true"))
        self.curl("-T", "-", json.loads(found)["Location"], stdin=content)

    def mkdir(self, path: str) -> None:
        self.curl("-X", "PUT", self.url(path, op="MKDIRS"))


class S3(Writer):
    def prepare(self) -> None:
        config = pathlib.Path(tempfile.mkdtemp(dir=self.scratch), "rclone.conf")
        config.write_bytes(self.cluster.ok("s3", "key", "create", "--format=rclone").raw)
        self.environment["RCLONE_CONFIG"] = str(config)

    def upload(self, path: str, local: pathlib.Path) -> None:
        self.run("/usr/bin/rclone", "copyto", local, f"picket:{path[1:]}")

    def stream(self, path: str, content: bytes) -> None:
        self.run("/usr/bin/rclone", "rcat", f"picket:{path[1:]}", stdin=content)

    def mkdir(self, path: str) -> None:
        self.stream(f"{path}/key", b"a directory is the prefix of a key")
