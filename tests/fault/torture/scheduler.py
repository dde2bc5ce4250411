"""Carries out a plan: injects, heals, watches the processes. The main thread's loop during a run."""

import random
import time
from collections.abc import Callable

from .faults import ALL
from .faults.base import Cost
from .plan import Budget, Step

TICK_S = 0.05
WAIT_FOR_BUDGET_S = 40   # then the fault is left out
PAY_BACK_S = 120         # a fault's cost, after it was healed; then what it cost is a violation
RETRY_TARGETS_S = 0.5
WAIT_ALONE_S = 180       # for the target of a missing fault, while no other fault is active


class Active:
    def __init__(self, id, fault, targets, until, cost):
        self.id = id
        self.fault = fault
        self.targets = targets
        self.until = until
        self.cost = cost
        self.healed_at = None


class Scheduler:
    def __init__(self, world, steps, replication):
        self.world = world
        self.events = world.events
        self._steps = list(steps)
        cluster = world.cluster
        self._budget = Budget(len(cluster.chunkservers), replication, len(cluster.workers))
        self._active = []
        self._waiting_since = None
        self._try_again_at = 0.0
        self._injected: set[str] = set()

    def run(self, seconds, stopping):
        """Until the time is over or stopping() is true. Faults may still be active then: heal_all()."""
        start = time.monotonic()
        while time.monotonic() - start < seconds and not stopping():
            self._heal_due()
            self._start_due(time.monotonic() - start)
            self.watch()
            time.sleep(TICK_S)

    def run_missing(self, steps: list[Step], stopping: Callable[[], bool]) -> None:
        """Carries out the steps whose fault has not been injected yet, and waits until all faults are over."""
        for step in steps:
            deadline = time.monotonic() + WAIT_ALONE_S
            while step.fault not in self._injected and not stopping() and not self._begin(step):
                if self._active:
                    deadline = time.monotonic() + WAIT_ALONE_S
                elif time.monotonic() > deadline:
                    self.world.violation("injected", f"{step.fault} found no target in {WAIT_ALONE_S} s, "
                                                     "although no other fault was active")
                    break
                self._let_time_pass()
        while self._active and not stopping():
            self._let_time_pass()

    def _let_time_pass(self) -> None:
        time.sleep(RETRY_TARGETS_S)
        self._heal_due()
        self.watch()

    # Beginning.

    def _start_due(self, elapsed):
        if not self._steps or self._steps[0].at > elapsed or time.monotonic() < self._try_again_at:
            return
        step = self._steps[0]
        if self._waiting_since is None or self.world.dead_disks:  # a dead disk lasts longer than the wait
            self._waiting_since = time.monotonic()
        if self._begin(step):
            self._next()
        elif time.monotonic() - self._waiting_since > WAIT_FOR_BUDGET_S:
            self.events.note(f"{step.fault} left out: no target within {WAIT_FOR_BUDGET_S} s")
            self._next()
        else:
            self._try_again_at = time.monotonic() + RETRY_TARGETS_S

    def _next(self):
        self._steps.pop(0)
        self._waiting_since = None

    def _begin(self, step):
        fault = ALL[step.fault]()
        if not self._budget.allows(fault.cost) or (fault.cost.data and not self.world.at_goal()):
            return False
        rng = random.Random(step.seed)
        targets = fault.choose(self.world, rng)
        if not targets:
            return False
        id = self.events.new_id()
        cost = cost_for(fault, targets)
        if not self._budget.allows(cost):
            return False
        self._budget.take(id, cost)
        self.world.busy |= {node.name for node in targets}
        began = self.events.now()
        details = fault.inject(self.world, targets, rng)
        self.events.write("fault", fault.name, [node.name for node in targets], id, t=began,
                          hold=round(step.hold, 2), **details)
        self._injected.add(step.fault)
        self._active.append(Active(id, fault, targets, time.monotonic() + step.hold, cost))
        return True

    # Ending.

    def _heal_due(self):
        now = time.monotonic()
        for active in list(self._active):
            if active.healed_at is None and now >= active.until and active.fault.over(self.world):
                self._heal(active)
            if active.healed_at is not None:
                self._settle(active)

    def _heal(self, active):
        names = [node.name for node in active.targets]
        active.fault.heal(self.world, active.targets)
        active.healed_at = time.monotonic()
        self.events.write("heal", active.fault.name, names, active.id)
        self.world.busy -= set(names)

    def _settle(self, active):
        took = time.monotonic() - active.healed_at
        if active.fault.healed(self.world):
            if active.cost.data:
                self.events.write("note", active.fault.name, id=active.id, goal_after=round(took, 2),
                                  text=f"{active.fault.name}: every chunk at its goal {took:.1f} s after the heal")
        elif took > PAY_BACK_S:
            self.world.violation("recovers", f"{active.fault.name}: not at its goal {PAY_BACK_S} s after it was healed")
        else:
            return
        self._budget.give_back(active.id)
        self._active.remove(active)

    def heal_all(self, stopping):
        """Everything as it was, and every process running. What an operator has begun comes to its end, with all
        others well."""
        while (left := [active for active in self._active if active.healed_at is None]) and not stopping():
            for active in left:
                if active.fault.over(self.world):
                    self._heal(active)
            self.watch()
            time.sleep(TICK_S)
        self._active.clear()
        self.world.network.clear_all()
        for node in self.world.cluster.nodes:
            node.resume()
            if not node.running:
                node.start()

    # Watching.

    def watch(self):
        """A process that ended though nobody ended it is a violation; it is started again."""
        for node in self.world.cluster.nodes:
            if not node.expected or node.running:
                continue
            allowed = any(node in a.targets and a.healed_at is None and a.fault.may_end(node) for a in self._active)
            words = " / ".join(node.last_words())
            self.events.write("node", targets=[node.name], state="ended", pid=node.pid, code=node.exit_code)
            if allowed:
                node.expected = False
                continue
            self.world.violation("runs", f"{node.name} ended by itself with {node.exit_code}: {words}")
            node.start()


def cost_for(fault, targets):
    """A fault of a server's link costs a client instead when a client is what it got, and the master likewise."""
    roles = {node.role for node in targets}
    if fault.cost.servers and roles == {"worker"}:
        return Cost(clients=len(targets))
    if fault.cost.servers and roles == {"master"}:
        return Cost(master=True)
    return fault.cost
