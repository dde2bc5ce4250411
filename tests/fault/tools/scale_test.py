"""bench/scale at a small size. What is counted must be right; how long it takes is for the benchmark to judge."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from group.group_case import require_etcd
from harness import MASTER_PROGRAM, main


class Scale(unittest.TestCase):
    def measure(self, *words):
        figures = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-"))) / "figures"
        subprocess.run([sys.executable, f"{os.environ['PICKET_SOURCE_DIR']}/bench/scale", *words, "--json", figures,
                        "--built", pathlib.Path(MASTER_PROGRAM).parent.parent])
        return {phase["phase"]: phase for phase in json.loads(figures.read_text())["phases"]}

    def test_more_servers_than_may_report_at_once(self):
        phases = self.measure("--servers=100", "--chunks=80k", "--open-files=1000", "--quiet=3")
        self.assertEqual(phases["reports"]["replicas"], 240_000)
        self.assertEqual(phases["reports"]["registrations"], 100, "nobody began twice")
        self.assertEqual(phases["open_files"]["opened"]["count"], 1000)
        self.assertEqual([name for name, phase in phases.items() if phase.get("beats_failed")], [])

    def test_a_successor_needs_no_full_report(self):
        phases = self.measure("failover", "--servers=10", "--chunks=20k", "--chunks-per-file=1", "--open-files=10",
                              "--quiet=0", "--cold=1")
        self.assertEqual(phases["standby"]["replicas"], 60_000)
        self.assertEqual(phases["new_term"]["replicas"], 0)
        self.assertGreater(phases["cold"]["cold_stat"]["count"], 0)

    def test_the_first_scan_finds_every_chunk_of_a_server_that_never_came(self):
        scan = self.measure("repair", "--servers=10", "--chunks=20k")["scan"]
        self.assertGreater(scan["lost"], 4096)
        self.assertEqual(scan["queued"], scan["lost"])

    def test_a_real_server_reports_in_pages_until_safe_mode_ends(self):
        self.assertEqual(self.measure("chunkserver", "--chunks=5k", "--quiet=0")["start"]["replicas"], 5000)


if __name__ == "__main__":
    require_etcd()
    main()
