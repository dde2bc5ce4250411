"""What the commands say about erasure coded files, and how they set policies."""

import os
import pwd
import re
import unittest
import urllib.request

from harness import (EXIT_CORRUPT, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_UNAVAILABLE, EXIT_USAGE, KIB, MIB, ClusterTest,
                     eventually, main)

CHUNK = 4 * MIB
# Under rs-3-2 the data fragments have 1, 1 and 2 MiB, parity is as long as the longest, and each has a header.
FRAGMENT_BYTES = CHUNK + 2 * 2 * MIB + 5 * 64 * KIB


class CodingTest(ClusterTest):
    chunkservers = 5
    settings = {"master_heartbeat": "200ms", "master_coding_interval": "1s", "master_safemode_extension": "0s",
                "master_suspect_after": "4s", "master_dead_after": "6s", "master_lease": "2s",
                "master_repair_grace": "1s", "master_excess_settle": "1s",
                "master_default_chunk_size": CHUNK, "chunkserver_capacity": "1GiB"}

    def setUp(self):
        super().setUp()
        self.top = "/" + self.id().rpartition(".")[2]
        self.file = f"{self.top}/file"
        self.cluster.ok("mkdir", self.top)

    def convert(self, code="rs-3-2"):
        age = [] if code == "none" else ["--coding-after=0s"]
        self.assertEqual(self.cluster.ok("attr", "set", "--coding", code, *age, self.top).err, "")
        return self.cluster.ok("attr", "wait", "--timeout=2m", "--json", self.top).json["entries"][0]["coded"]

    def policy(self, path):
        return self.cluster.ok("attr", "show", "--json", path).json["entries"][0]["coding"]

    def metric(self, name):
        url = f"http://{self.cluster.processes()['master']['http']}/metrics"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as response:
            found = re.search(rf"^{re.escape(name)} (\S+)$", response.read().decode(), re.M)
        return found and float(found[1])


