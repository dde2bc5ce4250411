"""Runs the manual's first steps on a secure cluster. Only curl needs more than before: a certificate."""

import os
import pathlib
import re
import subprocess
from typing import Any

from harness import PICKET, main
from security.secure_case import QUICK, SecureTest

README = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/README.md").read_text()


class Readme(SecureTest):
    chunkservers = 3
    settings: dict[str, Any] = {**QUICK, "gateways": 1, "master_repair_grace": "0s", "master_suspect_after": "5s",
                                "master_dead_after": "6s"}

    def test_the_first_steps_succeed(self) -> None:
        credentials = self.cluster.status()["credentials"]
        pathlib.Path(self.cluster.home, ".curlrc").write_text(
            f'cert = "{credentials}/identity.pem"\ncacert = "{credentials}/ca.pem"\nnoproxy = "*"\n')
        steps = README.partition("\n## First steps\n")[2].partition("\n## ")[0]
        script = "".join(re.findall(r"^```sh\n(.*?)^```$", steps, re.M | re.S)).replace("man picket\n", "")
        script = script.partition("\n")[2]  # its first line sets the PATH of a checkout
        environment = {**self.cluster.environment, "TMPDIR": self.scratch,
                       "PATH": f"{os.path.dirname(PICKET)}:{os.environ['PATH']}"}
        done = subprocess.run(["bash", "-euxo", "pipefail", "-c", script], cwd=self.scratch, env=environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=500)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:])
        for expected in ("is HEALTHY", "decommissioned", "holding picket1.", "The cluster is secure"):
            self.assertIn(expected, done.stdout)


if __name__ == "__main__":
    main()
