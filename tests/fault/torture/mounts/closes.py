"""Runs a Program (closes/program.py) on a mount. It looks at a snapshot now and then, and when the mount has failed."""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import signal
import time

from ..closes.program import Program
from ..closes.snapshots import Snapshots
from ..hdfs.history import History
from .worker import ROOT

LOOK_SHARE = 0.08
FINAL_LOOK_S = 20


def directory_of(worker: int) -> str:
    return f"{ROOT}/closes/{worker}"


def work(program: Program, snapshots: Snapshots, rng: random.Random) -> None:
    stopping: list[bool] = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    failed = False
    while not stopping:
        had_failed, failed = failed, True
        with contextlib.suppress(OSError):
            program.step()
            failed = False
        if failed != had_failed or rng.random() < LOOK_SHARE:
            with contextlib.suppress(OSError):
                snapshots.look()
        time.sleep(rng.uniform(0, 0.2))
    deadline = time.monotonic() + FINAL_LOOK_S
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            return snapshots.look(final=True)
        time.sleep(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--history", required=True)
    parser.add_argument("--id", type=int, required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--picket", required=True, help="the program")
    parser.add_argument("--mount", required=True)
    options = parser.parse_args()
    history = History(options.history, options.id)
    rng = random.Random(f"{options.seed} {options.id} {history.incarnation}")
    directory = directory_of(options.id)
    work(Program(history, options.mount + directory, directory, str(history.incarnation), rng),
         Snapshots(history, options.picket, os.environ, directory, "", directory), rng)


if __name__ == "__main__":
    main()
