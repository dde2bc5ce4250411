"""The way to a real etcd: a member on its own, slow responses, TLS 1.2, and the spellings of addresses."""

import contextlib
import json
import pathlib
import select
import shutil
import socket
import socketserver
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from collections import deque
from typing import Any

from group.group_case import ETCD, etcd_call, require_etcd
from group.group_tools_test import free_address
from harness import EXIT_OK, EXIT_USAGE, MASTER_PROGRAM, Cluster, background, eventually, main
from torture.group import pki


class Relay(socketserver.ThreadingTCPServer):
    """Forwards to a port on loopback. It delays the responses, and terminates TLS if it has a context."""

    daemon_threads = True

    def __init__(self, to: str, delay_seconds: float = 0, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self._port, self._delay, self._tls = int(to.rpartition(":")[2]), delay_seconds, tls

    def finish_request(self, request: Any, _: Any) -> None:
        held: deque[tuple[float, bytes]] = deque()
        with (contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self._port)) as server,
              self._tls.wrap_socket(request, server_side=True) if self._tls else request as client):
            while True:  # until one side closes
                wait = max(held[0][0] - time.monotonic(), 0) if held else None
                for side in select.select([client, server], [], [], wait)[0]:
                    if not (data := side.recv(1 << 16)):
                        return
                    if side is client:
                        server.sendall(data)
                    else:
                        held.append((time.monotonic() + self._delay, data))
                while held and held[0][0] <= time.monotonic():
                    client.sendall(held.popleft()[1])


