"""Scenes of the chart: what an operator does to a running cluster."""

import contextlib
import dataclasses
import io
import re
import subprocess
import tarfile
import time

from kubelets import Kubernetes, eventually
from machine import frozen
from release import NAME, NAMESPACE, Release
from torture.volumes.ledger import now
from workloads import Bucket, Database

IMAGE = "docker.io/library/picket"
SERVERS = ("master", "chunkserver", "gateway")
DRAIN_FLAGS = ("--ignore-daemonsets", "--delete-emptydir-data")
STALL_SECONDS = 60


@dataclasses.dataclass
class Site:
    kubernetes: Kubernetes
    release: Release
    bucket: Bucket
    database: Database


def install(site: Site) -> None:
    notes = site.release.install()
    assert len(site.release.json("admin", "masters")["masters"]) == 3
    assert {server["rack"] for server in site.release.json("admin", "report")["servers"]} == set(site.kubernetes.nodes)
    [command] = re.findall(r"^ +(kubectl .*) > recovery-key.tar$", notes, re.M)
    key = subprocess.run(command, shell=True, env=site.kubernetes.api.environment, capture_output=True, timeout=60)
    assert tarfile.open(fileobj=io.BytesIO(key.stdout)).getnames() == ["cluster.secret", "security/authority.pem"]
    site.bucket.create()
    site.database.create()


def drain(site: Site) -> None:
    """Each node in turn, as soon as the last one is uncordoned."""
    with site.bucket.writing(), site.database.writing():
        for name in site.kubernetes.nodes:
            site.release.kubectl("drain", name, *DRAIN_FLAGS)
            site.release.kubectl("uncordon", name)
        site.release.settle()


def api_restart(site: Site) -> None:
    """The API server restarts during a drain whose servers must wait, because another node is still drained."""
    kubernetes, release = site.kubernetes, site.release
    database = site.database.pod()
    first, second = (name for name in kubernetes.nodes if name != database["spec"]["nodeName"])
    selector = "app.kubernetes.io/component in (master,chunkserver)"

    def held() -> list[str]:
        """The running containers of the second node's deleted servers."""
        return [container["containerID"] for pod in release.pods("master") + release.pods("chunkserver")
                if pod["spec"].get("nodeName") == second and "deletionTimestamp" in pod["metadata"]
                for container in pod["status"]["containerStatuses"] if "running" in container["state"]]

    def running() -> list[str]:
        """By the runtime, because a kubelet reports nothing of a pod while it is stopping it."""
        tasks = kubernetes.nodes[second].run("ctr", "-n", "k8s.io", "tasks", "list")
        return [each for each in held() if re.search(rf"^{each.partition('://')[2]} .*RUNNING", tasks, re.M)]

    with site.bucket.writing(), site.database.writing():
        release.kubectl("drain", first, *DRAIN_FLAGS)
        # Without eviction, no disruption budget protects them.
        drain = kubernetes.api.run("kubectl", "drain", second, *DRAIN_FLAGS, "--disable-eviction", "--timeout=15s",
                                   f"--pod-selector={selector}", check=False)
        servers = running()
        assert len(servers) == 2, f"the servers of {second} did not wait: {drain.stdout}{drain.stderr}"
        with kubernetes.api.refusing():
            time.sleep(10)
        time.sleep(20)
        assert running() == servers, f"a server of {second} has stopped, although the cluster needs it"
        site.database.await_commits(now())
        release.kubectl("uncordon", first)
        release.kubectl("drain", second, *DRAIN_FLAGS)
        release.kubectl("uncordon", second)
        release.settle()
    assert site.database.pod()["metadata"]["uid"] == database["metadata"]["uid"] and site.database.refusals == 0


def stall(site: Site) -> None:
    """All masters and chunkservers stand still. PostgreSQL handles signals meanwhile, and must see only a pause."""
    kubernetes, database = site.kubernetes, site.database
    before = database.pod()
    with database.writing():
        writers = database.query(
            "select pid from pg_stat_activity where backend_type = 'walwriter' or query like 'insert %'")
        assert len(writers) >= 2, writers
        with contextlib.ExitStack() as faults:
            for pod in site.release.pods("master") + site.release.pods("chunkserver"):
                faults.enter_context(frozen(kubernetes.node_of(pod).pod_cgroup("freezer", pod)))
            begun = now()
            while now() < begun + STALL_SECONDS:
                time.sleep(5)
                # Its processes send each other this signal, and its timers have the same effect.
                kubernetes.api.run("kubectl", "exec", before["metadata"]["name"], "--", "bash", "-c",
                                   f"kill -USR1 {' '.join(writers)}")
            ended = now()
        seconds = database.await_commits(begun + 1) - ended
        assert seconds > 0, "PostgreSQL has committed while Picket stood still"
        print(f"    PostgreSQL commits {seconds:.0f} s after a stall of {ended - begun:.0f} s", flush=True)
        site.release.settle()
    log = kubernetes.kubectl("logs", before["metadata"]["name"], f"--since={now() - begun:.0f}s")
    assert "PANIC" not in log and database.refusals == 0, log
    assert database.pod()["metadata"]["uid"] == before["metadata"]["uid"]


