"""A cluster that is set up by hand, as the installation guide does it, optionally with a relay before each server."""

import contextlib
import os
import socket
import subprocess
import tempfile
import threading
from typing import Any

from harness import CHUNKSERVER_PROGRAM, MASTER_PROGRAM, eventually
from security.secure_case import Person
from torture import overrides
from torture.links.loopback import free_port

MASTER_FLAGS = overrides.flags("master", overrides.HEARTBEAT, overrides.SAFE_MODE, overrides.TWO_SERVERS)


class Relay:
    """Passes connections on to a port of the loopback interface, and keeps every byte."""

    def __init__(self, port: int, listen: tuple[str, int] = ("127.0.0.1", 0)) -> None:
        self._port = port
        self._listener = socket.create_server(listen)
        self.address = f"{listen[0]}:{self._listener.getsockname()[1]}"
        self.streams: list[bytearray] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self._port)) as server:
            back = threading.Thread(target=self._copy, args=(server, client), daemon=True)
            back.start()
            self._copy(client, server)
            back.join()

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        seen = bytearray()
        self.streams.append(seen)
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                seen += data
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)


class Site:
    def __init__(self, test: Any, relayed: bool = False) -> None:
        self._test = test
        self.directory = test.enterContext(tempfile.TemporaryDirectory(prefix="picket-site-"))
        self._ports = {name: free_port() for name in ("master", "one", "two")}
        self._relays = {name: Relay(port) for name, port in self._ports.items() if relayed}
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        for relay in self._relays.values():
            test.addCleanup(relay.close)
        test.addCleanup(lambda: [self.stop(name) for name in list(self._running)])
        self.admin = Person(self.directory, self.address("master"))

    def address(self, name: str) -> str:
        return self._relays[name].address if self._relays else f"127.0.0.1:{self._ports[name]}"

    def path(self, *parts: str) -> str:
        return os.path.join(self.directory, *parts)

    def tool(self, program: str, *arguments: str, stdin: bytes = b"") -> None:
        done = subprocess.run([program, *arguments], input=stdin, capture_output=True, timeout=180)
        self._test.assertEqual(done.returncode, 0, done.stderr)

    def create(self, *init_options: str, secure: bool = True) -> None:
        options = ["--secure", "--address", self.address("master"), *init_options] if secure else []
        self.tool(MASTER_PROGRAM, "init", "--dir", self.path("master"), *options)
        self.start("master")
        if secure:
            self.admin.ok("login", self.path("master", "superuser"))
        self.await_master()
        for name in ("one", "two"):
            how = ["--join", "-"] if secure else ["--secret", self.path("master", "cluster.secret")]
            self.tool(CHUNKSERVER_PROGRAM, "init", "--dir", self.path(name), *how,
                      stdin=self.admin.ok("server", "invite").raw if secure else b"")
            self.start(name)
        self.await_servers()

    def start(self, name: str) -> None:
        command = ([MASTER_PROGRAM, *MASTER_FLAGS]
                   if name == "master" else [CHUNKSERVER_PROGRAM, "--master", self.address("master")])
        with open(self.path(f"{name}.log"), "ab") as log:
            self._running[name] = subprocess.Popen(
                [*command, "--dir", self.path(name), "--listen", f"127.0.0.1:{self._ports[name]}",
                 "--advertise", self.address(name)], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=os.environ | {"PICKET_SOCKET_DIR": "none"})  # all traffic is to pass the relays

    def stop(self, name: str) -> None:
        process = self._running.pop(name)
        process.kill()
        process.wait()

    def await_master(self) -> None:
        self._until(lambda: self.admin.run("admin", "report").code == 0, "the master answers")

    def await_servers(self) -> None:
        self._until(lambda: [server["state"] for server in self.admin.report()["servers"]] == ["live"] * 2,
                    "both chunkservers are live")

    def _until(self, condition: Any, what: str) -> None:
        try:
            eventually(condition, what)
        except AssertionError:
            for name in self._running:
                with open(self.path(f"{name}.log"), errors="replace") as log:
                    print(f"--- {name}.log", *log.readlines()[-8:], sep="\n")
            raise

    def overheard(self, *needles: bytes) -> list[bool]:
        """Whether the relays have seen each of them since the last call."""
        streams = [stream for relay in self._relays.values() for stream in relay.streams]
        found = [any(needle in stream for stream in streams) for needle in needles]
        for stream in streams:
            stream.clear()
        return found
