"""The decisions of the chart's keeper, as a table, and of the hook that holds a deleted pod."""

import base64
import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest
from typing import Any

from kubernetes.api_stub import ApiStub, Request, Response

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

    def test_a_maintenance_leaves_two_chunkservers_for_new_chunks(self) -> None:
        waits = "await-servers p-chunkserver-2"
        self.assertEqual(decide(c1={"duty": "maintenance", "pod": False}, c2=DELETED), [waits])
        self.assertEqual(decide(c1={"state": "dead", "ready": False}, c2=DELETED), [waits])
        self.assertEqual(decide(c1=DELETED, c2=DELETED), ["maintain c1", waits])
        self.assertEqual(decide(chunkservers=4, c1=DELETED, c2=DELETED, c3={}), ["maintain c1", "maintain c2"])

    def test_only_a_new_pod_ends_a_maintenance(self) -> None:
        self.assertEqual(decide(c1={"duty": "maintenance"}), [])
        self.assertEqual(decide(c1={"duty": "maintenance", "note": "stop", "noted_uid": "old"}),
                         ["server recommission c1"])
        self.assertEqual(decide(c1={"duty": "maintenance", "note": "stop", "noted_uid": "old", "ready": False}), [])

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
        self.assertEqual(decide(m3=DELETED | {"role": None}), ["dismiss-master p-master-3 m3"])
        self.assertEqual(decide(m2=DELETED | {"role": None}), ["note p-master-2 m2 stop"])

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


def token_for(seconds: int) -> str:
    claims = json.dumps({"exp": int(time.time()) + seconds, "sub": "???>>>"}).encode()
    return f"header.{base64.urlsafe_b64encode(claims).decode().rstrip('=')}.signature"


