"""picket-csi on a secure local cluster, called over its sockets as Kubernetes would.

The node plugin and the mounter each have their own mount namespace, as in their pods. The test's is the kubelet's.
Importing this module restarts the suite under Debian's Python, which has gRPC, or exits as skipped.
"""

import ctypes
import functools
import os
import pathlib
import signal
import struct
import subprocess
import sys
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from harness import GIB, eventually
from mount.mount_case import MNT_FORCE_DETACH, MOUNT_PROGRAM, MountTest, skip
from own_mounts import LIBC
from security.secure_case import QUICK, SecureCluster
from torture import overrides

DEBIAN_PYTHON = "/usr/bin/python3"
BUILD = pathlib.Path(MOUNT_PROGRAM).parents[2]
PROGRAM = BUILD / "client/csi/picket-csi"
KILL_AT_STEP = BUILD / "tests/fault/os_shim/libpicket-kill-at-step.so"
SANITIZER_OPTIONS = [f"{name}={value}" for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")]

if not PROGRAM.exists():
    skip("picket-csi is not built, because gRPC was not found or the build has ThreadSanitizer")
if not all(os.path.exists(f"/usr/lib/python3/dist-packages/{module}") for module in ("grpc", "google/protobuf")):
    skip("Debian's grpcio or protobuf for Python is not installed")
if sys.executable != DEBIAN_PYTHON:
    os.execv(DEBIAN_PYTHON, [DEBIAN_PYTHON, *sys.orig_argv[1:]])
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

import grpc  # noqa: E402
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory  # noqa: E402

Json = Any
CALL_SECONDS_MAX = 120
MS_BIND, MS_SHARED = 0x1000, 0x100000


@functools.cache
def methods() -> dict[str, tuple[str, Any, Any]]:
    """By name: the path, and the classes of the request and the response."""
    described = subprocess.check_output(["protoc", "--include_imports", "--descriptor_set_out=/dev/stdout",
                                         "client/csi/csi.proto"], cwd=os.environ["PICKET_SOURCE_DIR"])
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(described).file:
        pool.Add(file)
    # Protobuf 22 has replaced the factory.
    class_of = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    return {method.name: (f"/{service.full_name}/{method.name}", class_of(method.input_type),
                          class_of(method.output_type))
            for service in pool.FindFileByName("client/csi/csi.proto").services_by_name.values()
            for method in service.methods}


def capability(mode: str = "SINGLE_NODE_MULTI_WRITER", **mount: object) -> Json:
    return {"mount": mount, "access_mode": {"mode": mode}}


RWO = capability()
RWOP = capability("SINGLE_NODE_SINGLE_WRITER")
RWX = capability("MULTI_NODE_MULTI_WRITER")


def mounts_under(directory: pathlib.Path) -> list[str]:
    rows = map(str.split, pathlib.Path("/proc/self/mountinfo").read_text().splitlines())
    return [row[4] for row in rows if pathlib.Path(row[4].replace(r"\040", " ")).is_relative_to(directory)]


def store(path: pathlib.Path, text: str) -> None:
    with path.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


class Refused(Exception):
    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


class Part:
    """One of the driver's processes. Calling it sends a request, and raises Refused."""

    def __init__(self, socket: pathlib.Path, *arguments: object) -> None:
        self.socket = socket
        self.arguments = list(map(str, arguments))
        self.log = socket.with_suffix(".log")
        self._steps = socket.with_suffix(".steps")
        self.process: subprocess.Popen[bytes] | None = None

    def spawn(self, die_at_step: int = 0) -> None:
        self.socket.unlink(missing_ok=True)
        self._steps.write_bytes(struct.pack("2i", die_at_step, 0))
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "--propagation=unchanged", "env", "-i", f"LD_PRELOAD={KILL_AT_STEP}",
                 f"PICKET_STEPS_LEFT={self._steps}", f"HOME={self.socket.parent}", *SANITIZER_OPTIONS, PROGRAM,
                 *self.arguments],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self) -> "Part":
        starts = self.log.read_text().count(" listens at ") if self.log.exists() else 0
        self.spawn()
        eventually(lambda: self.log.read_text().count(" listens at ") > starts or not self.running, "the driver starts")
        assert self.running, self.log.read_text()
        return self

    @property
    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.pid

    def stop(self, how: int = signal.SIGKILL) -> int | None:
        if not self.process:
            return None
        self.process.send_signal(how)
        return self.process.wait(CALL_SECONDS_MAX)

    def restart(self) -> None:
        self.stop()
        self.start()

    def die_at_step(self, step: int) -> None:
        """Counts from now."""
        with self._steps.open("r+b", buffering=0) as file:
            file.write(struct.pack("2i", step, 0))

    def disarm(self) -> bool:
        """Returns whether it has reached that step."""
        with self._steps.open("r+b", buffering=0) as file:
            os.pwrite(file.fileno(), struct.pack("i", 1), 4)
            return bool(struct.unpack("i", file.read(4))[0] <= 0)

    def __call__(self, method: str, **fields: Json) -> Json:
        path, request, response = methods()[method]
        with grpc.insecure_channel(f"unix:{self.socket}", [("grpc.use_local_subchannel_pool", 1)]) as channel:
            call = channel.unary_unary(path, request.SerializeToString, response.FromString)
            try:
                answer = call(json_format.ParseDict(fields, request()), timeout=CALL_SECONDS_MAX)
            except grpc.RpcError as error:
                raise Refused(error.code().name, error.details()) from None
        return json_format.MessageToDict(answer, preserving_proto_field_name=True)


