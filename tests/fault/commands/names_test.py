"""What names bear and who may do what with them: modes, owners, goals, directories' defaults, trash, quotas, attributes."""

import os
import pwd
import unittest

from harness import (EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, MIB, ClusterTest, eventually, main)

EXIT_PERMISSION = 4


class Names(ClusterTest):
    chunkservers = 2
    settings = {"master_default_replication": "1", "master_heartbeat": "200ms", "master_suspect_after": "2s",
                "master_dead_after": "4s", "master_repair_grace": "0s", "master_excess_settle": "1s",
                "master_safemode_extension": "1s"}

    def setUp(self):
        super().setUp()
        self.top = f"/{self._testMethodName}"
        self.cluster.ok("mkdir", self.top)

    def put(self, name, content=b"content"):
        path = f"{self.top}/{name}"
        self.cluster.ok("put", "-", path, stdin=content)
        return path

    def status(self, path):
        return self.cluster.ok("stat", path, "--json").json["entries"][0]

    def test_modes_owners_and_groups(self):
        self.cluster.ok("mkdir", f"{self.top}/d")
        path = self.put("d/f")
        self.cluster.ok("chmod", "-R", "u=rwX,go=", self.top)
        self.assertEqual([self.status(p)["mode"] for p in (self.top, f"{self.top}/d", path)], ["0700", "0700", "0600"])
        self.cluster.ok("-chown", "-R", "ann:staff", self.top)
        self.cluster.ok("chgrp", "guests", path)
        self.assertEqual([self.status(path)[key] for key in ("owner", "group")], ["ann", "guests"])
        self.assertEqual(self.status(self.top)["group"], "staff")
        self.assertEqual(self.cluster.run("chmod", "rwx", path).code, EXIT_USAGE)
        self.assertEqual(self.cluster.run("chown", ":", path).code, EXIT_USAGE)
        self.assertEqual(self.cluster.run("chmod", "600", f"{self.top}/none").code, EXIT_NOT_FOUND)

    def test_the_umask_is_that_of_the_process(self):
        self.cluster.ok("mkdir", f"{self.top}/d", umask=0o077)
        self.cluster.ok("put", "-", f"{self.top}/f", umask=0o027)
        self.assertEqual(self.status(f"{self.top}/d")["mode"], "0700")
        self.assertEqual(self.status(f"{self.top}/f")["mode"], "0640")

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_others_may_do_what_the_mode_says(self):
        nobody = pwd.getpwnam("nobody")
        master = self.cluster.report()["master"]

        def as_nobody(*args, **kwargs):
            return self.cluster.run("--master", master, *args, cwd="/", user=nobody.pw_uid, group=nobody.pw_gid,
                                    extra_groups=[], **kwargs)

        path = self.put("f")
        self.cluster.ok("chmod", "640", path)
        refused = as_nobody("cat", path)
        self.assertEqual(refused.code, EXIT_PERMISSION, repr(refused))
        self.one_line(refused, "PERMISSION_DENIED", path, "user 'nobody' on host 127.0.0.1 may not read it",
                      "mode 0640", "picket chmod")
        for args in (("put", "-", f"{self.top}/g"), ("rm", path), ("mv", path, "/g"), ("chmod", "666", path),
                     ("setrep", "2", path), ("truncate", "0", path), ("quota", "set", "--names=1", self.top),
                     ("setfattr", "-n", "user.a", path), ("lease", "recover", path)):
            self.assertEqual(as_nobody(*args).code, EXIT_PERMISSION, args)
        self.cluster.ok("mkdir", f"{self.top}/nobody")
        self.cluster.ok("chown", "nobody", f"{self.top}/nobody")
        own = f"{self.top}/nobody/f"
        self.assertEqual(as_nobody("put", "-", own, stdin=b"mine").code, 0)
        self.assertEqual(self.status(own)["owner"], "nobody")
        self.assertEqual(as_nobody("cat", own).out, "mine")
        self.assertEqual(as_nobody("rm", own).code, 0)
        self.assertEqual(as_nobody("trash", "restore", own).code, 0)
        self.assertEqual(as_nobody("chmod", "600", own).code, 0)
        self.cluster.ok("rm", path)
        self.assertEqual(as_nobody("trash", "ls", "--user", pwd.getpwuid(0).pw_name).code, EXIT_PERMISSION)

    def test_setrep(self):
        path = self.put("d", os.urandom(MIB))
        self.assertEqual(len(self.cluster.chunks(path)[0]["replicas"]), 1)
        more = self.cluster.ok("-setrep", "-w", "2", self.top)
        self.assertEqual(more.out.splitlines()[0], f"Replication 2 set: {path}")
        self.assertRegex(more.out.splitlines()[1], rf"^Waiting for {path} \.\.\..* done$")
        counted = [r for r in self.cluster.chunks(path)[0]["replicas"] if r["counted"]]
        self.assertEqual((len(counted), self.status(path)["replication"]), (2, 2))
        self.cluster.ok("setrep", "-w", "1", path)
        eventually(lambda: len(self.cluster.chunks(path)[0]["replicas"]) == 1, "the second replica goes")
        self.assertEqual(self.cluster.run("setrep", "17", path).code, EXIT_USAGE)

    def test_defaults_of_directories(self):
        self.cluster.ok("mkdir", "-p", f"{self.top}/a/b")
        self.cluster.ok("attr", "set", "--replication=2", "--chunk-size=1M", "--trash=7d", f"{self.top}/a")
        path = self.put("a/b/f")
        self.assertEqual([self.status(path)[key] for key in ("replication", "chunk_size")], [2, MIB])
        shown = self.cluster.ok("attr", "show", f"{self.top}/a/b", "--json").json["entries"][0]
        self.assertEqual(shown["trash_retention_ms"], {"value": 7 * 24 * 3600 * 1000, "from": f"{self.top}/a"})
        self.cluster.ok("attr", "set", "--replication=inherit", f"{self.top}/a")
        self.assertEqual(self.status(self.put("a/g"))["replication"], 1)
        self.assertEqual(self.cluster.run("attr", "set", "--replication=many", self.top).code, EXIT_USAGE)
        self.assertEqual(self.cluster.run("attr", "set", "--chunk-size=1M", path).code, EXIT_USAGE)

    def test_trash(self):
        path = self.put("d", b"old")
        self.cluster.ok("rm", path)
        self.put("d", b"new")
        self.cluster.ok("rm", path)
        listed = self.cluster.ok("trash", "ls", self.top, "--json").json["entries"]
        self.assertEqual([entry["trashed_from"] for entry in listed], [path, path])
        self.assertIn(path, self.cluster.ok("trash", "ls").out)
        self.cluster.ok("trash", "restore", path)
        self.assertEqual(self.cluster.ok("cat", path).out, "new")
        self.cluster.ok("trash", "restore", "--to", f"{self.top}/gone/older", path)
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/gone/older").out, "old")
        self.assertEqual(self.cluster.run("trash", "restore", path).code, EXIT_NOT_FOUND)
        self.cluster.ok("rm", path)
        self.assertRegex(self.cluster.ok("-expunge").out, r"\d+ are kept")
        self.cluster.ok("-expunge", "-immediate")
        self.assertEqual(self.cluster.ok("trash", "ls", "--json").json["entries"], [])

    def test_trash_commands_find_paths_inside_deleted_directories(self):
        for _ in range(2):
            self.cluster.ok("mkdir", f"{self.top}/u")
            secret, other = self.put("u/secret"), self.put("u/other")
            self.cluster.ok("rm", "-r", f"{self.top}/u")
        listed = self.cluster.ok("trash", "ls", secret, secret, "--json").json["entries"]
        self.assertEqual([entry["trashed_from"] for entry in listed], [secret, secret])
        self.assertEqual(self.cluster.ok("trash", "ls", listed[0]["path"], "--json").json["entries"], listed[:1])
        self.one_line(self.cluster.ok("trash", "empty", f"{self.top}/u/absent"), "nothing at or below this path")
        emptied = self.cluster.ok("trash", "empty", secret, "--json")
        self.assertEqual(emptied.err, "")
        self.assertEqual(emptied.json["removed"], [{"path": secret, "trash": entry["path"]} for entry in listed])
        self.assertEqual(self.cluster.ok("trash", "ls", secret).out, "Nothing from there is in the trash.\n")
        self.cluster.run("trash", "restore", secret, code=EXIT_NOT_FOUND)
        self.cluster.ok("trash", "restore", other)
        self.assertEqual(self.cluster.ok("cat", other).out, "content")

    def test_a_refused_restore_does_not_advise_emptying_the_trash(self):
        directory = f"{self.top}/d"
        self.cluster.ok("quota", "set", "--names=4", self.top)
        self.addCleanup(self.cluster.ok, "quota", "clear", self.top)
        self.cluster.ok("mkdir", directory)
        path = self.put("d/a")
        self.put("d/b")
        self.cluster.ok("rm", "-r", directory)
        self.cluster.ok("quota", "set", "--names=1", self.top)
        for options in ([], ["--to", f"{self.top}/new/a"]):
            refused = self.cluster.run("trash", "restore", *options, path, code=EXIT_FAILURE)
            self.one_line(refused, "QUOTA_EXCEEDED", "it is still in the trash")
            self.assertNotIn("trash empty", refused.err)
        self.cluster.ok("quota", "set", "--names=4", self.top)
        self.cluster.ok("trash", "restore", directory)
        self.assertEqual(self.cluster.ok("cat", path).out, "content")

    def test_quotas(self):
        self.cluster.ok("quota", "set", "--names=3", "--bytes=1M", self.top)
        path = self.put("f", bytes(MIB))
        refused = self.cluster.run("put", "-", f"{self.top}/g", stdin=b"x")
        self.assertEqual(refused.code, EXIT_FAILURE)
        self.one_line(refused, "QUOTA_EXCEEDED", f"the quota of '{self.top}'", "1 MiB of 1 MiB", "delete files")
        self.assertEqual(self.cluster.run("test", "-e", f"{self.top}/g").code, EXIT_FAILURE)
        eventually(lambda: self.cluster.ok("quota", "ls", self.top, "--json").json["quotas"] ==
                   [{"path": self.top, "names": 2, "max_names": 3, "bytes": MIB, "max_bytes": MIB}], "the name is free again")
        self.assertEqual(self.cluster.ok("count", "-q", self.top).out.split(),
                         ["3", "1", str(MIB), "0", "1", "1", str(MIB), self.top])
        self.cluster.ok("rm", "-skipTrash", path)
        eventually(lambda: self.cluster.ok("quota", "ls", self.top, "--json").json["quotas"][0]["bytes"] == 0, "it is free")
        self.put("g")
        self.cluster.ok("quota", "clear", self.top)
        self.assertEqual(self.cluster.ok("quota", "ls", self.top).out, "No quota.\n")

    def test_extended_attributes(self):
        path, other = self.put("f"), self.put("g")
        self.cluster.ok("-setfattr", "-n", "user.color", "-v", "blue", path)
        self.cluster.ok("setfattr", "-n", "user.raw", "-v", "0x00ff", path)
        self.assertEqual(self.cluster.ok("-getfattr", "-n", "user.color", path).out, f"# file: {path}\nuser.color=\"blue\"\n")
        dumped = self.cluster.ok("getfattr", "-R", "-d", "-e", "hex", self.top, "--json").json["entries"]
        self.assertIn({"path": path, "attributes": {"user.color": "0x626c7565", "user.raw": "0x00ff"}}, dumped)
        self.cluster.ok("setfattr", "-x", "user.color", path)
        self.assertEqual(self.cluster.run("getfattr", "-n", "user.color", path).code, EXIT_NOT_FOUND)
        self.assertEqual(self.cluster.run("getfattr", "-n", "user.raw", path, other).code, EXIT_PARTIAL)
        self.assertEqual(self.cluster.run("setfattr", "-n", "user.a", "-v", "0xz", path).code, EXIT_USAGE)


if __name__ == "__main__":
    main()