class Hook(unittest.TestCase):
    def setUp(self) -> None:
        self.account = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.token = token_for(3600)
        (self.account / "token").write_text(self.token)
        self.objects: Facts = {"p-chunkserver-0": {"metadata": {"uid": "u", "deletionTimestamp": "now"}},
                               "p-chunkserver": {"spec": {"replicas": 3}}, "p-pods": {}, "readyz": b"ok"}
        self.api = ApiStub(self.account, self.answer)
        self.addCleanup(self.api.stop)

    def answer(self, request: Request) -> Response:
        name = request.path.rpartition("/")[2]
        if name != "readyz" and request.token != self.token:
            return Response(401, {"message": "Unauthorized"})
        return Response(200, self.objects[name]) if name in self.objects else Response(404, {"message": "not found"})

    def stops(self, *pauses: int, between: str = ":") -> bool:
        """Whether the hook ends at its first look, or after one of these pauses, which take no time."""
        variables = {"PATH": os.environ["PATH"], "RELEASE": "p", "POD_NAMESPACE": "n", "POD_NAME": "p-chunkserver-0",
                     "POD_UID": "u", "POD_DOMAIN": "invalid", "NODE_NAME": "node", "MASTERS": "none",
                     "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.api.port)}
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", f"""
            for part in servers pod-api pod-stop; do . "{RULES.parent}/$part.sh"; done
            ACCOUNT={self.account} STOP_TOKEN={self.account}/stop-token
            find_pod
            for pause in 0 {' '.join(map(str, pauses))}; do
              SECONDS=$((SECONDS + pause))
              if may_stop; then echo yes; exit; fi
              {between}
            done"""], env=variables, capture_output=True, text=True, timeout=99)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.said = done.stderr
        return done.stdout == "yes\n"

    def refuse(self, status: int, readiness: int) -> None:
        self.api.answer = lambda request: Response(readiness if request.path == "/readyz" else status, {})

    def test_a_server_that_is_starting_gives_no_leave(self) -> None:
        for status, readiness, pause in ((403, 403, 300), (401, 401, 300), (403, 500, 9999), (503, 200, 9999)):
            self.refuse(status, readiness)
            self.assertFalse(self.stops(pause), (status, readiness))

    def test_lasting_refusals_mean_that_the_release_is_uninstalled(self) -> None:
        for status, readiness, pause in ((401, 200, 20), (403, 200, 20), (401, 401, 600)):
            self.refuse(status, readiness)
            self.assertFalse(self.stops(1))
            self.assertTrue(self.stops(pause), (status, readiness))

    def test_refusals_with_a_break_do_not_add_up(self) -> None:
        (self.account / "next").write_text("refused")
        self.assertFalse(self.stops(60, 60, 60, 60, between="(cd $ACCOUNT; mv token old; mv next token; mv old next)"))
        self.assertEqual(self.said.count("with 401"), 2)

    def test_an_expired_token_gives_no_leave_and_the_stop_token_takes_over(self) -> None:
        (self.account / "token").write_text(token_for(-1))
        self.assertFalse(self.stops(9999))
        self.assertIn("token has expired", self.said)
        (self.account / "stop-token").write_text(self.token)
        self.assertFalse(self.stops(9999))
        self.objects["p-pods"] = {"data": {"p-chunkserver-0": "stop u"}}
        self.assertTrue(self.stops())

    def test_only_a_missing_pod_or_set_gives_leave(self) -> None:
        del self.objects["p-pods"]
        self.assertFalse(self.stops())
        del self.objects["p-chunkserver"]
        self.assertTrue(self.stops())
        for response in (Response(404, b"a proxy's page"), Response(200, b"a proxy's page"), Response(200, b"")):
            self.api.answer = lambda _: response
            self.assertFalse(self.stops(), response)
        self.api.answer = lambda _: Response(404, {"message": "not found"})
        self.assertTrue(self.stops())

    def test_retry_after_is_honoured(self) -> None:
        self.api.answer = lambda _: Response(429, b"Too many requests", retry_after=2)
        self.assertFalse(self.stops(0))
        first, second = self.api.requests
        self.assertGreaterEqual(second.time - first.time, 2)


class MasterThatExits(unittest.TestCase):
    def calls(self, masters: int) -> list[str]:
        """What it changes while chunkserver 2 is updated, 0 and 1 are not, and 3 is surplus."""
        sets = [{"metadata": {"name": f"p-{role}"}, "spec": {"replicas": count}, "status": {"updateRevision": "new"}}
                for role, count in (("master", masters), ("chunkserver", 3))]
        revisions = {"gateway-0": "old", **{f"chunkserver-{n}": "new" if n == 2 else "old" for n in range(4)}}
        pods = [{"metadata": {"name": f"p-{name}", "uid": "u", "labels": {"controller-revision-hash": revision}}}
                for name, revision in revisions.items()]
        script = """. "$1"; RELEASE=p APPS=apps CORE=core
                    api() { case $2 in apps/*) echo "$SETS" ;; core/pods) echo "$PODS" ;; *) echo "$*" >&3 ;; esac; }
                    write_note() { echo "$*"; }; say() { :; }
                    replace_outdated_chunkservers 3>&1"""
        variables = {"SETS": json.dumps({"items": sets}), "PODS": json.dumps({"items": pods})}
        return subprocess.run(["bash", "-euo", "pipefail", "-c", script, "-", RULES.with_name("pod-stop.sh")],
                              env=os.environ | variables, stdout=subprocess.PIPE, text=True,
                              check=True).stdout.splitlines()

    def test_only_a_single_master_replaces_outdated_chunkservers(self) -> None:
        self.assertEqual(self.calls(masters=1), ["p-chunkserver-0 u stop", "DELETE core/pods/p-chunkserver-0",
                                                 "p-chunkserver-1 u stop", "DELETE core/pods/p-chunkserver-1"])
        self.assertEqual(self.calls(masters=3), [])


class Stop(unittest.TestCase):
    def stop(self, etcd: str) -> subprocess.CompletedProcess[str]:
        """Ends a container whose etcd is that shell command."""
        script = """set -euo pipefail; source "$1"; HEALTH_FILE=$DATA/health ETCD_STOP_SECONDS=2
                    stop_servers_at_exit; start_process etcd sh -c "$2"
                    for _ in {1..300}; do [[ -e $DATA/ready ]] || sleep 0.1; done"""
        servers = RULES.with_name("servers.sh")
        with tempfile.TemporaryDirectory() as data:
            return subprocess.run(["bash", "-c", script, "-", servers, etcd], env=os.environ | {"DATA": data},
                                  capture_output=True, text=True, timeout=60)

    def test_only_an_etcd_that_hangs_is_killed(self) -> None:
        orderly = self.stop('touch "$DATA/ready"; exec sleep 90')
        self.assertEqual((orderly.returncode, orderly.stderr), (0, ""))
        hanging = self.stop('trap "" TERM; touch "$DATA/ready"; exec sleep 90')
        self.assertEqual(hanging.returncode, 0, hanging.stderr)
        self.assertIn("etcd has not stopped", hanging.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