class Commands(CodingTest):
    def tearDown(self):
        self.cluster.ok("rm", "-r", "-skipTrash", self.top)

    def test_policies_are_set_inherited_and_removed(self):
        below = f"{self.top}/below"
        self.cluster.ok("mkdir", below)
        self.assertNotIn("CODING", self.cluster.ok("attr", "show", below).out)
        self.cluster.ok("attr", "set", "--coding=rs-3-2", "--coding-after=2h", "--coding-share-hosts",
                        "--coding-ignore-racks", "--replication=2", self.top)
        self.assertEqual(self.policy(below), {"value": "rs-3-2", "from": self.top, "after_ms": 7_200_000,
                                              "share_hosts": True, "ignore_racks": True, "warning": None})
        self.assertRegex(self.cluster.ok("attr", "get", below).out, rf"{below} +2 .* rs-3-2 after 2h.* {self.top}\n")
        self.assertIn(f"rs-3-2 after 2h, set on {self.top}", self.cluster.ok("explain", below).out)
        self.cluster.ok("attr", "set", "--coding=none", below)
        self.cluster.ok("touchz", self.file)
        listed = self.cluster.ok("ls", "-e", self.top).out.splitlines()[1:]
        self.assertEqual([line.split()[4] for line in listed], ["none", "rs-3-2"])
        self.assertEqual(self.cluster.ok("count", "-e", self.top).out.split(), ["2", "1", "0", "rs-3-2", self.top])
        self.cluster.ok("attr", "set", "--coding=inherit", below, self.top)
        self.assertEqual(self.policy(below), {"value": None, "from": None})

    def test_bad_policies_change_nothing(self):
        for options, words in ((["--coding=rs-4-2"], "rs-6-3"), (["--coding=RS-6-3-1024k"], "unknown erasure code"),
                               (["--coding", ""], "--coding"), (["--coding-after=1h"], "need a code"),
                               (["--coding=none", "--coding-share-hosts"], "need a code"),
                               (["--coding=rs-3-2", "--coding-after=soon"], "not a time"),
                               (["--coding=rs-3-2", "--coding-after=9999d"], "at most 3650d"),
                               (["--coding=rs-10-4", "--replication=99"], "99"),
                               (["--coding=rs-3-2", "--coding-after=9999d", "--replication=2", "--trash=1h"], "3650d")):
            with self.subTest(options=options):
                self.one_line(self.cluster.run("attr", "set", *options, self.top, code=EXIT_USAGE), words)
        self.cluster.ok("touchz", self.file)
        self.assertNotEqual(self.cluster.run("attr", "set", "--coding=rs-3-2", self.file).code, 0)
        self.cluster.run("attr", "set", "--coding=rs-3-2", f"{self.top}/missing", code=EXIT_NOT_FOUND)
        entry, = self.cluster.ok("attr", "show", "--json", self.top).json["entries"]
        self.assertEqual([entry[key]["value"] for key in ("coding", "replication", "trash_retention_ms")], [None] * 3)

    def test_links_and_small_chunks(self):
        plain, soft = f"{self.top}/plain", f"{self.top}/soft"
        self.cluster.ok("mkdir", plain)
        self.cluster.ok("attr", "set", "--coding=none", plain)
        self.one_line(self.cluster.ok("attr", "set", "--coding=rs-3-2", "--chunk-size=2M", self.top), "at least 3 MiB")
        self.assertIn("no chunk is coded", self.cluster.ok("attr", "wait", self.top).out)
        self.cluster.ok("touchz", f"{plain}/first")
        self.cluster.ok("ln", f"{plain}/first", self.file)
        self.assertEqual(self.cluster.ok("ls", "-e", self.file).out.split()[4], "none")
        self.cluster.ok("ln", "-s", "plain", soft)
        for verb in (["wait"], ["set", "--coding=rs-3-2"]):
            self.one_line(self.cluster.run("attr", *verb, soft, code=EXIT_USAGE), "symbolic link to 'plain'")

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_wait_warns_of_directories_that_it_cannot_list(self):
        self.cluster.ok("mkdir", f"{self.top}/private")
        self.cluster.ok("chmod", "700", f"{self.top}/private")
        self.cluster.ok("chmod", "755", self.top)
        nobody = pwd.getpwnam("nobody")
        result = self.cluster.ok("--master", self.cluster.report()["master"], "attr", "wait", self.top, cwd="/",
                                 user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])
        self.one_line(result, "1 directories were not checked")

    def test_a_small_cluster_says_what_it_lacks(self):
        self.cluster.ok("put", "--chunk-size=8M", "-", self.file, stdin=bytes(6 * MIB))
        self.one_line(self.cluster.ok("attr", "set", "--coding=rs-6-3", "--coding-after=0s", self.top), "warning", "9")
        lack = self.policy(self.top)["warning"]
        late = self.cluster.run("attr", "wait", "--timeout=200ms", self.top, code=EXIT_UNAVAILABLE)
        self.assertIn(f"1 chunk (6.0 MiB) to encode; {lack}", late.err)
        self.assertIn(f"is still replicated: {lack}", self.cluster.ok("explain", self.file).out)
        self.assertNotIn("coding", self.cluster.chunks(self.file)[0])
        eventually(lambda: self.metric('picket_check_failures{check="coding"}') == 1, "the check fails")

    def test_every_command_shows_a_coded_file(self):
        content = os.urandom(2 * CHUNK + 1000)
        self.cluster.ok("put", "-", self.file, stdin=content)
        coded = {"chunks": 2, "bytes": 2 * CHUNK, "fragment_bytes": 2 * FRAGMENT_BYTES, "replicated_bytes": 6 * CHUNK,
                 "saved_bytes": 6 * CHUNK - 2 * FRAGMENT_BYTES}
        self.assertEqual(self.convert(), coded)

        first, _, tail = self.cluster.chunks(self.file)
        self.assertNotIn("coding", tail)
        fragments = first["coding"]["fragments"]
        self.assertEqual([(f["index"], f["parity"]) for f in fragments], [(i, i >= 3) for i in range(5)])
        self.assertEqual(len({server for f in fragments for server in f["servers"]}), 5)
        self.assertEqual(sum(f["length"] for f in fragments), FRAGMENT_BYTES)
        self.assertIn("coded rs-3-2: 5 of 5 fragments", self.cluster.ok("chunk", "show", self.file).out)
        self.assertEqual(self.cluster.chunks(fragments[4]["id"])[0]["fragment_of"], first["id"])

        on_disk = 2 * FRAGMENT_BYTES + 3000
        for arguments in (["-s", self.top], [self.top]):
            self.assertEqual(self.cluster.ok("du", *arguments).out.split()[:2], [str(len(content)), str(on_disk)])
        entry, = self.cluster.ok("du", "--json", self.file).json["entries"]
        self.assertEqual((entry["bytes_with_replicas"], entry["disk_bytes"]), (3 * len(content), on_disk))

        fsck = self.cluster.ok("fsck", "--json", self.top).json
        self.assertEqual((fsck["chunks_by_health"]["healthy"], fsck["fragments"], fsck["replicas"],
                          fsck["chunks_above_goal"], fsck["conversion"]["coded"]), (3, 10, 3, 0, coded))
        self.assertIn("fragment 4 (parity)", self.cluster.ok("fsck", "--locations", self.top).out)
        eventually(lambda: (report := self.cluster.report())["chunks"] == 3 and report["coded"] == coded,
                   "the report counts no fragment as a chunk")

        explained = self.cluster.ok("explain", self.file).out
        self.assertIn("2 chunks with rs-3-2", explained)
        self.assertIn("chunk number 2 stays replicated: it is smaller than the 3 MiB", explained)
        page = self.cluster.ok("explain", "--json", fragments[1]["id"]).json
        self.assertEqual((page["kind"], page["facts"]["fragments"]), ("fragment", "5 of 5 valid; rs-3-2 needs any 3"))
        holder = fragments[0]["servers"][0]
        self.assertIn("2 coded chunks would lack a fragment", self.cluster.ok("explain", holder).out)

        def conversion():
            return self.cluster.ok("admin", "repair", "--json").json["conversion"]
        eventually(lambda: (conversion()["progress"] or {}).get("coded") == coded, "the census has the coded chunks")
        self.assertEqual(conversion()["encoded"], 2)
        self.assertEqual(self.metric("picket_coded_saved_bytes"), coded["saved_bytes"])
        self.assertEqual(self.metric('picket_chunks{health="healthy"}'), 3)

        self.cluster.ok("setrep", "-w", "2", self.file)
        self.assertIn("coding", self.cluster.chunks(self.file)[0])
        self.assertEqual(self.convert("none")["chunks"], 0)
        self.assertEqual([len(chunk["replicas"]) for chunk in self.cluster.chunks(self.file)], [2, 2, 2])
        self.assertTrue(self.cluster.ok("cat", self.file).raw == content)


