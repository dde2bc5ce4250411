"""A service on one volume: its holder, two standbys, and the checks of what they serve."""

import contextlib
import itertools
import time
from collections.abc import Callable
from typing import TypeVar

from .cluster import Cluster, wait_until
from .file_audit import FileAudit
from .ledger import Ledger, Violation, now
from .machine import Machine
from .services import NO_ANSWER, Files, Service

T = TypeVar("T")
MACHINES = 3
SIZE = "1GiB"
RESTART_S = 1.0
COMMITS_PER_STEP = 10
_numbers = itertools.count(1)


class Deployment:
    holder: Machine

    def __init__(self, directory: str, cluster: Cluster, volume: str, service: Service) -> None:
        self.cluster, self.volume, self.service = cluster, volume, service
        self.ledger = Ledger()
        self.checks = 0
        self.audit = FileAudit(directory, cluster, volume) if isinstance(service, Files) else None
        self._directory = directory
        self._machines: list[Machine] = []
        self._with_client: set[Machine] = set()
        self._last_boot = 0.0

    def open(self) -> None:
        self.cluster.run("volume", "create", self.volume, "--size", SIZE)
        self.expect_exit(self.boot(self.volume, self.service.create), 0)
        self.holder = self.boot(self.volume, self.service.serve)
        self.when_ready(self.holder, lambda: self.service.connect(self.holder.port).close())
        for statement in self.service.schema:
            self.service.ask(self.holder.port, statement)
        self._machines.append(self.holder)
        self.advance()

    def close(self) -> None:
        self.check(self.holder, self.ledger.due())
        for machine in self._machines:
            if machine is not self.holder and not machine.ended:
                if machine.started:
                    raise Violation("two-writers", f"{machine} runs its command beside {self.holder}")
                self.stop(machine)
        self.stop(self.holder)
        self.check_one_writer()
        if self.audit:
            self.audit.check(final=True)

    def boot(self, volume: str, script: str) -> Machine:
        return Machine(next(_numbers), self._directory, self.cluster, self.service, volume, script)

    def stop(self, machine: Machine) -> None:
        machine.signal(self.service.stop_signal, "picket")
        wait_until(lambda: machine.ended, f"{machine} stops")

    def expect_exit(self, machine: Machine, *codes: int) -> None:
        wait_until(lambda: machine.ended, f"{machine} ends")
        if machine.process.returncode not in codes:
            raise Violation("exit-code", f"{machine} exits with {machine.process.returncode}: {machine.last_words()}")

    def wait(self, condition: Callable[[], T | None], what: str) -> T:
        """Meanwhile it replaces the machines that have ended, as a service manager would."""
        def tend_and_ask() -> T | None:
            running = [machine for machine in self._machines if not machine.ended]
            if len(running) < MACHINES and now() > self._last_boot + RESTART_S:
                self._last_boot = now()
                self._machines.append(self.boot(self.volume, self.service.serve))
            for machine in running:
                if machine.started and machine not in self._with_client:
                    self._with_client.add(machine)
                    machine.start_client(self.ledger)
            return condition()
        return wait_until(tend_and_ask, what)

    def successors(self) -> list[Machine]:
        """The machines whose commands began after the holder's, in that order."""
        later = [each for each in self._machines if (each.started or 0) > (self.holder.started or 0)]
        return sorted(later, key=lambda machine: machine.started or 0)

    def advance(self) -> None:
        """The holder keeps the volume and commits more, and both standbys wait."""
        goal = self.holder.acknowledged + COMMITS_PER_STEP

        def has_advanced() -> bool:
            if self.holder.ended or self.successors():
                raise Violation("runs", f"{self.holder} has lost its volume or ended: {self.holder.last_words()}")
            waiting = [each for each in self._machines if not each.started and not each.ended]
            return self.holder.acknowledged >= goal and len(waiting) == MACHINES - 1 and now() > self._last_boot + 1
        self.wait(has_advanced, f"{self.holder} commits")
        if self.audit:
            self.audit.check()

    def adopt(self, successor: Machine) -> None:
        """It has all that its predecessors have acknowledged."""
        self.holder = successor
        self.advance()
        due = self.ledger.due()
        found = self.read(successor)
        self.ledger.check_entries(str(successor), due, found)
        self.ledger.note_read(found)
        self.check_one_writer()

    def check_one_writer(self) -> None:
        self.ledger.check_one_writer({each.number: each.started for each in self._machines if each.started})

    def when_ready(self, machine: Machine, call: Callable[[], T]) -> T:
        def attempt() -> tuple[T] | None:
            if machine.ended:
                raise Violation("runs", f"{machine} exits with {machine.process.returncode}: {machine.last_words()}")
            with contextlib.suppress(*NO_ANSWER):
                return (call(),)
            time.sleep(0.3)
            return None
        return wait_until(attempt, f"{machine} answers")[0]

    def read(self, machine: Machine) -> list[str]:
        def entries() -> list[str]:
            with contextlib.closing(self.service.connect(machine.port)) as connection:
                return self.service.entries(connection)
        return self.when_ready(machine, entries)

    def check(self, machine: Machine, due: set[str]) -> None:
        with machine.turn:
            self.ledger.check_entries(str(machine), due, self.read(machine))
            if damage := self.service.damage(machine.port, machine.data, str(machine.scratch)):
                raise Violation("consistent", f"{machine}: {damage}")
        self.checks += 1
