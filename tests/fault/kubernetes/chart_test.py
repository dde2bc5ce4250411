"""The Helm chart against a real API server: what it refuses, what it installs, and what its pods' scripts ask for."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness import eventually, main
from kubernetes import api_server
from kubernetes.api_server import Json

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
CHART = SOURCE / "deploy/kubernetes/chart"
OPTIONAL_KINDS = {"snapshot.storage.k8s.io": {"VolumeSnapshotClass": "Cluster"},
                  "monitoring.coreos.com": {"ServiceMonitor": "Namespaced", "PrometheusRule": "Namespaced"}}
IMAGE = ("--set", "image.repository=registry.example.com/picket")
CRITICAL_CLASSES = ["system-node-critical", "system-cluster-critical"]
# As in GKE, and in Kubernetes' manual under "Limit Priority Class consumption by default".
ADMISSION = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": [{
    "name": "ResourceQuota", "configuration": {
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "ResourceQuotaConfiguration", "limitedResources": [{
            "resource": "pods",
            "matchScopes": [{"scopeName": "PriorityClass", "operator": "In", "values": CRITICAL_CLASSES}]}]}}]}
OUTSIDE = "cluster.enabled=false,driver.outside.masters={10.0.0.1:7400}"
WRONG_VALUES = {
    "image.repository=a b": "image/repository",
    "masters.replicas=2": "masters/replicas",
    "masters.replica=3": "'replica' not allowed",
    "chunkservers.replicas=2": "chunkservers/replicas",
    "chunkservers.storage.size=100": "storage/size",
    "chunkservers.settings.dir=/tmp": "chunkservers.settings.dir is set by the chart",
    "chunkservers.settings.reserved=1GiB": "'reserved' not allowed",
    "gateways.settings.lease_duration=1s": "'lease_duration' not allowed",
    "gateways.names={a b}": "gateways/names",
    "socketDir=/run": "socketDir",
    "storageClass.failoverAfter=soon": "failoverAfter",
    "storageClass.replication=4": "higher than chunkservers.replicas",
    "storageClass.default=true": "would keep their data on Picket itself",
    "chunkservers.storage.className=picket": "would keep their data on Picket itself",
    "cluster.enabled=false": "list the masters in driver.outside.masters",
    "driver.outside.masters={a:7400}": "set cluster.enabled=false",
    f"{OUTSIDE},driver.outside.nodeSecret=a": "needs both",
}

scratch = tempfile.TemporaryDirectory()
api = api_server.ApiServer(scratch.name)


def setUpModule() -> None:
    unittest.addModuleCleanup(scratch.cleanup)
    unittest.addModuleCleanup(api.stop)
    admission = api.directory / "admission.json"
    admission.write_text(json.dumps(ADMISSION))
    api.start("--disable-admission-plugins=ServiceAccount", "--endpoint-reconciler-type=none",
              f"--admission-control-config-file={admission}")


class Release(unittest.TestCase):
    """Each test has a namespace of its own. No pod runs."""

    def setUp(self) -> None:
        self.namespace = re.sub("[^a-z]", "-", self._testMethodName)[:50].strip("-")
        self.core = f"/api/v1/namespaces/{self.namespace}"
        api.request("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace}})
        self.addCleanup(self.helm, "uninstall", "picket", "--ignore-not-found")

    def helm(self, *arguments: object) -> str:
        return api.run("helm", "--namespace", self.namespace, *arguments).stdout

    def install(self, values: str = "cluster.enabled=true") -> str:
        return self.helm("upgrade", "--install", "picket", CHART, *IMAGE, "--set", values)

    def pod_specs(self) -> dict[str, Json]:
        return {each["metadata"]["name"].removeprefix("picket-"): each["spec"]["template"]["spec"]
                for kind in ("statefulsets", "deployments", "daemonsets")
                for each in api.request("GET", f"/apis/apps/v1/namespaces/{self.namespace}/{kind}")["items"]}

    def start_counting_quotas(self) -> None:
        """Kubernetes' controller would do this. Until then, the API server applies no quota."""
        for quota in api.request("GET", f"{self.core}/resourcequotas")["items"]:
            api.request("PATCH", f"{self.core}/resourcequotas/{quota['metadata']['name']}/status",
                        {"status": {"hard": quota["spec"]["hard"], "used": {"pods": "0"}}})

    def try_pod(self, name: str, spec: Json) -> Json:
        """The pod as the API server would admit it, or its refusal."""
        if name in ("master", "chunkserver"):
            spec = spec | {"volumes": [*spec["volumes"], {"name": "data", "persistentVolumeClaim": {"claimName": "a"}}]}
        try:
            return api.request("POST", f"{self.core}/pods?dryRun=All", {"metadata": {"name": name}, "spec": spec})
        except api_server.ApiError as error:
            return {"refusal": str(error)}

    def try_pods(self) -> dict[str, Json]:
        """One of each kind that the release has, once the API server knows its quota."""
        self.start_counting_quotas()
        specs = self.pod_specs()
        eventually(lambda: "refusal" not in self.try_pod("csi-controller", specs["csi-controller"]), "a pod passes")
        return {name: self.try_pod(name, spec) for name, spec in specs.items()}


