"""What a mirror carries besides data, between a site of three chunkservers and one of a single one."""

import base64
import contextlib
import hashlib
import http.client
import json
import os
import pwd
import select
import socket
import subprocess
from collections.abc import Callable
from typing import Any

from harness import (EXIT_CONFLICT, EXIT_FAILURE, MIB, PICKET, Cluster, ClusterTest, Result, background, eventually,
                     main)
from torture.s3.client import Client

EXIT_FENCED = 5
USER = pwd.getpwuid(os.getuid()).pw_name
SHORT_DAY = {"master_s3_expiry_day": "1s"}
CORS = ("<CORSConfiguration><CORSRule><AllowedOrigin>https://example.com</AllowedOrigin>"
        "<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>")
LIFECYCLE = ("<LifecycleConfiguration><Rule><ID>r</ID><Filter><Prefix>tmp/</Prefix></Filter><Status>Enabled</Status>"
             "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")


def s3_of(site: Cluster) -> Client:
    return Client(site.status()["s3"].removeprefix("http://"), USER, "x", 120)


def is_public(site: Cluster, path: str) -> bool:
    with contextlib.closing(http.client.HTTPConnection(site.status()["s3"].removeprefix("http://"), timeout=60)) as s3:
        s3.request("GET", path)
        return s3.getresponse().status == 200


def settings_of(site: Cluster, top: str) -> dict[str, Any]:
    """Those in force."""
    def listed(key: str, fields: str, *command: str) -> list[Any]:
        rows = site.ok(*command, "--json").json[key]
        return sorted(([row.get(field) for field in fields.split()] for row in rows), key=str)

    return {"guards": listed("guards", "path lock", "guard", "ls", top),
            "quotas": listed("quotas", "path max_names max_bytes", "quota", "ls", top),
            "schedules": [line.split()[:2] + line.split()[-2:]
                          for line in site.ok("snapshot", "schedule", top).out.splitlines() if top in line]}


def killed_after(site: Cluster, requests: int, *command: str) -> bool:
    """Runs the command through a relay, and kills it at that answer of the master. False: it succeeded before."""
    host, _, port = site.status()["master"].rpartition(":")
    with contextlib.ExitStack() as stack:
        relay = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        process = stack.enter_context(background(site.start(f"--master=127.0.0.1:{relay.getsockname()[1]}", *command)))
        peers: dict[socket.socket, socket.socket] = {}
        for _ in range(20_000):
            if process.poll() is not None:
                assert process.returncode == 0, process.communicate()
                return False
            for ready in select.select([relay, *peers], [], [], 0.01)[0]:
                if ready is relay:
                    client = stack.enter_context(relay.accept()[0])
                    master = stack.enter_context(socket.create_connection((host, int(port))))
                    peers |= {client: master, master: client}
                elif ready in peers:
                    requests -= ready.getpeername()[1] == int(port)
                    if requests == 0:
                        return True
                    try:
                        data = ready.recv(MIB)
                        peers[ready].sendall(data)
                    except ConnectionError:
                        data = b""
                    if not data:
                        del peers[peers.pop(ready)]
    raise AssertionError(f"{command} does not end")