class Snapshots(CodingTest):
    def test_a_snapshot_that_keeps_a_chunk_coded_is_named(self):
        self.cluster.ok("put", "-", self.file, stdin=os.urandom(CHUNK))
        self.convert()
        server = self.cluster.chunks(self.file)[0]["coding"]["fragments"][0]["servers"][0]
        self.cluster.ok("snapshot", "create", self.top, "s")
        self.convert("none")
        self.assertIn("replicated, except for what snapshots", self.cluster.ok("attr", "wait", self.top).out)
        for _ in range(2):  # the second time, the first response already lists the chunk
            result = self.cluster.run("server", "decommission", "--wait", server, code=EXIT_UNAVAILABLE)
            self.assertIn(f"{self.top}/.snapshot/s/file", result.out)
            self.assertIn("picket snapshot rm", result.err)
            self.assertNotIn("--coding none", result.err)


class Losses(CodingTest):
    def test_fsck_and_explain_name_the_file_and_the_servers(self):
        self.cluster.ok("put", "-", self.file, stdin=os.urandom(CHUNK))
        self.convert()
        holders = [f["servers"][0] for f in self.cluster.chunks(self.file)[0]["coding"]["fragments"]]
        servers = holders[:3]
        names = [self.cluster.server_name(server) for server in servers]

        def fsck_finds(health, *options):
            return self.cluster.run("fsck", "--json", *options, self.top).json["chunks_by_health"][health] == 1

        self.cluster.kill(names[0])
        eventually(lambda: fsck_finds("under_goal"), "the loss is noticed")
        self.assertIn(f"4 of 5 fragments, and rs-3-2 needs 3; lacking: fragment 0 on {servers[0]}",
                      self.cluster.run("fsck", self.top, code=EXIT_PARTIAL).out)
        eventually(lambda: self.cluster.report()["chunks_under_goal"] == 1, "the report counts the chunk")

        def checks():
            return {check["name"]: check for check in self.cluster.run("cluster", "status", "--json").json["checks"]}

        eventually(lambda: "needs its own" in checks()["repair"]["remedy"], "the repair is blocked")
        self.assertNotIn("Wait", checks()["replication"]["remedy"])
        self.assertEqual(checks()["last_replica"]["failures"], 0)
        self.cluster.kill(names[1])
        eventually(lambda: checks()["last_replica"]["failures"] == 1, "the chunk has no spare fragment")
        self.cluster.kill(names[2])
        eventually(lambda: fsck_finds("missing"), "the chunk is missing")
        for result in (self.cluster.run("fsck", self.top, code=EXIT_CORRUPT), self.cluster.ok("explain", self.file)):
            self.assertIn(self.file, result.out)
            for index, server in enumerate(servers):
                self.assertIn(f"fragment {index} on {server}", result.out)

        # The return of any one server would make it readable, so it is given up only if all three are gone.
        gone = [f"--gone={server}" for server in servers]
        self.assertTrue(fsck_finds("missing", *gone[:2]))
        self.assertTrue(fsck_finds("lost", *gone))
        # The servers of the parity still have the chunk's old replicas.
        self.assertIn("quarantine restore", self.cluster.run("fsck", "--delete-corrupt", *gone, self.top).err)
        for server in holders[3:]:
            self.cluster.ok("quarantine", "purge", "--force", server)
        self.assertIn("--gone", self.cluster.run("fsck", "--delete-corrupt", *gone[:2], self.top).err)
        self.cluster.ok("fsck", "--delete-corrupt", *gone, self.top)
        self.cluster.run("stat", self.file, code=EXIT_NOT_FOUND)


if __name__ == "__main__":
    main()