def upgrade(site: Site) -> None:
    """Replaces every server's pod, and the driver's, but no mount."""
    replaced = (*SERVERS, "csi-controller", "csi-node")
    before, database = site.release.uids(*replaced), site.database.pod()["metadata"]["uid"]
    for node in site.kubernetes.nodes.values():
        node.run("ctr", "-n", "k8s.io", "images", "tag", "--force", f"{IMAGE}:test", f"{IMAGE}:next")
    with site.bucket.writing(), site.database.writing():
        site.release.upgrade("image.tag=next", "masters.settings.trash_retention=2d")
    assert not before & site.release.uids(*replaced)
    assert site.database.pod()["metadata"]["uid"] == database and site.database.refusals == 0


def scaling(site: Site) -> None:
    release = site.release

    def counts() -> tuple[int, int, int]:
        return (len(release.json("admin", "masters")["masters"]), len(release.json("admin", "report")["servers"]),
                len(release.json("gateway", "ls")["gateways"]))

    with site.bucket.writing(), site.database.writing():
        release.upgrade("cluster.onePerNode=false")
        release.upgrade("masters.replicas=5", "chunkservers.replicas=5", "gateways.replicas=3")
        assert counts() == (5, 5, 3), counts()
        eventually(lambda: all(server["replica_count"] for server in release.json("admin", "report")["servers"]),
                   "the new chunkservers have data", pause=3)
        release.upgrade("masters.replicas=3", "chunkservers.replicas=3", "gateways.replicas=2")
        eventually(lambda: counts() == (3, 3, 2), "the cluster has forgotten the stopped servers", pause=5)
    assert "master-3" not in release.kubectl("get", "persistentvolumeclaims")
    assert site.database.refusals == 0


def one_master(site: Site) -> None:
    """The group shrinks to one master, which is not the active one, and grows again."""
    release = site.release
    first, second, _ = sorted(release.json("admin", "masters")["masters"], key=lambda master: master["address"])
    if first["role"] == "active":
        release.picket("admin", "failover", "--to", second["address"])
    with site.bucket.writing(), site.database.writing():
        for count, failing in ((1, ("failover",)), (3, ())):
            release.upgrade(f"masters.replicas={count}", failing=failing)
            assert len(release.json("admin", "masters")["masters"]) == count
    assert site.database.refusals == 0


def lost_disks(site: Site) -> None:
    """The founder and a chunkserver get empty volumes. So does another chunkserver, whose disk has failed."""
    release = site.release
    cluster = release.json("admin", "masters")["cluster_id"]
    with site.bucket.writing(), site.database.writing():
        for pod in (f"{NAME}-master-0", f"{NAME}-chunkserver-0"):
            release.kubectl("delete", f"persistentvolumeclaim/data-{pod}", f"pod/{pod}")
        release.settle()
        failed = f"{NAME}-chunkserver-1"
        release.kubectl("exec", failed, "--", "sh", "-c", "rm -rf /data/picket/*")
        release.kubectl("wait", f"pod/{failed}", "--for=condition=Ready=false", "--timeout=5m")
        release.kubectl("delete", f"persistentvolumeclaim/data-{failed}", f"pod/{failed}", "--timeout=2m")
        release.settle()
    masters = release.json("admin", "masters")
    assert masters["cluster_id"] == cluster and len(masters["masters"]) == 3
    assert cluster in release.kubectl("exec", f"{NAME}-master-0", "--", "cat", "var/lib/picket/master/picket.toml")


def reinstall(site: Site) -> None:
    release = site.release
    cluster = release.json("admin", "masters")["cluster_id"]
    site.kubernetes.kubectl("scale", "statefulset/postgres", "--replicas=0")
    eventually(lambda: not site.kubernetes.kubectl("get", "volumeattachments", "-o", "name"), "no volume is attached")
    release.helm("uninstall", NAME)
    eventually(lambda: not site.kubernetes.pods(NAMESPACE), "the release's pods have stopped")
    assert "authority.pem" in release.kubectl("get", f"secret/{NAME}-recovery-key", "-o", "jsonpath={.data}")
    release.install()
    assert release.json("admin", "masters")["cluster_id"] == cluster
    site.kubernetes.kubectl("scale", "statefulset/postgres", "--replicas=1")
    site.bucket.check()
    site.database.check()