class Endpoints(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        self.client = Cluster(str(self.scratch / "no-cluster"))
        self.address = free_address()
        self.etcd, self.peers = ([free_address() for _ in range(3)] for _ in range(2))
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.tool("init", "--dir=master")

    def tool(self, *args: str, code: int = EXIT_OK) -> str:
        done = subprocess.run([MASTER_PROGRAM, *args], cwd=self.scratch, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, code, done)
        return done.stderr

    def stop(self, name: str) -> None:
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def spawn(self, name: str, *command: str) -> None:
        self.stop(name)
        environment = {key: value for key, value in self.client.environment.items() if not key.startswith("ETCD_")}
        with open(self.scratch / f"{name}.log", "ab") as log:
            self.processes[name] = self.enterContext(background(
                subprocess.Popen(command, cwd=self.scratch, env=environment, stdout=log, stderr=log)))

    def start_etcd(self, members: int = 1, *flags: str) -> None:
        cluster = ",".join(f"e{i}=http://{self.peers[i]}" for i in range(members))
        for i in range(members):
            url, peer = f"http://{self.etcd[i]}", f"http://{self.peers[i]}"
            self.spawn(f"e{i}", ETCD, f"--name=e{i}", f"--data-dir=e{i}", f"--listen-client-urls={url}",
                       f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}",
                       f"--initial-advertise-peer-urls={peer}", f"--initial-cluster={cluster}", *flags)

        def ready() -> bool:
            with contextlib.suppress(OSError):
                return all(etcd_call(address, "kv/range", key="AA==") for address in self.etcd[:members])
            return False
        eventually(ready, "etcd responds")

    def relay(self, **options: Any) -> str:
        relay = self.enterContext(Relay(self.etcd[0], **options))
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        self.addCleanup(relay.shutdown)
        return relay.address

    def start_master(self, *flags: str) -> None:
        self.spawn("master", MASTER_PROGRAM, "--dir=master", "--listen", self.address, "--disk-reserve=0", *flags)

    def serves(self, path: str) -> None:
        eventually(lambda: self.client.run("--master", self.address, "mkdir", "-p", path).code == EXIT_OK, path)

    def reports(self, text: str) -> None:
        eventually(lambda: text in self.client.run("--master", self.address, "admin", "masters").out, text)
        log = self.scratch / "master.log"
        eventually(lambda: text in log.read_text(), f"the master logs: {text}")
        self.assertNotIn("--anew", log.read_text())

    def test_a_member_that_runs_on_its_own_is_ignored_and_named(self) -> None:
        self.start_etcd(3)
        etcd = "--etcd=" + ",".join(self.etcd)
        self.tool("group", "create", "--dir=master", etcd)
        self.start_master(etcd)
        self.serves("/before")
        ignored = f"{self.etcd[0]} is ignored because it belongs to a separate etcd cluster"

        self.peers[0] = free_address()  # or the others would learn from it that they have been removed, and exit
        self.start_etcd(1, "--force-new-cluster")
        self.reports(f"{ignored} (with the same cluster ID")
        self.serves("/copy")

        self.stop("e0")
        shutil.rmtree(self.scratch / "e0")
        self.start_etcd(1)
        self.reports(f"{ignored} (cluster ID")
        self.serves("/empty")
        self.start_master(etcd)
        self.serves("/restarted")
        self.reports("that lacks the journal")
        self.client.ok("--master", self.address, "ls", "/before", "/copy", "/empty")

        self.stop("master")
        # Given only that member, the command cannot tell it from an etcd that was emptied.
        self.assertRegex(self.tool("group", "create", "--dir=master", f"--etcd={self.etcd[0]}", code=1),
                         "first give the addresses of all members.*; only if all of them were emptied")
        self.tool("group", "create", "--dir=master", etcd)

        self.stop("e1")
        self.stop("e2")
        self.start_master(etcd)
        self.reports(f"no response from {self.etcd[1]}, {self.etcd[2]}")

    def test_a_slow_etcd_works_with_a_long_lease_and_is_named_without_one(self) -> None:
        self.start_etcd()
        etcd = "--etcd=" + self.relay(delay_seconds=0.6)
        self.tool("group", "create", "--dir=master", etcd)
        self.start_master(etcd, "--lease-duration=1s", "--renew-deadline=0.5s")
        self.reports("is too slow")
        self.start_master(etcd, "--lease-duration=15s")
        self.serves("/slow")

    def test_an_etcd_without_tls_1_3_is_used_but_only_with_a_strong_cipher(self) -> None:
        self.start_etcd()
        ca = pki.make_ca(f"{self.scratch}/ca.pem", "etcd")
        identity = pki.issue(f"{self.scratch}/identity.pem", ca, "IP:127.0.0.1")

        def flags(cipher: str) -> list[str]:
            tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca)
            tls.maximum_version, tls.verify_mode = ssl.TLSVersion.TLSv1_2, ssl.CERT_REQUIRED
            tls.load_cert_chain(identity)
            tls.set_alpn_protocols(["h2"])
            tls.set_ciphers(cipher)
            return [f"--etcd=https://{self.relay(tls=tls)}", f"--etcd-ca={ca}", f"--etcd-identity={identity}"]
        strong = flags("ECDHE-ECDSA-AES128-GCM-SHA256")
        self.tool("group", "create", "--dir=master", *strong)
        self.start_master(*flags("ECDHE-ECDSA-AES128-SHA256"))
        self.reports("TLS failed")
        self.start_master(*strong)
        self.serves("/tls")

    def test_lists_of_addresses_are_taken_as_people_write_them(self) -> None:
        self.start_etcd()
        a, b = self.etcd[0], self.relay()
        self.tool("group", "create", "--dir=master", f"--etcd=http://{a}/")
        group = self.scratch / "master/group"
        group.write_bytes(b"\xef\xbb\xbf" + group.read_bytes().strip().replace(b"\n", b"\r\n"))
        config = self.scratch / "settings.toml"
        config.write_text(f'etcd = [\n  "http://{a}",\n  "{b}",\n]\nlease_duration = "2.5 s"\netcd_quota = "8GB"\n')
        forms = ("{0} , {1},", " {0} {1}\n", "\ufeff{0}\r\n{1}\r\n", "'{0};{1}'", '["{0}", "{1}"]', "{0},{1},{0}")
        for flag in (f"--etcd=HTTP://{a}/,http://{b}", *("--etcd=" + form.format(a, b) for form in forms),
                     f"--config={config}"):
            self.start_master(flag)
            listed = eventually(lambda: self.client.run("--master", self.address, "admin", "masters", "--json").out,
                                flag)
            self.assertEqual(json.loads(listed)["etcd"], [a, b], flag)
        self.serves("/spelled")
        for form in (*forms, "picket://{0}/"):
            self.tool("group", "join", "--dir=second", "--secret=master/cluster.secret",
                      "--master", form.format(self.address, self.address))
            self.client.ok("--master", form.format(self.address, self.address), "ls", "/spelled")
        config.write_text(f'master = ["{self.address}"]\n')
        self.client.ok("--config", str(config), "admin", "failover", "--to", f" {self.address}\n")

    def test_wrong_and_oversized_input_is_refused_with_its_cause(self) -> None:
        a = self.etcd[0]
        for text, cause in ((f"https://{a}", "--etcd-ca"), (f"{a},HTTPS://{a}", "needs TLS"), ("", "not accepted"),
                            (" , ", "no address"), (f"http://{a}/v3", "HOST:PORT"), (f"unix://{a}", "HOST:PORT"),
                            (f"e0=http://{a}", "client address"), ("127.0.0.1:0", "port 0"),
                            (f"http://root:hunter2@{a}", "user name"), (f"{a}," * 1000, "limit is 4096"),
                            (",".join(f"127.0.0.1:{port}" for port in range(1, 18)), "limit of 16")):
            command = ["--check-config"] if "limit" in cause else ["group", "create"]
            refusal = self.tool(*command, "--dir=master", "--etcd", text, code=EXIT_USAGE)
            self.assertIn(cause, refusal)
            self.assertNotIn("hunter2", refusal)
        self.assertFalse((self.scratch / "master/group").exists())

        huge = self.scratch / "master/group"
        huge.touch(0o600)
        with huge.open("wb") as file:
            file.truncate(64 << 30)
        ca = pki.make_ca(f"{self.scratch}/ca.pem", "etcd")
        dissolve = ("group", "dissolve", "--dir=master")
        self.assertIn("https://", self.tool(*dissolve, f"--etcd=http://{a}", f"--etcd-ca={ca}", code=EXIT_USAGE))
        for files in ([f"--etcd-ca={huge}"], [f"--etcd-ca={ca}", f"--etcd-identity={huge}"]):
            self.assertIn("limit", self.tool(*dissolve, f"--etcd={a}", *files, code=EXIT_USAGE))
        self.assertIn("does not name a group", self.tool(*dissolve, f"--etcd={a}", code=1))


if __name__ == "__main__":
    require_etcd()
    main()
