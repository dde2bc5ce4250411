"""Where namespaces are not permitted: all nodes on 127.0.0.1, each server behind a proxy of ours that keeps
the rules. It breaks connections, not packets: what is cut is held back, what is lost comes late.
"""

import socket

from .network import Network
from .proxy_process import ProxyProcess

HOST = "127.0.0.1"
_given_ports = set()


def free_port():
    """The kernel may offer a port again until its server has bound it."""
    for _ in range(1000):
        with socket.socket() as probe:
            probe.bind((HOST, 0))
            port = probe.getsockname()[1]
        if port not in _given_ports:
            _given_ports.add(port)
            return port
    raise OSError(f"{HOST} has no free port left")


class Loopback(Network):
    kind = "loopback"

    def __init__(self):
        super().__init__()
        self._proxies = [ProxyProcess()]
        self._pids = {}

    def supports(self, kind):
        return ""

    def add(self, name, listens):
        self.nodes.append(name)
        if not listens:
            return "", ""
        inner, outer = free_port(), free_port()
        # etcd has a proxy of its own, so that a lease's renewals do not queue behind file data.
        for_etcd = name.startswith("etcd")
        if for_etcd and len(self._proxies) == 1:
            self._proxies.append(ProxyProcess())
        self._proxies[1 if for_etcd else 0].listen(name, HOST, outer, inner)
        return f"{HOST}:{inner}", f"{HOST}:{outer}"

    def wrap(self, name, argv):
        return argv

    def started(self, name, pid):
        self._pids[name] = pid
        for proxy in self._proxies:
            proxy.tell(pids=self._pids)

    def apply(self):
        for proxy in self._proxies:
            proxy.set_rules([rule for id in sorted(self.rules) for rule in self.rules[id]])

    def close(self):
        for proxy in self._proxies:
            proxy.close()
