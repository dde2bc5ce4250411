"""bench/network as a command, its verdicts, and the rate limits of picket-torture. No minimum speed is required."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from xml.etree import ElementTree

from harness import MASTER_PROGRAM, main
from torture import sandbox
from torture.links import bridge, proxy

BENCH = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "bench"
sys.path.insert(0, str(BENCH))

from testbed import measure, results, scenes  # noqa: E402

NO_NAMESPACES = sandbox.may_enter() or bridge.missing_tools()


class Benchmark(unittest.TestCase):
    @unittest.skipIf(NO_NAMESPACES, NO_NAMESPACES)
    def test_links_limit_picket_and_the_baseline(self) -> None:
        for flags in ([], ["--secure"]):
            with self.subTest(flags), tempfile.TemporaryDirectory() as directory:
                done = subprocess.run(
                    [sys.executable, BENCH / "network", "--build", pathlib.Path(MASTER_PROGRAM).parents[1], "--dir=.",
                     "--only=slow_client", "--rate=500", "--scale=0.125", "--rounds=1", "--json=figures",
                     "--chart=chart", "--check", *flags], cwd=directory, capture_output=True, text=True)
                self.assertEqual(sorted(os.listdir(directory)), ["chart", "figures"], done.stderr)
                rows = json.loads(pathlib.Path(directory, "figures").read_text())["results"]
                self.assertEqual([row["errors"] for row in rows], [0, 0], done.stdout)
                self.assertEqual(done.returncode, 0 if all(row["met"] for row in rows) else 1)
                for row in rows:
                    self.assertLess(max(row["share"], row["tcp_share"]), 1.25)  # the limit and one burst
                    self.assertIn(row["title"], ElementTree.parse(f"{directory}/chart").getroot().itertext())

    def test_verdicts(self) -> None:
        def met(name: str, shares: list[float], *errors: str) -> bool:
            runs = [measure.Run(share, tcp_share=1, seconds=1, cpu_busy=0, errors=[], warnings=0) for share in shares]
            runs[0].errors.extend(errors)
            return results.summarize(scenes.select([name])[0].rows[0], runs, 1).met

        self.assertTrue(met("read_16", [0.1, 0.9, 0.9]))
        self.assertFalse(met("read_16", [0.7, 0.7, 1.0]))
        self.assertFalse(met("read_16", [0.9, 0.9, 0.9], "c0 failed"))
        self.assertFalse(met("write_16", [0.6, 0.9, 0.9]))


class Torture(unittest.TestCase):
    def test_the_proxy_applies_the_lower_rate(self) -> None:
        rules = proxy.Rules()
        rules.load([["SendRate", "a", 4000], ["Rate", "b", 8000]])
        self.assertEqual([rules.transfer_time(to, 1000, source) for source, to in ("ab", "cb", "ba")], [2, 1, 0])


if __name__ == "__main__":
    main()
