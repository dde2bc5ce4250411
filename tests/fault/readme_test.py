"""Runs the commands of the README and the manual's first steps, in one shell, in a stand-in for a built checkout.

Two things differ from a reader's session. PICKET_BUILD_DIR keeps ./deploy/quickstart and ./tests/torture from
installing and building, and REPLACED leaves ./tests/run out and shortens the fault-injection run.
The packages are left to tests/packages/run.
"""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

from harness import MASTER_PROGRAM, PICKET, main
from shown_output import blocks, missing_lines

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
BUILD = pathlib.Path(MASTER_PROGRAM).parent.parent
README = (SOURCE / "README.md").read_text()
FIRST_STEPS = (SOURCE / "docs/README.md").read_text()
REPLACED = {
    "./tests/run": "test -x ./tests/run",
    "./deploy/package ": "./deploy/package --help ",
    "sudo apt-get install ": "echo ",
    "./tests/torture --minutes 10":
        "./tests/torture --minutes 0.05 --seed 1 --faults kill-chunkserver --clients 2 --workloads sequential",
}
SECONDS_MAX = 500


class Readme(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-readme-")))
        self.checkout = self.scratch / "checkout"
        self.build = self.checkout / "build/release"
        self.build.mkdir(parents=True)
        for name in ("client", "master", "chunkserver", "tests"):
            (self.build / name).symlink_to(BUILD / name)
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith(("PICKET", "MAN"))}
        self.environment.update(HOME=str(self.scratch), TMPDIR=str(self.scratch), LC_ALL="C.UTF-8")

    def shell(self, script: str) -> str:
        with open(self.scratch / "output", "w+") as output:
            shell = subprocess.Popen(["bash", "-euxo", "pipefail", "-c", script], cwd=self.checkout,
                                     env=self.environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                     start_new_session=True)
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(SECONDS_MAX)
            if hung := shell.poll() is None:
                os.killpg(shell.pid, signal.SIGKILL)
                shell.wait()
            output.seek(0)
            text = output.read()
        self.assertEqual(shell.returncode, 0, f"a command {'hung' if hung else 'failed'}:\n{text[-3000:]}")
        return text

    def test_every_command_succeeds(self) -> None:
        for name in ("deploy", "tests"):
            (self.checkout / name).symlink_to(SOURCE / name)
        self.environment["PICKET_BUILD_DIR"] = str(self.build)
        self.addCleanup(subprocess.run, [PICKET, "dev", "down"], env=self.environment, capture_output=True)
        script = blocks(README + FIRST_STEPS, "sh")
        for command, replacement in REPLACED.items():
            self.assertEqual(script.count(command), 1, command)
            script = script.replace(command, replacement)
        output = self.shell(script + "picket-torture --list\n")
        for expected in ("\nhello\n", "PICKET(1)", "is HEALTHY", "decommissioned", "holding picket1.",
                         "Workloads:\n  sequential", "\nrefused with exit code 5"):
            self.assertIn(expected, output)
        self.assertEqual(missing_lines(blocks(README + FIRST_STEPS, "text"), output), [])

    def test_the_gateway_commands_that_the_quickstart_prints_succeed(self) -> None:
        self.environment["PICKET_BUILD_DIR"] = str(self.build)
        self.addCleanup(subprocess.run, [PICKET, "dev", "down"], env=self.environment, capture_output=True)
        printed = self.shell(f"'{SOURCE}/deploy/quickstart'")
        hdfs, curl = re.findall(r"^  ((?:hdfs|curl) .*127\.0\.0\.1.*)$", printed, re.M)
        self.assertRegex(self.shell(f"/usr/bin/{hdfs}"), r"(?m)^file$")
        self.assertRegex(self.shell(f"no_proxy='*' {curl}"), r'"pathSuffix": ?"file"')

    def test_the_torture_command_installs_builds_and_finds_the_programs(self) -> None:
        """Scripts that only log their arguments stand in for the package installer and for CMake."""
        self.shell(f"mkdir -p bin deploy tests/fault; cp '{SOURCE}/tests/torture' tests; "
                   f"cp -r '{SOURCE}/tests/fault/torture' tests/fault")
        for name in ("bin/cmake", "deploy/install-deps"):
            (self.checkout / name).write_text(f'#!/bin/sh\necho "{name} $*" >>calls\n')
            (self.checkout / name).chmod(0o755)
        output = self.shell('PATH="$PWD/bin:$PATH" tests/torture --list')
        self.assertIn("Workloads:\n  sequential", output)
        self.assertRegex((self.checkout / "calls").read_text(),
                         r"install-deps \n.*--preset release\n.*--build .* picket-torture-worker picket-failpoints\n")

    def test_every_link_leads_to_a_file(self) -> None:
        targets = re.findall(r"\]\(([^#)]+)", README)
        self.assertIn("docs/operations.md", targets)
        self.assertEqual([target for target in targets if not (SOURCE / target).is_file()], [])


if __name__ == "__main__":
    main()
