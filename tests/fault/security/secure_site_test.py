"""Clusters set up by hand: what a relay overhears, an operator's own CA, and restoring a backup."""

import os
import pathlib
import shutil
import signal
import subprocess
import unittest
from typing import Callable

from harness import CHUNKSERVER_PROGRAM, MASTER_PROGRAM, eventually, main
from security.manual_site import Site
from security.secure_case import EXIT_PERMISSION, Person
from torture.group import pki

NAME, BYTES = b"a-telling-name", b"the content of a confidential file "


class Relayed(unittest.TestCase):
    @staticmethod
    def work(site: Site) -> list[bool]:
        """Whether the relays see the name and the bytes of a small and a large file."""
        for size, suffix in ((10, "small"), (60_000, "large")):
            path = f"/{NAME.decode()}-{suffix}"
            site.admin.ok("put", "-f", "-", path, stdin=BYTES * size)
            assert site.admin.ok("cat", path).raw == BYTES * size
        site.admin.ok("ls", "/")
        return site.overheard(NAME, BYTES)

    def test_without_security_it_sees_everything(self) -> None:
        site = Site(self, relayed=True)
        site.create(secure=False)
        self.assertEqual(self.work(site), [True, True])

    def test_it_sees_no_name_and_only_the_bytes_that_both_ends_leave_clear(self) -> None:
        site = Site(self, relayed=True)
        site.create()
        self.assertEqual(self.work(site), [False, False])
        site.admin.ok("admin", "security", "protection", "authenticate")
        self.assertEqual(self.work(site), [False, True])
        for level, seen in (("authenticate", True), ("encrypt", False)):
            site.admin.variables["PICKET_DATA_PROTECTION"] = level
            site.admin.ok("cat", f"/{NAME.decode()}-large")
            self.assertEqual(site.overheard(NAME, BYTES), [False, seen])
        del site.admin.variables["PICKET_DATA_PROTECTION"]
        site.admin.ok("admin", "security", "protection", "encrypt")
        self.assertEqual(self.work(site), [False, False])


