"""A Podman whose images, volumes and networks are all in one directory, and which never pulls."""

import json
import os
import pathlib
import socket
import threading
from typing import Any

from machines import Failure, eventually, isolate, run

IMAGE = "picket"
PACKAGES = ("podman", "podman-compose", "runc", "netavark", "aardvark-dns", "iptables")
ULIMITS = ("nofile=16384:16384", "nproc=4096:4096")


def configure(work: pathlib.Path) -> None:
    """Applies to this process's children. Podman's defaults need systemd, and the right to raise resource limits."""
    files: dict[str, dict[str, object]] = {
        "CONTAINERS_CONF": {
            "containers.default_ulimits": ULIMITS, "containers.log_driver": "k8s-file",
            "engine.runtime": "runc", "engine.cgroup_manager": "cgroupfs", "engine.events_logger": "none",
            "engine.pull_policy": "never", "engine.tmp_dir": f"{work}/tmp", "engine.lock_type": "file",
            "network.network_backend": "netavark", "network.network_config_dir": f"{work}/networks"},
        "CONTAINERS_STORAGE_CONF": {
            "storage.driver": "overlay", "storage.graphroot": f"{work}/storage", "storage.runroot": f"{work}/run",
            "storage.options.overlay.skip_mount_home": "true"},
    }
    for variable, settings in files.items():
        path = work / variable.lower()
        path.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items()))
        os.environ[variable] = str(path)
    for variable in ("CONTAINER_HOST", "CONTAINER_CONNECTION"):
        os.environ.pop(variable, None)


def deny_all_names(server: socket.socket) -> None:
    """Returns each DNS query with the flags of a response that says NXDOMAIN."""
    while True:
        query, client = server.recvfrom(4096)
        server.sendto(query[:2] + b"\x81\x83" + query[4:], client)


def go_offline(work: pathlib.Path) -> None:
    """Enters a network namespace without routes, in which only containers' names resolve."""
    isolate()
    run("ip", "link", "set", "lo", "up")
    # Podman would replace 127.0.0.1 with public name servers.
    run("ip", "address", "add", "10.255.0.1/32", "dev", "lo")
    # Podman forwards the name of a removed container here. Without an answer, other names time out too.
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("10.255.0.1", 53))
    threading.Thread(target=deny_all_names, args=(server,), daemon=True).start()
    (work / "resolv.conf").write_text("nameserver 10.255.0.1\n")
    resolver = pathlib.Path("/etc/resolv.conf").resolve()
    if resolver.is_relative_to("/run"):  # which is now empty and private
        resolver.parent.mkdir(parents=True, exist_ok=True)
        resolver.touch()
    run("mount", "--bind", work / "resolv.conf", resolver)


def remove_containers() -> None:
    run("podman", "rm", "--all", "--force", "--time=0")
    run("podman", "volume", "rm", "--all")
    run("podman", "network", "prune", "--force")


def all_logs() -> str:
    names = run("podman", "ps", "--all", "--format={{.Names}}").split()
    return "".join(f"--- {name}\n{Container(name).log()[-3000:]}\n" for name in names)


class Container:
    def __init__(self, name: str) -> None:
        self.name = name

    def start(self, options: list[str], *arguments: str) -> "Container":
        run("podman", "run", "--detach", "--replace", "--pull=never", "--name", self.name, *options, IMAGE, *arguments)
        return self

    def inspect(self) -> Any:
        return json.loads(run("podman", "container", "inspect", self.name))[0]

    def ip(self) -> str:
        return str(next(iter(self.inspect()["NetworkSettings"]["Networks"].values()))["IPAddress"])

    def log(self) -> str:
        return str(run("sh", "-c", 'podman logs "$0" 2>&1', self.name))

    def run(self, *command: str, stdin: str = "", code: int = 0) -> str:
        return str(run("podman", "exec", "--interactive", self.name, *command, stdin=stdin, code=code))

    def await_healthy(self) -> None:
        """Ends with the image's own HEALTHCHECK."""
        eventually(lambda: self.run("picket-health", "--wait") == "" == run("podman", "healthcheck", "run", self.name),
                   f"{self.name} is healthy")

    def expect_exit(self, code: int, *texts: str) -> None:
        found, log = int(run("podman", "wait", self.name)), self.log()
        if found != code or not all(text in log for text in texts):
            raise Failure(f"{self.name} has exited with code {found}; expected {code}, and {texts} in its log")

    def stop(self) -> None:
        """With SIGTERM alone: after SIGKILL the code would be 137."""
        run("podman", "stop", "--time=180", self.name)
        self.expect_exit(0)
