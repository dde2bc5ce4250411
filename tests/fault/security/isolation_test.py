"""Ordinary users with real commands: shared directories, quotas, the trash, and locks that can no longer be held."""

import os
import signal
import subprocess
from typing import Any

from harness import EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, MIB, Cluster, background, eventually, freeze, main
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

    def test_another_users_trash_gives_way(self) -> None:
        owner, guest, local = self.user("owner"), self.user("guest"), self.make_file("kib", 1024)
        self.limited("/team", "1K")
        self.cluster.ok("chown", "owner", "/team")
        owner.ok("chmod", "1777", "/team")
        guest.ok("put", local, "/team/f")
        guest.ok("rm", "/team/f")
        self.assertIn("the trash holds 1.0 KiB and", owner.ok("quota", "ls", "/team").err)
        self.assertEqual(self.used("/team"), 0)
        owner.ok("put", local, "/team/g")
        eventually(lambda: "/team/f" not in guest.ok("trash", "ls").out, "the trash has given way")

    def limited(self, path: str, size: str) -> None:
        self.cluster.ok("mkdir", "-p", path)
        self.cluster.ok("quota", "set", f"--bytes={size}", path)

    def used(self, path: str) -> int:
        return self.cluster.ok("quota", "ls", path, "--json").json["quotas"][0]["bytes"]

    def over_quota(self, *arguments: str, stdin: bytes = b"", cause: str = "in use") -> None:
        self.refused(self.cluster.run(*arguments, stdin=stdin), "QUOTA_EXCEEDED", cause, code=EXIT_FAILURE)

    def test_a_quota_counts_what_moved_out_from_under_a_snapshot(self) -> None:
        ok = self.cluster.ok
        self.limited("/out/q", "1000B")
        ok("mkdir", "/out/q/d")
        for path in "/out/q/f", "/out/q/d/g":
            ok("put", "-", path, stdin=bytes(500))
        ok("snapshot", "create", "/out/q", "s")
        for source, target in ("/out/q", "/out"), ("/out", "/out/q"), ("/out/q", "/out"):
            ok("mv", f"{source}/f", f"{source}/d", target)
            self.assertEqual(self.used("/out/q"), 1000)
        self.over_quota("put", "-", "/out/q/more", stdin=b"x", cause="snapshots retain")
        ok("rm", "-skipTrash", "/out/f")
        self.assertEqual(self.used("/out/q"), 1000)
        self.limited("/out", "1M")
        self.assertEqual(self.used("/out"), 1000)
        ok("snapshot", "rm", "/out/q", "s")
        ok("put", "-", "/out/q/more", stdin=bytes(1000))

    def test_a_new_quota_counts_what_moved_out_before(self) -> None:
        ok = self.cluster.ok
        ok("mkdir", "-p", "/before/q")
        ok("put", "-", "/before/q/f", stdin=bytes(500))
        ok("snapshot", "create", "/before/q", "s")
        ok("mv", "/before/q/f", "/before/f")
        self.limited("/before/q", "1000B")
        eventually(lambda: self.used("/before/q") == 500, "the snapshot is counted")

    def test_a_directory_brings_what_its_snapshot_shows_into_a_quota(self) -> None:
        ok = self.cluster.ok
        self.limited("/in/q", "1000B")
        for name, removal in (("moved", ("mv", "/in/moved/f", "/in/f")), ("trashed", ("rm", "/in/trashed/f")),
                              ("deleted", ("rm", "-skipTrash", "/in/deleted/f"))):
            ok("mkdir", f"/in/{name}")
            ok("put", "-", f"/in/{name}/f", stdin=bytes(1001))
            ok("snapshot", "create", f"/in/{name}", "s")
            ok(*removal)
            self.over_quota("mv", f"/in/{name}", "/in/q")
        self.limited("/in/q", "1001B")
        ok("mv", "/in/moved", "/in/q")
        self.assertEqual(self.used("/in/q"), 1001)

    def test_unsharing_needs_quota_for_what_a_snapshot_retains(self) -> None:
        ok = self.cluster.ok
        self.limited("/shared/q", "1500B")
        ok("put", "-", "/shared/original", stdin=bytes(1000))
        ok("cp", "/shared/original", "/shared/q/f")
        ok("touch", "/shared/q/joined")
        ok("snapshot", "create", "/shared/q", "s")
        self.over_quota("write", "-", "/shared/q/f", stdin=b"x")
        self.over_quota("concat", "/shared/q/joined", "/shared/q/f")
        self.assertEqual(self.used("/shared/q"), 1000)
        self.limited("/shared/q", "2000B")
        ok("write", "-", "/shared/q/f", stdin=b"x")
        self.assertEqual(self.used("/shared/q"), 2000)

    def test_a_quota_bounds_open_chunks_that_move_in_or_get_more_replicas(self) -> None:
        ok = self.cluster.ok
        self.limited("/open/q", "1M")
        ok("mkdir", "/open/d")
        ok("attr", "set", "--chunk-size=1G", "/open/d")
        for path in "/open/d/a", "/open/d/b":
            writer = self.enterContext(background(self.cluster.start("appendToFile", "-", path, stdin=subprocess.PIPE)))
            writer.stdin.write(b"x")
            writer.stdin.flush()
            eventually(lambda: self.cluster.run("cat", path).raw, "a chunk is open")
        ok("setrep", "16", "/open/d/a")
        self.over_quota("mv", "/open/d", "/open/q", cause="17 GiB")
        ok("mv", "/open/d/b", "/open/q")
        self.over_quota("mv", "/open/d/a", "/open/q", cause="17 GiB")
        ok("setrep", "1", "/open/d/a")
        ok("mv", "/open/d/a", "/open/q")
        self.over_quota("setrep", "16", "/open/q/a", cause="17 GiB")

    def test_a_writer_that_exceeds_a_quota_closes_its_file(self) -> None:
        for command in "write", "appendToFile":
            top = f"/closed-{command}"
            self.limited(top, "1M")
            self.cluster.ok("put", "--chunk-size=1M", "-", f"{top}/f", stdin=b"x")
            self.over_quota(command, "-", f"{top}/f", stdin=bytes(MIB + 1000))
            self.cluster.ok("truncate", "-w", str(MIB - 1), f"{top}/f")  # another client needs the lease for this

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
        # The trap has a quarter of the TTL before SIGKILL follows.
        holder, _ = self.hold(self.cluster, "/suspended", "--ttl=20s", script=script)
        freeze(holder.pid)
        line = holder.stdout.readline()
        holder.send_signal(signal.SIGCONT)
        self.assertEqual((line, holder.wait(60)), (b"stopped\n", EXIT_FENCED))


if __name__ == "__main__":
    main()
