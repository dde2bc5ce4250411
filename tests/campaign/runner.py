"""Runs steps side by side, and records their results so that a later run can go on."""

import dataclasses
import fcntl
import json
import os
import pathlib
import signal
import sys
import time

from .digests import Checkout, digest_of
from .job import Job, interrupt
from .schedule import Step, fits, with_dependencies

PASSED, FAILED, INTERRUPTED, NOT_RUN = "passed", "FAILED", "interrupted", "not run"


@dataclasses.dataclass
class Result:
    state: str
    digest: str  # of the step when it began
    commit: str
    outputs: str = ""  # their digest when it ended
    seconds: float = 0


class Campaign:
    """Keeps the results and the logs in `directory`. A result counts only for the inputs on which it was reached."""

    def __init__(self, root: pathlib.Path, directory: pathlib.Path, steps: list[Step]) -> None:
        self._root, self._directory, self._steps = root, directory, steps
        self._running: dict[Job, Result] = {}
        self._survey()

    def _survey(self) -> None:
        """Computes the digests anew."""
        self._checkout = Checkout(self._root)
        self._outputs = {step.name: self._checkout.digest_of_outputs(step.outputs) for step in self._steps}
        self._digests: dict[str, str] = {}
        for step in self._steps:
            earlier = [self._digests[name] + self._outputs[name] for name in step.after]
            self._digests[step.name] = digest_of([step.command, self._checkout.digest_of_inputs(step.inputs), *earlier])

    def _result(self, name: str) -> Result | None:
        try:
            return Result(**json.loads((self._directory / f"{name}.json").read_text()))
        except (OSError, ValueError, TypeError):
            return None  # the step runs again

    def _record(self, name: str, result: Result) -> None:
        (self._directory / f"{name}.json").write_text(json.dumps(vars(result)))

    def _state(self, name: str) -> str:
        result = self._result(name)
        if not result or result.digest != self._digests[name]:
            return NOT_RUN
        return NOT_RUN if result.state == PASSED and result.outputs != self._outputs[name] else result.state

    def _obstacle(self, step: Step) -> str:
        return step.obstacle or next((f"needs {name}" for name in step.after if self._state(name) != PASSED), "")

    def _log(self, name: str) -> pathlib.Path:
        return self._directory / f"{name}.log"

    def _start(self, step: Step, lock: int) -> None:
        print(f"==> {time.strftime('%T')} {step.name}: {step.command}\n    log: {self._log(step.name)}", flush=True)
        result = Result(INTERRUPTED, self._digests[step.name], self._checkout.commit())
        self._record(step.name, result)  # in case this process is killed
        self._running[Job(step, self._root, self._log(step.name), result.digest, lock)] = result

    def _finish(self, job: Job, state: str) -> None:
        job.lifeline.close()
        name, result = job.step.name, self._running.pop(job)
        result.state, result.outputs, result.seconds = state, self._outputs[name], time.monotonic() - job.begun
        print(f"<== {time.strftime('%T')} {name}: {state} after {result.seconds / 60:.1f} minutes", flush=True)
        if result.digest != self._digests[name]:
            result.digest = ""  # it is not known which version the step saw
            print(f"    the sources changed during {name}, so its result does not count", flush=True)
        self._record(name, result)
        if state == FAILED:
            print(*self._log(name).read_text(errors="replace").splitlines()[-15:], sep="\n", flush=True)

    def _execute(self, waiting: list[Step], lock: int) -> None:
        """Starts each step at most once, and earlier ones first."""
        while True:
            unsettled = {job.step.name for job in self._running}  # these may still change their outputs
            for step in list(waiting):
                if unsettled.intersection(step.after):
                    unsettled.add(step.name)
                elif self._state(step.name) != PASSED:
                    unsettled.add(step.name)
                    if not self._obstacle(step) and fits(step, [job.step for job in self._running]):
                        waiting.remove(step)
                        self._start(step, lock)
            if not self._running:
                return
            while not (ended := [job for job in self._running if job.process.poll() is not None]):
                time.sleep(0.1)
            self._survey()
            for job in ended:
                self._finish(job, PASSED if job.process.returncode == 0 else FAILED)

    def run(self, chosen: list[str], again: bool) -> int:
        """Runs the chosen steps and those that they depend on, prints the table, and returns the exit code."""
        self._directory.mkdir(parents=True, exist_ok=True)
        lock = os.open(self._directory / "lock", os.O_CREAT | os.O_RDWR, 0o666)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"another run, or one of its steps, is using {self._directory}; wait for it or stop it "
                     f"(fuser {self._directory}/lock names its processes)")
        for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if ending != signal.SIGHUP or signal.getsignal(ending) != signal.SIG_IGN:  # nohup
                signal.signal(ending, signal.default_int_handler)
        for name in chosen if again else ():
            (self._directory / f"{name}.json").unlink(missing_ok=True)
        begun = time.monotonic()
        try:
            self._execute(with_dependencies(self._steps, chosen), lock)
        except KeyboardInterrupt:
            interrupt(list(self._running))
            for job in list(self._running):
                self._finish(job, INTERRUPTED)
            print(f"{self.table()}\nInterrupted. Run the command again, without --again, to go on.")
            return 130
        print(f"{self.table()}\nThis run took {(time.monotonic() - begun) / 60:.1f} minutes.")
        return 0 if all(self._state(step.name) == PASSED for step in with_dependencies(self._steps, chosen)) else 1

    def is_running(self) -> bool:
        """Whether a run, or one of its steps, holds the lock."""
        try:
            with (self._directory / "lock").open() as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def table(self, running: bool = False) -> str:
        lines = ["", f"{'STEP':<14} {'RESULT':<12} {'MINUTES':>7}  COMMIT"]
        for step in self._steps:
            state, result = self._state(step.name), self._result(step.name)
            minutes, remark = "", ""
            if result and state != NOT_RUN:
                minutes = f"{result.seconds / 60:.1f}"
                log = "" if state == PASSED else self._log(step.name).relative_to(self._root)
                remark = f"{result.commit:<9}  {log}"
            else:
                earlier = f"{result.state} on other sources or programs, at {result.commit}" if result else ""
                remark = earlier or self._obstacle(step)
            if running and result and state == INTERRUPTED and result.seconds == 0:
                state, minutes = "running", ""
            lines.append(f"{step.name:<14} {state:<12} {minutes:>7}  {remark}".rstrip())
        states = [self._state(step.name) for step in self._steps]
        passed, failed = states.count(PASSED), states.count(FAILED)
        verdict = "every check has passed" if passed == len(states) else "NOT ready for a release"
        lines.append(f"\nOf {len(states)} steps, {passed} passed, {failed} failed and {len(states) - passed - failed} "
                     f"did not run to their end: {verdict}")
        return "\n".join(lines)
