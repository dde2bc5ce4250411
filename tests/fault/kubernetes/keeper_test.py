"""The decisions of the chart's keeper, as a table."""

import json
import os
import pathlib
import subprocess
import unittest
from typing import Any

RULES = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "deploy/container/keeper.jq")
DOMAIN = "p.n.svc"
Facts = dict[str, Any]


def decide(masters: int = 3, chunkservers: int = 3, **changes: Facts) -> list[str]:
    """`m1={...}` changes master 1 of a healthy cluster, or adds it; `c1` is a chunkserver."""
    pods, notes, members, servers = [], {}, [], []
    for key in sorted({*(f"{role}{n}" for role in "mc" for n in range(3)), *changes}):
        name = f"p-{'master' if key[0] == 'm' else 'chunkserver'}-{key[1]}"
        facts = {"pod": True, "ready": True, "note": "serving" if key[0] == "c" else "", "state": "live",
                 "duty": "in service", "role": "active" if key == "m0" else "standby", **changes.get(key, {})}
        if facts["pod"]:
            pods.append({"metadata": {"name": name, "uid": key, "deletionTimestamp": facts.get("deleted")},
                         "status": {"conditions": [{"type": "Ready", "status": str(facts["ready"])}]}})
        notes[name] = f"{facts['note']} {facts.get('noted_uid', key)}"
        if key[0] == "c":
            servers.append({"id": key, "address": f"{name}.{facts.get('domain', DOMAIN)}:7401", **facts})
            if facts.get("replaced"):
                servers.append(servers[-1] | {"id": "old", "state": "dead"})
        elif facts["role"]:
            members.append({"address": f"{name}.{DOMAIN}:7400", **facts})
    sets = [{"metadata": {"name": f"p-{role}"}, "spec": {"replicas": count}}
            for role, count in (("master", masters), ("chunkserver", chunkservers))]
    inputs = {"items": sets}, {"items": pods}, {"data": notes}, {"masters": members}, *[{"servers": servers}] * 2
    done = subprocess.run(["jq", "-rn", "--arg", "release", "p", "--arg", "domain", DOMAIN, "--from-file", RULES],
                          input="".join(map(json.dumps, inputs)), stdout=subprocess.PIPE, text=True, check=True)
    return [line.replace(f".{DOMAIN}:7400", "") for line in done.stdout.splitlines() if line != "soon"]


DELETED = {"deleted": "now"}
EMPTY = {"note": "empty", "ready": False, "role": None}
LET_GO = {"duty": "decommissioned", "may_stop": True}


