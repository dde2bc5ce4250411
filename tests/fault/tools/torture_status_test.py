"""The rules by which picket-torture judges the output of `picket cluster status`."""

import unittest

from harness import main
from torture import status_rules as rules

SITES = {f"cs{n}": (f"cs{n}", f"host{n}", f"r{n % 3}") for n in range(6)}
SPREAD = rules.Chunk("01", 3, {"cs0", "cs1", "cs2"}, [])


def status(losses=(2, 2, 2), failed=()):
    return {"verdict": "degraded" if failed else "healthy",
            "margin": {level: {"losses": count} for level, count in zip(rules.LEVELS, losses)},
            "checks": [{"name": name, "failures": 1, "severity": "warning", "findings": ["x"]} for name in failed]}


def invariants(findings):
    return {finding.invariant for finding in findings}


class Rules(unittest.TestCase):
    def test_losses_of_a_coded_chunk(self):
        chunk = rules.Chunk("02", 3, set(), [{f"cs{n}"} for n in range(5)], 3)
        self.assertEqual([rules.survived_losses(chunk, SITES, level) for level in range(3)], [2, 2, 1])
        one_host = {name: (name, "host" if name < "cs3" else name, "r") for name in SITES}
        self.assertEqual([rules.survived_losses(chunk, one_host, level) for level in range(3)], [2, 0, 0])
        self.assertFalse(rules.lacks_redundancy(chunk, SITES))
        self.assertTrue(rules.lacks_redundancy(chunk, one_host))

    def test_a_true_status_passes(self):
        self.assertEqual(rules.judge_calm_cluster(status(failed=["first_backup"]), [SPREAD], SITES), [])
        two = SPREAD._replace(whole={"cs0", "cs1"})
        self.assertEqual(rules.judge_calm_cluster(status((1, 1, 1), ["replication"]), [SPREAD, two], SITES), [])

    def test_false_healthy(self):
        two = SPREAD._replace(whole={"cs0", "cs1"})
        for said in (status((2, 1, 1), ["replication"]), status((1, 1, 1)), status((1, 1, 1), ["first_backup"])):
            self.assertEqual(invariants(rules.judge_chunks(said, [two], SITES)), {rules.FALSE_HEALTHY}, said)
        self.assertEqual(invariants(rules.judge_servers(status(), 6, set(), {"cs0"})), {rules.FALSE_HEALTHY})
        self.assertEqual(rules.judge_servers(status(failed=["disks"]), 6, set(), {"cs0"}), [])
        self.assertEqual(invariants(rules.judge_servers(status(failed=["disks"]), 2, set(), {"cs0"})),
                         {rules.FALSE_HEALTHY})

    def test_false_alarm(self):
        for said in (status((2, 2, 1)), status(failed=["replication"]), {**status(), "margin": None}):
            self.assertEqual(invariants(rules.judge_calm_cluster(said, [SPREAD], SITES)), {rules.FALSE_ALARM}, said)
        self.assertEqual(invariants(rules.judge_servers(status(failed=["space_left"]), 6, {"cs0", "cs1"}, set())),
                         {rules.FALSE_ALARM})


if __name__ == "__main__":
    main()
