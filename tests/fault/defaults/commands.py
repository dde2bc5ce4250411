"""The clients of stalls.py whose steps are commands."""

import abc
import contextlib
import json
import os
import pathlib
import subprocess
import urllib.parse
from typing import Any

from defaults.stalls import Client
from harness import COMMAND_SECONDS_MAX, PICKET, background, eventually
from own_mounts import device_of


def has_connection(pid: int) -> bool:
    """Over TCP. The kernel accepts connections for a stopped server."""
    sockets = set()
    with contextlib.suppress(OSError):  # the process has ended
        for descriptor in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                sockets.add(os.readlink(descriptor))
        if any(name.startswith("socket:") for name in sockets):
            rows = map(str.split, pathlib.Path(f"/proc/{pid}/net/tcp").read_text().splitlines()[1:])
            return any(f"socket:[{row[9]}]" in sockets for row in rows)
    return False


class Commands(Client):
    """Each step starts a process, and so is a first contact as well."""

    def __init__(self, cleanups: contextlib.ExitStack, environment: dict[str, str]) -> None:
        super().__init__()
        self._cleanups = cleanups
        self._environment = environment

    @abc.abstractmethod
    def command(self, step: str, path: str, other: str = "") -> list[str]:
        """`other` is the local file of "write", or the target of "rename". "stream" writes its standard input."""

    def start(self, command: list[str], stdin: Any = subprocess.DEVNULL) -> "subprocess.Popen[bytes]":
        return self._cleanups.enter_context(background(subprocess.Popen(
            command, env=self._environment, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE)))

    def await_request(self, process: "subprocess.Popen[bytes]") -> None:
        eventually(lambda: process.poll() is not None or has_connection(process.pid), f"{process.args} connects")

    def finish(self, process: "subprocess.Popen[bytes]", stdin: bytes | None = None) -> bytes:
        self.requested.set()
        out, err = process.communicate(stdin, timeout=COMMAND_SECONDS_MAX)
        assert process.returncode == 0, f"{process.args}: exit code {process.returncode}\n{err.decode()[-3000:]}"
        return out

    def run(self, *step: str, stdin: Any = subprocess.DEVNULL) -> bytes:
        process = self.start(self.command(*step), stdin)
        self.await_request(process)
        return self.finish(process)

    def connect_and_write(self, path: str, local: pathlib.Path) -> None:
        with local.open("rb") as file:
            self.run("write", path, str(local), stdin=file)

    def begin_stream(self, path: str, content: bytes) -> None:
        self._stream = self.start(self.command("stream", path), subprocess.PIPE)
        assert self._stream.stdin
        with contextlib.suppress(BrokenPipeError):  # end_stream reports the command's error
            self._stream.stdin.write(content)  # more than a pipe holds, so the client has begun to read
            self._stream.stdin.flush()

    def end_stream(self, content: bytes) -> None:
        self.finish(self._stream, content)

    def rename(self, path: str, target: str) -> None:
        self.run("rename", path, target)

    def names(self, directory: str) -> list[str]:
        return [line.rpartition("/")[2] for line in self.run("list", directory).decode().splitlines()]

    def read(self, path: str) -> bytes:
        return self.run("read", path)

    def delete(self, path: str) -> None:
        self.run("delete", path)


class Cli(Commands):
    def command(self, step: str, path: str, other: str = "") -> list[str]:
        return [PICKET, *{"write": ["put", other, path], "stream": ["put", "-", path], "rename": ["mv", path, other],
                          "list": ["ls", "-C", path], "read": ["cat", path], "delete": ["rm", path]}[step]]


class Library(Commands):
    """`program` is library_client.cc or python_client.py."""

    def __init__(self, cleanups: contextlib.ExitStack, environment: dict[str, str], *program: str) -> None:
        super().__init__(cleanups, environment)
        self._program = program

    def command(self, step: str, path: str, other: str = "") -> list[str]:
        return [*self._program, "write" if step == "stream" else step, path, *([other] if step == "rename" else [])]


