"""A short torture run through all interfaces.

It runs alone, because its last round allows no error, and a stall of the machine is a fault like any other.
"""

import json
import subprocess

from harness import main
from torture_smoke_test import TortureCase


class AllInterfaces(TortureCase):
    def test_all_interfaces_agree(self) -> None:
        command = self.command("--minutes", "0.25", "--scenario", "interfaces", "--interfaces", "all", "--clients", "1",
                               "--chunkservers", "3", "--json")
        done = subprocess.run(command, capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, 0, done.stdout[:3000] + done.stderr[-3000:])
        checked = json.loads(done.stdout)["checked"]
        self.assertGreater(checked["interface_rounds_judged"], 1)
        self.assertLessEqual({"library", "cli", "s3", "webhdfs", "hdfs"}, set(checked["interfaces"].split(",")))
        self.nothing_left()


if __name__ == "__main__":
    main()
