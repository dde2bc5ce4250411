"""Kubernetes on three nodes. The caller is in network, mount and PID namespaces of its own, and routes between them.

No namespace has a default route, and none has an interface that leads to the machine's own network.
"""

import contextlib
import json
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

from kubernetes.api_server import SERVICE_NETWORK, ApiServer, Json, program
from machine import Cgroup, frozen

HERE = pathlib.Path(__file__).resolve().parent
CONTROL_IP = "10.77.0.1"
PAUSE_IMAGE = "registry.k8s.io/pause:3.10"
DISKS_PER_NODE = 6
BUS = "unix:path=/run/node-bus"  # each node has its own /run
SHUTDOWN_SECONDS = 90
Value = TypeVar("Value")


def run(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=300)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: exit code {done.returncode}\n"
                             f"{done.stdout[-4000:]}{done.stderr[-2000:]}")
    return done.stdout


def eventually(condition: Callable[[], Value | None], what: str, seconds: float = 300, pause: float = 1) -> Value:
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds} s: {what}")
        time.sleep(pause)
    return value


def is_ready(thing: Json) -> bool:
    """Of a node or a pod."""
    return "deletionTimestamp" not in thing["metadata"] and any(
        each["type"] == "Ready" and each["status"] == "True" for each in thing["status"].get("conditions", ()))


class ControlPlane(ApiServer):
    @contextlib.contextmanager
    def refusing(self) -> Iterator[None]:
        """Restarts the API server before and after the body. In between, it answers 403 to all but administrators,
        which prolongs the moment in which a new API server has not yet loaded the roles."""
        command = self._processes["kube-apiserver"].args
        assert isinstance(command, tuple) and "--authorization-mode=RBAC" in command
        self._restart(*(each.replace("-mode=RBAC", "-mode=AlwaysDeny") for each in command))
        try:
            yield
        finally:
            self._restart(*command)

    def _restart(self, *command: str) -> None:
        self._processes["kube-apiserver"].kill()
        self._processes["kube-apiserver"].wait()
        self.spawn(*command)
        eventually(self._is_ready, "the API server is back")


class Node:
    def __init__(self, number: int, work: pathlib.Path, cgroup: Cgroup) -> None:
        self.name = f"node{number}"  # also of its interface in the caller's namespace
        self.number = number
        self.directory = work / self.name
        self.cgroup = cgroup.child(self.name)
        self.router, self.ip = f"10.77.{number}.1", f"10.77.{number}.2"
        self.pod_network = f"10.244.{number}.0/24"
        self._process: subprocess.Popen[bytes]

    @property
    def pid(self) -> int:
        return self._process.pid

    def power_on(self, api: ApiServer) -> None:
        (self.directory / "started").unlink(missing_ok=True)
        self.cgroup.create()
        enter = "".join(f"echo $$ >'{each}/cgroup.procs' && " for each in self.cgroup.directories.values())
        with open(self.directory / "node.log", "a") as log:
            process = self._process = subprocess.Popen(
                ["sh", "-c", enter + 'exec "$@"', "sh", "unshare", "--cgroup", "--net", "--mount", "--uts", "--ipc",
                 "--pid", "--kill-child", "--mount-proc", HERE / "node.sh", self.directory, *self.cgroup.directories],
                stdin=subprocess.PIPE, stdout=log, stderr=log,
                env={**api.environment, "DBUS_SYSTEM_BUS_ADDRESS": BUS, "NODE_IP": self.ip,
                     "NODE_LABELS": f"topology.kubernetes.io/zone={self.name}"})
        eventually(lambda: (self.directory / "started").exists() or process.poll() is not None, f"{self.name} starts")
        assert process.poll() is None and process.stdin, (self.directory / "node.log").read_text()
        run("ip", "link", "add", self.name, "up", "type", "veth", "peer", "name", "eth0", "netns", self.pid)
        run("ip", "address", "add", f"{self.router}/24", "dev", self.name)
        self.run("sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {self.ip}/24 dev eth0; "
                              f"ip route add 10.0.0.0/8 via {self.router}")
        run("ip", "route", "add", self.pod_network, "via", self.ip)
        run("ip", "route", "add", SERVICE_NETWORK, "via", self.ip, "metric", self.number)
        process.stdin.write(b"\n")
        process.stdin.close()

    def power_off(self) -> None:
        """Its disks keep even what was not synced."""
        subprocess.run(["ip", "link", "delete", self.name], capture_output=True)  # it may have gone with the node
        self._process.kill()
        self._process.wait()
        self.cgroup.remove()

    def shut_down(self) -> None:
        """As `systemctl poweroff`: the kubelet first stops the pods."""
        self.run("dbus-send", f"--bus={BUS}", "--print-reply", "--dest=org.freedesktop.login1",
                 "/org/freedesktop/login1", "org.freedesktop.login1.Manager.PowerOff", "boolean:false")
        self._process.wait(SHUTDOWN_SECONDS + 30)
        self.power_off()

    def run(self, *command: object) -> str:
        """In the node's network, mount and PID namespaces."""
        return run("nsenter", f"--target={self.pid}", "--net", "--mount", f"--pid=/proc/{self.pid}/ns/pid_for_children",
                   *command)

    @contextlib.contextmanager
    def _dropping(self, *rule: str) -> Iterator[None]:
        run("iptables", "--append", *rule, "--jump", "DROP")
        try:
            yield
        finally:
            run("iptables", "--delete", *rule, "--jump", "DROP")

    def cut_from_api_server(self, api: ApiServer) -> contextlib.AbstractContextManager[None]:
        return self._dropping("INPUT", "-i", self.name, "-p", "tcp", "--dport", str(api.port))

    def cut_from_nodes(self) -> contextlib.AbstractContextManager[None]:
        """The caller still reaches its pods."""
        return self._dropping("FORWARD", "-i", self.name)

    def frozen(self) -> contextlib.AbstractContextManager[None]:
        return frozen(self.cgroup.of("freezer"))

    def pod_cgroup(self, controller: str, pod: Json) -> pathlib.Path:
        return next(self.cgroup.of(controller).glob(f"kubepods/*/pod{pod['metadata']['uid']}"))

    def configure(self, api: ApiServer, images: pathlib.Path) -> None:
        here = self.directory
        for name in ("log", "cni", *(f"lib/disks/{n}" for n in range(DISKS_PER_NODE))):
            (here / name).mkdir(parents=True)
        (here / "images").symlink_to(images)
        (here / "kubeconfig").symlink_to(api.kubeconfig)
        (here / "cni/pods.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [{
            "type": "ptp", "ipam": {"type": "host-local", "subnet": self.pod_network,
                                    "routes": [{"dst": "10.0.0.0/8"}]}}]}))
        (here / "containerd.toml").write_text(f"""version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "{PAUSE_IMAGE}"
            restrict_oom_score_adj = true
            disable_apparmor = true
            cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{here}/cni"}}""")
        (here / "kubelet.json").write_text(json.dumps({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [CONTROL_IP], "clusterDomain": "cluster.local",
            "resolvConf": "", "protectKernelDefaults": True, "oomScoreAdj": 0, "maxOpenFiles": 16384,
            "imageGCHighThresholdPercent": 100, "evictionHard": {"memory.available": "100Mi"}, "failSwapOn": False,
            "shutdownGracePeriod": f"{SHUTDOWN_SECONDS}s", "shutdownGracePeriodCriticalPods": "30s",
            "volumePluginDir": "/var/lib/volume-plugins"}))


