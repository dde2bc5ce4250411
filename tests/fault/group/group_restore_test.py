"""A group's backup is restored and an old member comes back, on real etcd.

PICKET_OLD_MASTER_PROGRAM names the old member's program, such as that of an earlier release.
"""

import os
import pathlib
import shutil
import subprocess
import unittest.mock

from group.group_case import GroupTest, require_etcd
from harness import EXIT_NOT_FOUND, EXIT_OK, MASTER_PROGRAM, background, eventually, main

OLD_PROGRAM = os.environ.get("PICKET_OLD_MASTER_PROGRAM", MASTER_PROGRAM)


class Restore(GroupTest):
    each = True
    settings = {"masters": 2, "master_default_replication": 1, "master_heartbeat": "200ms"}

    def setUp(self) -> None:
        super().setUp()
        self.cluster.ok("put", "-", "/kept", stdin=b"kept")
        self.cluster.ok("admin", "backup", f"{self.cluster.directory}-backup")
        self.cluster.ok("put", "-", "/lost", stdin=b"lost")
        self.cluster.await_heartbeats()
        self.cluster.await_standbys()
        self.etcd = self.cluster.processes()["etcd-1"]["address"]
        self.old, self.new = self.cluster.with_role("master").values()
        self.cluster.kill(self.new["name"])
        shutil.rmtree(self.new["data"])

    def tool(self, *args: str, refused: bool = False) -> str:
        done = subprocess.run([MASTER_PROGRAM, *args], capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode != EXIT_OK, refused, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def restore(self, *args: str, refused: bool = False) -> str:
        return self.tool("restore", "--from", f"{self.cluster.directory}-backup", "--dir", self.new["data"],
                         "--secret", f"{self.old['data']}/cluster.secret", *args, refused=refused)

    def start(self, facts: dict[str, str], *args: str, program: str = MASTER_PROGRAM) -> "subprocess.Popen[bytes]":
        with open(f"{self.cluster.directory}/logs/{facts['name']}.log", "ab") as log:
            process = subprocess.Popen([program, "--dir", facts["data"], "--listen", facts["address"],
                                        "--heartbeat", "200ms", *args],
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.enterContext(background(process))
        return process

    def await_history_lost(self, facts: dict[str, str]) -> None:
        eventually(lambda: "HISTORY_LOST" in self.cluster.run("--master", facts["address"], "admin", "report").out,
                   f"{facts['name']} reports HISTORY_LOST")

    def adopt(self, facts: dict[str, str]) -> None:
        self.await_history_lost(facts)
        self.cluster.ok("--master", facts["address"], "admin", "adopt")

    def await_service(self, facts: dict[str, str], path: str) -> None:
        put = ("--master", facts["address"], "put", "--replication", "1", "-", path)
        eventually(lambda: self.cluster.run(*put, stdin=b"new").code == EXIT_OK, f"{facts['name']} stores {path}")
        self.assertEqual(self.cluster.ok("--master", facts["address"], "cat", "/kept").out, "kept")

    def assert_old_member_exits(self) -> None:
        self.assertNotEqual(self.start(self.old, "--etcd", self.etcd, program=OLD_PROGRAM).wait(timeout=60), EXIT_OK)
        self.assertIn("dissolved or replaced", self.cluster.log(self.old["name"]))

    def test_a_new_group_on_the_same_etcd_closes_the_old_one(self) -> None:
        self.restore()
        create = ("group", "create", "--dir", self.new["data"], "--etcd", self.etcd)
        self.resumes("/active")
        self.assertIn("is active", self.tool(*create, refused=True))
        self.cluster.kill(self.old["name"])
        self.assertIn("is closed", self.tool(*create))
        self.assert_old_member_exits()
        self.start(self.new, "--etcd", self.etcd)
        self.adopt(self.new)
        self.await_service(self.new, "/new")
        self.cluster.run("ls", "/lost", code=EXIT_NOT_FOUND)

    def test_a_restore_closes_the_group_and_an_old_member_can_undo_that(self) -> None:
        self.cluster.kill(self.old["name"])
        self.assertIn("is closed", self.restore("--etcd", self.etcd))
        self.assert_old_member_exits()
        dissolve = ("group", "dissolve", "--dir", self.old["data"], "--etcd", self.etcd)
        self.assertIn("--accept-loss", self.tool(*dissolve, refused=True))
        self.assertIn("Accepted loss", self.tool(*dissolve, "--accept-loss"))
        self.start(self.old)
        self.await_service(self.old, "/new")
        self.assertEqual(self.cluster.ok("cat", "/lost").out, "lost")

    def test_a_restore_is_not_finished_before_the_group_is_closed(self) -> None:
        self.cluster.kill(self.old["name"])
        rules = pathlib.Path(f"{self.cluster.directory}-rules")
        rules.write_text(f"fsync {os.path.dirname(self.new['data'])} kill\n")  # follows the last rename
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=os.environ["PICKET_FAILPOINTS_LIBRARY"],
                                      PICKET_FAILPOINTS=str(rules), ASAN_OPTIONS="verify_asan_link_order=0"):
            self.restore("--etcd", self.etcd, refused=True)
        self.assertTrue(os.path.exists(f"{self.new['data']}/picket.toml"))
        self.assert_old_member_exits()

    def test_chunkservers_fence_a_group_that_stays_open(self) -> None:
        self.cluster.kill(self.old["name"])
        self.restore()
        with background(self.start(self.new)):
            self.adopt(self.new)
        self.start(self.new)
        self.await_service(self.new, "/new")
        restored = self.cluster.report()["epoch"]
        for _ in range(restored + 1):
            with background(self.start(self.old, "--etcd", self.etcd, program=OLD_PROGRAM)):
                self.await_history_lost(self.old)
                epoch = self.cluster.ok("--master", self.old["address"], "admin", "report", "--json").json["epoch"]
                # The client learns the restored master's address from the old group's list, and goes there.
                self.cluster.ok("--master", self.old["address"], "mkdir", f"/d{epoch}")
                self.cluster.ok("--master", self.new["address"], "ls", f"/d{epoch}")
                self.await_service(self.new, f"/f{epoch}")
            if epoch > restored:
                return
        self.fail("the old group's epoch did not pass the restored master's")


if __name__ == "__main__":
    require_etcd()
    main()
