"""The CSI driver's loops against a real API server, with only the rights that picket-csi(8) names.

No kubelet or controller runs, so the tests write what those would.
"""

import datetime
import os
import pathlib
import shutil
import tempfile
import time
from collections.abc import Sequence

from csi.driver import PROGRAM, RWO, Attachment, DriverTest, Json, Part, store
from harness import KIB, MIB, eventually
from kubernetes import api_server
from kubernetes.api_stub import ApiStub, Request, Response
from mount import mount_case

IDLE_SECONDS = int(os.environ.get("IDLE_SECONDS", "5"))
NODES = "/api/v1/nodes"
PODS = "/api/v1/namespaces/default/pods"
ATTACHMENTS = "/apis/storage.k8s.io/v1/volumeattachments"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
OWNER = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "1", "controller": True}
NODE_RIGHTS = {"pods": "list delete", "events": "create"}
CONTROLLER_RIGHTS = NODE_RIGHTS | {"nodes": "get list", "nodes/status": "patch", "persistentvolumeclaims": "get",
                                   "persistentvolumes": "get", "volumeattachments": "list delete", "leases": "list",
                                   "csinodes": "list"}


def cpu_seconds(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_of(pids: list[int]) -> int:
    """An upper bound: their anonymous pages, and once the whole of each file that any of them maps."""
    anonymous, files = 0, set()
    for process in (pathlib.Path(f"/proc/{pid}") for pid in pids):
        anonymous += int((process / "smaps_rollup").read_text().partition("\nAnonymous:")[2].split()[0]) * KIB
        files |= {(file.st_ino, file.st_size) for file in map(os.stat, (process / "map_files").iterdir())}
    return anonymous + sum(size for _, size in files)


class Loops(DriverTest):
    api: api_server.ApiServer
    controller_flags: list[object]
    node_flags: list[object]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.api = api_server.ApiServer(f"{cls.scratch}/api")
        cls.addClassCleanup(cls.api.stop)
        cls.api.start()
        cls.controller_flags = cls.account("controller", CONTROLLER_RIGHTS)
        cls.node_flags = cls.account("node", NODE_RIGHTS)

    @classmethod
    def account(cls, name: str, rights: dict[str, str]) -> list[object]:
        named = {"metadata": {"name": name}}
        cls.api.request("POST", "/api/v1/namespaces/default/serviceaccounts", named)
        cls.api.request("POST", f"{RBAC}/clusterroles", named | {"rules": [
            {"apiGroups": ["*"], "resources": [kind], "verbs": verbs.split()}
            for kind, verbs in rights.items()]})
        cls.api.request("POST", f"{RBAC}/clusterrolebindings", named | {
            "roleRef": {"kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "ServiceAccount", "namespace": "default", "name": name}]})
        directory = pathlib.Path(cls.scratch, f"account-{name}")
        directory.mkdir()
        (directory / "token").write_text(cls.api.token_of("default", name) + "\n")
        shutil.copy(cls.api.ca, directory)
        return ["--kubernetes", "--api-server", cls.api.url, "--service-account", directory, "--interval", "100ms"]

    def setUp(self) -> None:
        super().setUp()
        for path in (PODS + "?gracePeriodSeconds=0", NODES, ATTACHMENTS, LEASES, CSI_NODES):
            self.api.request("DELETE", path)
        for name in ("lost", "second", "third"):
            self.api.request("POST", NODES, {"metadata": {"name": name}})
            self.api.request("PATCH", f"{NODES}/{name}", {"spec": {"taints": None}})  # not-ready, from its creation
            self.set_ready(name, "True")

    def new_name(self) -> str:
        return super().new_name().replace("_", "-")

    def forward(self, request: Request) -> Response:
        if request.method == "PATCH":  # ApiServer sends only merge patches
            return Response(200, self.api.request("PATCH", request.target, {"status": {"volumesInUse": []}}))
        try:
            return Response(200, self.api.request(request.method, request.target, request.body, request.token))
        except api_server.ApiError as error:
            return Response(error.status, {"message": str(error)})

    def loop_behind_stub(self) -> ApiStub:
        account = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (account / "token").write_text(self.api.token_of("default", "controller"))
        stub = ApiStub(account, self.forward)
        self.addCleanup(stub.stop)
        self.loop("--kubernetes", "--api-server", f"https://127.0.0.1:{stub.port}", "--service-account", account,
                  "--interval", "100ms")
        return stub

    def loop(self, *flags: object) -> Part:
        part = self.new_controller(*(flags or self.controller_flags))
        self.addCleanup(part.stop)
        self.parts.append(part.start())
        return part

    def set_ready(self, node: str, status: str) -> None:
        self.api.request("PATCH", f"{NODES}/{node}/status",
                         {"status": {"conditions": [{"type": "Ready", "status": status}]}})

    def renew_lease(self) -> None:
        if "lost" not in self.objects(LEASES):
            self.api.request("POST", LEASES, {"metadata": {"name": "lost"}})
        now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        self.api.request("PATCH", f"{LEASES}/lost", {"spec": {"renewTime": now}})

    def claim(self, used: Attachment | None = None, name: str = "", after: str = "0s", mode: str = "ReadWriteOnce",
              driver: str = "picket.csi") -> Json:
        """Makes the objects of a volume that is in use on the node "lost", and returns a pod's entry for it."""
        volume = used.volume if used else self.create()
        context = used.context if used else self.controller(
            "ControllerPublishVolume", volume_id=volume, node_id=f"lost/key/{'0' * 64}",
            volume_capability=RWO)["publish_context"]
        named = {"metadata": {"name": volume}}
        self.api.request("POST", "/api/v1/persistentvolumes", named | {"spec": {
            "accessModes": [mode], "capacity": {"storage": "1Gi"},
            "csi": {"driver": driver, "volumeHandle": volume,
                    "volumeAttributes": {"failoverAfter": after} if after else {}}}})
        self.api.request("POST", "/api/v1/namespaces/default/persistentvolumeclaims", {
            "metadata": {"name": name or volume},
            "spec": {"accessModes": [mode], "volumeName": volume, "resources": {"requests": {"storage": "1Gi"}}}})
        self.api.request("POST", ATTACHMENTS, named | {"spec": {
            "attacher": driver, "nodeName": "lost", "source": {"persistentVolumeName": volume}}})
        self.api.request("PATCH", f"{ATTACHMENTS}/{volume}/status",
                         {"status": {"attached": True, "attachmentMetadata": context}})
        in_use = [*self.in_use(), f"kubernetes.io/csi/{driver}^{volume}"]
        self.api.request("PATCH", f"{NODES}/lost/status", {"status": {"volumesInUse": in_use}})
        return {"name": volume, "persistentVolumeClaim": {"claimName": name or volume}}

    def pod(self, name: str, *volumes: Json, owners: Sequence[Json] = (OWNER,), **spec: Json) -> str:
        created = self.api.request("POST", PODS, {"metadata": {"name": name, "ownerReferences": owners}, "spec": {
            "nodeName": "lost", "containers": [{"name": "c", "image": "none"}], "volumes": volumes, **spec}})
        return str(created["metadata"]["uid"])

    def objects(self, path: str) -> dict[str, Json]:
        return {item["metadata"]["name"]: item for item in self.api.request("GET", path)["items"]}

    def in_use(self) -> list[str]:
        return list(self.api.request("GET", f"{NODES}/lost")["status"].get("volumesInUse", []))

    def events_of(self, uid: str) -> list[str]:
        events = self.objects(f"/api/v1/events?fieldSelector=involvedObject.uid={uid}").values()
        return [f"{event['reason']}: {event['message']}" for event in events]

    def await_gone(self, pod: str) -> None:
        eventually(lambda: pod not in self.objects(PODS), f"the pod {pod} is deleted")

    def await_event(self, uid: str, text: str) -> None:
        eventually(lambda: any(text in event for event in self.events_of(uid)), f"an event says: {text}")

    def await_free(self, volume: str) -> None:
        eventually(lambda: volume not in self.objects(ATTACHMENTS), f"the attachment of {volume} is deleted")
        self.assertEqual(self.listed(volume)["state"], "free")

    def await_requests(self, stub: ApiStub, count: int) -> list[Request]:
        first = len(stub.requests)
        eventually(lambda: len(stub.requests) >= first + count, "the loop goes on")
        return stub.requests[first:]

    def test_a_pod_leaves_a_lost_node_only_when_its_volume_is_fenced(self) -> None:
        old = self.staged(self.node("lost"))
        writer = self.program(old.publish())
        writer("(f := os.open('f', os.O_CREAT | os.O_WRONLY)), os.write(f, b'old'), os.fsync(f)")
        uid = self.pod("db-0", self.claim(old), {"name": "scratch", "emptyDir": {}})
        self.cluster.kill("master")
        self.set_ready("lost", "Unknown")
        loop = self.loop()
        eventually(lambda: "cannot fence the volume" in loop.log.read_text(), "the loop has tried")
        self.assertEqual([len(found) for found in (self.objects(PODS), self.objects(ATTACHMENTS), self.in_use())],
                         [1, 1, 1])
        self.cluster.up()
        self.await_free(old.volume)
        self.assertEqual((self.objects(PODS), self.in_use()), ({}, []))
        self.assertEqual(writer.errno("os.write(f, b'late'), os.fsync(f)"), "ESTALE")
        self.assertEqual((self.staged(self.node("second"), old.volume).publish() / "f").read_text(), "old")
        event, = self.events_of(uid)
        self.assertIn("VolumesFenced: the node lost is silent", event)
        taints = self.api.request("GET", f"{NODES}/lost")["spec"].get("taints", [])
        self.assertNotIn("NoExecute", [taint["effect"] for taint in taints])

    def test_only_pods_that_can_be_fenced_and_replaced_are_moved(self) -> None:
        reasons = {
            self.pod("bare", shared := self.claim(), owners=[]): "default/bare has no controller",
            self.pod("beside-bare", shared, linked := self.claim()): "default/bare has no controller",
            self.pod("a-step-further", linked): "default/bare has no controller",
            self.pod("not-enabled", self.claim(), self.claim(after="")): "has no failoverAfter",
            self.pod("not-yet", self.claim(after="1h")): "failoverAfter of 3600 s",
            self.pod("many", self.claim(), self.claim(mode="ReadWriteMany")): "is shared",
            self.pod("foreign", self.claim(), self.claim(driver="other.example")): "another driver",
            self.pod("unbound", self.claim(), {"name": "x", "persistentVolumeClaim": {"claimName": "missing"}}):
                "no bound claim",
            self.pod("inline", self.claim(), {"name": "x", "fc": {"wwids": ["1"]}}): "inline storage",
            self.pod("tolerant", self.claim(), tolerations=[{"operator": "Exists"}]): "without a limit",
            self.pod("pinned", self.claim(), nodeSelector={"disk": "ssd"}): "no other node",
            self.pod("apart", self.claim(), affinity={"podAntiAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "zone", "labelSelector": {
                    "matchLabels": {"app": "db"},
                    "matchExpressions": [{"key": "app", "operator": "In", "values": ["db", "web"]}]}}]}}):
                "no other node"}
        unconcerned = [self.pod("no-claim"), self.pod("rival", nodeName="second")]
        self.api.request("PATCH", f"{PODS}/rival", {"metadata": {"labels": {"app": "db"}}})
        for node in ("second", "third"):
            self.api.request("PATCH", f"{NODES}/{node}", {"metadata": {"labels": {"zone": "1"}}})
        staying, attached, in_use = set(self.objects(PODS)), set(self.objects(ATTACHMENTS)), self.in_use()
        template = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
        self.claim(name="z-data")
        self.pod("z", self.claim(mode="ReadWriteOncePod"),
                 {"name": "data", "ephemeral": {"volumeClaimTemplate": template}},
                 {"name": "password", "csi": {"driver": "secrets.example", "readOnly": True}})
        self.set_ready("lost", "Unknown")
        self.loop()
        for uid, reason in reasons.items():
            self.await_event(uid, reason)
        eventually(lambda: set(self.objects(ATTACHMENTS)) <= attached, "the pod z has moved")
        self.assertEqual([len(self.events_of(uid)) for uid in (*reasons, *unconcerned)], [1] * len(reasons) + [0, 0])
        self.assertEqual((set(self.objects(PODS)), set(self.objects(ATTACHMENTS)), self.in_use()),
                         (staying, attached, in_use))
        volumes = self.cluster.ok("volume", "ls", *attached, "--json").json["volumes"]
        self.assertEqual({volume["state"] for volume in volumes}, {"granted"})

    def test_nothing_moves_while_most_nodes_are_lost_and_then_the_wait_begins_anew(self) -> None:
        uid = self.pod("db-0", self.claim(after="1s"))
        self.set_ready("lost", "Unknown")
        self.set_ready("second", "Unknown")
        self.loop()
        self.await_event(uid, "2 of the 3 nodes that could run the pod default/db-0 are silent")
        time.sleep(1.5)
        self.assertIn("db-0", self.objects(PODS))
        begun = time.monotonic()
        self.set_ready("second", "True")
        self.await_gone("db-0")
        self.assertGreaterEqual(time.monotonic() - begun, 1)

    def test_a_kubelet_that_reports_or_renews_its_lease_keeps_its_volumes(self) -> None:
        uid = self.pod("db-0", entry := self.claim())
        self.set_ready("lost", "False")
        self.renew_lease()
        stub = self.loop_behind_stub()
        self.assertNotIn(NODES, [request.path for request in self.await_requests(stub, 30)])
        self.renew_lease()
        self.await_requests(stub, 6)
        self.set_ready("lost", "Unknown")
        self.assertEqual({request.path for request in self.await_requests(stub, 10)}, {LEASES, ATTACHMENTS})
        self.assertEqual((self.listed(entry["name"])["state"], self.events_of(uid)), ("granted", []))
        self.await_free(entry["name"])  # when the renewals have ceased

    def test_a_deleted_node_and_a_deleted_pod_free_their_volumes(self) -> None:
        self.pod("tolerant", tolerant := self.claim(), tolerations=[{"operator": "Exists"}])
        without_pod = self.claim()
        self.set_ready("lost", "Unknown")
        self.loop()
        self.await_free(without_pod["name"])
        self.assertEqual(self.listed(tolerant["name"])["state"], "granted")
        self.api.request("DELETE", f"{NODES}/lost")
        self.await_free(tolerant["name"])
        self.assertEqual(self.objects(PODS), {})

    def test_a_pod_waits_for_a_node_with_the_driver_and_nodes_are_seldom_listed(self) -> None:
        uid = self.pod("db-0", self.claim())
        self.api.request("POST", CSI_NODES, {"metadata": {"name": "second"}, "spec": {"drivers": []}})
        self.set_ready("lost", "Unknown")
        stub = self.loop_behind_stub()
        self.await_event(uid, "no other node")
        lists = [request.time for request in self.await_requests(stub, 80) if request.path == NODES]
        self.assertGreaterEqual(min(later - earlier for earlier, later in zip(lists, lists[1:])), 0.6)
        self.api.request("PATCH", f"{CSI_NODES}/second", {"spec": {"drivers": [{"name": "picket.csi", "nodeID": "x"}]}})
        self.await_gone("db-0")

    def test_retry_after_is_honoured(self) -> None:
        self.pod("db-0", entry := self.claim())
        stub = self.loop_behind_stub()
        refused: list[Request] = []

        def throttle(request: Request) -> Response:
            refused.append(request)
            return Response(429, b"Too many requests, please try again later.", retry_after=1)
        stub.answer = throttle
        eventually(lambda: len(refused) >= 6, "a request is given up, and the next round begins")
        self.assertGreaterEqual(min(later.time - earlier.time for earlier, later in zip(refused, refused[1:])), 1)
        stub.answer = self.forward
        self.set_ready("lost", "Unknown")
        self.await_free(entry["name"])

    def test_no_refusal_reads_as_a_deleted_node_or_pod(self) -> None:
        self.pod("bare", entry := self.claim(), owners=[])
        self.set_ready("lost", "Unknown")
        stub = self.loop_behind_stub()
        for path in (f"{NODES}/lost", "/api/v1/pods"):
            for response in (Response(403, {}), Response(404, b"a proxy's page"), Response(200, {})):
                stub.answer = lambda request: response if request.path == path else self.forward(request)
                self.await_requests(stub, 20)
        self.assertEqual(self.listed(entry["name"])["state"], "granted")
        self.assertNotIn("deleted", self.parts[-1].log.read_text())

    def test_the_wait_begins_anew_after_an_outage_of_the_api_server(self) -> None:
        uid = self.pod("db-0", self.claim(after="3s"))
        self.set_ready("lost", "Unknown")
        stub = self.loop_behind_stub()
        self.await_event(uid, "failoverAfter")
        stub.answer = lambda _: Response(403, {"message": "forbidden"})
        time.sleep(4)
        begun = time.monotonic()
        stub.answer = self.forward
        self.await_gone("db-0")
        self.assertGreaterEqual(time.monotonic() - begun, 3)

    def test_a_move_that_has_ended_a_grant_is_completed_though_the_node_returns(self) -> None:
        self.pod("db-0", entry := self.claim())
        stub = self.loop_behind_stub()
        stub.answer = lambda request: self.forward(request) if request.method == "GET" else Response(503, {})
        self.set_ready("lost", "Unknown")
        eventually(lambda: self.listed(entry["name"])["state"] == "free", "the volume is fenced")
        self.set_ready("lost", "True")
        self.await_requests(stub, 10)
        stub.answer = self.forward
        self.await_free(entry["name"])
        self.assertEqual(self.objects(PODS), {})

    def test_a_move_is_completed_after_a_kill_at_each_step(self) -> None:
        self.set_ready("lost", "Unknown")
        loop = self.loop()
        for step in range(1, 200):
            loop.stop()
            self.pod("db-0", entry := self.claim())
            loop.spawn(die_at_step=step)
            eventually(lambda: not loop.running or not self.objects(ATTACHMENTS), "it dies or succeeds")
            finished = not self.objects(ATTACHMENTS)
            if not finished:
                loop.restart()
            self.await_free(entry["name"])
            self.assertEqual((self.objects(PODS), self.in_use()), ({}, []))
            if finished:
                return self.assertGreater(step, 10)
        self.fail("the move has no end")

    def test_juicefs_1640_the_pods_of_a_dead_mount_are_restarted(self) -> None:
        node = self.node("lost", *self.node_flags)
        killed, revoked, healthy = (self.staged(node) for _ in range(3))
        uids = {"bare": self.pod("bare", owners=[])} | {name: self.pod(name) for name in ("healthy", "killed",
                                                                                          "revoked")}
        for name, used in (("bare", killed), ("healthy", healthy), ("killed", killed), ("revoked", revoked)):
            store(used.publish(used.new_target(uids[name])) / name, "synced")
        killed.kill_mount()
        revoked.detach()

        def terminating() -> set[str]:
            return {name for name,
                    pod in self.objects(PODS).items() if pod["metadata"].get("deletionGracePeriodSeconds")}

        eventually(lambda: terminating() >= {"killed", "revoked"} and self.events_of(uids["bare"]), "the loop acts")
        self.assertEqual((terminating(), self.events_of(uids["healthy"])), ({"killed", "revoked"}, []))
        for name, text in (("killed", "has died"), ("revoked", "has lost its volume"), ("bare", "create it again")):
            event, = self.events_of(uids[name])
            self.assertRegex(event, f"^MountDied: .*{text}")
        self.assertEqual((killed.publish() / "killed").read_text(), "synced")

    def test_an_idle_node_with_ten_mounts_takes_under_300_mib_and_5_percent_of_a_core(self) -> None:
        if b"__asan_init" in PROGRAM.read_bytes():
            self.skipTest("the sanitizer's own memory would count")
        node = self.node("lost", *self.node_flags[:-2])  # with the default interval
        for _ in range(10):
            store(self.staged(node).publish() / "f", "used once")
        pids = [self.controller.pid, node.plugin.pid, node.mounter.pid, *node.mount_pids()]
        self.assertEqual(len(pids), 13)
        before = sum(map(cpu_seconds, pids))
        time.sleep(IDLE_SECONDS)
        share = (sum(map(cpu_seconds, pids)) - before) / IDLE_SECONDS
        memory = memory_of(pids)
        print(f"{memory / MIB:.0f} MiB and {share:.2%} of a core ... ", end="", flush=True)
        self.assertLess(memory, 300 * MIB)
        self.assertLess(share, 0.05)


if __name__ == "__main__":
    api_server.require()
    mount_case.main()