class HdfsCli(Commands):
    uses_gateway = True

    def command(self, step: str, path: str, other: str = "") -> list[str]:
        return ["/usr/bin/hdfs", *{"write": ["put", other, path], "stream": ["put", "-", path],
                                   "rename": ["mv", path, other], "list": ["ls", path], "read": ["cat", path],
                                   "delete": ["rm", path]}[step]]


class RcloneS3(Commands):
    uses_gateway = True

    def command(self, step: str, path: str, other: str = "") -> list[str]:
        key = f"picket:{path[1:]}"
        return ["/usr/bin/rclone", *{"write": ["copyto", other, key], "stream": ["rcat", key],
                                     "rename": ["moveto", key, f"picket:{other[1:]}"], "list": ["lsf", key],
                                     "read": ["cat", key], "delete": ["deletefile", key]}[step]]


class CurlWebHdfs(Commands):
    uses_gateway = True

    def __init__(self, cleanups: contextlib.ExitStack, environment: dict[str, str], url: str, user: str) -> None:
        super().__init__(cleanups, environment)
        self._url, self._user = url, user

    def command(self, step: str, path: str, other: str = "") -> list[str]:
        def request(operation: str, **parameters: str) -> str:
            query = urllib.parse.urlencode({"op": operation, "user.name": self._user, **parameters})
            return f"{self._url}/webhdfs/v1{path}?{query}"

        curl = ["curl", "--silent", "--show-error", "--fail", "--location"]
        if step == "stream":  # curl cannot send a pipe's content again after a redirect
            return [*curl, "-T", "-", json.loads(self.run("locate", path))["Location"]]
        return [*curl, *{"write": ["-T", other, request("CREATE")],
                         "locate": ["-X", "PUT", request("CREATE", noredirect="true")],
                         "rename": ["-X", "PUT", request("RENAME", destination=other)], "list": [request("LISTSTATUS")],
                         "read": [request("OPEN")], "delete": ["-X", "DELETE", request("DELETE")]}[step]]

    def names(self, directory: str) -> list[str]:
        return [entry["pathSuffix"] for entry in json.loads(self.run("list", directory))["FileStatuses"]["FileStatus"]]


class Mount(Commands):
    """GNU's file utilities on a mount that each round makes anew."""

    caches_names = True

    def __init__(self, cleanups: contextlib.ExitStack, environment: dict[str, str], directory: pathlib.Path) -> None:
        super().__init__(cleanups, environment)
        self._directory = directory
        self._server: subprocess.Popen[bytes] | None = None
        directory.mkdir()

    def command(self, step: str, path: str, other: str = "") -> list[str]:
        file = f"{self._directory}{path}"
        return {"write": ["cp", other, file], "stream": ["dd", "bs=64K", "conv=fsync", f"of={file}"],
                "rename": ["mv", file, f"{self._directory}{other}"], "list": ["ls", file], "read": ["cat", file],
                "delete": ["rm", file]}[step]

    def await_request(self, process: "subprocess.Popen[bytes]") -> None:
        """These programs have no connection, and their first act is a call on the mount."""

    def connect_and_write(self, path: str, local: pathlib.Path) -> None:
        self.remove()
        server = self._server = self.start([PICKET, "mount", "--foreground", str(self._directory)])
        super().await_request(server)
        self.requested.set()
        eventually(lambda: server.poll() is not None or device_of(self._directory), "the mount appears")
        assert server.poll() is None, server.communicate()[1].decode()
        super().connect_and_write(path, local)

    def remove(self) -> None:
        """Must precede the end of the commands: a process cannot die while it waits for a mount that hangs."""
        if self._server:
            self._server.kill()
            self._server.wait()
        if device_of(self._directory):
            command = ["umount", "--lazy"] if os.geteuid() == 0 else ["fusermount3", "-u", "-z"]
            subprocess.run([*command, self._directory], check=True, timeout=COMMAND_SECONDS_MAX)
