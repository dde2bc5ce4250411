"""An etcd of one member on loopback, for benchmarks that start their masters themselves."""

import contextlib
import os
import pathlib
import subprocess
import urllib.request
from collections.abc import Iterator

import scratch
from events import START_SECONDS_MAX, wait_until

# Ignores any proxy in the environment.
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def _is_healthy(url: str) -> bool:
    try:
        with HTTP.open(f"{url}/health", timeout=5) as answer:
            return b"true" in answer.read()
    except OSError:
        return False


@contextlib.contextmanager
def etcd(directory: pathlib.Path, port: int, peer_port: int) -> Iterator[str]:
    """Yields its address."""
    url, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer_port}"
    command = [os.environ.get("PICKET_ETCD_PROGRAM", "etcd"), f"--data-dir={directory}/etcd",
               f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
               f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
    with contextlib.ExitStack() as stack:
        with open(directory / "etcd.log", "wb") as log, scratch.uninterrupted():
            process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            stack.callback(process.kill)
        wait_until(lambda: _is_healthy(url), "etcd has started", START_SECONDS_MAX)
        yield f"127.0.0.1:{port}"
