"""Gateways of a LocalCluster, and WebHDFS requests. These go through curl, which obeys the clock shim."""

import contextlib
import dataclasses
import getpass
import json
import subprocess
from collections.abc import Iterator
from typing import Any

from local_cluster import COMMAND_SECONDS_MAX, LocalCluster, Programs, eventually


@dataclasses.dataclass(frozen=True)
class WebHdfs:
    cluster: LocalCluster
    url: str  # scheme, host and port
    login: str  # the query parameter that names the user, if any
    options: tuple[str, ...] = ()  # of curl

    def attempt(self, method: str, target: str, body: bytes | None = None) -> tuple[int, bytes]:
        """`target` is PATH?op=OPERATION. Returns the status, or 0 and curl's message, and follows redirects."""
        done = subprocess.run(
            ["curl", "-qsSL", "--noproxy", "*", "-w", "%{http_code}", "-X", method, *self.options,
             *(() if body is None else ("--data-binary", "@-", "-H", "Content-Type: application/octet-stream")),
             f"{self.url}/webhdfs/v1{target}&{self.login}"],
            input=body or b"", capture_output=True, env=self.cluster.environment, timeout=COMMAND_SECONDS_MAX)
        return (0, done.stderr) if done.returncode else (int(done.stdout[-3:]), done.stdout[:-3])

    def call(self, method: str, target: str, body: bytes | None = None) -> bytes:
        status, answer = self.attempt(method, target, body)
        if status not in (200, 201):
            raise RuntimeError(f"{method} {target} at {self.url}: status {status}: {answer[:1000]!r}")
        return answer

    def json(self, target: str, method: str = "GET") -> Any:
        return json.loads(self.call(method, target))


@contextlib.contextmanager
def running_gateway(cluster: LocalCluster, programs: Programs, *flags: str) -> Iterator[None]:
    """Does not wait until it serves. Its Hadoop RPC is at cluster.address("gateway-rpc")."""
    command = [str(programs.gateway), f"--master={cluster.environment['PICKET_MASTER']}", "--data=127.0.0.1:0",
               f"--listen={cluster.address('gateway-rpc')}", f"--http={cluster.address('gateway-http')}", *flags]
    with open(cluster.directory / "gateway.log", "ab") as log:
        with subprocess.Popen(command, env=cluster.environment, stdin=subprocess.DEVNULL, stderr=log) as process:
            try:
                yield
            finally:
                process.kill()


@contextlib.contextmanager
def gateway(cluster: LocalCluster, programs: Programs, *flags: str) -> Iterator[WebHdfs]:
    """Runs a gateway without TLS."""
    web = WebHdfs(cluster, f"http://{cluster.address('gateway-http')}", f"user.name={getpass.getuser()}")
    with running_gateway(cluster, programs, *flags):
        eventually(lambda: web.attempt("GET", "/?op=LISTSTATUS")[0] == 200, f"{programs.gateway} serves")
        yield web
