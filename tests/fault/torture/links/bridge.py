"""A network namespace for each node, joined by a bridge in the sandbox's own: what a node sends is a packet
that the bridge's filter may drop. Inside the sandbox only; the machine's own network is never touched.
"""

import os
import shutil
import subprocess

from .late import LateServer, redirect
from .network import Cut, Delay, Loss, Network, Rate, SendRate

NETNS = "/run/netns"
SUBNET = "10.77.0"
HOST = f"{SUBNET}.1"
FIRST_HOST = 10
PORT = 7400
BURST = "32kbit"
QUEUE = "400ms"  # what a slow link holds before it drops


class BridgeFailed(Exception):
    pass


def run(*command, stdin=None):
    done = subprocess.run(command, input=stdin, capture_output=True, text=True)
    if done.returncode != 0:
        raise BridgeFailed(f"{' '.join(command)}: {done.stderr.strip() or done.returncode}")


def token_bucket(bits: int) -> tuple[str, ...]:
    return "tbf", "rate", f"{bits}bit", "burst", BURST, "latency", QUEUE


def missing_tools():
    """"" or what this network needs and the machine does not have."""
    tools = [tool for tool in ("ip", "nsenter", "mount") if shutil.which(tool) is None]
    return f"not installed: {', '.join(tools)} (iproute2, util-linux)" if tools else ""


class Bridge(Network):
    kind = "namespaces"

    def __init__(self):
        super().__init__()
        if not os.path.isdir(NETNS):
            run("mount", "-t", "tmpfs", "tmpfs", os.path.dirname(NETNS))
            os.mkdir(NETNS)
        run("mount", "-t", "tmpfs", "tmpfs", NETNS)
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "br0", "type", "bridge")
        run("ip", "address", "add", f"{HOST}/24", "dev", "br0")
        run("ip", "link", "set", "br0", "up")
        self._ports = {}
        self._hosts = {}
        self._shaped = set()
        self._send_rates = {}
        self._late = {}
        self._netem = not self._has("netem", "delay", "1ms")
        self._filter = self._probe_filter()

    # What this kernel can do.

    def _probe_filter(self):
        if shutil.which("nft") is None:
            return "nft is not installed (package nftables)"
        try:
            run("nft", "-f", "-", stdin=self._render([Cut("a", "b"), Loss("a", "b", 0.5)], {"a": HOST, "b": HOST}))
            run("nft", "-f", "-", stdin=self._render([], {}))
        except BridgeFailed as problem:
            return f"this kernel filters no bridges: {problem}"
        return ""

    def _has(self, qdisc, *arguments):
        try:
            run("tc", "qdisc", "replace", "dev", "br0", "root", qdisc, *arguments)
            run("tc", "qdisc", "del", "dev", "br0", "root")
        except (BridgeFailed, FileNotFoundError):
            return f"this kernel has no {qdisc}"
        return ""

    def supports(self, kind):
        if kind in (Cut, Loss):
            return self._filter
        if kind in (Rate, SendRate):
            return self._has(*token_bucket(1_000_000))
        return "" if self._netem else self._redirects()

    def _redirects(self):
        try:
            run("nft", "--check", "-f", "-", stdin=redirect(PORT))
        except (BridgeFailed, FileNotFoundError):
            return "this kernel has no netem and nft redirects nothing"
        return ""

    # Nodes.

    def add(self, name, listens):
        number = len(self.nodes) + FIRST_HOST
        self.nodes.append(name)
        self._hosts[name] = f"{SUBNET}.{number}"
        self._ports[name] = port = f"p{number}"
        run("ip", "netns", "add", name)
        run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", port, "master", "br0", "up")
        run("ip", "-n", name, "address", "add", f"{self._hosts[name]}/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")
        address = f"{self._hosts[name]}:{PORT}"
        return address, address

    def wrap(self, name, argv):
        return ["nsenter", f"--net={NETNS}/{name}", "--", *argv]

    # Rules.

    def apply(self):
        drops = self.all_rules(Cut) + self.all_rules(Loss)
        if not self._filter:
            run("nft", "-f", "-", stdin=self._render(drops, self._hosts))
        shaped = {}
        for rule in self.all_rules(Rate):
            shaped[rule.node] = token_bucket(rule.bits)
        late = {rule.node: rule.ms for rule in self.all_rules(Delay)}
        if self._netem:
            shaped.update({name: ("netem", "delay", f"{ms}ms") for name, ms in late.items()})
        else:
            self._set_late(late)
        for name in sorted(self._shaped - set(shaped)):
            run("tc", "qdisc", "del", "dev", self._ports[name], "root")
        for name, qdisc in sorted(shaped.items()):
            run("tc", "qdisc", "replace", "dev", self._ports[name], "root", *qdisc)
        self._shaped = set(shaped)
        self._set_send_rates(dict(self.all_rules(SendRate)))

    def _set_send_rates(self, rates: dict[str, int]) -> None:
        for name in sorted(self._send_rates.keys() - rates.keys()):
            run(*self.wrap(name, ["tc", "qdisc", "del", "dev", "eth0", "root"]))
        for name, bits in sorted(rates.items() - self._send_rates.items()):
            run(*self.wrap(name, ["tc", "qdisc", "replace", "dev", "eth0", "root", *token_bucket(bits)]))
        self._send_rates = rates

    def _set_late(self, late):
        for name in sorted(set(self._late) - set(late)):
            self._late.pop(name).close()
        for name in sorted(set(late) - set(self._late)):
            self._late[name] = LateServer(
                name, self._hosts[name], PORT, late[name],
                run=lambda command, stdin, name=name: run(*self.wrap(name, command), stdin=stdin),
                wrap=lambda argv, name=name: self.wrap(name, argv))

    def close(self):
        self._set_late({})

    @staticmethod
    def _render(drops, hosts):
        """The whole filter, which replaces the one before in one step."""
        lines = []
        for rule in drops:
            match = f"ip saddr {hosts[rule.source]} ip daddr {hosts[rule.target]}"
            chance = "" if isinstance(rule, Cut) else f" numgen random mod 1000 < {round(rule.probability * 1000)}"
            lines.append(f"    {match}{chance} drop")
        rules = "\n".join(lines)
        return ("table bridge torture {}\ndelete table bridge torture\n"
                "table bridge torture {\n  chain links {\n    type filter hook forward priority 0; policy accept;\n"
                f"{rules}\n  }}\n}}\n")