class Node:
    def __init__(self, directory: pathlib.Path, name: str, *flags: object) -> None:
        self.name = name
        self.state, self.kubelet = directory / "state", directory / "kube let"
        self.state.mkdir(parents=True)
        self.kubelet.mkdir()
        path = bytes(self.kubelet)
        assert LIBC.mount(path, path, None, ctypes.c_ulong(MS_BIND), None) == 0
        assert LIBC.mount(None, path, None, ctypes.c_ulong(MS_SHARED), None) == 0
        self.mounter = Part(self.state / "mounter.sock", "mounter", "--state-dir", self.state)
        socket = directory / "node.sock"
        self.plugin = Part(socket, "node", "--endpoint", f"unix://{socket}", "--node-name", name,
                           "--state-dir", self.state, *flags)

    @property
    def id(self) -> str:
        return str(self.plugin("NodeGetInfo")["node_id"])

    def mount_pids(self, volume: str = "") -> list[int]:
        pids = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                parent = int((process / "stat").read_bytes().rpartition(b")")[2].split()[1])
                if parent == self.mounter.pid and volume.encode() in (process / "cmdline").read_bytes():
                    pids.append(int(process.name))
        return pids

    def destroy(self) -> None:
        self.mounter.stop()  # first, because that frees whoever waits for a mount
        self.plugin.stop()
        LIBC.umount2(bytes(self.kubelet), MNT_FORCE_DETACH)


class Attachment:
    """A volume on a node, with the calls of the attacher and the kubelet."""

    def __init__(self, controller: Part, node: Node, volume: str, access: Json = RWO) -> None:
        self.controller, self.node, self.volume, self.access = controller, node, volume, access
        self.staging = node.kubelet / "plugins" / volume / "globalmount"
        self.staging.mkdir(parents=True, exist_ok=True)
        self.node_id = node.id
        self.context: Json = {}

    def attach(self, **fields: Json) -> "Attachment":
        self.context = self.controller("ControllerPublishVolume", volume_id=self.volume, node_id=self.node_id,
                                       volume_capability=self.access, **fields)["publish_context"]
        return self

    def detach(self) -> None:
        self.controller("ControllerUnpublishVolume", volume_id=self.volume, node_id=self.node_id)

    def _mount_fields(self) -> Json:
        return {"volume_id": self.volume, "publish_context": self.context, "staging_target_path": str(self.staging),
                "volume_capability": self.access}

    def stage(self) -> "Attachment":
        self.node.plugin("NodeStageVolume", **self._mount_fields())
        return self

    def unstage(self) -> None:
        self.node.plugin("NodeUnstageVolume", volume_id=self.volume, staging_target_path=str(self.staging))

    def new_target(self, pod_uid: str = "") -> pathlib.Path:
        parent = self.node.kubelet / "pods" / (pod_uid or str(uuid.uuid4())) / "volumes/kubernetes.io~csi" / self.volume
        parent.mkdir(parents=True)
        return parent / "mount"

    def publish(self, target: pathlib.Path | None = None, **fields: Json) -> pathlib.Path:
        target = target or self.new_target()
        self.node.plugin("NodePublishVolume", **self._mount_fields() | fields, target_path=str(target))
        return target

    def unpublish(self, target: pathlib.Path) -> None:
        self.node.plugin("NodeUnpublishVolume", volume_id=self.volume, target_path=str(target))

    def statistics(self, target: pathlib.Path) -> Json:
        return self.node.plugin("NodeGetVolumeStats", volume_id=self.volume, volume_path=str(target))

    def troubles(self, **paths: str) -> Json:
        health = self.node.plugin("NodeGetVolumeHealth", volume_id=self.volume, **paths)["volume_health"]
        assert health["volume_id"] == self.volume, health
        return health.get("health_statuses", [])

    @property
    def mount_pid(self) -> int:
        pid, = self.node.mount_pids(f"/{self.volume}/data")
        return pid

    def kill_mount(self) -> None:
        pid = self.mount_pid
        os.kill(pid, signal.SIGKILL)
        eventually(lambda: not os.path.exists(f"/proc/{pid}"), "the mounter has reaped the mount")