class TwoSites(ClusterTest):
    settings: dict[str, Any] = {"gateways": 1, **SHORT_DAY}
    second: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.second = Cluster(f"{cls.scratch}/second", 1, gateways=1, **SHORT_DAY)
        cls.addClassCleanup(cls.second.destroy)
        cls.second.up()

    def setUp(self) -> None:
        self.top = "/" + self.id().rpartition(".test_")[2].replace("_", "-")[:30].rstrip("-")
        self.lock = f"{self.top}.locks/etl"
        self.uris = {site: f"picket://{site.status()['master']}{self.top}" for site in (self.cluster, self.second)}
        self.do(self.cluster, "mkdir -p @/out @.locks", "put - @/out/report")

    def do(self, site: Cluster, *commands: str) -> None:
        for command in commands:
            site.ok(*command.replace("@", self.top).split(), stdin=b"content")

    def mirror(self, *options: str, back: bool = False, code: int = 0) -> Result:
        ends = [self.uris[self.cluster], self.uris[self.second]]
        return self.cluster.run("mirror", *options, *(ends[::-1] if back else ends), code=code)

    def fail_back(self) -> str:
        """The steps of the manual. Returns the warnings."""
        self.do(self.cluster, "mirror demote --force @")
        warnings = self.mirror("--overwrite", back=True).err
        self.do(self.second, "mirror demote @")
        self.mirror(back=True)
        self.do(self.cluster, "mirror promote @")
        return warnings + self.mirror().err

    def job(self, site: Cluster, *options: str, lock: str = "") -> int:
        """Returns the exit code of a write under the lock."""
        return int(site.run("lock", *options, lock or self.lock, "--", PICKET, "put", "-f", "-",
                            f"{self.top}/out/report").code)

    def unlocked_write(self, site: Cluster) -> int:
        return int(site.run("put", "-f", "-", f"{self.top}/out/report").code)

    def factor(self, site: Cluster, name: str) -> int:
        return int(site.ok("stat", "%r", f"{self.top}/{name}").out)

    def test_guards_marks_quotas_and_schedules_there_and_back(self) -> None:
        first, second = self.cluster, self.second
        self.do(first, "mkdir @/inner", "guard set --lock @.locks/etl @/out", "guard set --lock @/inner.lock @/inner",
                "chown ann:staff @.locks @.locks/etl", "setfacl -m user:bob:rw- @.locks/etl",
                "lock --token 4 @/leader -- true", "quota set --bytes 1GiB --names 50 @/out")
        self.assertEqual(self.job(first, "--token=7"), 0)
        self.mirror()
        self.do(first, "snapshot schedule @/out --name daily --every 1d --keep 3", "quota set --bytes 2GiB @")
        self.assertEqual(self.job(first, "--token=9"), 0)
        self.mirror()
        wanted = settings_of(first, self.top)
        dormant = {"guards": [[self.top, f"/.{self.top[1:]}.mirror"]], "quotas": [], "schedules": []}
        self.assertEqual(settings_of(second, self.top), dormant)
        self.assertIn("mirror promote", second.run("guard", "clear", self.top, code=EXIT_CONFLICT).err)

        self.assertIn("the mark 9", second.ok("mirror", "promote", self.top).out)
        self.assertEqual(settings_of(second, self.top), wanted)
        for command in (["getfacl", self.lock], ["getfacl", f"{self.top}.locks"]):
            self.assertEqual(second.ok(*command).out, first.ok(*command).out)
        self.assertEqual([self.unlocked_write(second), self.job(second, "--token=8"), self.job(second, "--token=10")],
                         [EXIT_FENCED, EXIT_FENCED, 0])
        second.run("lock", "--token=3", f"{self.top}/leader", "--", "true", code=EXIT_FENCED)

        self.do(second, "guard clear @/inner", "rmdir @/inner", "quota set --bytes 3GiB @")
        self.do(first, "mkdir @/late", "quota set --names 5 @/late")
        wanted = settings_of(second, self.top)
        self.assertIn("/late: warning: it loses the quota", self.fail_back())
        self.assertEqual(settings_of(first, self.top), wanted)
        self.assertEqual(settings_of(second, self.top), dormant)
        self.assertEqual([self.job(first, "--token=9"), self.job(first, "--token=11")], [EXIT_FENCED, 0])

    def test_a_guard_of_the_top_and_a_change_without_data(self) -> None:
        self.mirror()
        self.do(self.cluster, "guard set --lock @.locks/etl @")
        self.assertFalse(self.mirror("--json").json["changed"])
        self.do(self.second, "mirror promote @", "mirror promote @")
        self.assertEqual([self.unlocked_write(self.second), self.job(self.second)], [EXIT_FENCED, 0])
        self.fail_back()
        self.assertEqual([self.unlocked_write(self.cluster), self.job(self.cluster)], [EXIT_FENCED, 0])
        self.assertEqual(self.job(self.second), EXIT_FENCED)

    def test_buckets_are_neither_public_nor_expire_in_a_copy(self) -> None:
        first, second, top = self.cluster, self.second, self.top
        policy = json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
             "Resource": f"arn:aws:s3:::{top[1:]}/www/*"}]})
        s3 = s3_of(first)
        s3.request("PUT", f"{top}/www/page", b"page")
        s3.request("PUT", f"{top}/logo", b"logo", headers={"x-amz-acl": "public-read"})
        s3.request("PUT", f"{top}/tmp/old", b"old")
        self.mirror("--no-guard")  # a guard would hold expiry up by itself
        self.do(first, "guard set --lock @.locks/etl @/tmp")
        for name, body in (("policy", policy), ("cors", CORS), ("lifecycle", LIFECYCLE)):
            md5 = base64.b64encode(hashlib.md5(body.encode()).digest()).decode()
            s3.request("PUT", top, body.encode(), query={name: ""}, headers={"content-md5": md5}, expected=(200, 204))

        def state(site: Cluster) -> list[Any]:
            documents = [s3_of(site).request("GET", top, query={name: ""}, expected=(200, 404))
                         for name in ("policy", "cors", "lifecycle")]
            return [[is_public(site, f"{top}/{key}") for key in ("www/page", "logo", "out/report")],
                    [document.body for document in documents if document.status == 200]]

        wanted, dormant = state(first), [[False] * 3, []]
        self.assertEqual((wanted[0], len(wanted[1])), ([True, True, False], 3))
        self.mirror()
        self.assertEqual(state(second), dormant)
        self.do(second, "mirror promote @", "guard clear @/tmp")
        self.assertEqual(state(second), wanted)
        eventually(lambda: second.run("test", "-e", f"{top}/tmp/old").code != 0, "the promoted copy expires objects")
        self.fail_back()
        self.assertEqual([state(first), state(second)], [wanted, dormant])

    def test_factors_fit_the_site_and_come_back(self) -> None:
        first, second = self.cluster, self.second
        self.do(first, "put --replication 1 - @/one", "put --replication 2 - @/two", "mkdir @/d",
                "attr set --replication 2 --chunk-size 2MiB --trash 3d --coding rs-3-2 @/d")
        self.mirror()
        self.assertEqual([self.factor(second, name) for name in ("one", "two", "out/report", "d")], [1] * 4)
        self.assertEqual(second.report()["chunks_under_goal"], 0)
        attributes = first.ok("attr", "show", f"{self.top}/d").out
        self.assertRegex(second.ok("attr", "show", f"{self.top}/d").out, r"(?s)(?=.*2 ?MiB)(?=.*3 ?d)(?=.*rs-3-2)")
        self.do(second, "mirror promote @", "put - @/new", "appendToFile - @/two", "appendToFile - @/one")
        self.do(first, "rm -r -skipTrash @/d @/two")
        self.fail_back()
        self.assertEqual([self.factor(first, name) for name in ("one", "two", "out/report", "new")], [1, 2, 3, 3])
        self.assertEqual(first.ok("attr", "show", f"{self.top}/d").out, attributes)

    def test_new_files_fit_a_promoted_site_whose_default_is_too_high(self) -> None:
        first, second = self.cluster, self.second
        attributes = first.ok("attr", "show", self.top).out
        self.mirror()
        for name in ("new", "newer"):
            self.do(second, "mirror promote @")
            self.assertEqual(second.ok("put", "-", f"{self.top}/{name}", stdin=b"content").err, "")
            self.assertEqual((self.factor(second, name), second.report()["chunks_under_goal"]), (1, 0))
            self.fail_back()
            self.assertEqual((self.factor(first, name), first.ok("attr", "show", self.top).out), (3, attributes))

    def test_a_fail_back_that_exceeds_a_quota_says_so_first(self) -> None:
        first, second = self.cluster, self.second
        first.ok("put", "--replication=1", "-", f"{self.top}/out/single", stdin=bytes(range(256)) * 4096)
        self.do(first, "quota set --bytes 5MiB @/out")
        self.mirror()
        self.do(second, "mirror promote @")
        second.ok("put", "-", f"{self.top}/out/new", stdin=os.urandom(2 * MIB))
        self.do(first, "touch @/late")
        self.assertIn("is read-only", first.ok("mirror", "demote", self.top).out)
        before = [first.ok(*command, self.top).out for command in (["ls", "-R"], ["snapshot", "ls"])]
        remedy = f"picket quota set --bytes {7 * MIB + 3 * len('content')}B {self.top}/out"
        self.one_line(self.mirror("--overwrite", back=True, code=EXIT_FAILURE), "nothing was changed", remedy)
        self.assertEqual([first.ok(*command, self.top).out for command in (["ls", "-R"], ["snapshot", "ls"])], before)
        second.ok(*remedy.split()[1:])
        self.assertNotIn("quota", self.mirror("--overwrite", back=True).err.replace(self.top, ""))
        self.do(second, "put - @/out/more")
        self.assertIn("picket quota set", self.mirror(back=True).err)
        self.do(second, "mirror demote @")
        self.assertIn("after its promotion", self.mirror(back=True).err)

    def test_a_restore_from_a_snapshot_names_the_settings_that_it_leaves_out(self) -> None:
        first, top = self.cluster, self.top
        s3_of(first).request("PUT", f"{top}/out/logo", b"logo", headers={"x-amz-acl": "public-read"})
        self.do(first, "quota set --names 9 --bytes 1GiB @/out", "snapshot create @ s")
        self.assertEqual(first.ok("snapshot", "restore", "--overwrite", top, "s").err, "")
        self.do(first, "rm -r -skipTrash @/out")
        restored = first.ok("snapshot", "restore", "--json", f"{top}/out", "s")
        self.assertIn(f"{top}/out/logo: warning: not restored: public reading", restored.err)
        self.assertRegex(restored.err, f"{top}/out: warning: not restored: its quota.*set --names 9 --bytes 1GiB")
        self.assertEqual((restored.json["omitted"], is_public(first, f"{top}/out/logo")), (2, False))

    def test_changed_factors_and_defaults_follow(self) -> None:
        copy = f"{self.top}.copy"

        def mirrored(*changes: str) -> None:
            self.do(self.cluster, *changes, "mirror @ @.copy")
            for command in ("stat %r @/out/report", "attr show @/out"):
                source, target = (self.cluster.ok(*command.replace("@", top).split()).out.replace(top, "").split()
                                  for top in (self.top, copy))
                self.assertEqual(target, source, changes)

        mirrored("setrep 1 @/out/report", "attr set --replication 2 --trash 0s --coding rs-6-3 @/out")
        mirrored("setrep 3 @/out/report", "attr set --replication inherit --trash inherit --coding inherit @/out")
        mirrored("setrep 2 @/out/report")

    def test_an_unfinished_round_is_undone_with_its_settings_and_within_the_quota(self) -> None:
        first, second, top = self.cluster, self.second, self.top
        s3_of(first).request("PUT", f"{top}/d/logo", os.urandom(2 * MIB), headers={"x-amz-acl": "public-read"})
        self.do(first, "attr set --trash 3d @/d", "guard set --lock @.locks/etl @/out")
        self.mirror()
        self.do(second, "quota set --bytes 3MiB @")
        self.do(first, "mv @/d @/e", "guard clear @/out", "mv @/out @/in")
        first.ok("put", "-", f"{top}/z", stdin=os.urandom(MIB // 2))
        with background(first.start("mirror", "--bwlimit=10", top, self.uris[second], stdout=subprocess.DEVNULL)):
            eventually(lambda: second.run("test", "-d", f"{top}/in").code == 0, "the round is under way")
        self.assertTrue(second.ok("mirror", "promote", top, "--json").json["rolled_back"])
        self.assertTrue(is_public(second, f"{top}/d/logo"))
        self.assertRegex(second.ok("attr", "show", f"{top}/d").out, r"3 ?d")
        self.assertEqual([self.unlocked_write(second), self.job(second)], [EXIT_FENCED, 0])

    def test_a_promotion_that_cannot_finish_changes_nothing(self) -> None:
        self.do(self.cluster, "guard set --lock @.locks/etl @/out")
        self.mirror()
        self.do(self.second, "mkdir -p @.locks/etl")
        self.one_line(self.second.run("mirror", "promote", self.top, code=EXIT_CONFLICT), self.lock, "move it away")
        self.mirror()
        self.do(self.second, "rmdir @.locks/etl", "mirror promote @")
        self.assertEqual(self.job(self.second), 0)

    def test_a_refused_demotion_changes_nothing(self) -> None:
        first, top = self.cluster, self.top
        self.do(first, "guard set --lock @.locks/etl @/out", "quota set --names 9 @")
        s3_of(first).request("PUT", f"{top}/logo", b"logo", headers={"x-amz-acl": "public-read"})
        wanted = settings_of(first, top)
        with background(first.start("appendToFile", "-", f"{top}/open", stdin=subprocess.PIPE)):
            eventually(lambda: f"{top}/open" in first.ok("lease", "ls").out, "the file is open")
            self.assertIn("--force", first.run("mirror", "demote", top, code=EXIT_CONFLICT).err)
            self.assertEqual((settings_of(first, top), is_public(first, f"{top}/logo")), (wanted, True))
            self.do(first, "mirror demote --force @")
        self.assertFalse(is_public(first, f"{top}/logo"))
        self.do(first, "mirror forget @")
        self.assertEqual((settings_of(first, top), is_public(first, f"{top}/logo")), (wanted, True))

    def test_forget_keeps_the_guards_and_leaves_the_rest_dormant(self) -> None:
        self.do(self.cluster, "guard set --lock @.locks/etl @/out", "quota set --names 9 @", "snapshot create @ mine")
        self.assertIn("not carried: its snapshots", self.mirror().err)
        self.assertEqual(self.mirror().err, "")
        wanted = settings_of(self.cluster, self.top)
        self.assertIn("stay dormant", self.second.ok("mirror", "forget", self.top).err)
        self.assertEqual(settings_of(self.second, self.top), wanted | {"quotas": []})
        self.do(self.second, "mirror promote @")
        self.assertEqual(settings_of(self.second, self.top), wanted)

    def kill_at_every_step(self, verb: str, holds: Callable[[], None]) -> None:
        for requests in range(1, 200):
            if not killed_after(self.second, requests, "mirror", verb, self.top):
                return self.assertGreater(requests, 10)
            holds()
        self.fail(f"{verb} does not succeed")

    def test_killed_changes_of_the_role_leave_no_gap(self) -> None:
        def guarded() -> None:
            self.assertEqual(self.unlocked_write(self.second), EXIT_FENCED)

        self.do(self.cluster, "guard set --lock @.locks/etl @/out", "chmod 640 @.locks/etl", "quota set --names 9 @",
                "guard reset --token 5 @.locks/etl")
        for guard in ("out", "top"):
            with self.subTest(guard):
                self.mirror()
                wanted = settings_of(self.cluster, self.top)
                self.kill_at_every_step("promote", guarded)
                self.assertEqual(settings_of(self.second, self.top), wanted)
                self.assertEqual(self.second.ok("stat", "%a", self.lock).out, "640\n")
                self.assertEqual(self.job(self.second, "--token=4"), EXIT_FENCED)
                self.kill_at_every_step("demote", guarded)
                self.do(self.second, "mirror promote @")
                self.assertEqual(settings_of(self.second, self.top), wanted)
            self.do(self.second, "mirror demote @")
            if guard == "out":
                self.do(self.cluster, "guard clear @/out", "guard set --lock @.locks/etl @")


if __name__ == "__main__":
    main()
