"""A store that heals itself: servers killed, restarted and returned, replicas gone bad."""

import glob
import os

from harness import EXIT_USAGE, MIB, ClusterTest, eventually, main

QUICK = {
    "master_heartbeat": "200ms",
    "master_suspect_after": "4s",
    "master_dead_after": "5s",
    "master_repair_grace": "1s",
    "master_excess_settle": "2s",
    "master_stale_settle": "1s",
    "master_lease": "2s",
    "master_safemode_extension": "0s",
}


class RepairTest(ClusterTest):
    settings = QUICK

    def repair(self):
        return self.cluster.ok("admin", "repair", "status", "--json").json

    def running(self):
        # Soon after a start nobody is missed.
        eventually(lambda: self.repair()["state"] == "running", "repair runs")

    def counted(self, path):
        return [[r["server"] for r in c["replicas"] if r["counted"]] for c in self.cluster.chunks(path)]

    def at_goal(self, path, goal=3):
        return all(len(servers) == goal for servers in self.counted(path))

    def put(self, path, mib, chunk_size="1M"):
        name = f"{self.scratch}/{path.strip('/')}"
        with open(name, "wb") as file:
            file.write(os.urandom(mib * MIB))
        self.cluster.ok("put", f"--chunk-size={chunk_size}", name, path)
        return name

    def start(self):
        self.cluster.up()


class OneOfFour(RepairTest):
    chunkservers = 4

    def test_killed_repaired_and_returned(self):
        local = self.put("/f", 12)
        self.running()
        before = self.repair()
        victim = self.counted("/f")[0][0]
        name = self.cluster.server_name(victim)
        self.cluster.kill(name)
        eventually(lambda: all(victim not in servers for servers in self.counted("/f")), "its replicas are missed")
        eventually(lambda: self.at_goal("/f") and not self.repair()["clones"], "the copies have ended")
        eventually(lambda: self.cluster.report()["chunks_under_goal"] == 0, "every chunk is at its goal again")
        for servers in self.counted("/f"):
            self.assertNotIn(victim, servers)
        status = self.repair()
        copied = status["clones_done"] - before["clones_done"]
        self.assertGreater(copied, 0)
        self.assertEqual(status["bytes_copied"] - before["bytes_copied"], copied * MIB)
        self.assertEqual(status["blocked_count"], 0)
        self.same_content(local, "/f")
        self.assertIn("Copied since the master's start", self.cluster.ok("admin", "repair", "status").out)
        self.cluster.run("admin", "repair", "frobnicate", code=EXIT_USAGE)

        # It returns with what was copied meanwhile: the excess goes, and nothing else.
        self.start()
        eventually(lambda: self.repair()["excess_removed"] == before["excess_removed"] + copied, "the excess is removed")
        eventually(lambda: self.at_goal("/f"), "every chunk is at its goal, exactly")
        self.same_content(local, "/f")

    def test_a_quick_restart_with_less_is_noticed(self):
        local = self.put("/g", 4)
        self.running()
        victim = self.counted("/g")[0][0]
        name = self.cluster.server_name(victim)
        replicas = f"{self.cluster.data_dir(name)}/replicas"
        lost = self.cluster.chunks("/g")[0]["id"]
        self.cluster.kill(name)
        files = glob.glob(f"{replicas}/{lost}.*")
        self.assertTrue(files, os.listdir(replicas))
        for file in files:
            os.unlink(file)
        self.start()
        eventually(lambda: victim not in self.counted("/g")[0] or self.repair()["clones_done"] > 0, "the loss is noticed")
        eventually(lambda: self.at_goal("/g"), "the chunk is at its goal again")
        self.same_content(local, "/g")


class OneOfFourSlowly(RepairTest):
    chunkservers = 4
    settings = {**QUICK, "master_repair_bandwidth": "64K"}  # a minute for each chunk

    def test_a_server_that_returns_ends_its_copies(self):
        self.put("/h", 60, chunk_size="4M")
        self.running()
        victim = self.counted("/h")[0][0]
        self.cluster.kill(self.cluster.server_name(victim))
        eventually(lambda: self.repair()["clones"], "copies are under way")
        self.start()
        eventually(lambda: self.at_goal("/h"), "every chunk is at its goal")
        eventually(lambda: not self.repair()["clones"], "nothing is copied any more")
        status = self.repair()
        self.assertGreater(status["clones_cancelled"], 0, status)
        self.assertLess(status["clones_done"], 15, status)


class ThreeServers(RepairTest):
    chunkservers = 3

    def test_a_corrupt_replica_heals_in_place(self):
        local = self.put("/f", 2)
        self.running()
        chunk = self.cluster.chunks("/f")[0]
        victim = chunk["replicas"][0]["server"]
        name = self.cluster.server_name(victim)
        self.cluster.kill(name)
        [data] = glob.glob(f"{self.cluster.data_dir(name)}/replicas/{chunk['id']}.data")
        with open(data, "r+b") as file:
            file.seek(70_000)
            byte = file.read(1)[0]
            file.seek(70_000)
            file.write(bytes([byte ^ 1]))
        self.start()
        # Whoever reads it finds out.
        eventually(lambda: self.finds_out(local, victim, chunk["id"]), "the rot is found and healed", 90)
        with open(data, "rb") as file:
            file.seek(70_000)
            self.assertEqual(file.read(1)[0], byte)
        self.assertGreater(self.repair()["clones_done"], 0)
        self.same_content(local, "/f")

    def finds_out(self, local, victim, chunk):
        self.same_content(local, "/f")
        return self.repair()["clones_done"] > 0 and self.at_goal("/f")

    def test_nothing_to_copy_to_is_told(self):
        self.put("/g", 1)
        self.running()
        victim = self.counted("/g")[0][0]
        name = self.cluster.server_name(victim)
        self.cluster.kill(name)
        status = eventually(lambda: self.repair() if self.repair()["blocked_count"] else None, "it is told")
        self.assertIn("no other server can take one", status["blocked"][0]["reason"])
        self.start()
        eventually(lambda: self.at_goal("/g") and not self.repair()["blocked_count"], "it is at its goal")


if __name__ == "__main__":
    main()
