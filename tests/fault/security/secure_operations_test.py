"""The audit log and scheduled backups of real servers."""

import datetime
import json
import os
import pathlib
import signal
import subprocess
from typing import Any

from harness import MASTER_PROGRAM, eventually, main
from security.secure_case import SecureTest, tls_context, web


class Operations(SecureTest):
    settings: dict[str, Any] = {**SecureTest.settings, "gateways": 1}

    @classmethod
    def _make(cls, name: str, add_cleanup: Any) -> Any:
        cls.settings = {**cls.settings, "master_audit_log": f"{cls.scratch}/audit.log", "master_backup_keep": 2,
                        "master_backup_dir": f"{cls.scratch}/backups", "master_backup_interval": "1s",
                        "gateway_audit_log": f"{cls.scratch}/gateway.log"}
        return super()._make(name, add_cleanup)

    def stop_master(self) -> None:
        self.addCleanup(self.cluster.up)
        self.cluster.kill("master", signal.SIGTERM)

    def test_the_log_has_each_request_of_two_users_and_no_secret(self) -> None:
        ann, bob = self.user("ann"), self.user("bob")
        odd = '/user/ann/é","user":"bob'
        ann.ok("put", "-", odd, stdin=b"content")
        ann.ok("chmod", "700", "/user/ann")
        self.refused(bob.run("cat", odd))
        self.refused(bob.run("user", "add", "eve"))
        self.refused(self.stranger().run("ls", "/"))
        invitation = self.cluster.ok("user", "add", "carl").out.strip()
        ann.ok("token", "create", "--out", f"{self.scratch}/token")
        ann.ok("mv", odd, "/user/ann/last")
        self.stop_master()

        path = pathlib.Path(self.scratch, "audit.log")
        text = path.read_text()
        lines = [json.loads(line) for line in text.splitlines()]
        denied = {"result": "PERMISSION_DENIED", "address": "127.0.0.1"}
        for expected in ({"user": "ann", "auth": "certificate", "path": odd, "result": "OK"},
                         {"user": "ann", "op": "SET_ATTRIBUTES", "mode": "0700"},
                         {"user": "bob", "path": odd, **denied},
                         {"user": "bob", "op": "SECURITY_ADMIN", "action": "ADD", **denied},
                         {"user": "ann", "op": "DELEGATION", "action": "ISSUE", "token_owner": "ann"},
                         {"auth": "none", **denied},
                         {"op": "RENAME", "path": odd, "to": "/user/ann/last", "result": "OK"}):
            self.assertTrue(any(expected.items() <= line.items() for line in lines), f"{expected} is not in\n{text}")
        self.assertRegex(text, r'"op":"ENROL".*"issued_to":"picket://\w+/user/bob"')
        for secret in (invitation[-40:], "BEGIN", "content"):
            self.assertNotIn(secret, text)
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.assertAlmostEqual(datetime.datetime.fromisoformat(lines[-1]["time"]).timestamp(), path.stat().st_mtime,
                               delta=600)

    def test_a_gateway_logs_a_bad_token_without_quoting_it(self) -> None:
        tls = tls_context(self.cluster.status()["credentials"], identity="")
        target = "/webhdfs/v1/?op=LISTSTATUS&delegation=mistyped"
        address = self.cluster.processes()["gateway-1"]["http"]
        eventually(lambda: web(address, target, tls)[0] == 403, "the token is refused")
        text = eventually(pathlib.Path(self.scratch, "gateway.log").read_text, "the refusal is logged")
        line = json.loads(text.splitlines()[0])
        self.assertEqual((line["op"], line["protocol"], line["address"]), ("AUTHENTICATE", "webhdfs", "127.0.0.1"))
        self.assertNotIn("mistyped", text)

    def test_a_log_that_cannot_be_opened_stops_the_start(self) -> None:
        directory = f"{self.scratch}/other"
        subprocess.run([MASTER_PROGRAM, "init", "--dir", directory], check=True, capture_output=True, timeout=60)
        done = subprocess.run([MASTER_PROGRAM, "--dir", directory, "--listen", "127.0.0.1:0", "--audit-log",
                               f"{directory}/missing/log"], capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr, "audit_log cannot be used: .*missing/log.*existing directory")

    def test_old_backups_go_and_the_newest_can_be_restored(self) -> None:
        backups = pathlib.Path(self.scratch, "backups")
        first = min(eventually(lambda: backups.exists() and os.listdir(backups), "a backup is taken"))
        eventually(lambda: first not in os.listdir(backups), "the oldest backup is deleted")
        master = self.cluster.data_dir("master")
        self.stop_master()
        done = subprocess.run([MASTER_PROGRAM, "restore", "--from", max(backups.glob("*/manifest")).parent, "--dir",
                               f"{self.scratch}/restored", "--secret", f"{master}/cluster.secret"],
                              capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    main()
