"""A copy never destroys what it cannot replace, and never widens access."""

import errno
import http.client
import os
import pathlib
import signal
import socket
import stat
import struct
import time
import unittest

from copy_fixture import IS_ROOT, ME, ORDINARY, CopyTest, contents, local_state
from harness import EXIT_CONFLICT, EXIT_PARTIAL, EXIT_USAGE, MIB, PICKET, background, eventually, freeze, main

needs_root = unittest.skipUnless(IS_ROOT, "needs root")


class SafetyTest(CopyTest):
    def setUp(self) -> None:
        super().setUp()
        self.begin(self._testMethodName, ME)
        self.top = f"{self.remote}/s"

    def write(self, name: str, content: bytes = b"x", mode: int = 0o644) -> pathlib.Path:
        path = self.local / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        path.chmod(mode)
        return path

    def mode(self, name: str) -> int:
        if name.startswith("/"):
            return self.stored_state(name)["."].mode
        return stat.S_IMODE((self.local / name).stat().st_mode)


class Safety(SafetyTest):
    settings = CopyTest.settings | {"gateways": 1}

    def test_a_root_is_not_named_by_accident(self) -> None:
        for uri in ("file://", "FILE://localhost"):
            self.assertIn("no path", self.picket("sync", "--dry-run", "--delete", self.remote, uri, code=EXIT_USAGE))
        for uri in ("picket://", "hdfs://", f"picket://{self.master}"):
            for args in (["sync", "--dry-run", "--delete", "."], ["cp", self.remote], ["mv", self.remote], ["mkdir"]):
                self.assertIn("no path", self.picket(*args, uri, code=EXIT_USAGE))
        self.assertIn(self.remote, self.picket("ls", "-la", f"picket://{self.master}"))
        (self.local / "link").symlink_to("/")
        for root in ("/", "//", "/usr/..", "file:///", "file:/%2e", "./link", "../" * 30):
            said = self.picket("sync", "--dry-run", "--delete", f"picket:{self.remote}", root, code=EXIT_USAGE)
            self.assertIn("root directory", said)
        (self.local / "empty").mkdir()
        self.assertIn(f"delete {self.remote}\n", self.picket("sync", "--dry-run", "--delete", "./empty", "picket:///"))

    def test_what_is_written_during_the_copy_is_not_deleted(self) -> None:
        # The copy is slow until the rule is removed.
        copied = {f"z{i}": b"x" for i in range(200)}
        for name in ("m/a/deep/old", "m/b/f", "m/c", "m/d/f", *(f"s/{each}" for each in copied)):
            self.write(name)
        os.link(self.local / "m/d/f", self.local / "m/e")
        self.picket("sync", "./s", self.top)
        with background(self.start(PICKET, "sync", "--delete", self.top, "./m",
                                   rule="write */.picket-get-* delay:500")) as process:
            hits = self.local / "rules.hits"
            eventually(lambda: hits.exists() and hits.stat().st_size, "the copy has begun")
            for name in ("m/a/deep/new", "m/b/f", "m/c"):
                self.write(name, b"new")
            (self.local / "rules").write_text("")
            said = process.communicate(timeout=180)[0]
        self.assertEqual((process.returncode, said.count("changed during the copy")), (EXIT_PARTIAL, 3), said)
        self.assertEqual(contents(self.local / "m"),
                         {"a/deep/old": b"x", "a/deep/new": b"new", "b/f": b"new", "c": b"new"} | copied)

    @needs_root
    def test_a_mounted_file_system_is_not_emptied(self) -> None:
        self.picket("sync", self.write("s/f").parent.as_uri(), self.top)
        kept = self.write("disk/f")
        (self.local / "m/old/mount").mkdir(parents=True)
        mounted = ("unshare", "--mount", "sh", "-c", 'mount --bind disk m/old/mount && exec "$@"', "sh")
        if self.execute(*mounted, "true")[0] != 0:
            self.skipTest("needs a mount namespace")
        code, said = self.execute(*mounted, PICKET, "sync", "--delete", self.top, "./m")
        self.assertEqual((code, "is a mount point" in said, kept.exists()), (EXIT_PARTIAL, True, True), said)
        (kept.parent / "excluded").touch()  # so that the tree is deleted in parts
        for flag in "--exclude=excluded", "--max-delete=2":
            code, said = self.execute(*mounted, PICKET, "sync", "--delete", flag, self.top, "./m")
            self.assertEqual((code, "is a mount point" in said, kept.exists()), (EXIT_PARTIAL, True, True), said)

    def test_nothing_is_deleted_or_replaced_after_an_error(self) -> None:
        for name in ("s/old", "s/to-file/f", "s/to-directory", "new/to-file", "new/to-directory/f", "new/unreadable"):
            self.write(name)
        self.picket("sync", "./s", self.top)
        before = self.stored_state(self.top).keys()
        said = self.picket("sync", "--delete", "./new", self.top, rule="read */unreadable eio", code=EXIT_PARTIAL)
        self.assertIn("nothing was deleted", said)
        self.assertEqual(self.stored_state(self.top).keys(), before)
        self.picket("sync", "--delete", "./new", self.top)
        self.picket("sync", "--delete", self.top, "./s", rule="write */.picket-get-* enospc", code=EXIT_PARTIAL)
        self.assertEqual(local_state(self.local / "s").keys(), before)

    def test_get_leaves_other_files_links_and_pipes_alone(self) -> None:
        for name in ("s/d/f", "s/g", "s/pipe"):
            self.write(name)
        self.picket("put", "s", self.top)
        own = [self.write(name, b"mine") for name in ("into/s/.picket-get-notes", "outside/f")]
        (self.local / "outside").chmod(0o700)
        (self.local / "into/s/d").symlink_to(self.local / "outside")
        os.mkfifo(self.local / "into/s/pipe")
        self.picket("get", "-fp", self.top, "into", code=EXIT_PARTIAL)
        self.assertEqual(([path.read_bytes() for path in own], self.mode("outside")), ([b"mine"] * 2, 0o700))
        self.assertTrue((self.local / "into/s/pipe").is_fifo())
        self.picket("get", "-f", f"{self.top}/pipe", "into/s", code=EXIT_CONFLICT)
        self.picket("sync", "-p", "--delete", self.top, "./into/s/d")
        self.assertEqual(local_state(self.local / "outside"), self.stored_state(self.top))

    def test_cp_does_not_overwrite_its_own_source(self) -> None:
        self.write("s/s/f", b"outer")
        self.write("s/s/s/f", b"inner")
        self.picket("put", "s", self.top)
        self.picket("cp", "-f", f"{self.top}/s", self.remote, code=EXIT_USAGE)
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/s/f").out, "outer")

    def test_webhdfs_stores_only_whole_and_plain_bodies(self) -> None:
        self.picket("put", self.write("s", b"old"), self.top)
        address = self.cluster.status()["webhdfs"].removeprefix("http://")
        url = f"/webhdfs/v1{self.top}?user.name={ME.pw_name}&overwrite=true&op="
        requests = [(method, op + step, header) for method, op in (("PUT", "CREATE"), ("POST", "APPEND"))
                    for step in ("", "&datanode=true")
                    for header in ({"Content-Range": "bytes 3-6/7"}, {"Content-Encoding": "gzip"})]
        for method, op, headers in [*requests, ("PUT", "CREATE&datanode=true&offset=3", {})]:
            connection = http.client.HTTPConnection(address, timeout=60)
            self.addCleanup(connection.close)
            connection.request(method, url + op, b"tail", headers)
            self.assertEqual(connection.getresponse().status, 400, (op, headers))
        for framing in ("Content-Length: 99", f"Content-Length: {2 * MIB}", "Transfer-Encoding: chunked"):
            with socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])), 60) as peer:
                peer.sendall(f"PUT {url}CREATE&datanode=true HTTP/1.1\r\nHost: {address}\r\n{framing}\r\n\r\n"
                             "4\r\npart\r\n".encode())
                peer.shutdown(socket.SHUT_WR)
                self.assertFalse(peer.recv(4096).startswith(b"HTTP/1.1 2"))
        eventually(lambda: self.top not in self.cluster.ok("lease", "ls").out, "the uploads are abandoned")
        self.assertEqual(self.cluster.ok("cat", self.top).out, "old")

    def test_a_webhdfs_overwrite_keeps_a_file_private(self) -> None:
        self.picket("put", self.write("s"), self.top)
        self.picket("chgrp", "team", self.top)
        address = self.cluster.status()["webhdfs"].removeprefix("http://")
        url = f"/webhdfs/v1{self.top}?user.name={ME.pw_name}&op=CREATE&overwrite=true&datanode=true"
        for old, size, parameter, expected in (("600", 1, "", "600 team"), ("640", 2 * MIB, "", "640 team"),
                                               ("600", 1, "&permission=664", "664 "), ("755", 1, "", "644 ")):
            self.picket("chmod", old, self.top)
            connection = http.client.HTTPConnection(address, timeout=60)
            self.addCleanup(connection.close)
            connection.request("PUT", url + parameter, bytes(size))
            self.assertEqual(connection.getresponse().status, 201)
            self.assertIn(f"{size} {expected}", self.picket("stat", "%b %a %g", self.top))

    def test_new_content_does_not_inherit_set_id_bits(self) -> None:
        self.picket("put", self.write("s"), self.top)
        for args in (["get", "-f"], ["sync"], ["getmerge"]):
            self.write("program", b"old", 0o6755)
            self.picket(*args, self.top, "./program")
            self.assertEqual(self.mode("program"), 0o755, args)
        self.picket("chmod", "6755", self.top)
        self.picket("put", "-f", "s", self.top)
        self.assertEqual(self.mode(self.top), 0o755)

    @needs_root
    def test_another_group_does_not_get_the_rights_of_the_source_group(self) -> None:
        self.begin("other-group", ORDINARY)
        modes = {"secret": 0o640, "shared": 0o664, "barred": 0o604}
        for name, mode in modes.items():
            os.chown(self.write(f"s/{name}", mode=mode), ORDINARY.pw_uid, 54321)
        os.chown(self.local / "s", ORDINARY.pw_uid, 54321)
        (self.local / "s").chmod(0o750)
        top = f"{self.remote}/s"
        self.cluster.ok("put", "-p", str(self.local / "s"), top)
        for *command, target in (("put", "s", f"{top}1"), ("sync", "./s", f"{top}2"), ("sync", "./s", f"{top}2"),
                                 ("cp", top, f"{top}3"), ("get", top, "./got1"), ("sync", top, "./got2")):
            self.picket(command[0], "-p", command[1], target)
            self.assertEqual([self.mode(target), *(self.mode(f"{target}/{name}") for name in modes)],
                             [0o700, 0o600, 0o644, 0o600], command)

    @needs_root
    def test_set_id_bits_need_the_owner(self) -> None:
        self.picket("put", "-p", self.write("s", mode=0o6745), self.top)
        self.assertIn("-rwsr-Sr-x", self.picket("ls", "-l", self.top))
        self.picket("chown", "no-such-user", self.top)
        self.picket("chmod", "6755", self.top)
        self.picket("get", "-p", self.top, "got", code=EXIT_PARTIAL)
        self.picket("sync", "-p", self.top, "./s", code=EXIT_PARTIAL)
        self.picket("cp", "--attributes=p", self.top, f"{self.top}2")
        self.assertEqual([self.mode(name) for name in ("got", "s", f"{self.top}2")], [0o755] * 3)

    def test_a_replaced_file_keeps_its_attributes(self) -> None:
        self.picket("put", "--replication=2", "--chunk-size=2M", self.write("s", mode=0o750), self.top)
        self.picket("chown", "ann:staff", self.top)
        self.picket("setfattr", "-n", "user.k", "-v", "kept", self.top)
        self.picket("put", self.write("other"), self.remote)
        for size, args in ((5, ["sync", "./s"]), (MIB + 1, ["sync", "./s"]), (0, ["put", "-f", "s"]),
                           (0, ["put", "-f", "-"]), (1, ["cp", "-f", f"{self.remote}/other"])):
            self.write("s", bytes(size))
            self.picket(*args, self.top)
            self.assertEqual(self.cluster.ok("stat", "%a %u:%g %b", self.top).out, f"750 ann:staff {size}\n")
            self.assertIn("kept", self.picket("getfattr", "-d", self.top))
            if args[0] != "cp":
                self.assertEqual(self.cluster.ok("stat", "%r %o", self.top).out, f"2 {2 * MIB}\n")
        self.picket("chmod", "600", self.top)
        for command in (["dfs", "-put"], ["moveFromLocal"]):
            self.picket(*command, "-f", self.write("public", mode=0o644), self.top)
            self.assertEqual(self.mode(self.top), 0o600)
        self.picket("put", "--replication=1", "other", f"{self.top}-single")
        self.picket("put", "--replication=2", "other", f"{self.top}-double")
        self.picket("cp", "-f", f"{self.top}-single", f"{self.top}-double")
        self.assertEqual(self.cluster.ok("stat", "%r", f"{self.top}-double").out, "2\n")

    def test_the_rights_of_a_replaced_files_group_pass_to_no_other_group(self) -> None:
        self.picket("put", self.write("s"), self.top)
        own = self.cluster.ok("stat", "%g", self.top).out.strip()
        for command in (["dfs", "-put"], ["moveFromLocal"]):
            for old, expected in (("640", "640 team"), ("604", "604 team"), ("664", f"644 {own}"),
                                  ("660", "660 team"), ("662", "660 team")):
                self.picket("chgrp", "team", self.top)
                self.picket("chmod", old, self.top)
                self.picket(*command, "-f", self.write("s"), self.top)
                self.assertEqual(self.cluster.ok("stat", "%a %g", self.top).out.strip(), expected, command)

    def test_a_replaced_local_file_keeps_its_acl(self) -> None:
        self.picket("put", self.write("s"), self.top)
        # Version 2, then user::rw-, user:12345:rw-, group::---, mask::rw-, other::---.
        entries = ((1, 6, -1), (2, 6, 12345), (4, 0, -1), (16, 6, -1), (32, 0, -1))
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        xattrs = {"system.posix_acl_access": acl, "user.k": b"kept"}
        for args in (["get", "-f"], ["sync"], ["getmerge"]):
            path = self.write("old", b"old")
            try:
                for name, value in xattrs.items():
                    os.setxattr(path, name, value)
            except OSError as error:
                self.assertEqual(error.errno, errno.ENOTSUP)
                self.skipTest("the file system has no ACLs")
            self.picket(*args, self.top, "./old")
            self.assertEqual(({name: os.getxattr(path, name) for name in xattrs}, path.read_bytes()), (xattrs, b"x"))
        # The group bits of the local mode are the mask, which the owning group must not get.
        self.picket("put", "-p", "-f", "./old", self.top)
        self.assertEqual(self.cluster.ok("stat", "%a", self.top).out.strip(), "600")

    def test_copies_of_a_private_file_are_private(self) -> None:
        self.picket("put", self.write("public"), self.top)
        self.write("secret", mode=0o600)
        self.picket("dfs", "-put", "secret", f"{self.top}-hadoop")
        self.assertEqual(self.mode(f"{self.top}-hadoop"), 0o644)
        self.picket("appendToFile", "public", "secret", f"{self.top}2")
        self.picket("getmerge", self.top, f"{self.top}2", "merged")
        self.picket("moveFromLocal", "-f", "secret", self.top)
        self.assertEqual([self.mode(name) for name in (f"{self.top}2", "merged", self.top)], [0o600] * 3)

    def test_an_unfinished_copy_is_private(self) -> None:
        self.write("s/f", mode=0o600).parent.chmod(0o700)
        self.picket("put", "-p", "s", self.remote, rule="read */s/f kill", code=-signal.SIGKILL)
        self.assertEqual(self.mode(self.top), 0o700)
        self.picket("chmod", "755", self.top)
        self.interrupt("put", "-p", "s", self.remote, call="read */s/f")
        self.assertEqual(self.mode(self.top), 0o700)
        self.picket("sync", "-p", "./s", self.top)
        for flag in ("-p", "-r"):
            self.picket("get", flag, self.top, f"got{flag}", rule="write */.picket-get-* kill", code=-signal.SIGKILL)
            self.assertEqual([entry.mode for entry in local_state(self.local / f"got{flag}").values()], [0o700, 0o600])

    @needs_root
    def test_a_group_that_the_user_cannot_set_is_one_warning(self) -> None:
        self.begin("foreign-group", ORDINARY)
        for name in "abc":
            os.chown(self.write(f"s/{name}"), ORDINARY.pw_uid, 54321)
        self.give(self.local / "s")
        top = f"{self.remote}/s"
        for args in (["put", "-p", "s", f"{top}2"], ["sync", "-p", "./s", top], ["sync", "-p", "./s", top]):
            self.assertEqual(self.picket(*args).count("may not set"), 1)
        self.cluster.ok("chown", "-R", "no-such-user:no-such-group", top)
        self.assertEqual(self.picket("sync", "-p", top, "./got").count("may not set"), 1)
        self.assertEqual(contents(self.local / "got"), contents(self.local / "s"))


