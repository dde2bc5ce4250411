"""Two switches, and a network namespace for each host, with links shaped by token bucket filters."""

import concurrent.futures
import ctypes
import os
import socket
import subprocess
import sys

from programs import ROOT

from .scenes import KIB, TRUNK

sys.path.append(str(ROOT / "tests" / "fault"))
from torture import sandbox  # noqa: E402

NETNS = "/run/netns"
QUEUE = "20ms"
BURST_SECONDS = 0.01
BURST_BYTES_MIN = 128 * KIB  # above the size of an offloaded TCP segment, which the filter would have to split


def _run(command: str, *batch: str) -> None:
    done = subprocess.run(command.split(), input="\n".join(batch), capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{command}: {done.stderr.strip()}")


def isolate() -> None:
    """Moves this process into namespaces that no packet can leave, and that the kernel removes when it ends."""
    try:
        sandbox.enter()
    except sandbox.NoSandbox as error:
        raise RuntimeError(f"{error}; run it as root, or allow unprivileged user namespaces") from None
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    _run(f"mount -t tmpfs tmpfs {NETNS if os.path.isdir(NETNS) else os.path.dirname(NETNS)}")


class Topology:
    """The master m and the servers are on one switch, and the clients on the other. Requires isolate()."""

    def __init__(self, servers: int, clients: int, link_bytes_per_s: float) -> None:
        self.link_bytes_per_s = link_bytes_per_s
        self.addresses: dict[str, str] = {}
        _run("ip -batch -", "link add name servers up type bridge", "link add name clients up type bridge",
             "link add name trunk0 type veth peer name trunk1",
             "link set dev trunk0 master servers up", "link set dev trunk1 master clients up")
        for end in ("trunk0", "trunk1"):
            _run(f"tc {self._filter(end, TRUNK)}")
        self._add("m", "servers")
        for i in range(servers):
            self._add(f"s{i}", "servers")
        for i in range(clients):
            self._add(f"c{i}", "clients")

    def _add(self, host: str, switch: str) -> None:
        self.addresses[host] = f"10.77.0.{len(self.addresses) + 1}"
        _run("ip -batch -", f"netns add {host}", f"link add name to-{host} type veth peer name eth0 netns {host}",
             f"link set dev to-{host} master {switch} up")
        _run(f"ip -n {host} -batch -", f"address add {self.addresses[host]}/24 dev eth0", "link set dev eth0 up",
             "link set dev lo up")
        self.shape(host, 1)

    def _filter(self, device: str, links: float) -> str:
        rate = links * self.link_bytes_per_s
        burst = max(BURST_BYTES_MIN, round(rate * BURST_SECONDS))
        return f"qdisc replace dev {device} root tbf rate {round(8 * rate)}bit burst {burst} latency {QUEUE}"

    def shape(self, host: str, links: float) -> None:
        """Sets both directions to a multiple of the usual rate."""
        _run(f"tc {self._filter(f'to-{host}', links)}")
        _run(f"tc -n {host} {self._filter('eth0', links)}")

    @staticmethod
    def prefix(host: str) -> list[str]:
        """Makes a command run on the host."""
        return ["nsenter", f"--net={NETNS}/{host}", "--"]

    @staticmethod
    def socket_on(host: str) -> socket.socket:
        def create() -> socket.socket:
            with open(f"{NETNS}/{host}") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), sandbox.CLONE_NEWNET) != 0:
                    raise RuntimeError(f"cannot enter the namespace {host}: {os.strerror(ctypes.get_errno())}")
            return socket.socket()

        # setns moves only the calling thread, and a socket stays in the namespace in which it was created.
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            return thread.submit(create).result()
