"""A chunkserver with several disks: each fails alone, and they come and go while it runs.

A disk that fails is a directory for which the fail points (failpoints/) answer every write and sync with EIO; a full
one answers ENOSPC; for one that hangs every call takes an hour.
"""

import contextlib
import glob
import os
import signal

from harness import EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_OK, EXIT_USAGE, MIB, Cluster, ClusterTest, eventually, main

LIBRARY = os.environ["PICKET_FAILPOINTS_LIBRARY"]

QUICK = {"master_heartbeat": "200ms", "master_suspect_after": "4s", "master_dead_after": "5s",
         "master_repair_grace": "1s", "master_excess_settle": "2s", "master_stale_settle": "1s",
         "chunkserver_reserve": "0B", "master_lease": "2s"}


def open_below(pid, directory):
    names = []
    for link in glob.glob(f"/proc/{pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            names.append(os.readlink(link))
    return [name for name in names if name.startswith(f"{directory}/")]


class Preloaded(Cluster):
    @property
    def rules_path(self):
        return f"{self.directory}.rules"

    @property
    def environment(self):
        return dict(super().environment, LD_PRELOAD=LIBRARY, PICKET_FAILPOINTS=self.rules_path)

    def rules(self, *lines):
        """In force within 50 ms: whoever uses them waits for what they bring about."""
        with open(self.rules_path + ".new", "w") as file:
            file.writelines(line + "\n" for line in lines)
        os.replace(self.rules_path + ".new", self.rules_path)


class OfSeveralDisks(ClusterTest):
    cluster_class = Preloaded
    settings = QUICK
    each = True

    def setUp(self):
        super().setUp()
        server = self.cluster.report()["servers"][0]
        self.id, self.name = server["id"], self.cluster.server_name(server["id"])
        self.second = f"{self.scratch}/{self._testMethodName}-second"

    def disks(self, *args):
        return {d["path"]: d for d in self.cluster.ok("disk", *args, "--json").json["disks"]}

    def put(self, name, chunks, *options):
        local = self.make_file(name.strip("/"), chunks * MIB)
        self.cluster.ok("put", "--chunk-size=1M", *options, local, name)
        return local

    def at_goal(self, path, goal=3):
        return all(sum(r["counted"] for r in c["replicas"]) == goal for c in self.cluster.chunks(path))

    def replicas(self, directory):
        return {os.path.basename(path)[:16] for path in glob.glob(f"{directory}/replicas/*.data")}


class ReserveTest(ClusterTest):
    chunkservers = 1
    settings = {**QUICK, "chunkserver_reserve": "1000TiB"}

    def test_a_reserve_that_takes_all_space_is_named(self):
        put = self.cluster.run("put", "--replication=1", "-", "/f", stdin=b"x")
        self.assertRegex(put.err, "the cluster is full.*`reserve`")
        listed = self.cluster.ok("disk", "ls", self.cluster.report()["servers"][0]["id"])
        self.assertIn("`reserve` (1000TiB) takes all", listed.out)


class DisksTest(OfSeveralDisks):
    def test_a_failed_disk_is_lost_alone_and_replaced(self):
        first = self.cluster.data_dir(self.name)
        self.assertEqual({p: d["state"] for p, d in self.disks("add", self.id, self.second).items()},
                         {first: "serving", self.second: "serving"})
        local = self.put("/f", 24)
        here, there = self.replicas(first), self.replicas(self.second)
        self.assertTrue(here and there, "new replicas are spread over both")
        pid = self.cluster.pid(self.name)

        self.cluster.rules(f"persist {self.second}/* eio", f"read {self.second}/* eio")
        eventually(lambda: self.disks("ls", self.id)[self.second]["state"] == "failed", "it is noticed", 40)
        self.assertIn("error", self.disks("ls", self.id)[self.second]["reason"])
        eventually(lambda: not open_below(pid, self.second), "no open file keeps the disk from being unmounted")
        self.same_content(local, "/f")
        # The chunks that were there are copied to the other disk of the same server: no other is left.
        eventually(lambda: there <= self.replicas(first) and self.at_goal("/f"), "every chunk is at its goal again", 90)
        self.assertEqual(self.cluster.pid(self.name), pid)
        eventually(lambda: self.second in self.cluster.report()["state"], "the report of the cluster names it", 60)
        self.assertIn(self.second, self.cluster.ok("admin", "report").out)
        self.put("/g", 2)

        # It is mended: what was copied meanwhile counts, and what is on it takes nothing's place.
        self.cluster.rules()
        eventually(lambda: self.cluster.run("disk", "add", self.id, self.second).code == EXIT_OK, "it is taken back")
        self.assertEqual(self.disks("ls", self.id)[self.second]["state"], "serving")
        self.assertEqual(self.replicas(self.second) & self.replicas(first), set())
        eventually(lambda: self.at_goal("/f"), "every chunk is at its goal, exactly")
        self.same_content(local, "/f")

        # A start finds both again.
        self.cluster.kill(self.name)
        self.cluster.ok("dev", "up")
        self.assertEqual({d["state"] for d in self.disks("ls", self.id).values()}, {"serving"})
        self.same_content(local, "/f")

    def test_a_disk_is_taken_away_by_order(self):
        first = self.cluster.data_dir(self.name)
        self.disks("add", self.id, self.second)
        local = self.put("/f", 12)
        # Alone on this disk sooner or later.
        for i in range(60):
            self.put(f"/one{i}", 2, "--replication=1")
            chunk = self.cluster.chunks(f"/one{i}")[0]
            if chunk["id"] in self.replicas(self.second):
                break
        else:
            self.fail("nothing was placed there")
        refused = self.cluster.run("disk", "rm", self.id, self.second, code=EXIT_CONFLICT)
        self.one_line(refused, "the only good replica", "/one")
        self.cluster.run("disk", "rm", self.id, self.second + "/", code=EXIT_CONFLICT)  # as a shell completes it
        self.cluster.ok("rm", "-r", "-skipTrash", *[f"/one{n}" for n in range(i + 1)])
        eventually(lambda: self.cluster.run("disk", "rm", self.id, self.second).code == EXIT_OK, "it may go")
        self.assertEqual(list(self.disks("ls", self.id)), [first])
        self.assertTrue(self.replicas(self.second), "what is in it stays")
        eventually(lambda: self.at_goal("/f"), "every chunk is at its goal again", 90)
        self.same_content(local, "/f")
        self.cluster.run("disk", "rm", "--force", self.id, first, code=EXIT_CONFLICT)

    def test_a_full_disk_leaves_what_is_valid(self):
        local = self.put("/f", 4)
        data = self.cluster.data_dir(self.name)
        self.cluster.kill(self.name)  # so that its next replica needs new numbers of server_state
        self.cluster.ok("dev", "up")
        self.cluster.rules(f"write {data}/* enospc", f"fallocate {data}/* enospc")
        # With every write of one server refused the others take over, and what was there is served.
        other = self.put("/g", 2, "--replication=2")
        for path, content in (("/f", local), ("/g", other)):
            self.same_content(content, path)
        self.assertEqual(self.disks("ls", self.id)[data]["state"], "serving")
        self.cluster.rules()
        self.put("/h", 2)
        eventually(lambda: self.at_goal("/h"), "with space again it takes replicas, without a restart", 90)
        self.cluster.kill(self.name)
        self.cluster.ok("dev", "up")
        self.cluster.ok("scrub", "now")
        eventually(lambda: all(s["last_ended"] for s in self.cluster.ok("scrub", "status", "--json").json["servers"]),
                   "everything was read")
        self.assertEqual([s["corrupt"] for s in self.cluster.ok("scrub", "status", "--json").json["servers"]], [0] * 3)
        eventually(lambda: self.at_goal("/f"), "every chunk is at its goal")

    def test_mistakes_are_said(self):
        self.cluster.run("disk", "ls", code=EXIT_USAGE)
        self.cluster.run("disk", "add", self.id, "relative", code=EXIT_USAGE)
        self.one_line(self.cluster.run("disk", "ls", "nobody", code=EXIT_NOT_FOUND), "nobody")
        other = next(p["data"] for name, p in self.cluster.processes().items()
                     if name.startswith("chunkserver") and name != self.name)
        taken = self.cluster.run("disk", "add", self.id, other)
        self.one_line(taken, "in use by another process")
        self.one_line(self.cluster.run("disk", "rm", self.id, "/nowhere", code=EXIT_NOT_FOUND), "/nowhere")


class HangingDiskTest(OfSeveralDisks):
    settings = dict(QUICK, master_suspect_after="10s", master_dead_after="20s", chunkserver_disk_patience="5s")

    def test_a_disk_that_hangs_is_lost_alone(self):
        first = self.cluster.data_dir(self.name)
        self.disks("add", self.id, self.second)
        local = self.put("/f", 24)
        here, there = self.replicas(first), self.replicas(self.second)
        self.assertTrue(here and there, "new replicas are spread over both")
        pid = self.cluster.pid(self.name)

        # Its calls neither return nor fail.
        self.cluster.rules(*(f"{call} {self.second}/* delay:3600000" for call in ("persist", "open")))
        eventually(lambda: self.disks("ls", self.id)[self.second]["state"] == "failed", "it is noticed", 90)
        self.assertIn("hangs", self.disks("ls", self.id)[self.second]["reason"])
        self.same_content(local, "/f")
        eventually(lambda: there <= self.replicas(first) and self.at_goal("/f"), "every chunk is at its goal again", 90)
        self.same_content(self.put("/g", 2), "/g")
        self.assertEqual(self.cluster.pid(self.name), pid)

        # No call is waited for at the end.
        self.cluster.kill(self.name, signal.SIGTERM)
        self.assertIn("stopped", self.cluster.log(self.name))


if __name__ == "__main__":
    main()