class Chart(Release):
    def test_lint_and_version(self) -> None:
        self.assertEqual(api.run("helm", "lint", "--strict", CHART, *IMAGE).stderr, "")
        [version] = re.findall(r"^project\(picket VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text(), re.M)
        self.assertIn(f"\nversion: {version}\nappVersion: {version}\n", (CHART / "Chart.yaml").read_text())

    def test_rendering_again_gives_the_same(self) -> None:
        for template in (CHART / "templates").iterdir():
            self.assertNotRegex(template.read_text(), r"\{\{[^}]*\b(rand\w+|lookup|now|uuidv4|gen[A-Z]\w+)\b")

    def test_wrong_values(self) -> None:
        for name, values, cause in [("a.b", "cluster.enabled=true", "the release's name"),
                                    *(("picket", *each) for each in WRONG_VALUES.items())]:
            with self.subTest(values):
                done = api.run("helm", "template", name, CHART, *IMAGE, "--set", values, check=False)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(cause, done.stderr)

    def test_an_installation_needs_an_image(self) -> None:
        with self.assertRaisesRegex(AssertionError, "image.repository is not set"):
            self.helm("install", "picket", CHART)
        self.assertEqual(self.pod_specs(), {})

    def test_a_template_has_all_that_an_installation_has(self) -> None:
        groups = [group["name"] for group in api.request("GET", "/apis")["groups"]]
        optional = [f"--api-versions={group}/v1" for group in OPTIONAL_KINDS if group in groups]
        rendered = self.helm("template", "picket", CHART, *IMAGE, *optional)
        self.assertIn("\nkind: ValidatingAdmissionPolicyBinding\n", rendered)
        self.install()
        self.assertEqual(rendered.split(), self.helm("get", "manifest", "picket").split())
        with self.assertRaisesRegex(AssertionError, "kubeVersion"):
            self.helm("template", "picket", CHART, *IMAGE, "--kube-version=1.29.0")

    def test_another_domain_replaces_no_pod(self) -> None:
        self.install()
        before = self.pod_specs()
        with self.assertRaisesRegex(AssertionError, "clusterDomain-cannot-change"):
            self.install("clusterDomain=other.local")
        self.assertEqual(self.pod_specs(), before)
        self.install()

    def test_only_the_mounts_need_privileges(self) -> None:
        api.request("PATCH", self.core, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.install("socketDir=")
        refused = {name: pod["refusal"] for name, pod in self.try_pods().items() if "refusal" in pod}
        self.assertEqual(set(refused), {"csi-node", "csi-mounter"})
        for refusal in refused.values():
            self.assertIn("violates PodSecurity", refusal)

    def test_all_pods_are_admitted_and_outrank_those_of_users(self) -> None:
        critical = {"priorityClassName": CRITICAL_CLASSES[0], "containers": [{"name": "main", "image": "none"}]}
        self.assertIn("insufficient quota", self.try_pod("early", critical)["refusal"])
        highest_of_users = 1_000_000_000
        for values, kinds in (("cluster.enabled=true", 6), (OUTSIDE, 3)):
            self.install(values)
            pods = self.try_pods()
            self.assertEqual(len(pods), kinds)
            for name, pod in pods.items():
                self.assertNotIn("refusal", pod, name)
                self.assertGreater(pod["spec"]["priority"], highest_of_users, name)

    def test_a_node_plugin_deletes_only_the_pods_of_its_node(self) -> None:
        self.install()
        for name, node in (("plugin", "a"), ("near", "a"), ("far", "b"), ("pending", "")):
            api.request("POST", f"{self.core}/pods", {"metadata": {"name": name}, "spec": {
                "nodeName": node, "serviceAccountName": "picket-csi-node",
                "containers": [{"name": "main", "image": "none"}]}})
        of_plugin = api.token_of(self.namespace, "picket-csi-node", pod="plugin")

        def may_delete(pod: str, token: str) -> bool:
            try:
                api.request("DELETE", f"{self.core}/pods/{pod}?dryRun=All", token=token)
            except api_server.ApiError as error:
                self.assertIn("only the pods of that node", str(error))
                return False
            return True
        eventually(lambda: not may_delete("far", of_plugin), "the API server has loaded the policy")
        self.assertFalse(may_delete("pending", of_plugin))
        self.assertFalse(may_delete("near", api.token_of(self.namespace, "picket-csi-node")))
        self.assertTrue(may_delete("near", of_plugin))
        self.assertTrue(may_delete("far", api.token_of(self.namespace, "picket-csi-controller")))

    def test_the_servers_accept_the_settings(self) -> None:
        self.install("masters.settings.backup_keep=7,masters.settings.strict_reads=true,"
                     "gateways.settings.trash=false,gateways.settings.auth_to_local=RULE:[1:$1]")
        arguments = {name: spec["containers"][0]["args"][1:] for name, spec in self.pod_specs().items()}
        self.assertEqual(arguments["gateway"], ["--auth-to-local=RULE:[1:$$1]", "--trash=false"])
        for role, needed in (("master", "--dir=/none"), ("gateway", "--master=127.0.0.1:1")):
            flags = [each.replace("$$", "$") for each in arguments[role]]
            done = subprocess.run([os.environ[f"PICKET_{role.upper()}_PROGRAM"], needed, *flags, "--check-config"],
                                  capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_driver_alone(self) -> None:
        self.install(f"{OUTSIDE},driver.outside.controllerSecret=login,driver.outside.nodeSecret=invitation")
        specs = self.pod_specs()
        self.assertEqual(set(specs), {"csi-controller", "csi-node", "csi-mounter"})
        for name, secret in (("csi-controller", "login"), ("csi-node", "invitation")):
            self.assertIn("--master=10.0.0.1:7400", specs[name]["containers"][0]["args"])
            self.assertIn(secret, [each["secret"]["secretName"] for each in specs[name]["volumes"] if "secret" in each])

    def test_snapshots_and_monitoring(self) -> None:
        for group, kinds in OPTIONAL_KINDS.items():
            for kind, scope in kinds.items():
                plural = kind.lower() + ("es" if kind.endswith("s") else "s")
                schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
                api.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
                    "metadata": {"name": f"{plural}.{group}",
                                 "annotations": {"api-approved.kubernetes.io": "unapproved"}},
                    "spec": {"group": group, "scope": scope, "names": {"kind": kind, "plural": plural},
                             "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
        api.run("kubectl", "wait", "--for=condition=Established", "crd", "--all")
        self.install("monitoring.serviceMonitor=true,monitoring.alerts=true,monitoring.dashboard=true")
        self.assertIn("snapshotter", [each["name"] for each in self.pod_specs()["csi-controller"]["containers"]])
        api.request("GET", "/apis/snapshot.storage.k8s.io/v1/volumesnapshotclasses/picket")
        rules = api.request("GET", f"/apis/monitoring.coreos.com/v1/namespaces/{self.namespace}/prometheusrules/picket")
        self.assertEqual([rule["alert"] for group in rules["spec"]["groups"] for rule in group["rules"]],
                         re.findall(r"- alert: (\w+)", (SOURCE / "deploy/monitoring/alerts.yml").read_text()))
        dashboard = api.request("GET", f"{self.core}/configmaps/picket-dashboard")["data"]["picket.json"]
        self.assertEqual(json.loads(dashboard), json.loads((SOURCE / "deploy/monitoring/dashboard.json").read_text()))


class PodScripts(Release):
    """The functions of deploy/container, with the rights that the chart gives their pods."""

    def setUp(self) -> None:
        super().setUp()
        self.local = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.local / "ca.crt").symlink_to(api.ca)
        self.install()

    def holds(self, pod: str, script: str, uid: str = "none") -> bool:
        (self.local / "token").write_text(api.token_of(self.namespace, f"picket-{pod[:-2]}"))
        variables = {"PATH": os.environ["PATH"], "DATA": str(self.local), "RELEASE": "picket", "NODE_NAME": "node",
                     "POD_NAME": f"picket-{pod}", "POD_NAMESPACE": self.namespace, "POD_UID": uid, "MASTERS": "none",
                     "POD_DOMAIN": "invalid", "KUBERNETES_SERVICE_HOST": api.host,
                     "KUBERNETES_SERVICE_PORT": str(api.port)}
        # The stand-in for `timeout` says that no other master answers.
        done = subprocess.run(["bash", "-uo", "pipefail", "-c", f"""
            for part in "{SOURCE}"/deploy/container/{{servers,machine,pod-*,keeper}}.sh; do . "$part"; done
            ACCOUNT=$DATA SECRET_DIR=$DATA/secret MASTER_DIR=$DATA
            timeout() {{ false; }}
            find_pod
            if {script}; then echo yes; else echo no; fi"""], env=variables, capture_output=True, text=True, timeout=99)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.said = done.stderr
        return done.stdout.endswith("yes\n")

    def records(self, cluster: str) -> bool:
        (self.local / "picket.toml").write_text(f'cluster = "{cluster}"\n')
        return self.holds("master-0", "record_cluster")

    def test_one_cluster_is_founded_and_outlives_the_release(self) -> None:
        self.assertFalse(self.holds("master-1", "is_founder"))
        self.assertTrue(self.holds("master-0", "is_founder"))
        self.assertTrue(self.records("1111") and self.records("1111"))
        self.assertTrue(self.holds("master-0", "key() { echo key >$SECRET_DIR/key; }; refresh recovery-key 1 key"))
        self.helm("uninstall", "picket")
        self.install()
        self.assertFalse(self.holds("master-0", "is_founder"))
        self.assertFalse(self.records("2222"))
        self.assertIn("names another", self.said)
        self.assertEqual(api.request("GET", f"{self.core}/secrets/picket-recovery-key")["data"], {"key": "a2V5Cg=="})

    def test_invitations_are_renewed_and_reach_only_their_role(self) -> None:
        renew = "invite() {{ echo {1} >$SECRET_DIR/invitation; }}; refresh invitation-gateway {0} invite"
        fetched = "POD_INVITATION=$DATA/invitation; fetch_invitation gateway; grep -x {} $POD_INVITATION"
        for stamp, made, expected in (("monday", "a", "a"), ("monday", "b", "a"), ("tuesday", "c", "c")):
            self.assertTrue(self.holds("master-0", renew.format(stamp, made)))
            if made == "a":
                self.install("gateways.replicas=3")
            self.assertTrue(self.holds("gateway-0", fetched.format(expected)))
        for pod in ("gateway-0", "chunkserver-0"):
            for secret in ("invitation-master", "recovery-key", "csi-controller"):
                self.assertTrue(self.holds(pod, f"api GET $CORE/secrets/picket-{secret}; (($? == REFUSED))"))

    def test_a_deleted_pod_waits_for_its_note(self) -> None:
        path = f"{self.core}/pods/picket-chunkserver-0"
        uid = api.request("POST", f"{self.core}/pods", {"metadata": {"name": "picket-chunkserver-0"}, "spec": {
            "nodeName": "node", "containers": [{"name": "main", "image": "none"}]}})["metadata"]["uid"]

        def may_stop() -> bool:
            return self.holds("chunkserver-0", "may_stop", uid)
        self.assertTrue(may_stop())
        api.request("DELETE", path)
        self.assertFalse(may_stop())
        self.assertFalse(self.holds("chunkserver-0", "KUBERNETES_SERVICE_PORT=1 may_stop", uid))
        for noted, expected in ((uid, True), ("its-predecessor", False)):
            self.assertTrue(self.holds("master-0", f"write_note picket-chunkserver-0 {noted} stop"))
            self.assertEqual(may_stop(), expected)
        for value in ("yes", None):
            api.request("PATCH", path, {"metadata": {"annotations": {"picket/may-stop": value}}})
            self.assertEqual(may_stop(), bool(value))
        api.request("DELETE", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/picket-chunkserver")
        self.assertTrue(may_stop())


if __name__ == "__main__":
    api_server.require()
    main()
