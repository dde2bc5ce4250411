"""Hadoop's Java client, from the pyspark jars, in one long-lived JVM.

    with Jvm() as jvm:
        jvm.shell("-fs", "hdfs://127.0.0.1:8020", "-ls", "/").out
        files = jvm.file_system("hdfs://127.0.0.1:8020", user="alice")
        stream = files.create("/f")      # any public Java method; see Driver.java for the conversions
        stream.write(b"abc")
        stream.close()

This module needs no cluster and does not import the test harness.
"""

import base64
import dataclasses
import getpass
import hashlib
import json
import os
import pathlib
import select
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

import conda_env

JARS = ("hadoop-client-api", "hadoop-client-runtime", "slf4j-api", "jcl-over-slf4j", "log4j-api", "log4j-1.2-api",
        "log4j-slf4j2-impl")
# For short runs, in which optimising costs more CPU than it saves. Not for benchmarks. Much of such a run loads
# classes, so they are not verified, and their growth causes no full collections.
QUICK_START = ("-XX:TieredStopAtLevel=1", "-Xshare:auto", "-XX:+UseSerialGC", "-XX:-UsePerfData",
               "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-XX:MetaspaceSize=256m")
CALL_SECONDS_MAX = 120
LOGIN_USER = "/login"  # as `user`: whoever the JVM's token file or Kerberos ticket names


def jars(old_hadoop: bool = False) -> list[str]:
    directory = conda_env.spark_home() / "jars"
    names = [name for name in JARS if not (old_hadoop and name.startswith("hadoop-"))]
    old = conda_env.old_hadoop_jars() if old_hadoop else []
    return old + [str(next(directory.glob(f"{name}-[0-9]*.jar"))) for name in names]


def compiled(source: pathlib.Path) -> pathlib.Path:
    """The directory with the classes of a Java source file, which is compiled once against Hadoop's jars."""
    classes = conda_env.CACHE / f"{source.stem}-{hashlib.sha256(source.read_bytes()).hexdigest()[:16]}"
    command = [conda_env.program("javac"), *(f"-J{flag}" for flag in QUICK_START), "-proc:none",
               "-Xlint:all", "-Werror", "-cp", ":".join(jars())]
    with conda_env.cache_lock():
        if not classes.exists():
            partial = tempfile.mkdtemp(dir=conda_env.CACHE)
            subprocess.run([*command, "-d", partial, str(source)], check=True, timeout=CALL_SECONDS_MAX)
            os.rename(partial, classes)
    return classes