class LostServer(SafetyTest):
    chunkservers = 2
    settings = CopyTest.settings | {"master_heartbeat": "300ms", "master_suspect_after": "4s",
                                    "master_dead_after": "5s"}

    def test_the_last_copy_is_kept_and_sent_again(self) -> None:
        for i in range(20):
            self.write(f"s/d/f{i}", b"%d" % i)
        files = contents(self.local / "s/d")
        self.picket("sync", "./s", self.top)
        self.picket("mv", f"{self.top}/d", f"{self.top}/renamed")
        lost = f"{self.top}/renamed/f0"
        self.cluster.kill(self.cluster.server_name(self.cluster.chunks(lost)[0]["replicas"][0]["server"]))
        eventually(lambda: any(each["state"] == "dead" for each in self.cluster.report()["servers"]), "it is dead")
        self.picket("sync", "--delete", self.top, "./s", code=EXIT_PARTIAL)
        self.assertEqual(contents(self.local / "s/d"), files)
        self.picket("sync", "--checksum", "./s/d", f"{self.top}/renamed")
        self.picket("get", f"{self.top}/renamed", "got")
        self.assertEqual(contents(self.local / "got"), files)


class UnnoticedLoss(SafetyTest):
    chunkservers = 2
    settings = CopyTest.settings | {"master_suspect_after": "20m", "master_dead_after": "30m"}

    def test_a_checksum_needs_a_server_that_answers(self) -> None:
        self.write("s/single", b"one")
        self.picket("sync", "./s", self.top)
        self.picket("put", "--replication=2", self.write("s/double", b"two"), self.top)
        sync = ("sync", "--checksum", "--json", str(self.local / "s"), f"picket:{self.top}")
        self.assertEqual(self.cluster.ok(*sync).json["copied"], [])
        lost = f"{self.top}/single"
        self.cluster.kill(self.cluster.server_name(self.cluster.chunks(lost)[0]["replicas"][0]["server"]))
        self.assertEqual([copy["target"] for copy in self.cluster.ok(*sync).json["copied"]], [lost])
        self.assertEqual(self.cluster.ok("cat", lost).out, "one")


class SilentServers(SafetyTest):
    chunkservers = 4
    settings = UnnoticedLoss.settings

    def test_their_timeouts_do_not_add_up(self) -> None:
        self.picket("put", "--replication=4", self.write("s"), self.top)
        silent = self.cluster.chunks(self.top)[0]["replicas"][:3]
        for pid in [self.cluster.pid(self.cluster.server_name(replica["server"])) for replica in silent]:
            self.addCleanup(os.kill, pid, signal.SIGCONT)
            freeze(pid)
        begun = time.monotonic()
        result = self.cluster.ok("sync", "--checksum", "--json", str(self.local / "s"), f"picket:{self.top}")
        self.assertEqual(result.json["copied"], [])
        self.assertLess(time.monotonic() - begun, 25, "each silent server has 10 s to answer")


if __name__ == "__main__":
    main()