class Authority(unittest.TestCase):
    def setUp(self) -> None:
        self.site = Site(self)

    def user(self, name: str) -> Person:
        person = Person(self.site.directory)
        person.ok("login", stdin=self.site.admin.ok("user", "add", name).raw)
        return person

    def assert_issued_by(self, ca: str, person: Person) -> None:
        done = subprocess.run(["openssl", "verify", "-CAfile", ca, f"{person.credentials}/identity.pem"],
                              capture_output=True)
        self.assertEqual(done.returncode, 0, done.stderr)

    def restore(self, after_backup: Callable[[], object] = lambda: None) -> None:
        site = self.site
        site.admin.ok("admin", "backup", site.path("backup"))
        after_backup()
        site.stop("master")
        os.rename(site.path("master"), site.path("lost"))
        for name in os.listdir(site.path("backup")):
            with open(site.path("backup", name), "rb") as file:
                self.assertNotIn(b"PRIVATE KEY", file.read())
        site.tool(MASTER_PROGRAM, "restore", "--from", site.path("backup"), "--dir", site.path("master"),
                  "--secret", site.path("lost", "cluster.secret"))

    def test_an_operators_own_ca_signs_from_the_start_and_after_a_rotation(self) -> None:
        site = self.site
        first, second = (pki.make_ca(site.path(name), name) for name in ("first", "second"))
        site.create("--ca", first)
        ann = self.user("ann")
        self.assert_issued_by(first, ann)
        shutil.copy(second, site.path("master", "security", "next-authority.pem"))
        site.admin.ok("admin", "security", "rotate-ca")
        ann.ok("ls", "/")
        self.assert_issued_by(second, ann)
        site.admin.ok("put", "-", "/file", stdin=b"x")

    def test_a_restore_with_the_key_keeps_users_and_revocations(self) -> None:
        site = self.site
        site.create()
        ann, bob = self.user("ann"), self.user("bob")
        site.admin.ok("put", "-", "/file", stdin=b"kept")
        site.admin.ok("user", "revoke", "bob")
        self.restore()
        os.makedirs(site.path("master", "security"), exist_ok=True)
        shutil.copy(site.path("lost", "security", "authority.pem"), site.path("master", "security"))
        site.start("master")
        site.await_master()
        site.await_servers()
        self.assertEqual(ann.ok("cat", "/file").raw, b"kept")
        self.assertIn("revoked", bob.run("ls", "/", code=EXIT_PERMISSION).err)
        self.user("carl").ok("ls", "/")

    def test_a_revocation_after_the_backup_outlasts_even_a_new_ca(self) -> None:
        site = self.site
        site.create()
        self.user("bob")

        def revoke() -> None:
            site.admin.ok("user", "revoke", "bob")
            eventually(lambda: not site.admin.ok("admin", "security", "status", "--json").json["waiting_for"],
                       "the chunkservers have stored it")

        self.restore(after_backup=revoke)
        site.tool(MASTER_PROGRAM, "new-ca", "--dir", site.path("master"))
        site.start("master")
        site.admin.ok("login", site.path("master", "superuser"), "--master", site.address("master"))
        site.await_master()
        bob, = site.admin.ok("user", "ls", "bob", "--json").json["users"]
        self.assertTrue(bob["revoked"])

    def test_a_restore_of_the_cluster_names_later_revocations_and_ends_invitations(self) -> None:
        site = self.site
        site.create()
        bob, invitation = self.user("bob"), site.admin.ok("user", "add", "ann").raw
        site.admin.ok("admin", "backup", site.path("backup"))
        Person(site.directory).ok("login", stdin=invitation)
        site.admin.ok("user", "revoke", "bob")
        eventually(lambda: not site.admin.ok("admin", "security", "status", "--json").json["waiting_for"],
                   "the chunkservers have stored it")
        site.stop("master")
        os.rename(site.path("master"), site.path("lost"))
        site.tool(MASTER_PROGRAM, "restore-cluster", "--from", site.path("backup"), "--backup-only",
                  "--dir", site.path("master"), "--secret", site.path("lost", "cluster.secret"),
                  "--ca", site.path("lost", "security", "authority.pem"))
        site.start("master")
        site.await_master()
        self.assertIn("revoked", bob.run("ls", "/", code=EXIT_PERMISSION).err)
        self.assertIn("withdrawn", Person(site.directory).run("login", stdin=invitation, code=EXIT_PERMISSION).err)
        eventually(lambda: site.admin.run("cluster", "restore-report").code == 0, "the restore is finished")
        self.assertRegex(site.admin.ok("cluster", "restore-report").out,
                         r"(?s)still refused: user 'bob'.*removing a volume's grant")

    def test_a_restore_does_not_revive_a_used_invitation(self) -> None:
        site = self.site
        site.create()
        ann, invitation = Person(site.directory), site.admin.ok("user", "add", "ann").raw
        self.restore(after_backup=lambda: ann.ok("login", stdin=invitation))
        os.makedirs(site.path("master", "security"), exist_ok=True)
        shutil.copy(site.path("lost", "security", "authority.pem"), site.path("master", "security"))
        site.start("master")
        site.await_master()
        self.assertIn("withdrawn", Person(site.directory).run("login", stdin=invitation, code=EXIT_PERMISSION).err)
        ann.ok("whoami")

    def test_a_backup_from_before_a_rotation_is_restored_with_todays_key(self) -> None:
        site = self.site
        site.create()
        ann = self.user("ann")
        site.admin.ok("admin", "backup", site.path("backup"))
        site.admin.ok("admin", "security", "rotate-ca")
        ann.ok("ls", "/")  # renews
        site.stop("master")
        os.rename(site.path("master"), site.path("lost"))
        site.tool(MASTER_PROGRAM, "restore", "--from", site.path("backup"), "--dir", site.path("master"),
                  "--secret", site.path("lost", "cluster.secret"))
        site.tool(MASTER_PROGRAM, "new-ca", "--dir", site.path("master"),
                  "--ca", site.path("lost", "security", "authority.pem"))
        site.start("master")
        # Reads go on although the chunkservers have seen what came after the backup.
        eventually(lambda: ann.run("ls", "/").code == 0, "the master accepts the renewed certificate")

    def test_the_superuser_of_new_ca_keeps_her_groups_and_certificates(self) -> None:
        site = self.site
        site.create()
        ann = Person(site.directory)
        ann.ok("login", stdin=site.admin.ok("user", "add", "ann", "--groups=lab,staff").raw)
        serial = ann.ok("whoami", "--json").json["certificate"]["serial"]
        self.restore()
        site.tool(MASTER_PROGRAM, "new-ca", "--dir", site.path("master"), "--superuser", "ann",
                  "--ca", site.path("lost", "security", "authority.pem"))
        site.start("master")
        site.await_master()
        user, = site.admin.ok("user", "ls", "ann", "--json").json["users"]
        self.assertEqual((user["superuser"], user["groups"], len(user["certificates"])), (True, ["lab", "staff"], 2))
        self.assertEqual(user["certificates"][0]["serial"], serial)
        self.assertFalse(self.asks_to_save_the_key())

    def test_a_killed_secure_init_is_repeated(self) -> None:
        site = self.site
        site.create()
        for role, program, options, file in (
                ("master", MASTER_PROGRAM, ["--secure"], "bootstrap"),
                ("chunkserver", CHUNKSERVER_PROGRAM, ["--join", "-"], "identity.pem")):
            init = ["init", "--dir", site.path(f"new-{role}"), *options]
            pathlib.Path(site.path("rules")).write_text(f"rename */security/{file} kill\n")
            killed = subprocess.run(
                [program, *init], input=site.admin.ok("server", "invite").raw, capture_output=True, timeout=180,
                env={**os.environ, "LD_PRELOAD": os.environ["PICKET_FAILPOINTS_LIBRARY"],
                     "PICKET_FAILPOINTS": site.path("rules"), "ASAN_OPTIONS": "verify_asan_link_order=0"})
            self.assertEqual(killed.returncode, -signal.SIGKILL, killed.stderr)
            site.tool(program, *init, stdin=site.admin.ok("server", "invite").raw)

    def test_after_a_restore_without_the_key_everybody_enrols_again(self) -> None:
        site = self.site
        site.create("--superuser", "boss")
        ann = self.user("ann")
        site.admin.ok("put", "-", "/file", stdin=b"kept")
        servers = {server["address"]: server["id"] for server in site.admin.report()["servers"]}
        self.restore()
        site.tool(MASTER_PROGRAM, "new-ca", "--dir", site.path("master"))
        site.tool(MASTER_PROGRAM, "credentials", "--dir", site.path("master"), "--user", "boss",
                  "--out", site.path("boss"))
        site.start("master")
        site.admin.ok("login", site.path("boss"), "--master", site.address("master"))
        site.await_master()
        ann.run("ls", "/", code=EXIT_PERMISSION)
        for name in ("one", "two"):
            site.stop(name)
            site.tool(CHUNKSERVER_PROGRAM, "join", "--dir", site.path(name), "--join", "-",
                      stdin=site.admin.ok("server", "invite", servers[site.address(name)]).raw)
            site.start(name)
        site.await_servers()
        ann.ok("login", stdin=site.admin.ok("user", "invite", "ann").raw)
        self.assertEqual(ann.ok("cat", "/file").raw, b"kept")
        self.assertTrue(self.asks_to_save_the_key())
        site.admin.ok("admin", "security", "confirm-key", site.path("master", "security", "authority.pem"))
        self.assertFalse(self.asks_to_save_the_key())

    def asks_to_save_the_key(self) -> bool:
        checks = self.site.admin.run("cluster", "status", "--json").json["checks"]
        return any(check["failures"] for check in checks if check["name"] == "saved_key")


if __name__ == "__main__":
    main()
