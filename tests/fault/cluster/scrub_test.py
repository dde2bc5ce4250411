"""Rot on a disk is found by scrubbing, repaired from a good replica, and said to be healed; what is being written is
never called bad."""

import glob
import os
import subprocess

from harness import EXIT_NOT_FOUND, EXIT_USAGE, MIB, ClusterTest, background, eventually, main

QUICK = {"master_heartbeat": "200ms", "master_suspect_after": "4s", "master_dead_after": "5s",
         "master_repair_grace": "1s", "master_stale_settle": "1s", "chunkserver_scrub_bandwidth": "0B"}


class ScrubTest(ClusterTest):
    settings = QUICK

    def status(self, *args):
        return self.cluster.ok("scrub", "status", *args, "--json").json["servers"]

    def whole_pass(self, begin=True):
        """Every server has read everything, from now on."""
        before = {s["server"]: s["last_began"] for s in self.status()}
        if begin:
            self.cluster.ok("scrub", "now")
        return eventually(lambda: (now := self.status()) and all(
            s["last_began"] not in (None, before[s["server"]]) and s["pass_began"] is None for s in now) and now,
            "a whole pass")

    def spoil(self, path, index=0):
        """Flips a bit of one replica; returns its server, its data file, and what was there."""
        chunk = self.cluster.chunks(path)[index]
        victim = chunk["replicas"][0]["server"]
        [data] = glob.glob(f"{self.cluster.data_dir(self.cluster.server_name(victim))}/replicas/{chunk['id']}.data")
        with open(data, "r+b") as file:
            file.seek(70_000)
            byte = file.read(1)[0]
            file.seek(70_000)
            file.write(bytes([byte ^ 1]))
        return chunk["id"], victim, data, byte


class ThreeServers(ScrubTest):
    """No server is left for another copy."""

    def test_a_deleted_file_is_found_although_it_is_still_open(self):
        local = self.make_file("deleted", 4 * MIB + 1)
        self.cluster.ok("put", local, "/deleted")
        self.whole_pass()
        chunk = self.cluster.chunks("/deleted")[0]
        for replica, kind in zip(chunk["replicas"], ("data", "meta")):
            directory = self.cluster.data_dir(self.cluster.server_name(replica["server"]))
            [path] = glob.glob(f"{directory}/replicas/{chunk['id']}.{kind}")
            os.unlink(path)
            self.cluster.ok("scrub", "now", replica["server"])
            found = eventually(lambda: next((f for f in self.status(replica["server"])[0]["findings"]
                                             if f["chunk"] == chunk["id"] and f["healed"]), None), "it is healed", 90)
            self.assertIn("has been deleted", found["what"])
            self.assertTrue(os.path.exists(path))
        self.same_content(local, "/deleted")

    def test_rot_is_found_and_healed_in_place(self):
        local = self.make_file("f", 3 * MIB)
        self.cluster.ok("put", "--chunk-size=1M", local, "/f")
        chunk, victim, data, byte = self.spoil("/f", 1)
        self.cluster.ok("scrub", "now", victim)

        def finding():
            [server] = self.status(victim)
            return next((f for f in server["findings"] if f["chunk"] == chunk), None)

        found = eventually(finding, "the rot is found")
        self.assertEqual(found["path"], "/f")
        self.assertIn("do not match their checksums", found["what"])
        healed = eventually(lambda: (f := finding())["healed"] and f, "it is healed", 90)
        self.assertIn("copied anew from a good replica", healed["healed_by"])
        with open(data, "rb") as file:
            file.seek(70_000)
            self.assertEqual(file.read(1)[0], byte)
        eventually(lambda: [r["counted"] for r in self.cluster.chunks("/f")[1]["replicas"]] == [True] * 3,
                   "the master counts the healed replica")
        self.same_content(local, "/f")
        log = self.cluster.log(self.cluster.server_name(victim))
        self.assertIn(f"chunk {chunk}: the replica is corrupt", log)
        self.assertIn(f"chunk {chunk}: the corrupt replica is healed", log)
        self.assertIn("healed", self.cluster.ok("scrub", "status").out.lower())
        self.assertEqual([s["corrupt"] for s in self.whole_pass()], [0, 0, 0])

    def test_the_last_good_copy_is_not_touched(self):
        local = self.make_file("g", 4 * MIB + 1)
        self.cluster.ok("put", "--replication=1", local, "/g")
        chunk, victim, data, byte = self.spoil("/g")
        self.cluster.ok("scrub", "now", victim)
        eventually(lambda: self.status(victim)[0]["corrupt"] == 1, "it is found")
        self.whole_pass()
        self.assertEqual(self.status(victim)[0]["corrupt"], 1, "nothing can heal it")
        with open(data, "rb") as file, open(local, "rb") as original:
            kept, whole = file.read(), original.read()
        self.assertEqual(len(kept), len(whole))
        self.assertEqual(kept[:70_000] + bytes([byte]) + kept[70_001:], whole, "its bytes stay for an operator")
        self.cluster.ok("rm", "-skipTrash", "/g")

    def test_nothing_that_is_being_written_is_called_bad(self):
        local = self.make_file("w", 8 * MIB)
        self.cluster.ok("put", "--chunk-size=1M", local, "/w")
        # Appended, overwritten, and read again and again meanwhile.
        writer = self.enterContext(background(self.cluster.start(
            "put", "--chunk-size=4M", "-", "/stream", stdin=subprocess.PIPE)))
        for i in range(12):
            self.cluster.ok("scrub", "now")
            writer.stdin.write(os.urandom(MIB))
            writer.stdin.flush()
            self.cluster.ok("write", f"--offset={i * 500_000}", "-", "/w", stdin=os.urandom(300_000))
        writer.stdin.close()
        writer.stdin = None
        _, err = writer.communicate(timeout=120)
        self.assertEqual(writer.returncode, 0, err)
        for server in self.whole_pass():
            self.assertEqual([f for f in server["findings"] if f["path"] in ("/w", "/stream")], [], server)

    def test_mistakes_are_said(self):
        self.one_line(self.cluster.run("scrub", "status", "nobody", code=EXIT_NOT_FOUND), "nobody")
        self.cluster.run("scrub", "frobnicate", code=EXIT_USAGE)


if __name__ == "__main__":
    main()
