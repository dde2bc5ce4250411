"""The checker of the S3 workload passes correct histories and finds each violation."""

import unittest
from typing import Any, Optional

from torture.checks import checker_s3
from torture.checks.checker_history import Operation, Violations

Step = tuple[str, dict[str, Any], Optional[dict[str, Any]]]  # no result: the outcome is unknown


def put(writer: str, status: Optional[int], race: int = 1) -> Step:
    return "put", {"version": 1, "writer": writer, "race": race}, {"status": status} if status else None


def read(writer: str, whole: bool = True) -> Step:
    return "read", {}, {"version": 1 if writer else 0, "writer": writer, "whole": whole}


def found(*steps: Step) -> set[str]:
    violations = Violations()
    checker_s3.check_object([Operation(1, 1, n, name, "/b/k", args, n, n + 0.5, "ok" if result else "unknown",
                                       result=result or {}) for n, (name, args, result) in enumerate(steps)],
                            violations)
    return {violation["invariant"] for violation in violations.found}


class Checker(unittest.TestCase):
    def test_correct_histories(self) -> None:
        self.assertEqual(found(read(""), put("a", 200), put("b", 412), put("c", 409), read("a")), set())
        self.assertEqual(found(put("late", None), read(""), put("b", 412, race=2), read("late")), set())

    def test_each_violation(self) -> None:
        for invariant, *steps in (
                ("s3-two-winners", put("a", 200), put("b", 200)),
                ("s3-two-winners", put("a", 200), put("late", None), read("late")),
                ("s3-no-winner", put("a", 409), put("b", 412), read("")),
                ("s3-refused-visible", put("a", 412), read("a")),
                ("s3-lost", put("a", 200), read("")),
                ("s3-lost", put("a", None), read("a"), read("")),
                ("s3-lost", put("a", 200), ("read_back", {}, None)),
                ("s3-torn", put("a", 200), read("", whole=False))):
            self.assertEqual(found(*steps), {invariant}, steps)


if __name__ == "__main__":
    unittest.main()
