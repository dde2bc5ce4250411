"""Scenes that run Kubernetes' own test suites against the release."""

import json
import pathlib
import re
import subprocess

from cluster_scenes import Site
from driver_scenes import await_volumes
from kubernetes.api_server import Json, program

KUBELET = "/var/lib/kubelet"
EXTERNAL_SECONDS_MAX = 3600
CAPABILITIES = ("persistence", "exec", "fsGroup", "multipods", "controllerExpansion", "snapshotDataSource",
                "pvcDataSource")
# All tests run with ReadWriteOnce claims, and those of reading and writing also with ReadWriteMany claims.
EXTERNAL_FOCUS = r"picket.csi\].\[Testpattern|\[Shared\].*(multiVolume|volumeIO|should.store.data)"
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


def _declare(path: pathlib.Path, *capabilities: str, **more: Json) -> str:
    """Writes a definition of the driver for the external storage tests, and returns the flag that names it."""
    of_chart = {"FromExistingClassName": "picket"}
    path.write_text(json.dumps({"StorageClass": of_chart, "SnapshotClass": of_chart, "DriverInfo": {
        "Name": "picket.csi", "Capabilities": dict.fromkeys(capabilities, True), "MaxFileSize": 100 << 20,
        "SupportedSizeRange": {"Min": "1Gi"}, "SupportedMountOption": {"noexec": {}},
        "StressTestOptions": {"NumPods": 4, "NumRestarts": 3},
        "VolumeSnapshotStressTestOptions": {"NumPods": 2, "NumSnapshots": 3}, **more}}))
    return f"-storage.testdriver={path}"


def external(site: Site) -> None:
    """Kubernetes' external storage tests."""
    images, log = site.kubernetes.images, site.kubernetes.work / "external.log"
    drivers = (_declare(log.with_name("once.json"), *CAPABILITIES),
               _declare(log.with_name("many.json"), *CAPABILITIES, "RWX", FeatureTag="[Shared]",
                        RequiredAccessModes=["ReadWriteMany"]))
    site.release.upgrade("storageClass.default=true")  # one test needs a default class
    with open(log, "w") as output:
        code = subprocess.run(
            [images / "ginkgo", "-nodes=8", "-noColor", f"-focus={EXTERNAL_FOCUS}", f"-skip={EXTERNAL_SKIPS}",
             images / "e2e.test", "--", *drivers, "-provider=skeleton",
             f"-kubectl-path={program('kubectl')}", "-e2e-verify-service-account=false"],
            env=site.kubernetes.api.environment, stdout=output, stderr=output, timeout=EXTERNAL_SECONDS_MAX).returncode
    text = log.read_text(errors="replace")
    passed = re.search(r"^SUCCESS! -- [1-9].*", text, re.M)
    assert code == 0 and passed, text[-4000:]
    print("   ", passed[0], flush=True)
    await_volumes(site, 1)