def loopback_flags(scratch: pathlib.Path) -> list[str]:
    """Flags that make a JVM resolve only this host's names, to 127.0.0.1, and keep its files in `scratch`."""
    (scratch / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
    return [f"-Djdk.net.hosts.file={scratch}/hosts", f"-Djava.io.tmpdir={scratch}"]


def java_command(source: pathlib.Path, scratch: pathlib.Path, flags: tuple[str, ...] = QUICK_START,
                 old_hadoop: bool = False, more: tuple[pathlib.Path, ...] = ()) -> list[str]:
    """The command that runs a Java source file with Hadoop's client, and with `more` on the class path. Hadoop reads
    its *-site.xml from `scratch`."""
    if not (scratch / "core-site.xml").exists():
        (scratch / "core-site.xml").write_text("<configuration/>\n")
    logging = ["-Dlog4j.provider=org.apache.logging.log4j.simple.internal.SimpleProvider",
               "-Dlog4j2.simplelogLevel=WARN"]
    classpath = ":".join([str(scratch), str(compiled(source)), *jars(old_hadoop), *map(str, more)])
    return [conda_env.program("java"), *flags, *loopback_flags(scratch), *logging, "-cp", classpath, source.stem]


class JavaError(Exception):
    """An exception in the JVM. `classes` has the simple names of its class and superclasses."""

    def __init__(self, error: dict[str, Any]) -> None:
        super().__init__(error["trace"])
        self.classes: list[str] = error["classes"]
        self.message: str = error["message"]
        # The class that the server named, if Java left its RemoteException wrapped; otherwise the exception's own.
        self.name: str = error["name"]


@dataclasses.dataclass
class ShellResult:
    code: int
    raw: bytes
    err: str

    @property
    def out(self) -> str:
        return self.raw.decode(errors="replace")


class JavaObject:
    """An object in the JVM, or a class, given by its name. Its attributes are the Java methods."""

    def __init__(self, jvm: "Jvm", handle: int | str) -> None:
        self.jvm = jvm
        self.handle = handle

    def __getattr__(self, method: str) -> Callable[..., Any]:
        return lambda *arguments: self.jvm.call(self.handle, method, *arguments)


class Jvm:
    def __init__(self, config: str | None = None, cwd: str | None = None, old_hadoop: bool = False,
                 variables: dict[str, str] | None = None, flags: tuple[str, ...] = (),
                 more: tuple[pathlib.Path, ...] = ()) -> None:
        """`config`: a directory with *-site.xml, as `picket gateway config --dir` writes it. `old_hadoop`: 3.3."""
        self.scratch = pathlib.Path(tempfile.mkdtemp(prefix="picket-jvm-"))
        if config:
            shutil.copytree(config, self.scratch, dirs_exist_ok=True)
        command = java_command(pathlib.Path(__file__).with_name("Driver.java"), self.scratch, (*QUICK_START, *flags),
                               old_hadoop, more)
        environment = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "TZ": "UTC", **(variables or {})}
        with open(self.scratch / "log", "w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                            cwd=cwd or self.scratch, env=environment)

    def __enter__(self) -> "Jvm":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Kills the JVM; open streams are not closed."""
        if self.process.returncode is None:
            self.process.kill()
            self.process.communicate()
        shutil.rmtree(self.scratch, ignore_errors=True)

    def log(self) -> str:
        """The warnings that Hadoop has logged."""
        return (self.scratch / "log").read_text(errors="replace")

    def java_class(self, name: str) -> JavaObject:
        """For static methods, and for constructors as the method `new`."""
        return JavaObject(self, name)

    def user(self, user: str | JavaObject, token_file: str = "") -> JavaObject:
        """A UserGroupInformation. A name gives a new one, which has no cached file systems."""
        users = self.java_class("org.apache.hadoop.security.UserGroupInformation")
        if isinstance(user, str):
            user = users.getLoginUser() if user == LOGIN_USER else users.createRemoteUser(user or getpass.getuser())
        assert isinstance(user, JavaObject)
        if token_file:
            user.addCredentials(self.call("Driver", "credentials", token_file))
        return user

    def shell(self, *arguments: str, user: str | JavaObject = "", stdin: bytes = b"") -> ShellResult:
        """One `hadoop fs` command line, which may begin with -fs and -D."""
        return ShellResult(*self.call("Driver", "shell", self.user(user), arguments, stdin))

    def file_system(self, uri: str, user: str | JavaObject = "",
                    settings: dict[str, str] | None = None) -> JavaObject:
        """A new FileSystem, with a DFSClient and a lease of its own."""
        pairs = [text for pair in (settings or {}).items() for text in pair]
        files: JavaObject = self.call("Driver", "fileSystem", uri, self.user(user), pairs)
        return files

    def call(self, target: int | str, method: str, *arguments: object) -> Any:
        assert self.process.stdin and self.process.stdout
        request = {"target": target, "method": method, "arguments": arguments}
        self.process.stdin.write(json.dumps(request, default=self._encoded).encode() + b"\n")
        self.process.stdin.flush()
        answered = select.select([self.process.stdout], [], [], CALL_SECONDS_MAX)[0]
        line = self.process.stdout.readline() if answered else b""
        if not line:
            self.process.kill()
            cause = "ended" if answered else f"did not answer in {CALL_SECONDS_MAX} s"
            raise RuntimeError(f"{method}: the JVM {cause}; its log ends:\n{self.log()[-4000:]}")
        response = json.loads(line)
        if "error" in response:
            raise JavaError(response["error"])
        return self._decoded(response["value"])

    @staticmethod
    def _encoded(value: bytes | JavaObject) -> dict[str, object]:
        return {"bytes": base64.b64encode(value).decode()} if isinstance(value, bytes) else {"handle": value.handle}

    def _decoded(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self._decoded(item) for item in value]
        if not isinstance(value, dict):
            return value
        if "map" in value:
            return {key: self._decoded(item) for key, item in value["map"].items()}
        return base64.b64decode(value["bytes"]) if "bytes" in value else JavaObject(self, value["handle"])
