"""A real API server of Kubernetes with its etcd, but without controllers or kubelets."""

import json
import os
import pathlib
import secrets
import shutil
import socket
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from typing import IO, Any

from hdfs import conda_env

Json = Any

START_SECONDS_MAX = 180
COMMAND_SECONDS_MAX = 120
SERVICE_NETWORK = "10.96.0.0/16"
SERVICE_IP = "10.96.0.1"
ETCD = os.environ.get("PICKET_ETCD_PROGRAM") or "etcd"


def skip_reason() -> str:
    """Why there can be no API server, or "" if there can."""
    if not shutil.which(ETCD):
        return "etcd is not installed (Debian: etcd-server)"
    return conda_env.skip_reason()


def require() -> None:
    """Exits as skipped if there can be no API server."""
    if reason := skip_reason():
        print(f"SKIPPED: {reason}")
        sys.exit(conda_env.EXIT_SKIPPED)


def program(name: str) -> str:
    return str(conda_env.KUBERNETES.find() / "bin" / name)


def free_ports(count: int) -> list[int]:
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [listener.getsockname()[1] for listener in listeners]
    for listener in listeners:
        listener.close()
    return ports


class ApiError(Exception):
    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"{status}: {text}")
        self.status = status


class ApiServer:
    """Enforces RBAC. `token` is an administrator's, and so is `kubeconfig`. Call `stop` even if `start` has failed."""

    def __init__(self, directory: str | pathlib.Path, host: str = "127.0.0.1") -> None:
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.host = host
        self.port, *self._etcd_ports = free_ports(3)
        self.url = f"https://{host}:{self.port}"
        self.token = secrets.token_hex(16)
        self.ca = self.directory / "ca.crt"  # the server's own certificate
        self.key = self.directory / "server.key"
        self.kubeconfig = self.directory / "kubeconfig"
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, *flags: str) -> None:
        """Without flags, a pod needs no service account, because no controller makes the default one."""
        self._write_credentials()
        client, peer = (f"http://127.0.0.1:{port}" for port in self._etcd_ports)
        self.spawn(ETCD, f"--data-dir={self.directory}/etcd", f"--listen-client-urls={client}",
                   f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
                   f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        self.spawn(program("kube-apiserver"), f"--etcd-servers={client}", f"--bind-address={self.host}",
                   f"--advertise-address={self.host}", f"--secure-port={self.port}", f"--tls-cert-file={self.ca}",
                   f"--tls-private-key-file={self.key}", f"--token-auth-file={self.directory}/tokens.csv",
                   "--authorization-mode=RBAC", f"--service-cluster-ip-range={SERVICE_NETWORK}",
                   f"--service-account-key-file={self.key}", f"--service-account-signing-key-file={self.key}",
                   "--service-account-issuer=https://kubernetes.default.svc", "--allow-privileged",
                   *(flags or ("--disable-admission-plugins=ServiceAccount", "--endpoint-reconciler-type=none")))
        deadline = time.monotonic() + START_SECONDS_MAX
        while not self._is_ready():
            if time.monotonic() > deadline or any(each.poll() is not None for each in self._processes.values()):
                raise RuntimeError(f"the API server did not start\n{self.log_ends()}")
            time.sleep(0.25)

    def spawn(self, *command: str) -> None:
        """Starts a part of the control plane, which `stop` ends."""
        name = os.path.basename(command[0])
        with open(self.directory / f"{name}.log", "ab") as log:
            self._processes[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self) -> None:
        while self._processes:
            _, process = self._processes.popitem()
            process.kill()
            process.wait()

    def log_ends(self) -> str:
        return "\n".join(f"--- {name}\n{(self.directory / f'{name}.log').read_text(errors='replace')[-2000:]}"
                         for name in self._processes)

    def request(self, method: str, path: str, body: Json = None, token: str = "") -> Json:
        """Raises ApiError for a refusal. The body of a PATCH is a merge patch."""
        with self._open(method, path, body, token) as response:
            return json.load(response)

    def token_of(self, namespace: str, account: str, pod: str = "") -> str:
        """A token of an existing service account. With a pod, it is as the kubelet would give it to that."""
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        spec = {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": pod}} if pod else {}
        return str(self.request("POST", path, {"spec": spec})["status"]["token"])

    @property
    def environment(self) -> dict[str, str]:
        """For kubectl and helm, which then use none of the user's own files."""
        return {"PATH": f"{os.path.dirname(program('kubectl'))}:{os.environ['PATH']}", "HOME": str(self.directory),
                "KUBECONFIG": str(self.kubeconfig)}

    def run(self, tool: str, *arguments: object, stdin: str = "", check: bool = True,
            seconds: float = COMMAND_SECONDS_MAX) -> subprocess.CompletedProcess[str]:
        command = [program(tool), *map(str, arguments)]
        done = subprocess.run(command, input=stdin, env=self.environment, capture_output=True, text=True,
                              errors="replace", timeout=seconds)
        if check and done.returncode != 0:
            raise AssertionError(f"{tool} {' '.join(command[1:])}: exit code {done.returncode}\n{done.stdout[-2000:]}"
                                 f"{done.stderr[-2000:]}")
        return done

    def _open(self, method: str, path: str, body: Json, token: str) -> IO[bytes]:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(self.url + path, None if body is None else json.dumps(body).encode(),
                                         {"Authorization": f"Bearer {token or self.token}", "Content-Type": kind},
                                         method=method)
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca))
        try:
            response: IO[bytes] = urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(
                request, timeout=COMMAND_SECONDS_MAX)
        except urllib.error.HTTPError as error:
            with error:
                raise ApiError(error.code, error.read().decode(errors="replace")) from None
        return response

    def _is_ready(self) -> bool:
        try:
            self._open("GET", "/readyz", None, "").close()
            self.request("GET", "/api/v1/namespaces/default")
        except (OSError, ApiError):
            return False
        return True

    def _write_credentials(self) -> None:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=kubernetes",
                        "-addext", f"subjectAltName=IP:{self.host},IP:{SERVICE_IP}",
                        "-keyout", self.key, "-out", self.ca], check=True, capture_output=True)
        (self.directory / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
