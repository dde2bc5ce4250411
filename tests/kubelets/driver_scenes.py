"""Scenes of the driver: claims, lost nodes, and failures of the driver itself."""

import contextlib
import json
import pathlib
import re
import time
from collections.abc import Iterator

from cluster_scenes import Site
from kubelets import Node, eventually, is_ready
from kubernetes.api_server import Json
from torture.volumes.ledger import now

FAILOVER_SECONDS_MAX = 120
KUBELET = "/var/lib/kubelet"


def claim(name: str, mode: str = "ReadWriteOnce", **spec: Json) -> Json:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {
        "storageClassName": "picket", "accessModes": [mode], "resources": {"requests": {"storage": "1Gi"}}, **spec}}


def pod(name: str, node: str, *claims: str) -> Json:
    """It has each claim at /CLAIM, and runs as an arbitrary user."""
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "nodeSelector": {"kubernetes.io/hostname": node}, "terminationGracePeriodSeconds": 1,
        "securityContext": {"runAsUser": 12345, "fsGroup": 2000},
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
                "spec": {"volumeSnapshotClassName": "picket", "source": {"persistentVolumeClaimName": "source"}}}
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


def _usage(directories: list[pathlib.Path], file: str, pattern: str) -> int:
    return sum(int(number) for each in directories for number in re.findall(pattern, (each / file).read_text(), re.M))


def costs(site: Site) -> None:
    """Only prints them, because they depend on the machine."""
    node = next(each for each in site.kubernetes.nodes.values() if each != site.kubernetes.node_of(site.database.pod()))
    starts = []
    for n in range(3):
        begun = now()
        with existing(site, claim(f"new{n}"), pod(f"new{n}", node.name, f"new{n}")):
            starts.append(f"{now() - begun:.1f}")
    print(f"    a new claim's pod runs after {', '.join(starts)} s", flush=True)

    names = [f"idle{n}" for n in range(10)]
    with existing(site, *map(claim, names), pod("idle", node.name, *names)):
        pods = [pod_on(site, component, node) for component in ("csi-node", "csi-mounter")]
        cpu, memory = ([node.pod_cgroup(controller, each) for each in pods] for controller in ("cpuacct", "memory"))
        time.sleep(10)
        before = _usage(cpu, "cpuacct.usage", r"\d+")
        time.sleep(30)
        percent = (_usage(cpu, "cpuacct.usage", r"\d+") - before) / 30e7
        mib = _usage(memory, "memory.stat", r"^total_(?:rss|mapped_file) (\d+)") >> 20
        print(f"    the driver and ten idle mounts take {mib} MiB and {percent:.1f}% of a core", flush=True)
    await_volumes(site, 1)


def sanity(site: Site) -> None:
    """csi-sanity, against the controller and the node plugin of the release."""
    controller = site.release.pods("csi-controller")[0]
    node = site.kubernetes.node_of(controller)
    # The whole path is too long for a socket.
    node.run("ln", "-sfn", f"{KUBELET}/pods/{controller['metadata']['uid']}/volumes/kubernetes.io~empty-dir/socket",
             "/run/controller")
    output = node.run(site.kubernetes.images / "csi-sanity", "--ginkgo.no-color",
                      f"--csi.endpoint={KUBELET}/plugins/picket.csi/csi.sock",
                      "--csi.controllerendpoint=/run/controller/csi.sock", f"--csi.mountdir={KUBELET}/sanity-mount",
                      f"--csi.stagingdir={KUBELET}/sanity-stage")
    print("   ", re.findall(r"^SUCCESS!.*", output, re.M)[0], flush=True)
