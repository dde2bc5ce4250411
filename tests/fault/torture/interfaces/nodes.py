"""Finds the interfaces that a run can use, and makes the node of their workload."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
from typing import Any

from ..node import Node

NAMES = {"library": "the C++ library", "cli": "picket commands", "python": "the Python package",
         "java": "picket:// in a JVM", "mount": "system calls on the mounts", "s3": "S3 at the gateways",
         "webhdfs": "WebHDFS at the gateways", "hdfs": "Hadoop RPC and data transfer at the gateways"}
HERE = pathlib.Path(__file__).resolve().parent
JARS = ("hadoop-client-api", "hadoop-client-runtime", "slf4j-api", "jcl-over-slf4j", "commons-logging")


def _python(prefix: pathlib.Path) -> tuple[str, str]:
    """The interpreter and its PYTHONPATH: those of the package in a build tree, if that is built."""
    built = prefix / "python"
    if (built / "site.stamp").exists():
        return (built / "interpreter").read_text(), f"{HERE.parents[1]}:{built / 'site'}"
    return sys.executable, str(HERE.parents[1])


def _java(prefix: pathlib.Path, scratch: pathlib.Path) -> list[str]:
    """The command that runs Steps.java; empty if something is missing. The JVM asks no name server."""
    folder = os.environ.get("PICKET_HADOOP_JARS")
    hadoop = [jar for name in JARS for jar in pathlib.Path(folder).rglob(f"{name}-[0-9]*.jar")] if folder else []
    own = [jar for place in ("java", "lib/picket-hadoop") for jar in (prefix / place).glob("picket-hadoop.jar")]
    if not (hadoop and own and shutil.which("javac")):
        return []
    (scratch / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx300m",
            f"-Djdk.net.hosts.file={scratch}/hosts", f"-Djava.io.tmpdir={scratch}",
            "-cp", ":".join(map(str, hadoop + own)), str(HERE / "Steps.java")]


def make_client(cluster: Any, user: str, environment: dict[str, str]) -> Node:
    prefix = pathlib.Path(cluster.programs["picket"]).parents[1]  # of an installation, or client/ of a build tree
    python, python_path = _python(prefix)
    environment = {"PYTHONPATH": python_path, **environment}
    java = _java(prefix, pathlib.Path(cluster.path("home")))
    imported = subprocess.run([python, "-B", "-c", "from picket import Client"], env=environment, capture_output=True)
    needs = {"python": (imported.returncode == 0, "the Python package"),
             "java": (java, "a JDK, picket-hadoop.jar and PICKET_HADOOP_JARS"),
             "mount": (cluster.mounts.nodes, "a mount"), "s3": (cluster.s3_clients, "a gateway that serves S3"),
             "webhdfs": (cluster.gateways, "a gateway"), "hdfs": (cluster.gateways, "a gateway")}
    interfaces = list(cluster.options.interfaces)
    for name, (present, what) in needs.items():
        if name in interfaces and not present:
            interfaces.remove(name)
            cluster.events.note(f"the interface {name} is left out: it needs {what}")
    os.makedirs(cluster.path("history", "interfaces"))
    settings = {
        "history": cluster.path("history", "interfaces", "i1.jsonl"), "seed": cluster.options.seed,
        "lease_s": cluster.lease_s, "interfaces": interfaces, "user": user,
        "credentials": environment.get("PICKET_CREDENTIALS"), "s3_key": cluster.path("kept", "s3-key.json"),
        "picket": cluster.programs["picket"], "worker": cluster.programs["picket-torture-worker"], "java": java,
        "mounts": [cluster.path("mounts", mount.name) for mount in cluster.mounts.nodes],
        "s3": [gateway.s3_address for gateway in cluster.gateways],
        "webhdfs": [gateway.http_address for gateway in cluster.gateways],
        "hdfs": [gateway.address for gateway in cluster.gateways]}
    node = cluster.make_node("i1", "interfaces-client",
                             [python, "-B", "-m", "torture.interfaces.worker", json.dumps(settings)], environment)
    node.workload = "interfaces"
    node.history = settings["history"]
    return node  # type: ignore[no-any-return]
