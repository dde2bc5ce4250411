"""Scenes of the driver: claims, lost nodes, and failures of the driver itself."""

import contextlib
import json
import time
from collections.abc import Iterator

from cluster_scenes import Site
from kubelets import HERE, Node, eventually, is_ready
from kubernetes.api_server import Json
from release import DEPLOY, NAME
from torture.volumes.ledger import now

FAILOVER_SECONDS_MAX = 120
SLOW_STOP_SECONDS = 30  # well over failoverAfter


def claim(name: str, mode: str = "ReadWriteOnce", **spec: Json) -> Json:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {
        "storageClassName": "picket", "accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}, **spec}}


def pod(name: str, node: str, *claims: str, user: int = 12345) -> Json:
    """It has each claim at /CLAIM."""
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "nodeSelector": {"kubernetes.io/hostname": node}, "terminationGracePeriodSeconds": 1,
        "securityContext": {"runAsUser": user, "fsGroup": 2000},
        "containers": [{"name": "main", "image": "postgres:15", "command": ["sleep", "1d"],
                        "resources": {"requests": {"cpu": "100m"}},
                        "volumeMounts": [{"name": each, "mountPath": f"/{each}"} for each in claims]}],
        "volumes": [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in claims]}}


@contextlib.contextmanager
def existing(site: Site, *objects: Json) -> Iterator[None]:
    """Waits for the pods among them."""
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    site.kubernetes.kubectl("create", "-f", "-", stdin=text)
    try:
        for name in (each["metadata"]["name"] for each in objects if each["kind"] == "Pod"):
            eventually(lambda: is_ready(site.kubernetes.api.request("GET", f"/api/v1/namespaces/default/pods/{name}")),
                       f"the pod {name} runs", pause=0.2)
        yield
    finally:
        site.kubernetes.kubectl("delete", "-f", "-", stdin=text)


def shell(site: Site, name: str, script: str) -> str:
    return site.kubernetes.kubectl("exec", name, "--", "sh", "-ec", script, seconds=60).strip()


def pod_on(site: Site, component: str, node: Node) -> Json:
    return next(each for each in site.release.pods(component) if each["spec"]["nodeName"] == node.name)


def await_volumes(site: Site, count: int) -> None:
    eventually(lambda: len(site.release.json("volume", "ls", "--all")["volumes"]) == count,
               "the volumes of deleted claims are deleted", pause=3)


def claims(site: Site) -> None:
    kubectl = site.kubernetes.kubectl
    with existing(site, claim("many", "ReadWriteMany"), claim("one", "ReadWriteOncePod"),
                  pod("a", "node1", "many", "one"), pod("b", "node2", "many")):
        shell(site, "a", "echo shared >/many/file; echo first >/one/file; sync /one/file")
        assert shell(site, "b", "cat /many/file") == "shared"
        assert shell(site, "a", "stat -c %u:%g /one/file") == "12345:2000"
        kubectl("patch", "pvc/one", "-p", json.dumps({"spec": {"resources": {"requests": {"storage": "2Gi"}}}}))
        eventually(lambda: shell(site, "a", "df -h --output=size /one").endswith("2.0G"), "the volume has grown")
        with existing(site, claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "one"},
                                  resources={"requests": {"storage": "2Gi"}}), pod("c", "node3", "clone")):
            assert shell(site, "c", "cat /clone/file") == "first"
    wrong = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "wrong"},
             "provisioner": "picket.csi", "parameters": {"colour": "red"}}
    with existing(site, wrong, claim("wrong", storageClassName="wrong")):
        eventually(lambda: "colour" in kubectl("events", "--for", "pvc/wrong"), "the claim has an event")
    await_volumes(site, 1)


def snapshots(site: Site) -> None:
    """A snapshot outlives its claim."""
    snapshot = {"apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshot", "metadata": {"name": "monday"},
                "spec": {"source": {"persistentVolumeClaimName": "source"}}}
    origin = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "monday"}
    with contextlib.ExitStack() as later:
        with existing(site, claim("source"), pod("a", "node1", "source")):
            shell(site, "a", "echo monday >/source/file; sync /source/file")
            later.enter_context(existing(site, snapshot))
            site.kubernetes.kubectl("wait", "volumesnapshot/monday", "--for=jsonpath={.status.readyToUse}=true",
                                    "--timeout=2m")
            shell(site, "a", "echo tuesday >/source/file")
        with existing(site, claim("restored", dataSource=origin), pod("b", "node2", "restored")):
            assert shell(site, "b", "cat /restored/file") == "monday"
    await_volumes(site, 1)


@contextlib.contextmanager
def losing_the_node(site: Site) -> Iterator[tuple[Node, contextlib.ExitStack]]:
    """The body begins faults of the database's node, which last until another node commits."""
    old = site.database.pod()
    node = site.kubernetes.node_of(old)
    with site.database.writing():
        with contextlib.ExitStack() as faults:
            begun = now()
            yield node, faults
            seconds = site.database.await_commits(begun, but_not_of=old) - begun
            print(f"    {node.name} is lost, and another node commits after {seconds:.0f} s", flush=True)
        site.kubernetes.await_nodes()
        site.release.settle()
    assert seconds < FAILOVER_SECONDS_MAX


def kubelet_cut_off(site: Site) -> None:
    """The old pod still reaches Picket and its clients, so only the fence stops it (rook#1507, ceph-csi#578)."""
    with losing_the_node(site) as (node, faults):
        faults.enter_context(node.cut_from_api_server(site.kubernetes.api))
    assert site.database.refusals > 0, "the old pod was not asked to commit"


def node_cut_off(site: Site) -> None:
    with losing_the_node(site) as (node, faults):
        faults.enter_context(node.cut_from_api_server(site.kubernetes.api))
        time.sleep(10)
        faults.enter_context(node.cut_from_nodes())


