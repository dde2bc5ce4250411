"""Chunkservers out of service and back, and an even load, with real processes."""

import os
import subprocess
import tempfile

from harness import (CHUNKSERVER_PROGRAM, EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_OK, EXIT_UNAVAILABLE, EXIT_USAGE,
                     MIB, ClusterTest, background, eventually, main)

QUICK = {
    "master_heartbeat": "200ms",
    "master_suspect_after": "4s",
    "master_dead_after": "5s",
    "master_repair_grace": "1s",
    "master_excess_settle": "1s",
    "master_lease": "2s",
    "master_safemode_extension": "0s",
}


class OperationsTest(ClusterTest):
    settings = QUICK

    def repair(self):
        return self.cluster.ok("admin", "repair", "status", "--json").json

    def put(self, path, mib):
        local = self.make_file(path.strip("/"), mib * MIB)
        self.cluster.ok("put", "--chunk-size=1M", local, path)
        return local

    def show(self, server):
        return self.cluster.ok("server", "show", server, "--json").json["servers"][0]

    def counted(self, path):
        return [{r["server"] for r in c["replicas"] if r["counted"]} for c in self.cluster.chunks(path)]

    def servers(self):
        return {s["id"]: s for s in self.cluster.report()["servers"]}


class SixServers(OperationsTest):
    chunkservers = 6
    each = True

    def test_decommissioned_with_an_open_file_and_stopped_at_once(self):
        local = self.put("/f", 12)
        written = self.make_file("written", 5 * MIB)
        with open(written, "rb") as file:
            content = file.read()
        with background(self.cluster.start("put", "--chunk-size=4M", "-", "/open", stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(content[:2 * MIB])
            writer.stdin.flush()
            members = eventually(lambda: self.cluster.run("lease", "ls").out.count("/open") and self.open_members(),
                                 "the file is being written")
            victim = min(members)
            name = self.cluster.server_name(victim)
            done = self.cluster.ok("server", "decommission", "--wait", victim)
            self.cluster.kill(name)  # the moment it is said
            self.assertIn("decommissioned", done.out)
            writer.stdin.write(content[2 * MIB:])
            writer.stdin.close()
            self.assertEqual(writer.wait(timeout=60), 0, writer.stderr.read())
        self.same_content(local, "/f")
        self.same_content(written, "/open")
        for servers in self.counted("/f") + self.counted("/open"):
            self.assertGreaterEqual(len(servers - {victim}), 2)
        self.assertIn("decommissioned", self.cluster.ok("server", "show").out)
        self.assertEqual(self.show(victim)["duty"], "decommissioned")

        # It comes back, and is not used; taken in again, it counts.
        self.cluster.up()
        eventually(lambda: self.servers()[victim]["state"] == "live", "it is back")
        self.put("/later", 3)
        for servers in self.counted("/later"):
            self.assertNotIn(victim, servers)
        self.one_line(self.cluster.run("server", "forget", victim, code=EXIT_CONFLICT), "stop it")
        self.cluster.ok("server", "recommission", victim)
        self.assertEqual(self.servers()[victim]["duty"], "in service")
        eventually(lambda: all(len(s) == 3 for s in self.counted("/f")), "what is too many goes")
        self.same_content(local, "/f")

    def test_one_that_is_gone_is_forgotten(self):
        local = self.put("/f", 2)
        victim = min(self.counted("/f")[0])
        name = self.cluster.server_name(victim)
        self.one_line(self.cluster.run("server", "forget", victim, code=EXIT_CONFLICT), "picket server decommission")
        self.cluster.ok("server", "decommission", "--wait", victim)
        self.cluster.kill(name)
        self.assertIn(victim, self.cluster.ok("server", "show").out)
        done = eventually(lambda: (r := self.cluster.run("server", "forget", victim)).code == EXIT_OK and r, "it is dead")
        self.assertIn("forgotten", done.out)
        self.assertIn("Every chunkserver is in service", self.cluster.ok("server", "show").out)
        self.cluster.run("server", "show", victim, code=EXIT_NOT_FOUND)
        self.same_content(local, "/f")

    def open_members(self):
        chunks = self.cluster.run("chunk", "show", "/open", "--json")
        if chunks.code != 0 or not chunks.json["chunks"]:
            # A new file has no name before it is closed: its chunk is found by its session.
            leases = self.cluster.ok("lease", "ls", "--json").json["leases"]
            chunk = next((l["open_chunk"] for l in leases if l["path"] == "/open"), None)
            if not chunk or int(chunk, 16) == 0:
                return None
            chunks = self.cluster.ok("chunk", "show", chunk, "--json")
        return {r["server"] for r in chunks.json["chunks"][-1]["replicas"] if r["counted"]}

    def test_the_master_is_killed_in_the_middle(self):
        local = self.put("/f", 20)
        victim = min(self.counted("/f")[0])
        name = self.cluster.server_name(victim)
        with background(self.cluster.start("server", "decommission", "--wait", victim)) as command:
            eventually(lambda: self.show(victim)["duty"] != "in service", "it has begun")
            self.cluster.kill("master")
            self.cluster.up()
            self.assertEqual(command.wait(timeout=120), 0, command.stderr.read())
            self.cluster.kill(name)
        self.same_content(local, "/f")


class FiveServers(OperationsTest):
    chunkservers = 5

    def test_maintenance_and_return(self):
        local = self.put("/f", 8)
        eventually(lambda: self.repair()["state"] == "running", "repair runs")
        before = self.repair()["clones_done"]
        victim = min(self.counted("/f")[0])
        name = self.cluster.server_name(victim)
        done = self.cluster.ok("server", "maintenance", "--for=10m", "--wait", victim)
        self.assertIn("may be stopped until maintenance ends", done.out)
        self.cluster.kill(name)
        eventually(lambda: self.servers()[victim]["state"] == "dead", "it is dead")
        self.same_content(local, "/f")
        self.put("/g", 2)  # writing goes on
        self.cluster.up()
        eventually(lambda: self.servers()[victim]["state"] == "live", "it is back")
        self.assertEqual(self.repair()["clones_done"], before)
        self.cluster.ok("server", "recommission", victim)
        eventually(lambda: all(len(s) == 3 for s in self.counted("/f")), "it counts again")

        # With a short time: then it is missed.
        self.cluster.ok("server", "maintenance", "--for=10s", "--wait", victim)
        self.cluster.kill(name)
        eventually(lambda: self.servers()[victim]["duty"] == "in service", "its time is over")
        eventually(lambda: all(len(s - {victim}) == 3 for s in self.counted("/f")), "its chunks are copied")
        self.cluster.up()


class ThreeServers(OperationsTest):
    chunkservers = 3
    settings = {**QUICK, "chunkserver_rack_script": "echo '  cellar '; echo more"}

    def test_what_cannot_be(self):
        self.assertEqual({s["rack"] for s in self.servers().values()}, {"cellar"})
        self.put("/f", 1)
        first, second, _ = sorted(self.servers())
        self.one_line(self.cluster.run("server", "decommission", "nobody", code=EXIT_NOT_FOUND), "nobody", "admin report")
        self.one_line(self.cluster.run("server", "decommission", code=EXIT_USAGE), "a chunkserver is required")
        self.cluster.run("server", "retire", first, code=EXIT_USAGE)
        # There is nobody to copy to: it is said, and the server is needed still.
        eventually(lambda: self.repair()["state"] == "running", "repair runs")
        def stuck():
            result = self.cluster.run("server", "decommission", "--wait", "--timeout=1s", first, code=EXIT_UNAVAILABLE)
            return "no other server can take one" in result.out and "/f" in result.out
        eventually(stuck, "it is said why it is needed")
        self.assertFalse(self.show(first)["may_stop"])
        self.one_line(self.cluster.run("server", "decommission", second, code=EXIT_CONFLICT), "only 1 would remain")
        self.cluster.ok("server", "recommission", self.servers()[first]["address"])
        self.assertIn("Every chunkserver is in service", self.cluster.ok("server", "show").out)

    def test_a_rack_script_that_fails(self):
        with tempfile.TemporaryDirectory() as directory:
            for script, why in (("exit 3", "exit code 3"), ("true", "printed nothing")):
                result = subprocess.run([CHUNKSERVER_PROGRAM, "--dir", directory, "--rack-script", script],
                                        capture_output=True, text=True, timeout=60)
                self.assertEqual(result.returncode, EXIT_FAILURE)
                self.assertIn(why, result.stderr)
                self.assertIn("rack_script", result.stderr)
                self.assertEqual(os.listdir(directory), [])


class Balance(OperationsTest):
    chunkservers = 3
    settings = {**QUICK, "chunkserver_capacity": "64M"}

    def test_balance(self):
        local = self.put("/f", 24)
        self.cluster.chunkservers = 4
        self.cluster.up()
        eventually(lambda: len(self.servers()) == 4, "a server has come")
        eventually(lambda: self.repair()["state"] == "running", "repair runs")
        dry = self.cluster.ok("balance", "--threshold=5", "--dry-run", "--json").json
        self.assertFalse(dry["balanced"])
        empty = dry["servers"][-1]
        self.assertEqual((empty["replica_bytes"], empty["within"]), (0, False))
        self.assertIn("too empty", self.cluster.ok("balance", "--threshold=5", "--dry-run").out)
        self.assertEqual(self.servers()[empty["id"]]["replica_count"], 0)

        done = self.cluster.ok("balance", "--threshold=5", "--json").json
        self.assertTrue(done["balanced"], done)
        self.assertGreater(done["moved"], 0)
        self.assertTrue(all(s["within"] for s in done["servers"]), done)
        self.assertTrue(all(len(s) == 3 for s in self.counted("/f")))
        self.same_content(local, "/f")
        self.assertEqual(self.cluster.ok("balance", "--threshold=5", "--json").json["moved"], 0)
        self.cluster.run("balance", "--threshold=0", code=EXIT_USAGE)


if __name__ == "__main__":
    main()
