"""The processes of one running step."""

import contextlib
import os
import pathlib
import signal
import subprocess
import time

from .schedule import SPARE, Step

STOP_SECONDS_MAX = 60  # for interrupted steps to clean up


class Job:
    def __init__(self, step: Step, root: pathlib.Path, log: pathlib.Path, digest: str, lock: int) -> None:
        self.step, self.begun = step, time.monotonic()
        # The step is interrupted when the pipe closes, which also happens if this process is killed. Its shell holds
        # the lock too, and so keeps the next run out until the step has ended.
        nice = "nice -n 19" if step.share == SPARE else ""
        shell = (f'{{ read -r; kill -INT 0; }} <&0 {lock}>&- & '
                 f'{nice} bash -eo pipefail -c "$0" {lock}>&- </dev/null; exit')
        watched, lifeline = os.pipe()
        self.lifeline = open(lifeline, "wb")
        with log.open("w") as output:
            self.process = subprocess.Popen(
                ["bash", "-c", shell, step.command], cwd=root, env=os.environ | {"SOURCES": digest},
                stdin=watched, stdout=output, stderr=output, pass_fds=[lock], process_group=0)
        os.close(watched)

    def has_processes(self) -> bool:
        self.process.poll()
        try:
            os.killpg(self.process.pid, 0)
        except ProcessLookupError:
            return False
        return True


def interrupt(jobs: list[Job]) -> None:
    """Gives their processes time to remove their clusters, and then kills them."""
    for job in jobs:
        job.lifeline.close()
    deadline = time.monotonic() + STOP_SECONDS_MAX
    with contextlib.suppress(KeyboardInterrupt):
        while (jobs := [job for job in jobs if job.has_processes()]) and time.monotonic() < deadline:
            time.sleep(0.1)
    for job in jobs:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(job.process.pid, signal.SIGKILL)
        job.process.wait()
