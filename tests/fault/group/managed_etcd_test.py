"""A group on a real etcd that Picket manages, by the commands of docs/operations/failover.md."""

import pathlib
import shutil
import socket
import ssl
import subprocess
import tempfile
import unittest
from typing import Any, Optional

from group.group_case import ETCD, require_etcd
from harness import EXIT_USAGE, MASTER_PROGRAM, background, eventually, main
from security.secure_case import Person, tls_context, web


def read_all(root: pathlib.Path, pattern: str) -> Optional[dict[pathlib.Path, bytes]]:
    """None if a server has removed one of the files meanwhile, because its content may be in a new one."""
    try:
        return {path: path.read_bytes() for path in root.glob(pattern)}
    except FileNotFoundError:
        return None


class Machine:
    def __init__(self, test: unittest.TestCase, root: pathlib.Path, host: str) -> None:
        self.test, self.root, self.host = test, root / host, host
        self.root.mkdir()
        self.dir = self.root / "master"
        with socket.socket() as a, socket.socket() as b, socket.socket() as c:
            for one in a, b, c:
                one.bind((host, 0))
            port, self.client_port, self.peer_port = (one.getsockname()[1] for one in (a, b, c))
        self.address = f"{host}:{port}"
        self.flags = [f"--address={self.address}", f"--etcd-data={self.root}/etcd",
                      f"--etcd-client-port={self.client_port}", f"--etcd-peer-port={self.peer_port}"]

    def tool(self, *args: str, stdin: bytes = b"") -> None:
        done = subprocess.run([MASTER_PROGRAM, *args, f"--dir={self.dir}"], input=stdin, capture_output=True,
                              timeout=240)
        self.test.assertEqual(done.returncode, 0, done.stderr)

    def spawn(self, name: str, command: list[str], env: Optional[dict[str, str]] = None) -> Any:
        with open(self.root / f"{name}.log", "ab") as log:
            return self.test.enterContext(background(subprocess.Popen(command, env=env, stdout=log, stderr=log)))

    def start_etcd(self) -> None:
        lines = (self.dir / "etcd/etcd.env").read_text().splitlines()
        self.etcd = self.spawn("etcd", [ETCD], dict(line.split("=", 1) for line in lines if not line.startswith("#")))

    def start_master(self, *flags: str) -> None:
        self.master = self.spawn("master", [MASTER_PROGRAM, f"--dir={self.dir}", f"--listen={self.address}", *flags])

    def etcd_tls(self, identity: Optional[str] = None) -> ssl.SSLContext:
        return tls_context(f"{self.dir}/etcd", f"{self.dir}/etcd/member.pem" if identity is None else identity)

    def etcd_admits(self, port: int, identity: Optional[str] = None) -> bool:
        try:
            return web(f"{self.host}:{port}", "/version", self.etcd_tls(identity))[0] == 200
        except OSError:
            return False

    def etcd_certificate(self) -> Optional[bytes]:
        with socket.create_connection((self.host, self.client_port), 60) as plain:
            with self.etcd_tls().wrap_socket(plain, server_hostname=self.host) as secure:
                return secure.getpeercert(binary_form=True)

    def create(self, *flags: str) -> None:
        self.tool("group", "init-etcd", *self.flags, *flags)
        self.start_etcd()
        eventually(lambda: self.etcd_admits(self.client_port), "etcd starts")
        self.tool("group", "create", *flags)

    def join(self, invitation: bytes) -> None:
        self.tool("group", "join", "--join=-", f"--token={self.root}/token", *self.flags, stdin=invitation)

    def kill(self) -> None:
        for process in self.master, self.etcd:
            process.kill()
            process.wait()

    def endpoints(self) -> int:
        return (self.dir / "etcd/endpoints").read_text().count("https://")


class ManagedEtcdTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.machines = [Machine(self, self.root, f"127.0.0.{i}") for i in (11, 12, 13)]
        first = self.machines[0]
        first.tool("init", "--secure", "--superuser=admin", f"--credentials={self.root}/admin")
        self.admin = Person(str(self.root), ",".join(machine.address for machine in self.machines),
                            PICKET_CREDENTIALS=f"{self.root}/admin")

    def await_masters(self, *machines: Machine) -> None:
        def complete() -> bool:
            listed = self.admin.run("admin", "masters", "--json")
            return listed.code == 0 and bool(listed.json["active"]) and {one.address for one in machines} == {
                master["address"] for master in listed.json["masters"] if not master["problem"]}
        eventually(complete, "the masters work")

    def add(self, machine: Machine) -> None:
        invitation = self.admin.ok("cluster", "invite", "master").raw
        machine.join(invitation)
        machine.join(invitation)
        machine.start_etcd()
        machine.start_master()

    def remove(self, machine: Machine) -> Any:
        return self.admin.run("cluster", "remove", machine.address)

    def test_a_single_master_grows_is_replaced_and_shrinks(self) -> None:
        a, b, c = self.machines
        a.start_master()
        self.await_masters(a)
        self.admin.ok("mkdir", "/before")
        self.assertIn("picket cluster create", self.admin.run("cluster", "invite", "master").err)
        a.tool("group", "init-etcd", *a.flags)
        (a.dir / "etcd/member.pem").unlink()
        a.tool("group", "init-etcd", *a.flags)
        self.assertTrue((a.dir / "etcd/member.pem").exists(), "a single master does not renew it, so the command must")
        a.master.terminate()
        a.master.wait(60)
        a.create()
        a.start_master()
        self.await_masters(a)
        self.add(b)
        self.admin.ok("admin", "security", "rotate-ca")
        self.add(c)
        eventually(lambda: all(one.endpoints() == 3 for one in self.machines), "all use three voters")
        self.assert_keys_are_only_in_their_files(a)

        a.kill()
        shutil.rmtree(a.root)
        a.root.mkdir()
        self.admin.ok("mkdir", "/without")
        self.assertIn("would lose its quorum", self.remove(b).err)
        self.assertEqual(self.remove(a).code, 0)
        self.admin.ok("admin", "security", "retire-ca")
        self.add(a)
        eventually(lambda: all(one.endpoints() == 3 for one in self.machines), "the replacement votes")

        for leaving in b, c:
            removed = self.remove(leaving)
            self.assertEqual(removed.code, 0, removed)
            self.assertEqual(leaving.master.wait(60), EXIT_USAGE)
            leaving.kill()
        self.admin.ok("mv", "/before", "/without/after")

    def assert_keys_are_only_in_their_files(self, machine: Machine) -> None:
        self.admin.ok("admin", "backup", f"{self.root}/backup")
        secret = (machine.dir / "cluster.secret").read_bytes().split(b'"')[-2]
        needles = [b"PRIVATE KEY", secret, bytes.fromhex(secret.decode())]
        for pattern in "*/*.log", "*/etcd/*/member/wal/*.wal", "*/master/meta/*", "backup/*":
            for path, content in eventually(lambda: read_all(self.root, pattern), f"{pattern} is read").items():
                self.assertFalse(any(needle in content for needle in needles), path)

    def test_an_etcd_in_the_configuration_is_left_alone(self) -> None:
        a, b, _ = self.machines
        a.create()
        own = [f"--etcd={a.host}:{a.client_port}", f"--etcd-ca={a.dir}/etcd/ca.pem",
               f"--etcd-identity={a.dir}/etcd/member.pem"]
        a.start_master(*own)
        self.await_masters(a)
        b.join(self.admin.ok("cluster", "invite", "master").raw)
        self.assertFalse((b.dir / "etcd").exists())
        b.start_master(*own)
        eventually(lambda: "etcdctl" in self.remove(a).err, "the first master is removed")
        self.assertEqual(a.master.wait(60), EXIT_USAGE)
        self.admin.ok("mkdir", "/served")

    def test_certificates_and_a_new_etcd(self) -> None:
        a = self.machines[0]
        a.create()
        for port in a.client_port, a.peer_port:
            self.assertTrue(a.etcd_admits(port))
            self.assertFalse(a.etcd_admits(port, f"{self.root}/admin/identity.pem"))
            self.assertFalse(a.etcd_admits(port, ""))
        first = a.etcd_certificate()
        a.start_master("--certificate-lifetime=1h")
        eventually(lambda: a.etcd_certificate() != first, "etcd presents the renewed certificate")
        self.await_masters(a)
        self.admin.ok("mkdir", "/kept")
        a.master.terminate()
        a.master.wait(60)
        a.kill()

        settings = a.dir / "etcd/etcd.env"
        settings.write_text(settings.read_text() + "ETCD_LOG_LEVEL=warn\n")
        old = shutil.copy(f"{a.dir}/etcd/member.pem", f"{self.root}/old.pem")
        a.create("--anew")
        a.start_master()
        self.await_masters(a)
        self.admin.ok("stat", "/kept")
        self.assertFalse(a.etcd_admits(a.client_port, old))
        self.assertIn("ETCD_LOG_LEVEL=warn", settings.read_text())
        self.assertEqual(len(list((a.root / "etcd").iterdir())), 2, "the old data are kept")


if __name__ == "__main__":
    require_etcd()
    main()
