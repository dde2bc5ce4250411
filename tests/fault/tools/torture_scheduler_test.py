"""The scheduler of picket-torture makes up for the faults that a run has left out. Time is simulated."""

import types
import unittest
import unittest.mock
from typing import Any

from harness import main

from torture import faults, plan, scheduler
from torture.faults.base import Cost, Fault

SERVER = types.SimpleNamespace(name="cs1", role="chunkserver")


class Brief(Fault):
    name = "brief"
    cost = Cost(servers=1)

    def choose(self, world: Any, rng: Any) -> list[Any]:
        return [SERVER]

    def inject(self, world: Any, targets: Any, rng: Any) -> dict[str, Any]:
        return {}

    def heal(self, world: Any, targets: Any) -> None:
        pass


class Alone(Brief):
    name = "alone"
    cost = Cost(servers=1, data=True)


class WithoutTarget(Brief):
    name = "without-target"

    def choose(self, world: Any, rng: Any) -> list[Any]:
        return []


class MissingFaults(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 0.0
        self.history: list[tuple[str, str]] = []
        self.violations: list[str] = []
        clock = types.SimpleNamespace(monotonic=lambda: self.now, sleep=self.sleep)
        self.enterContext(unittest.mock.patch.object(scheduler, "time", clock))
        self.enterContext(unittest.mock.patch.dict(faults.ALL, {f.name: f for f in (Brief, Alone, WithoutTarget)}))
        events = unittest.mock.Mock(new_id=lambda: len(self.history), write=self.record)
        self.world = types.SimpleNamespace(
            events=events, busy=set(), dead_disks={}, at_goal=lambda: True,
            cluster=types.SimpleNamespace(chunkservers=[SERVER] * 5, workers=[], nodes=[]),
            violation=lambda invariant, text: self.violations.append(f"{invariant}: {text}"))

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.assertLess(self.now, 3600, "the scheduler does not end")

    def record(self, kind: str, fault: str, *_: Any, **__: Any) -> None:
        if kind != "note":
            self.history.append((kind, fault))

    def test_a_fault_that_was_left_out_runs_after_the_one_in_its_way(self) -> None:
        steps = [plan.Step(0, "brief", 3 * scheduler.WAIT_ALONE_S, 1), plan.Step(1, "alone", 5, 2)]
        tested = scheduler.Scheduler(self.world, steps, 3)
        tested.run(2 * scheduler.WAIT_FOR_BUDGET_S, lambda: False)
        self.assertEqual(self.history, [("fault", "brief")])
        tested.run_missing(steps, lambda: False)
        self.assertEqual(self.history, [("fault", "brief"), ("heal", "brief"), ("fault", "alone"), ("heal", "alone")])
        self.assertEqual(self.violations, [])

    def test_a_fault_without_a_target_fails_the_run_and_the_others_still_run(self) -> None:
        steps = [plan.Step(0, "without-target", 5, 1), plan.Step(1, "brief", 5, 2)]
        scheduler.Scheduler(self.world, [], 3).run_missing(steps, lambda: False)
        self.assertEqual(self.history, [("fault", "brief"), ("heal", "brief")])
        self.assertEqual(len(self.violations), 1)
        self.assertIn("injected: without-target found no target", self.violations[0])

    def test_an_interruption_ends_the_wait_and_starts_nothing(self) -> None:
        steps = [plan.Step(0, "without-target", 5, 1), plan.Step(1, "brief", 5, 2)]
        scheduler.Scheduler(self.world, [], 3).run_missing(steps, lambda: self.now > 10)
        self.assertEqual((self.history, self.violations), ([], []))

    def test_the_plan_has_each_fault_once(self) -> None:
        known = list(faults.ALL.values())
        for seed in range(20):
            for chosen in (known, known[:1], []):
                self.assertCountEqual([step.fault for step in plan.one_of_each(seed, chosen, 4)],
                                      [fault.name for fault in chosen])


if __name__ == "__main__":
    main()
