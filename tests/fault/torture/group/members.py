"""The masters of a group and their etcd: how they are set up, and which master is active."""

import contextlib
import http.client
import os
import ssl
import time
from typing import Any, Optional

from ..links.loopback import HOST, free_port
from ..node import Node
from . import pki

ETCD_MEMBERS = 3
START_SECONDS = 60


def http_get(port: int, path: str, tls: Optional[ssl.SSLContext] = None) -> str:
    """The body of a 200 response, or ""."""
    connection = (http.client.HTTPSConnection(HOST, port, timeout=2, context=tls) if tls
                  else http.client.HTTPConnection(HOST, port, timeout=2))
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status == 200:
            return response.read().decode(errors="replace")
    return ""


def tls_context(trusted: str, identity: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=trusted)
    context.load_cert_chain(identity)
    return context


class Group:
    """Needs the loopback network, because etcd has no authentication here and so listens on 127.0.0.1 only.
    Masters reach etcd through the proxy, so those links can be cut. etcd's members reach each other directly."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster
        self._http = {node.name: free_port() for node in cluster.masters}
        self._scheme = "http"
        self._etcd_files: dict[str, str] = {}  # a master's settings
        self._etcd_tls: Optional[ssl.SSLContext] = None
        self._monitor: Optional[ssl.SSLContext] = None
        if cluster.options.secure:
            authority = pki.make_ca(cluster.path("kept", "etcd-authority.pem"), "etcd")
            trusted = pki.write_secret(cluster.path("kept", "etcd-ca.pem"), pki.certificate_of(authority))
            identity = pki.issue(cluster.path("kept", "etcd.pem"), authority, f"IP:{HOST}")
            self._scheme, self._etcd_files = "https", {"etcd_ca": trusted, "etcd_identity": identity}
            self._etcd_tls = tls_context(trusted, identity)
        peers = {f"etcd{i + 1}": f"{self._scheme}://{HOST}:{free_port()}" for i in range(ETCD_MEMBERS)}
        self.etcd = [self._etcd_member(name, peers) for name in peers]

    def _etcd_member(self, name: str, peers: dict[str, str]) -> Node:
        environment = {key: value for key, value in os.environ.items() if key == "ETCD_UNSUPPORTED_ARCH"}
        node: Node = self._cluster.make_node(name, "etcd", [self._cluster.programs["etcd"]], environment)
        node.argv += [f"--name={name}", f"--data-dir={self._cluster.data(node)}", "--snapshot-count=1000", "--pre-vote",
                      f"--listen-client-urls={self._scheme}://{node.listen}",
                      f"--advertise-client-urls={self._scheme}://{node.address}",
                      f"--listen-peer-urls={peers[name]}", f"--initial-advertise-peer-urls={peers[name]}",
                      "--initial-cluster=" + ",".join(f"{peer}={url}" for peer, url in peers.items())]
        for side in ("--", "--peer-") if self._etcd_files else ():
            trusted, identity = self._etcd_files.values()
            node.argv += [f"{side}client-cert-auth", f"{side}trusted-ca-file={trusted}", f"{side}cert-file={identity}",
                          f"{side}key-file={identity}"]
        return node

    def settings(self, master: Node) -> str:
        """The lines that a member adds to a master's configuration."""
        endpoints = ",".join(node.address for node in self.etcd)
        values = {"etcd": endpoints, "http": f"{HOST}:{self._http[master.name]}", **self._etcd_files}
        return "".join(f'{key} = "{value}"\n' for key, value in values.items())

    def start(self) -> str:
        """Starts etcd and all masters; the first master's directory is initialised. Returns what failed, or ""."""
        cluster = self._cluster
        first, *others = cluster.masters
        for node in self.etcd:
            node.start()
        deadline = time.monotonic() + START_SECONDS
        while not all(http_get(self._etcd_port(node), "/health", self._etcd_tls) for node in self.etcd):
            if time.monotonic() > deadline or not all(node.running for node in self.etcd):
                return "etcd did not become healthy"
            time.sleep(0.1)
        cluster.run_once(cluster.programs["picket-master"], "group", "create", "--dir", cluster.data(first),
                         "--etcd", ",".join(node.address for node in self.etcd),
                         *(f"--{key.replace('_', '-')}={value}" for key, value in self._etcd_files.items()))
        first.start()
        authority = []
        if cluster.options.secure:
            authority = ["--ca", f"{cluster.data(first)}/security/authority.pem"]
        if cluster.options.secure and self._monitor is None:
            cluster.enrol("monitor", "--role=monitor")
            monitor = cluster.credentials("monitor")
            self._monitor = tls_context(f"{monitor}/ca.pem", f"{monitor}/identity.pem")
        while self.active() is None:
            if time.monotonic() > deadline or not first.running:
                return f"{first.name} did not become active: {' / '.join(first.last_words())}"
            time.sleep(0.1)
        for node in others:
            cluster.run_once(cluster.programs["picket-master"], "group", "join", "--dir", cluster.data(node),
                             "--secret", cluster.secret(), "--master", cluster.master_list, *authority)
            node.start()
        return ""

    def active(self) -> Optional[Node]:
        return next((node for node in self._cluster.masters if node.running and not node.paused
                     and "\npicket_group_active 1\n" in http_get(self._http[node.name], "/metrics", self._monitor)),
                    None)

    def etcd_leader(self) -> Optional[Node]:
        return next((node for node in self.etcd if node.running and not node.paused
                     and "\netcd_server_is_leader 1\n" in http_get(self._etcd_port(node), "/metrics", self._etcd_tls)),
                    None)

    def unrest(self) -> list[str]:
        """What keeps the group from being whole: every member must have applied the journal."""
        listed = self._cluster.ask("admin", "masters")
        if not listed or len(listed["masters"]) != len(self._cluster.masters):
            return ["not every master is listed"]
        return [f"{master['address']} is {master['role']}, lag {master['lag']}: {master['problem']}"
                for master in listed["masters"]
                if master["role"] == "unreachable" or master["problem"] or master["lag"]]

    @staticmethod
    def _etcd_port(node: Node) -> int:
        return int(node.listen.rpartition(":")[2])
