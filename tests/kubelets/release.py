"""A release of the chart, as its operator sees it."""

import json
import re
import subprocess

from kubelets import HERE, Kubernetes, eventually, is_ready
from kubernetes.api_server import Json

DEPLOY = HERE.parents[1] / "deploy/kubernetes"
NAME = NAMESPACE = "picket"
SETTLE_SECONDS = 900


class Release:
    def __init__(self, kubernetes: Kubernetes) -> None:
        self.kubernetes = kubernetes

    def kubectl(self, *arguments: object, stdin: str = "") -> str:
        return self.kubernetes.kubectl("--namespace", NAMESPACE, *arguments, stdin=stdin, seconds=SETTLE_SECONDS)

    def helm(self, *arguments: object) -> str:
        return self.kubernetes.api.run("helm", "--namespace", NAMESPACE, *arguments).stdout

    def install(self) -> str:
        """Returns the notes."""
        notes = self.helm("install", NAME, DEPLOY / "chart", "--create-namespace", "--values", HERE / "values.yaml")
        self.settle()
        return notes

    def upgrade(self, *values: str, failing: tuple[str, ...] = ()) -> None:
        self.helm("upgrade", NAME, DEPLOY / "chart", "--reuse-values", "--set", ",".join(values))
        self.settle(failing)

    def pods(self, component: str) -> list[Json]:
        return self.kubernetes.pods(NAMESPACE, f"app.kubernetes.io/component={component}")

    def uids(self, *components: str) -> set[str]:
        return {pod["metadata"]["uid"] for component in components for pod in self.pods(component)}

    def try_picket(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """As the superuser."""
        master = eventually(lambda: next(filter(is_ready, self.pods("master")), None), "a master is ready")
        return self.kubernetes.api.run("kubectl", "--namespace", NAMESPACE, "exec", master["metadata"]["name"], "--",
                                       "picket", *arguments, check=False)

    def picket(self, *arguments: str) -> str:
        done = self.try_picket(*arguments)
        assert done.returncode == 0, f"picket {' '.join(arguments)}: {done.stdout}{done.stderr}"
        return done.stdout

    def json(self, *arguments: str) -> Json:
        return json.loads(self.picket("--json", *arguments))

    def settle(self, failing: tuple[str, ...] = ()) -> None:
        """Until every pod is up to date and ready, and Picket itself is healthy except for those checks."""
        def is_healthy() -> bool:
            status = self.try_picket("cluster", "status")
            found = re.findall(r"^(?:warning|critical) +(\w+)", status.stdout, re.M)
            return tuple(found) == failing if failing else status.returncode == 0
        eventually(self._is_rolled_out, "the release's pods are ready", SETTLE_SECONDS)
        try:
            eventually(is_healthy, "the cluster is healthy", pause=3)
        except AssertionError as failure:
            raise AssertionError(f"{failure}\n{self.try_picket('cluster', 'status').stdout}") from None

    def _is_rolled_out(self) -> bool:
        wanted = 0
        for kind in ("statefulsets", "deployments", "daemonsets"):
            for each in self.kubernetes.api.request("GET", f"/apis/apps/v1/namespaces/{NAMESPACE}/{kind}")["items"]:
                status = each["status"]
                count = each["spec"].get("replicas", len(self.kubernetes.nodes))
                updated = status.get("updatedReplicas", status.get("updatedNumberScheduled", 0))
                if status.get("observedGeneration") != each["metadata"]["generation"] or (
                        updated != count and not each["metadata"]["name"].endswith("mounter")):
                    return False
                wanted += count
        pods = self.kubernetes.pods(NAMESPACE, f"app.kubernetes.io/instance={NAME}")
        return len(pods) == wanted and all(map(is_ready, pods))