class Keeper(unittest.TestCase):
    def test_a_healthy_cluster_needs_nothing(self) -> None:
        self.assertEqual(decide(), [])

    def test_a_chunkserver_stops_when_picket_says_so(self) -> None:
        self.assertEqual(decide(c1=DELETED), ["maintain c1"])
        self.assertEqual(decide(c1=DELETED | {"duty": "maintenance"}), ["await c1"])
        self.assertEqual(decide(c1=DELETED | {"duty": "maintenance", "may_stop": True}),
                         ["note p-chunkserver-1 c1 stop"])

    def test_only_a_new_pod_ends_a_maintenance(self) -> None:
        self.assertEqual(decide(c1={"duty": "maintenance"}), [])
        self.assertEqual(decide(c1={"duty": "maintenance", "note": "stop", "noted_uid": "old"}),
                         ["server recommission c1"])

    def test_the_chunks_of_a_lost_node_are_repaired(self) -> None:
        self.assertEqual(decide(c1={"state": "dead", "ready": False}), [])
        self.assertEqual(decide(c1=DELETED | {"state": "suspect", "ready": False}), ["await-contact p-chunkserver-1"])

    def test_a_chunkserver_without_a_disk_stops_at_once(self) -> None:
        self.assertEqual(decide(c1=DELETED | {"state": "dead", "ready": False}), ["note p-chunkserver-1 c1 stop"])

    def test_a_chunkserver_that_has_yet_to_find_a_new_master_does_not_stop(self) -> None:
        self.assertEqual(decide(c1=DELETED | {"state": "dead"}), ["await-contact p-chunkserver-1"])

    def test_the_dead_predecessor_of_a_chunkserver_does_not_let_it_stop(self) -> None:
        self.assertEqual(decide(c1=DELETED | {"ready": False, "replaced": True}), ["maintain c1"])

    def test_scaling_down_decommissions(self) -> None:
        self.assertEqual(decide(c3=DELETED), ["server decommission c3"])
        self.assertEqual(decide(c3={"pod": False, "state": "dead"}), ["server decommission c3"])
        self.assertEqual(decide(c3=DELETED | {"duty": "decommissioning"}), ["await c3"])
        self.assertEqual(decide(c3=DELETED | LET_GO), ["note p-chunkserver-3 c3 stop"])
        self.assertEqual(decide(c3=LET_GO | {"pod": False, "state": "dead"}), ["server forget c3"])
        self.assertEqual(decide(chunkservers=4, c3=DELETED | {"duty": "decommissioning"}), ["maintain c3"])

    def test_a_stopped_set_and_foreign_servers_are_left_alone(self) -> None:
        gone = {"pod": False, "state": "dead"}
        self.assertEqual(decide(masters=0, chunkservers=0, c1=gone, m1=gone, c3=gone), [])
        self.assertEqual(decide(c3=gone | {"domain": "example.com"}), [])

    def test_masters_stop_one_at_a_time(self) -> None:
        self.assertEqual(decide(m1=DELETED, m2=DELETED), ["release-master p-master-1 m1"])
        self.assertEqual(decide(m1=DELETED | {"note": "stop"}, m2=DELETED), [])
        self.assertEqual(decide(m1=DELETED, m2=DELETED | {"role": "unreachable"}), ["release-master p-master-2 m2"])

    def test_the_active_master_hands_over_first(self) -> None:
        self.assertEqual(decide(m0=DELETED), ["fail-over p-master-1"])
        self.assertEqual(decide(m0=DELETED, m1={"problem": "lags"}), ["fail-over p-master-2"])
        self.assertEqual(decide(m0=DELETED, m1={"problem": "lags"}, m2={"role": "unreachable"}), ["await-standby"])
        self.assertEqual(decide(m0=DELETED, m1={"pod": False, "role": None}, m2={"pod": False, "role": None}),
                         ["release-master p-master-0 m0"])

    def test_masters_join_one_at_a_time(self) -> None:
        self.assertEqual(decide(m1=EMPTY, m2=EMPTY), ["note p-master-1 m1 join"])
        self.assertEqual(decide(m1=EMPTY | {"note": "join"}, m2=EMPTY), [])
        self.assertEqual(decide(m1={"note": "join"}, m2=EMPTY), ["note p-master-2 m2 join"])

    def test_a_master_that_has_lost_its_volume_is_removed_first(self) -> None:
        self.assertEqual(decide(m1=EMPTY | {"role": "unreachable"}), ["remove-master p-master-1"])
        self.assertEqual(decide(m1=EMPTY | {"role": "unreachable", "noted_uid": "old"}), [])

    def test_scaling_down_removes_masters(self) -> None:
        self.assertEqual(decide(m3=DELETED), ["retire-master p-master-3 p-master-3"])
        self.assertEqual(decide(m0={"role": "standby"}, m3=DELETED | {"role": "active"}), ["fail-over p-master-0"])
        self.assertEqual(decide(m3=DELETED | {"role": None}), ["note p-master-3 m3 stop"])

    def test_scaling_down_goes_on_while_a_surplus_master_is_active(self) -> None:
        def with_first_master(**facts: Any) -> list[str]:
            return decide(masters=1, m0={"role": "standby", **facts}, m1=DELETED | {"role": "active"}, m2=DELETED)
        self.assertEqual(with_first_master(**DELETED), ["fail-over p-master-0"])
        self.assertEqual(with_first_master(**DELETED, note="stop"), ["await-standby"])
        self.assertEqual(with_first_master(problem="lags"), ["await-standby"])
        self.assertEqual(with_first_master(**DELETED, role="unreachable"), ["release-master p-master-0 m0"])
        self.assertEqual(with_first_master(note="empty", role="unreachable"), ["remove-master p-master-0"])
        self.assertEqual(with_first_master(**EMPTY), ["note p-master-0 m0 join"])
        self.assertEqual(decide(m0=DELETED | {"role": "standby"}, m3=DELETED | {"role": "active"}),
                         ["fail-over p-master-1"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
