"""Scenes that run Kubernetes' own test suites against the release."""

import re
import subprocess

from cluster_scenes import Site
from driver_scenes import await_volumes
from kubelets import HERE
from kubernetes.api_server import program

KUBELET = "/var/lib/kubelet"
EXTERNAL_SECONDS_MAX = 3600
# The first need SSH to the nodes. The second expect a recursive chown, which VOLUME_MOUNT_GROUP replaces.
EXTERNAL_SKIPS = r"\[Disruptive\]|fsgroupchangepolicy"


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


def external(site: Site) -> None:
    """The external storage tests, for the capabilities in external.yaml."""
    images, log = site.kubernetes.images, site.kubernetes.work / "external.log"
    with open(log, "w") as output:
        code = subprocess.run(
            [images / "ginkgo", "-nodes=6", "-noColor", "-focus=External.Storage", f"-skip={EXTERNAL_SKIPS}",
             images / "e2e.test", "--", f"-storage.testdriver={HERE}/external.yaml", "-provider=skeleton",
             f"-kubectl-path={program('kubectl')}", "-e2e-verify-service-account=false"],
            env=site.kubernetes.api.environment, stdout=output, stderr=output, timeout=EXTERNAL_SECONDS_MAX).returncode
    text = log.read_text(errors="replace")
    passed = re.search(r"^SUCCESS! -- [1-9].*", text, re.M)
    assert code == 0 and passed, text[-4000:]
    print("   ", passed[0], flush=True)
    await_volumes(site, 1)
