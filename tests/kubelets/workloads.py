"""Clients that write during a scene, from outside the nodes, and check afterwards what they were told."""

import contextlib
import http.client
import itertools
import os
import subprocess
import threading
from collections.abc import Iterator

from kubelets import Kubernetes, eventually, is_ready, run
from kubernetes.api_server import ApiError, Json
from release import DEPLOY, NAME, NAMESPACE, Release
from torture.volumes.ledger import Ledger, now

PASSWORD = "only-for-tests"
PAUSE_SECONDS = 0.2


class Database:
    """The manual's StatefulSet. One client writes to each pod that it has ever had, for as long as that pod answers."""

    def __init__(self, kubernetes: Kubernetes) -> None:
        self.kubernetes = kubernetes
        self.ledger = Ledger()
        self.refusals = 0
        self._starts: dict[int, float] = {}
        self._numbers: dict[str, int] = {}  # of the pods, by UID
        self._clients: list[subprocess.Popen[str]] = []

    def create(self) -> None:
        self.kubernetes.kubectl("create", "secret", "generic", "postgres", f"--from-literal=password={PASSWORD}")
        self.kubernetes.kubectl("apply", "-f", DEPLOY / "postgresql.yaml")
        self.query("create table ledger (entry text)")

    def pod(self) -> Json:
        return eventually(lambda: next(filter(is_ready, self.kubernetes.pods("default", "app=postgres")), None),
                          "PostgreSQL is ready")

    def url(self, pod: Json = None) -> str:
        return f"postgresql://postgres:{PASSWORD}@{(pod or self.pod())['status']['podIP']}/postgres?connect_timeout=5"

    def query(self, text: str) -> list[str]:
        return run("psql", "-XAtq", self.url(), "-c", text).split()

    def await_commits(self, since: float, but_not_of: Json = None) -> float:
        """When the first of ten further commits was acknowledged."""
        old = but_not_of and self._numbers[but_not_of["metadata"]["uid"]]

        def first() -> float | None:
            times = [each.acknowledged or 0 for each in self.ledger.acknowledged()
                     if each.sent > since and each.machine != old]
            return min(times) if len(times) >= 10 else None
        return eventually(first, "PostgreSQL commits")

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        stop = threading.Event()
        self.refusals = 0
        follower = threading.Thread(target=self._follow_pods, args=[stop], daemon=True)
        follower.start()
        try:
            self.await_commits(now())
            yield
            self.await_commits(now())
        finally:
            stop.set()
            follower.join()
        self.check()

    def check(self) -> None:
        due = self.ledger.due()
        found = self.query("select entry from ledger")
        self.ledger.check_entries("PostgreSQL", due, found)
        self.ledger.note_read(found)
        self.ledger.check_one_writer(self._starts)
        print(f"    all {len(due)} acknowledged commits are there; {self.refusals} of this scene failed", flush=True)

    def _follow_pods(self, stop: threading.Event) -> None:
        writers: dict[str, threading.Thread] = {}
        while not stop.wait(0.5):
            try:
                pods = self.kubernetes.pods("default", "app=postgres")
            except (OSError, http.client.HTTPException, ApiError):  # the API server is restarting
                continue
            for pod in pods:
                uid = pod["metadata"]["uid"]
                if uid not in writers and "podIP" in pod["status"]:
                    self._starts.setdefault(self._numbers.setdefault(uid, len(self._numbers) + 1), now())
                    writers[uid] = threading.Thread(target=self._write, args=[pod, stop], daemon=True)
                    writers[uid].start()
        for writer in writers.values():
            while writer.is_alive():
                while self._clients:
                    self._clients.pop().kill()
                writer.join(0.1)

    def _write(self, pod: Json, stop: threading.Event) -> None:
        while not stop.wait(1):
            with subprocess.Popen(["psql", "-XAt", "-v", "ON_ERROR_STOP=1", self.url(pod)], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as client:
                self._clients.append(client)
                connected = _ask(client, "select 1") == "1"
                while connected and not stop.wait(PAUSE_SECONDS):
                    commit = self.ledger.begin(self._numbers[pod["metadata"]["uid"]])
                    if _ask(client, f"insert into ledger values ('{commit.entry}')") != "INSERT 0 1":
                        self.refusals += not stop.is_set()
                        break
                    commit.acknowledged = now()


def _ask(client: subprocess.Popen[str], statement: str) -> str:
    assert client.stdin and client.stdout
    with contextlib.suppress(BrokenPipeError):
        os.write(client.stdin.fileno(), f"{statement};\n".encode())
    return client.stdout.readline().strip()


class Bucket:
    """S3 through the gateways' Service, by a client that never retries."""

    URL = f"https://{NAME}-gateway.{NAMESPACE}.svc.cluster.local:9878/bucket"

    def __init__(self, release: Release) -> None:
        self.release = release
        self.stored: list[str] = []
        self._names = (f"object-{n}" for n in itertools.count())
        self._curl: list[str] = []

    def create(self) -> None:
        picket, ca = self.release.picket, self.release.kubernetes.work / "picket-ca.pem"
        picket("user", "add", "ann")
        picket("mkdir", "/bucket")
        picket("chown", "ann", "/bucket")
        key = self.release.json("s3", "key", "create", "--user", "ann")
        ca.write_text(self.release.kubectl("get", "configmap", f"{NAME}-cluster", "-o", r"jsonpath={.data.ca\.pem}"))
        self._curl = ["curl", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*", "--max-time", "120",
                      "--cacert", str(ca), "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
                      f"{key['access_key_id']}:{key['secret_access_key']}",
                      "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        self._put()

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """No write may fail."""
        stop, failures = threading.Event(), []

        def write() -> None:
            while not stop.wait(1):
                try:
                    self._put()
                except AssertionError as failure:
                    failures.append(str(failure).partition("exit code")[2])
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()
        assert not failures, f"{len(failures)} uploads failed: {failures[:5]}"
        self.check()

    def check(self) -> None:
        found = run(*self._curl, *(f"{self.URL}/{name}" for name in self.stored))
        assert found == "".join(name * 1000 for name in self.stored), "an object has changed"
        print(f"    all {len(self.stored)} objects are there", flush=True)

    def _put(self) -> None:
        name = next(self._names)
        run(*self._curl, "--request", "PUT", "--data-binary", name * 1000, f"{self.URL}/{name}")
        self.stored.append(name)
