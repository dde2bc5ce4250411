"""A LocalCluster that requires TLS, with a group of masters on an etcd of one member."""

import base64
import http.client
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
from typing import Any

from local_cluster import MASTER, LocalCluster, Programs, eventually

ETCD = shutil.which(os.environ.get("PICKET_ETCD_PROGRAM") or "etcd") or ""
MASTERS = (MASTER, "master-2", "master-3")
SUPERUSER = "admin"
EXIT_SKIPPED = 77


def require_etcd() -> None:
    if not ETCD:
        print("SKIPPED: etcd is not installed (Debian: etcd-server)")
        sys.exit(EXIT_SKIPPED)


def active_master(cluster: LocalCluster, addresses: set[str]) -> str:
    """The address of the active master if exactly these masters follow the journal, and otherwise empty."""
    done = cluster.attempt("admin", "masters", "--json")
    if done.returncode != 0:
        return ""
    group = json.loads(done.stdout)
    epoch = max(row["epoch"] or 0 for row in group["masters"])
    following = {row["address"] for row in group["masters"] if row["epoch"] == epoch and not row["problem"]}
    return str(group["active"]) if following == addresses and group["active"] in addresses else ""


class SecureGroup(LocalCluster):
    """The user NAME has credentials in DIRECTORY/NAME. Commands run as SUPERUSER."""

    def __init__(self, directory: pathlib.Path, client: Programs, *master_flags: str) -> None:
        super().__init__(directory, client, *master_flags)
        self._etcd_ca, self._etcd_identity = directory / "etcd-ca.pem", directory / "etcd-identity.pem"
        self._etcd_flags = (f"--etcd={self.address('etcd')}", f"--etcd-ca={self._etcd_ca}",
                            f"--etcd-identity={self._etcd_identity}")
        self._master_flags += self._etcd_flags
        self.masters = self.environment["PICKET_MASTER"] = ",".join(map(self.address, MASTERS))
        self.act_as(SUPERUSER)

    def start_etcd(self) -> None:
        """Starts an empty etcd, with new certificates that outlast any fixture."""
        if not ETCD:
            raise RuntimeError("etcd is not installed (Debian: etcd-server)")
        ca, identity = self._etcd_ca, self._etcd_identity
        for path, options in ((ca, ["-addext", "keyUsage=critical,keyCertSign"]),
                              (identity, ["-CA", str(ca), "-CAkey", str(ca), "-addext", "subjectAltName=IP:127.0.0.1",
                                          "-addext", "basicConstraints=critical,CA:FALSE"])):
            path.touch(0o600)
            path.write_text(self.tool("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                                      "-noenc", "-keyout", "-", "-days", "36500", "-subj", f"/O={path.stem}", *options))
        ca.write_text(self.tool("openssl", "x509", "-in", ca))  # etcd refuses a CA file with a key
        url, peer = f"https://{self.address('etcd')}", f"http://{self.address('etcd-peer')}"
        with open(self.directory / "etcd.log", "ab") as log:
            self._servers["etcd"] = subprocess.Popen(
                [ETCD, f"--data-dir={self.directory / 'etcd'}", f"--listen-client-urls={url}",
                 f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
                 f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}", "--client-cert-auth",
                 f"--trusted-ca-file={ca}", f"--cert-file={identity}", f"--key-file={identity}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={"TZ": "UTC"})

        def ready() -> bool:
            self.check_running()
            try:
                return self.journal() == {}
            except OSError:
                return False
        eventually(ready, "etcd responds")

    def _call_etcd(self, path: str, **request: str) -> Any:
        context = ssl.create_default_context(cafile=self._etcd_ca)
        context.load_cert_chain(self._etcd_identity)
        connection = http.client.HTTPSConnection(self.address("etcd"), context=context, timeout=60)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(request))
            response = connection.getresponse()
            if response.status != 200:
                raise OSError(f"etcd: {response.read()!r}")
            return json.load(response)
        finally:
            connection.close()

    def journal(self) -> dict[str, str]:
        """All keys in etcd, with their values in base64."""
        rows = self._call_etcd("kv/range", key="AA==", range_end="AA==").get("kvs", [])
        return {base64.b64decode(row["key"]).decode(): row["value"] for row in rows}

    def load_journal(self, journal: dict[str, str]) -> None:
        for key, value in journal.items():
            self._call_etcd("kv/put", key=base64.b64encode(key.encode()).decode(), value=value)

    def create(self, programs: Programs, chunkservers: list[str]) -> None:
        first = self.directory / MASTER
        self.start_etcd()
        self.tool(programs.master, "init", "--dir", first, "--secure", "--superuser", SUPERUSER,
                  "--credentials", self.directory / SUPERUSER, "--address", self.masters)
        self.tool(programs.master, "group", "create", "--dir", first, *self._etcd_flags)
        self.start(MASTER, programs)
        self.wait_for_group()
        for name in MASTERS[1:]:
            self.tool(programs.master, "group", "join", "--dir", self.directory / name, "--master", self.masters,
                      "--secret", first / "cluster.secret", "--ca", first / "security/authority.pem")
            self.start(name, programs)
        for name in chunkservers:
            self.tool(programs.chunkserver, "init", "--dir", self.directory / name, "--master", self.masters,
                      "--join", "-", stdin=self.run("server", "invite").decode())
            self.start(name, programs)
        self.wait_until_serving()
        self.wait_for_group()

    def wait_for_group(self) -> str:
        """Waits until every started master follows the journal, and returns the name of the active one."""
        names = {self.addresses[name]: name for name in MASTERS if name in self._servers}

        def active() -> str:
            self.check_running()
            return names.get(active_master(self, set(names)), "")
        return eventually(active, "a master is active, and the others follow it")

    def fail_over(self, to: str, client: Programs | None = None) -> None:
        self.fail_over_to(self.addresses[to], client)
