"""`picket cluster status`, the console's query and the metric, on a secure group that loses one part after another."""

import json
import re
import signal
from typing import Any

from console.console_case import fetch, start_console
from group.group_case import GroupCluster, require_etcd
from harness import eventually, main
from security.secure_case import SecureTest, tls_context, web

HEALTHY, CRITICAL, USAGE, NOT_FOUND, PERMISSION, NO_MASTER, DEGRADED, CONFLICT = 0, 1, 2, 3, 4, 6, 8, 9


class SecureGroup(GroupCluster):
    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, masters=2, etcd_members=3, gateways=1, **settings)
        self.settings.append("--secure")


def failures(status: Any) -> dict[str, int]:
    return {check["name"]: check["failures"] for check in status["checks"]}


class Status(SecureTest):
    cluster: SecureGroup
    cluster_class = SecureGroup
    chunkservers = 1
    settings = {"chunkserver_capacity": "1GiB", "master_heartbeat": "200ms", "master_suspect_after": "3s",
                "master_min_write_replicas": "1"}

    def await_status(self, code: int, *failing: str) -> Any:
        def matching() -> Any:
            done = self.cluster.run("cluster", "status", "--json")
            failed = {name for name, count in failures(done.json).items() if count}
            failed.discard("takeovers")  # a busy machine can cause real ones
            return (done.code, failed) == (code, set(failing)) and done.json
        try:
            # Longer than dead_after: until then, the archive on a killed chunkserver may fail its check too.
            return eventually(matching, f"exactly {failing} fail", 120)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.cluster.run('cluster', 'status').out}") from None

    def test_each_loss_changes_the_verdict(self) -> None:
        ann = self.user("ann")
        monitor = tls_context(self.enrol("prometheus", "--role", "monitor"))
        self.await_status(HEALTHY)
        self.cluster.ok("admin", "backup", f"{self.scratch}/backup")
        self.assertIn("the last metadata backup was taken", self.cluster.run("cluster", "status").out)
        self.assertEqual(self.cluster.run("gateway", "forget", "127.0.0.1").code, CONFLICT)
        self.assertEqual(self.cluster.run("gateway", "forget").code, USAGE)
        self.assertEqual(self.cluster.run("gateway", "ls", "127.0.0.1").code, USAGE)

        etcd = self.cluster.processes()["etcd-3"]["address"]
        self.cluster.kill("gateway-1", signal.SIGTERM)
        self.cluster.kill("etcd-3", signal.SIGTERM)
        self.await_status(DEGRADED, "etcd", "gateways")
        parts = ("is degraded", etcd, "was stopped", "picket gateway forget", "the next certificate expires in 90 days")
        eventually(lambda: all(map(ann.run("cluster", "status").out.__contains__, parts)), f"a user sees {parts}")

        origin, _, key = start_console(self, ann).partition("#key=")
        secret = json.loads(fetch(origin + "console/login", "POST", Authorization=f"Bearer {key}")[1])["secret"]

        def in_the_console() -> Any:
            code, body, _ = fetch(origin + "console/api/status", Authorization=f"Bearer {secret}")
            return code == 200 and failures(json.loads(body))

        def in_the_metrics() -> Any:
            page = web(self.cluster.processes()[self.cluster.active()]["http"], "/metrics", monitor)[1].decode()
            return {name: int(n) for name, n in re.findall(r'picket_check_failures{check="(\w+)"} (\d+)', page)}

        def in_the_command() -> Any:
            return failures(self.await_status(DEGRADED, "etcd", "gateways"))
        eventually(lambda: in_the_command() == in_the_console() == in_the_metrics(), "all three agree")

        self.assertEqual(ann.run("gateway", "forget", "127.0.0.1").code, PERMISSION)
        self.assertEqual(self.cluster.run("gateway", "forget", "127.0.0.1:1").code, NOT_FOUND)
        self.assertRegex(self.cluster.ok("gateway", "forget", "--json", "127.0.0.1").json["forgotten"], r"\.1:\d+$")
        self.cluster.kill("chunkserver-1")
        self.await_status(CRITICAL, "etcd", "any_chunkserver", "chunkservers")

        self.cluster.kill("etcd-2")
        eventually(lambda: "etcd" in str(self.await_status(NO_MASTER, "active_master")["checks"][0]["findings"]),
                   "the masters name the cause")
        masters = self.cluster.with_role("master")
        for name in masters:
            self.cluster.kill(name)
        finding, = self.await_status(NO_MASTER, "active_master")["checks"][0]["findings"]
        for master in masters.values():
            self.assertIn(master["address"], finding)


if __name__ == "__main__":
    require_etcd()
    main()
