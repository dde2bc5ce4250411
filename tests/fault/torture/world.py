"""What faults see of the run."""

import os
import time


class World:
    def __init__(self, cluster, network, events, seed):
        self.cluster = cluster
        self.network = network
        self.events = events
        self.seed = seed
        self.lease_s = cluster.lease_s
        self.busy = set()        # names of nodes that a fault has
        self.rotten = {}         # chunk: names of the chunkservers whose replica a fault has spoilt
        self.dead_disks = {}     # name of a chunkserver: since when (monotonic) its only disk is dead
        self.foreign_master = False  # the master runs with metadata that are not its own
        self.violations = []
        self.kept = {}           # what faults remember from one injection to the next, by fault name

    def free(self, nodes):
        return [node for node in nodes if node.name not in self.busy]

    def members(self, rng):
        """(primaries, secondaries) of the chunks that are being written now."""
        paths = self.cluster.open_paths()
        rng.shuffle(paths)
        ids = self.cluster.server_ids()
        primaries, secondaries = {}, {}
        for path in paths[:4]:
            for chunk in self.cluster.chunks(path, seconds=5)[-1:]:
                if chunk["primary"] is None:
                    continue
                for replica in chunk["replicas"]:
                    node = ids.get(replica["server"])
                    if node is not None:
                        (primaries if replica["server"] == chunk["primary"] else secondaries)[node.name] = node
        return [primaries[name] for name in sorted(primaries)], [secondaries[name] for name in sorted(secondaries)]

    def at_goal(self):
        """Whether all servers are there, and every chunk has as many replicas as it should, if this build sees to it."""
        report = self.cluster.report()
        return (bool(report) and len(report["servers"]) == len(self.cluster.chunkservers) and all_live(report)
                and report["chunks_missing"] == 0 and (report["chunks_under_goal"] == 0 or not self.repairs()))

    def repairs(self):
        """Whether this build makes new replicas of what was lost."""
        if "repairs" not in self.kept:
            self.kept["repairs"] = "repair" in self.cluster.picket("help", "admin")[1]
        return self.kept["repairs"]

    def set_failpoints(self, node, rules):
        """From now on these rules hold for the node's files."""
        path = self.cluster.path("failpoints", node.name)
        with open(path + ".new", "w") as file:
            file.write("".join(rule + "\n" for rule in rules))
        os.rename(path + ".new", path)

    def log_size(self, node):
        return os.path.getsize(node.log)

    def logged(self, node, text, since):
        """Whether the node's log has that text beyond an earlier log_size()."""
        with open(node.log, "rb") as file:
            file.seek(since)
            return text.encode() in file.read()

    def eventually(self, condition, seconds):
        """Whether it came true within so long."""
        deadline = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.1)
        return True

    def violation(self, invariant, text, **more):
        self.violations.append({"invariant": invariant, "text": text, "t": round(self.events.now(), 3), **more})
        self.events.write("violation", invariant=invariant, text=text, **more)


def all_live(report):
    return all(server["state"] == "live" for server in report["servers"])
