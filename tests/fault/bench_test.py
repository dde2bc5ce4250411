"""bench/run as a command, and the verdicts of the benchmarks on figures that are made up. No time is judged."""

import json
import os
import pathlib
import runpy
import subprocess
import sys
import tempfile
import unittest
from xml.etree import ElementTree

from harness import MASTER_PROGRAM, main

BENCH = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "bench"
sys.path.insert(0, str(BENCH))

import report  # noqa: E402
import rows  # noqa: E402


class Run(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))

    def bench(self, *words):
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent)}
        return subprocess.run([sys.executable, BENCH / "run", "--dir=.", "--chart=chart", *words], cwd=self.dir,
                              env=os.environ | built, capture_output=True, text=True)

    def test_figures_and_chart_are_all_that_it_leaves(self):
        done = self.bench("--only=lost_chunk", "--only=mkdir_1", "--rounds=1", "--patience=2", "--json=figures", "--check")
        self.assertEqual(sorted(os.listdir(self.dir)), ["chart", "figures"], done.stderr)
        results = json.loads((self.dir / "figures").read_text())["results"]
        self.assertEqual([result["name"] for result in results], ["mkdir_1", "lost_chunk"])
        self.assertEqual(done.returncode, any(result["missed"] for result in results))
        self.assertIn("lost_chunk", "".join(ElementTree.parse(self.dir / "chart").getroot().itertext()))

    def test_what_is_wrong_is_said_before_anything_is_measured(self):
        for wrong in ("--json=nowhere/figures", "--chart=.", "--rounds=0", "--dir=nowhere", "--only=nothing"):
            done = self.bench(wrong)
            self.assertEqual((done.returncode, done.stdout), (2, ""), wrong)


class Verdicts(unittest.TestCase):
    def test_a_row_is_held_to_both_of_its_targets(self):
        def missed(cpu, seconds):
            return report.summarize(rows.BULK[0], {"write_r3": [{"bytes": 1, "cpu_s": cpu, "seconds": seconds}],
                                                   "loopback": [{"bytes": 1, "cpu_s": 1, "seconds": 1}]})["missed"]
        self.assertEqual([missed(6.9, 5.8), missed(7.1, 5.8), missed(6.9, 6)], [False, True, True])

    def test_runs_count_by_what_the_host_took_and_not_by_their_results(self):
        row = next(row for row in rows.SMALL if row.name == "mkdir_1")

        def summary(*runs):
            result = report.summarize(row, {row.name: [{"operations": rate, "seconds": 1, "cpu_s": 1, "stolen": stolen}
                                                       for rate, stolen in runs]})
            return result["operations_per_s"], result["runs_counted"], result["operations_per_s_of_all_runs"], result["missed"]
        self.assertEqual(summary(*[(2000, 0)] * 4, *[(4000, 0)] * 3), (2000, 7, 2000, True))
        self.assertEqual(summary(*[(2000, 0.2)] * 6, *[(4000, 0.01)] * 5), (4000, 5, 2000, False))
        self.assertEqual(summary(*[(4000, 0.2)] * 6, *[(2000, 0.01)] * 5), (2000, 5, 4000, True))
        self.assertEqual(summary(*[(2000, 0.1)] * 6, (4000, 0)), (2000, 5, 2000, True))

    def test_a_cliff_is_more_than_twice_the_step_before(self):
        cliffs = runpy.run_path(str(BENCH / "scaling"))["cliffs"]
        found, = cliffs({"stat": [(1, 0), (2, 0), (4.2, 0)]}, (1, 10, 100))
        self.assertIn("from 10 to 100", found)

    def test_peers_are_to_be_behind(self):
        misses = runpy.run_path(str(BENCH / "peers"))["misses"]

        def missed(row, cpu, time):
            return any(misses([{"name": "other", "figures": {row: {"cpu_ratio": cpu, "time_ratio": time}}}]))
        self.assertEqual([missed("write_r3", 3.1, 1.1), missed("write_r3", 2.9, 5), missed("list", 1.1, 1.1), missed("list", 5, 0.9)],
                         [False, True, False, True])
        self.assertTrue(any(misses([])), "nothing was compared")


if __name__ == "__main__":
    main()
