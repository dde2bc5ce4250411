"""Runs steps in order, and records their results so that a later run can go on."""

import contextlib
import dataclasses
import fcntl
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

STOP_SECONDS_MAX = 60  # for an interrupted step to clean up
PASSED, FAILED, INTERRUPTED, NOT_RUN = "passed", "FAILED", "interrupted", "not run"


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    command: str  # for bash, in the root of the checkout; $SOURCES is the digest of the sources
    after: str = ""  # an earlier step that must have passed
    obstacle: str = ""  # why this machine cannot run it


@dataclasses.dataclass(frozen=True)
class Result:
    state: str
    seconds: float
    sources: str


def digest_of_sources(root: pathlib.Path) -> str:
    """Covers the contents of all files that git does not ignore, so committing them changes nothing."""
    listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root,
                             stdout=subprocess.PIPE)
    if listing.returncode != 0:
        sys.exit(f"git cannot list the files of {root}; these checks need a clone of the repository")
    digest = hashlib.sha256()
    for name in sorted(set(listing.stdout.split(b"\0"))):
        if (path := root / os.fsdecode(name)).is_file():
            digest.update(name + b"\0" + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:16]


def await_end(process: subprocess.Popen[bytes]) -> None:
    """Gives the processes of an interrupted step time to remove their clusters, and then kills them."""
    deadline = time.monotonic() + STOP_SECONDS_MAX
    with contextlib.suppress(ProcessLookupError):
        with contextlib.suppress(KeyboardInterrupt):
            while time.monotonic() < deadline:
                process.poll()
                os.killpg(process.pid, 0)
                time.sleep(0.1)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Campaign:
    """Keeps the results and the logs in `directory`. A result counts only for the sources on which it was reached."""

    def __init__(self, root: pathlib.Path, directory: pathlib.Path, steps: list[Step]) -> None:
        self._root, self._directory = root, directory
        self._steps = {step.name: step for step in steps}
        self._sources = digest_of_sources(root)

    def _result(self, name: str) -> Result | None:
        try:
            return Result(**json.loads((self._directory / f"{name}.json").read_text()))
        except (OSError, ValueError, TypeError):
            return None  # the step runs again

    def _record(self, name: str, state: str, seconds: float) -> None:
        (self._directory / f"{name}.json").write_text(json.dumps(vars(Result(state, seconds, self._sources))))

    def _state(self, name: str) -> str:
        result = self._result(name)
        return result.state if result and result.sources == self._sources else NOT_RUN

    def _obstacle(self, step: Step) -> str:
        return step.obstacle or (f"needs {step.after}" if step.after and self._state(step.after) != PASSED else "")

    def _log(self, name: str) -> pathlib.Path:
        return self._directory / f"{name}.log"

    def _execute(self, step: Step, lock: int) -> None:
        print(f"==> {time.strftime('%T')} {step.name}: {step.command}\n    log: {self._log(step.name)}", flush=True)
        begun, state = time.monotonic(), INTERRUPTED
        self._record(step.name, state, 0)  # in case this process is killed
        # The step is interrupted when the pipe closes, which also happens if this process is killed. Its shell holds
        # the lock too, and so keeps the next run out until the step has ended.
        shell = f'{{ read -r; kill -INT 0; }} <&0 {lock}>&- & bash -eo pipefail -c "$0" {lock}>&- </dev/null; exit'
        watched, lifeline = os.pipe()
        with self._log(step.name).open("w") as log:
            process = subprocess.Popen(
                ["bash", "-c", shell, step.command], cwd=self._root, env=os.environ | {"SOURCES": self._sources},
                stdin=watched, stdout=log, stderr=log, pass_fds=[lock], process_group=0)
        os.close(watched)
        try:
            with open(lifeline, "wb"):
                state = PASSED if process.wait() == 0 else FAILED
        except KeyboardInterrupt:
            await_end(process)
            raise
        finally:
            self._record(step.name, state, time.monotonic() - begun)
        if state == FAILED:
            print(*self._log(step.name).read_text(errors="replace").splitlines()[-15:], sep="\n", flush=True)
        # It is not known which version of a changed file the step saw, so it counts for the earlier sources only.
        if (sources := digest_of_sources(self._root)) != self._sources:
            print(f"    the sources changed during {step.name}; no result so far counts for the new ones", flush=True)
            self._sources = sources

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
        wanted = set(chosen)
        for step in reversed(self._steps.values()):
            if step.name in wanted and not step.obstacle:
                wanted.add(step.after)
            if again and step.name in chosen:
                (self._directory / f"{step.name}.json").unlink(missing_ok=True)
        try:
            for step in self._steps.values():
                if step.name in wanted and self._state(step.name) != PASSED and not self._obstacle(step):
                    self._execute(step, lock)
        except KeyboardInterrupt:
            print(f"{self.table()}\nInterrupted. Run the command again, without --again, to go on.")
            return 130
        print(self.table())
        return 0 if all(self._state(name) == PASSED for name in chosen) else 1

    def is_running(self) -> bool:
        """Whether a run, or one of its steps, holds the lock."""
        try:
            with (self._directory / "lock").open() as lock:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def table(self, running: bool = False) -> str:
        lines = ["", f"{'STEP':<14} {'RESULT':<12} {'MINUTES':>7}"]
        for step in self._steps.values():
            state, result = self._state(step.name), self._result(step.name)
            minutes, remark = "", ""
            if result and state != NOT_RUN:
                minutes = f"{result.seconds / 60:.1f}"
                remark = "" if state == PASSED else str(self._log(step.name).relative_to(self._root))
            else:
                remark = f"{result.state} on other sources" if result else self._obstacle(step)
            if running and result and state == INTERRUPTED and result.seconds == 0:
                state, minutes = "running", ""
            lines.append(f"{step.name:<14} {state:<12} {minutes:>7}  {remark}".rstrip())
        states = [self._state(name) for name in self._steps]
        passed, failed = states.count(PASSED), states.count(FAILED)
        verdict = "every check has passed" if passed == len(states) else "NOT ready for a release"
        lines.append(f"\nOf {len(states)} steps, {passed} passed, {failed} failed and {len(states) - passed - failed} "
                     f"did not run to their end: {verdict}")
        return "\n".join(lines)