class Kubernetes:
    """It ends with the caller's PID namespace."""

    def __init__(self, work: pathlib.Path, images: pathlib.Path, cgroup: Cgroup) -> None:
        self.work, self.images = work, images
        self.nodes = {node.name: node for node in (Node(number, work, cgroup) for number in (1, 2, 3))}
        run("ip", "link", "set", "lo", "up")
        assert not run("ip", "route") and len(run("ip", "-o", "link", "show", "up").splitlines()) == 1, "no sandbox"
        run("ip", "address", "add", f"{CONTROL_IP}/32", "dev", "lo")
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        (work / "resolv.conf").write_text(f"nameserver {CONTROL_IP}\n")
        run("mount", "--bind", work / "resolv.conf", "/etc/resolv.conf")
        self.api = ControlPlane(work / "control", CONTROL_IP)

    def start(self) -> None:
        api = self.api
        api.start("--kubelet-preferred-address-types=InternalIP")
        common = f"--kubeconfig={api.kubeconfig}", "--leader-elect=false", "--secure-port=0"
        api.spawn(program("kube-controller-manager"), *common, f"--root-ca-file={api.ca}",
                  f"--service-account-private-key-file={api.key}", f"--flex-volume-plugin-dir={api.directory}/plugins")
        api.spawn(program("kube-scheduler"), *common)
        (api.directory / "Corefile").write_text(
            f"cluster.local {{\n bind {CONTROL_IP}\n kubernetes {{\n  kubeconfig {api.kubeconfig} test\n }}\n}}\n")
        api.spawn(program("coredns"), "-conf", f"{api.directory}/Corefile")
        if (self.images / "snapshot-controller").exists():
            self.kubectl("create", "-f", (self.images / "snapshot-crds").resolve())
            api.spawn(f"{self.images}/snapshot-controller", f"--kubeconfig={api.kubeconfig}")
        for node in self.nodes.values():
            node.configure(api, self.images)
            node.power_on(api)
        self._offer_disks()
        self.await_nodes()

    def await_nodes(self) -> None:
        eventually(lambda: sum(map(is_ready, self.api.request("GET", "/api/v1/nodes")["items"])) == len(self.nodes),
                   "all nodes are ready")

    def kubectl(self, *arguments: object, stdin: str = "", seconds: float = 300) -> str:
        return self.api.run("kubectl", *arguments, stdin=stdin, seconds=seconds).stdout

    def pods(self, namespace: str, selector: str = "") -> list[Json]:
        """Without those that have ended. A Deployment leaves them behind after a node's shutdown."""
        pods = self.api.request("GET", f"/api/v1/namespaces/{namespace}/pods?labelSelector={selector}")["items"]
        return [pod for pod in pods if pod["status"]["phase"] not in ("Succeeded", "Failed")]

    def node_of(self, pod: Json) -> Node:
        return self.nodes[pod["spec"]["nodeName"]]

    def _offer_disks(self) -> None:
        self.api.request("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "local"}, "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer"})
        for name in self.nodes:
            here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [name]}]}
            for n in range(DISKS_PER_NODE):
                self.api.request("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"{name}-{n}"}, "spec": {
                    "storageClassName": "local", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                    "local": {"path": f"/var/lib/disks/{n}"},
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}})
