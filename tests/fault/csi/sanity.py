"""Runs the specification's own tests, csi-sanity of kubernetes-csi/csi-test, against the driver on a secure cluster.

No package has that program. Build it, and run this with the environment of `ctest -V -N -R fault_csi_calls`:

    CSI_SANITY=PROGRAM python3 tests/fault/csi/sanity.py
"""

import os
import subprocess

from csi.driver import DriverTest
from mount import mount_case


class Sanity(DriverTest):
    def test_csi_sanity(self) -> None:
        node = self.node()
        subprocess.run([os.environ["CSI_SANITY"], f"--csi.endpoint=unix://{node.plugin.socket}",
                        f"--csi.controllerendpoint=unix://{self.controller.socket}",
                        f"--csi.mountdir={node.kubelet}/target", f"--csi.stagingdir={node.kubelet}/staging",
                        "--ginkgo.no-color"], check=True)
        self.assertEqual(node.mount_pids(), [])


if __name__ == "__main__":
    mount_case.main()
