"""An operator's own etcd, set up as docs/operations/failover.md says, with a member on each of some machines."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence

from cluster_setup_test import Machine
from group.group_case import ETCD
from harness import MIB, eventually
from runbook import sections, spawn

UNIT = "etcd"
QUOTA = 8 * MIB


class OwnEtcd:
    def __init__(self, machines: Sequence[Machine]) -> None:
        self.machines = list(machines)
        self.endpoints = ",".join(f"{machine.address}:2379" for machine in machines)

    @staticmethod
    def peer_url(machine: Machine) -> str:
        return f"https://{machine.address}:2380"

    def start(self, machine: Machine, cluster: Mapping[str, str]) -> None:
        """`cluster` has the variables that name its members."""
        files, clients = machine.root / "etc/etcd", f"https://{machine.address}:2379"
        command = [ETCD, f"--data-dir={machine.root}/var/lib/etcd", f"--quota-backend-bytes={QUOTA}",
                   f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
                   f"--listen-peer-urls={self.peer_url(machine)}",
                   "--experimental-peer-skip-client-san-verification"]  # on loopback, all connect from 127.0.0.1
        for peer in ("", "peer-"):
            command += [f"--{peer}client-cert-auth", f"--{peer}trusted-ca-file={files}/etcd-ca.pem",
                        f"--{peer}cert-file={files}/etcd-member.pem", f"--{peer}key-file={files}/etcd-member.pem"]
        advised = dict(re.findall(r"`(ETCD_\w+)=(\w+)`", sections("failover.md")["1. Start etcd"]))
        spawn(machine, UNIT, command, {"ETCD_NAME": machine.address, **advised,
                                       "ETCD_INITIAL_ADVERTISE_PEER_URLS": self.peer_url(machine), **cluster})

    def start_empty(self, machines: Sequence[Machine], token: str) -> None:
        """As one new cluster."""
        members = ",".join(f"{machine.address}={self.peer_url(machine)}" for machine in machines)
        for machine in machines:
            self.wipe(machine)
        for machine in machines:
            self.start(machine, {"ETCD_INITIAL_CLUSTER": members, "ETCD_INITIAL_CLUSTER_TOKEN": token})
        eventually(lambda: self.etcdctl(machines, "endpoint", "health").returncode == 0, "etcd serves")

    @staticmethod
    def wipe(machine: Machine) -> None:
        machine.kill(UNIT)
        shutil.rmtree(machine.root / "var/lib/etcd", ignore_errors=True)

    def environment(self, machines: Sequence[Machine]) -> dict[str, str]:
        """For etcdctl."""
        files = self.machines[0].root / "etc/picket"
        return {"ETCDCTL_ENDPOINTS": ",".join(f"https://{machine.address}:2379" for machine in machines),
                "ETCDCTL_CACERT": f"{files}/etcd-ca.pem", "ETCDCTL_CERT": f"{files}/etcd-identity.pem",
                "ETCDCTL_KEY": f"{files}/etcd-identity.pem", "ETCDCTL_COMMAND_TIMEOUT": "30s"}

    def etcdctl(self, machines: Sequence[Machine], *args: str,
                stdin: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        return subprocess.run(["etcdctl", *args], env={"PATH": os.environ["PATH"], **self.environment(machines)},
                              input=stdin, capture_output=True, timeout=60, check=False)

    def id_of(self, machine: Machine) -> str:
        others = [one for one in self.machines if one is not machine]
        members = json.loads(self.etcdctl(others, "member", "list", "-w", "json").stdout)["members"]
        return next(f"{one['ID']:x}" for one in members if one["peerURLs"] == [self.peer_url(machine)])

    def fill(self, prefix: str) -> None:
        """Until etcd refuses all writes."""
        for number in range(4 * QUOTA // MIB):
            if b"space exceeded" in self.etcdctl(self.machines, "put", f"{prefix}{number}", stdin=b"x" * MIB).stderr:
                return
        raise AssertionError("etcd does not fill up")