def node_frozen(site: Site) -> None:
    with losing_the_node(site) as (node, faults):
        faults.enter_context(node.frozen())


def node_deleted(site: Site) -> None:
    """The Node goes before it is ever marked as not ready, while its old pod runs on. Later the machine restarts."""
    api = site.kubernetes.api
    with losing_the_node(site) as (node, faults):
        faults.callback(node.power_on, api)
        faults.enter_context(node.cut_from_api_server(api))
        faults.callback(node.power_off)
        site.kubernetes.kubectl("delete", "node", node.name)
    assert site.database.refusals > 0, "the old pod was not asked to commit"


def slow_to_stop(name: str, node: Node) -> Json:
    """A StatefulSet that prefers that node. Its pod writes /NAME/saved long after it is told to stop."""
    spec = pod(name, node.name, name)["spec"]
    del spec["nodeSelector"]
    spec["affinity"] = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{
        "weight": 100, "preference": {"matchFields": [
            {"key": "metadata.name", "operator": "In", "values": [node.name]}]}}]}}
    spec["terminationGracePeriodSeconds"] = 2 * SLOW_STOP_SECONDS
    spec["containers"][0]["command"] = ["sh", "-ec", f"""
        trap 'if [ ! -e saved ]; then sleep {SLOW_STOP_SECONDS}; echo saved >saved; sync saved; fi; exit' INT TERM
        cd /{name}; sleep 1d & wait"""]
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": {
        "selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": spec}}}


def node_shutdown(site: Site) -> None:
    """The kubelet reports the node as not ready, but its pods keep their volumes until they have stopped."""
    kubernetes = site.kubernetes
    node = kubernetes.node_of(site.database.pod())

    def slow_pod_runs_on(*names: str) -> bool:
        return any(is_ready(each) and each["spec"]["nodeName"] in names
                   for each in kubernetes.pods("default", "app=slow"))

    with existing(site, claim("slow"), slow_to_stop("slow", node)):
        eventually(lambda: slow_pod_runs_on(node.name), f"the slow pod runs on {node.name}")
        with losing_the_node(site) as (_, faults):
            begun = now()
            node.shut_down()
            print(f"    {node.name} is off after {now() - begun:.0f} s", flush=True)
            faults.callback(node.power_on, kubernetes.api)
            eventually(lambda: slow_pod_runs_on(*kubernetes.nodes.keys() - {node.name}), "the slow pod has moved",
                       begun + FAILOVER_SECONDS_MAX - now())
        assert shell(site, "slow-0", "cat /slow/saved") == "saved"
    log = kubernetes.kubectl("logs", site.database.pod()["metadata"]["name"])
    assert "database system was shut down at" in log, f"PostgreSQL did not stop cleanly:\n{log}"
    await_volumes(site, 1)


def driver_restart(site: Site) -> None:
    """No mount breaks (seaweedfs-csi-driver#201, moosefs-csi#30, ceph-csi#792)."""
    before = site.database.pod()
    with site.database.writing():
        site.release.kubectl("delete", "pods", "-l", "app.kubernetes.io/component in (csi-node,csi-controller)")
        site.release.settle()
    assert site.database.pod()["metadata"]["uid"] == before["metadata"]["uid"] and site.database.refusals == 0


def mount_killed(site: Site) -> None:
    """The pod recovers (juicefs-csi-driver#1640)."""
    old = site.database.pod()
    node = site.kubernetes.node_of(old)
    with site.database.writing():
        site.release.kubectl("exec", pod_on(site, "csi-mounter", node)["metadata"]["name"], "--", "bash", "-c",
                             'for p in /proc/[0-9]*; do [[ $(<$p/comm) != picket-mount ]] || kill -9 "${p##*/}"; done')
        site.database.await_commits(now(), but_not_of=old)
    site.release.settle()


def outside(site: Site) -> None:
    """A second release of only the driver, for which the first is the outside cluster. The steps are the manual's."""
    kubernetes, release = site.kubernetes, site.release
    master = "exec", "-i", f"{NAME}-master-0", "--"
    release.kubectl(*master, "sh", "-ec", """cd /tmp
        picket user add csi --superuser >/dev/null
        picket user add other --role host --mount-only --acts-for csi --superuser | picket login --out controller
        picket user add other-nodes --role host --mount-only --reusable >invitation""")
    for name in ("controller", "invitation"):
        release.kubectl("cp", f"{NAME}-master-0:/tmp/{name}", kubernetes.work / name)
    kubernetes.kubectl("create", "namespace", "alone")
    for secret, file in (("controller", "controller"), ("nodes", "invitation")):
        kubernetes.kubectl("-n", "alone", "create", "secret", "generic", secret, "--from-file", kubernetes.work / file)
    masters = ",".join(each["address"] for each in release.json("admin", "masters")["masters"])
    kubernetes.api.run("helm", "install", NAME, DEPLOY / "chart", "-n", "alone", "--wait", "-f", HERE / "values.yaml",
                       "--set", f"cluster.enabled=false,driver.outside.masters={{{masters}}},driver.name=alone.csi",
                       "--set", "driver.outside.controllerSecret=controller,driver.outside.nodeSecret=nodes",
                       "--set", "storageClass.name=alone")
    with existing(site, claim("alone", storageClassName="alone")):
        with existing(site, pod("a", "node1", "alone")):
            shell(site, "a", "echo moved >/alone/file")
        with existing(site, pod("b", "node2", "alone")):
            assert shell(site, "b", "cat /alone/file") == "moved"
    await_volumes(site, 1)
    kubernetes.api.run("helm", "uninstall", NAME, "-n", "alone")
