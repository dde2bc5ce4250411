"""Ordinary users with real commands: shared directories, quotas, the trash, and locks that can no longer be held."""

import os
import signal
import subprocess
from typing import Any

from harness import EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, MIB, Cluster, background, freeze, main
from security.secure_case import QUICK, SecureTest

EXIT_FENCED = 5
# Ignores SIGTERM, and has a detached child. Its output closes only when both have ended.
STUBBORN = "trap '' TERM; (setsid sh -c 'sleep 50; echo late' &); echo $PPID; sleep 50; echo late"


class Isolation(SecureTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def status(self, path: str, *keys: str) -> list[Any]:
        entry = self.cluster.ok("stat", path, "--json").json["entries"][0]
        return [entry[key] for key in keys]

    def hold(self, who: Cluster, path: str, *options: str, script: str = STUBBORN) -> tuple[Any, int]:
        """`picket lock`, and the process ID of its supervisor."""
        process = who.start("lock", *options, path, "--", "sh", "-c", script, stdin=subprocess.PIPE)
        self.enterContext(background(process))
        return process, int(process.stdout.readline())

    def test_only_the_owner_sets_the_defaults_of_a_directory(self) -> None:
        self.cluster.ok("mkdir", "/tmp")
        self.cluster.ok("chmod", "1777", "/tmp")
        ann = self.user("ann")
        self.refused(ann.run("attr", "set", "--trash", "0s", "--replication", "1", "/tmp"), "trash retention")
        ann.ok("attr", "set", "--trash", "0s", "/user/ann")

    def test_a_quota_counts_snapshots_and_accepts_what_fits(self) -> None:
        bob, local = self.user("bob"), self.make_file("local", 2 * MIB)
        bob.ok("mkdir", "q")
        self.cluster.ok("quota", "set", "--bytes=2M", "--names=2", "/user/bob/q")
        self.refused(bob.run("put", "-", "q/f", stdin=bytes(3 * MIB)), "QUOTA_EXCEEDED", code=EXIT_FAILURE)
        for path in "q/f", "q/f", "outside":
            bob.ok("put", "-f", local, path)
        bob.ok("cp", "-f", "outside", "q/f")
        bob.ok("mv", "-f", "outside", "q/f")
        bob.ok("snapshot", "create", "q", "s")
        bob.ok("rm", "-skipTrash", "q/f")
        self.refused(bob.run("put", local, "q/f"), "QUOTA_EXCEEDED", "snapshots", code=EXIT_FAILURE)
        self.refused(bob.run("mkdir", "q/d"), "snapshots retain 1", code=EXIT_FAILURE)
        bob.ok("snapshot", "rm", "q", "s")
        bob.ok("put", local, "q/f")

    def test_a_restore_creates_parents_as_they_were(self) -> None:
        cy = self.user("cy")
        cy.ok("mkdir", "-p", "p/d", umask=0o027)
        cy.ok("chmod", "700", "p")
        cy.ok("attr", "set", "--replication=2", "p")
        cy.ok("touch", "p/f", "p/d/g", "p/d/h")
        cy.ok("rm", "p/f")
        cy.ok("rm", "-r", "p")
        cy.ok("trash", "restore", "p/f")
        self.assertEqual(self.status("/user/cy/p", "mode", "owner", "replication"), ["0700", "cy", 2])
        self.cluster.ok("trash", "restore", "--user=cy", "/user/cy/p/d/g")
        self.assertEqual(self.status("/user/cy/p/d", "mode", "owner"), ["0750", "cy"])
        cy.ok("trash", "restore", "--to", "new/h", "p/d/h")
        cy.ok("stat", "p/f", "p/d/g", "new/h")
        cy.run("trash", "restore", "p/d/g", code=EXIT_NOT_FOUND)
        self.refused(cy.run("trash", "restore", "p"), "--to", code=EXIT_CONFLICT)

    def test_implicit_parents_follow_the_umask(self) -> None:
        self.cluster.ok("lock", "/private/locks/a", "--", "true", umask=0o077)
        self.assertEqual([self.status(path, "mode") for path in ("/private", "/private/locks", "/private/locks/a")],
                         [["0700"], ["0700"], ["0600"]])

    def test_a_revoked_user_loses_her_locks(self) -> None:
        dora = self.user("dora")
        running, _ = self.hold(dora, "running", "--ttl=10m", "--lock-delay=2s")
        ending, _ = self.hold(dora, "ending", "--ttl=10m", script="echo $PPID; read go")
        self.cluster.ok("user", "revoke", "dora")
        for holder in ending, running:
            out, err = holder.communicate(b"go\n", timeout=100)
            self.assertEqual((holder.returncode, out), (EXIT_FENCED, b""), err)
            self.assertIn(b"revoked", err)

    def test_the_command_does_not_outlive_a_killed_holder_or_supervisor(self) -> None:
        for victim in 0, 1:
            holder, supervisor = self.hold(self.cluster, f"/killed-{victim}", "--ttl=8s")
            os.kill((holder.pid, supervisor)[victim], signal.SIGKILL)
            self.assertEqual(holder.stdout.read(), b"")

    def test_the_command_does_not_outlive_the_lock_of_a_suspended_holder(self) -> None:
        script = "trap 'echo stopped; exit' TERM; echo $PPID; sleep 50; echo late"
        holder, _ = self.hold(self.cluster, "/suspended", "--ttl=6s", script=script)
        freeze(holder.pid)
        line = holder.stdout.readline()
        holder.send_signal(signal.SIGCONT)
        self.assertEqual((line, holder.wait(60)), (b"stopped\n", EXIT_FENCED))


if __name__ == "__main__":
    main()