class DriverTest(MountTest):
    """A class has one cluster and one controller. Each test has its own nodes."""

    cluster_class = SecureCluster
    chunkservers = 1
    settings: dict[str, Any] = QUICK | overrides.ONE_SERVER.settings
    master: str
    invitation: pathlib.Path
    identity: list[str]
    controller: Part

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.master = cls.cluster.status()["master"]
        cls.invitation = pathlib.Path(cls.scratch, "invitation")
        cls.identity = cls.admit()
        cls.controller = cls.new_controller()
        cls.addClassCleanup(cls.controller.stop)
        cls.controller.start()

    @classmethod
    def admit(cls) -> list[str]:
        """Adds the driver's principals, and returns the controller's flags."""
        cls.invite_nodes()
        cls.cluster.ok("mkdir", "/volumes")
        cls.cluster.ok("user", "add", "csi")
        cls.cluster.ok("chown", "csi", "/volumes")
        host = cls.cluster.ok("user", "add", "controller", "--role=host", "--mount-only", "--acts-for=csi")
        cls.cluster.ok("login", "--out", f"{cls.scratch}/credentials", stdin=host.raw)
        return ["--credentials", f"{cls.scratch}/credentials", "--user", "csi"]

    @classmethod
    def invite_nodes(cls) -> None:
        added = cls.cluster.ok("user", "add", "nodes", "--role=host", "--mount-only", "--reusable")
        cls.invitation.write_bytes(added.raw)

    @classmethod
    def new_controller(cls, *flags: object) -> Part:
        socket = pathlib.Path(tempfile.mkdtemp(dir=cls.scratch), "controller.sock")
        return Part(socket, "controller", "--endpoint", f"unix://{socket}", "--master", cls.master, *cls.identity,
                    *flags)

    def setUp(self) -> None:
        super().setUp()
        self.nodes: list[Node] = []
        self.parts = [self.controller]
        self._names = 0

    def _abort_mounts(self) -> None:
        for node in getattr(self, "nodes", []):
            node.destroy()

    def _print_logs_after_failure(self) -> None:
        if not getattr(self, "_outcome").success:
            for part in self.parts:
                print(f"--- last lines of {part.log}", *part.log.read_text().splitlines()[-15:], sep="\n", flush=True)

    def node(self, name: str = "", *flags: object) -> Node:
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        directory.chmod(0o755)
        login = ["--invitation", self.invitation] if self.invitation.exists() else []
        node = Node(directory, name or f"node-{len(self.nodes)}", "--master", self.master, *login, *flags)
        self.nodes.append(node)
        self.parts += [node.mounter.start(), node.plugin.start()]
        return node

    def new_name(self) -> str:
        self._names += 1
        return f"{self.root[6:50]}-{self._names}"

    def create(self, access: Json = RWO, size: int = GIB, name: str = "", **fields: Json) -> str:
        created = self.controller("CreateVolume", name=name or self.new_name(), volume_capabilities=[access],
                                  capacity_range={"required_bytes": size}, **fields)
        return str(created["volume"]["volume_id"])

    def staged(self, node: Node | None = None, volume: str = "", access: Json = RWO) -> Attachment:
        return Attachment(self.controller, node or self.node(), volume or self.create(access), access).attach().stage()

    def listed(self, volume: str) -> Json:
        return self.cluster.ok("volume", "ls", volume, "--json").json["volumes"][0]

    def stored(self, volume: str, name: str) -> str:
        return str(self.cluster.ok("cat", f"/volumes/{volume}/data/{name}").out)

    @contextmanager
    def refused(self, code: str, text: str = "") -> Iterator[None]:
        with self.assertRaises(Refused) as caught:
            yield
        self.assertEqual(caught.exception.code, code, caught.exception)
        self.assertIn(text, str(caught.exception))
