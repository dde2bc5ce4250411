"""Plays rounds of steps on the same names through all interfaces. Like an SDK, it gives an attempt up after a timeout,
and repeats it at the next gateway. A round is read back and deleted once its late requests have had time to arrive.

After SIGTERM, which comes when all faults have ended, one more round runs one step at a time.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import functools
import itertools
import json
import pathlib
import random
import signal
import ssl
import sys
import threading
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from typing import Any

from ..hdfs.history import History
from . import direct, gateways
from .steps import BUCKET, Interface, Step, ask_model

PLAYERS = 5
TRIES = 4
BACKOFF_S = 0.2
ROUND_PAUSE_S = 0.5
READ_BACK_AFTER_LEASES = 4


def connect(settings: dict[str, Any]) -> dict[str, Interface]:
    """nodes.py makes the settings."""
    tls = None
    if credentials := settings["credentials"]:
        tls = ssl.create_default_context(cafile=f"{credentials}/ca.pem")
        tls.load_cert_chain(f"{credentials}/identity.pem")
    interfaces: dict[str, Interface] = {
        "library": direct.StepServer([settings["worker"], "--serve-steps"]),
        "cli": functools.partial(direct.call_cli, settings["picket"]),
        "python": direct.call_python,
        "mount": functools.partial(direct.call_mount, settings["mounts"]),
        "webhdfs": functools.partial(gateways.call_webhdfs, settings["webhdfs"], settings["user"], tls),
        "hdfs": functools.partial(gateways.call_hdfs, settings["hdfs"], settings["user"])}
    if "s3" in settings["interfaces"]:
        key = json.loads(pathlib.Path(settings["s3_key"]).read_text())
        interfaces["s3"] = functools.partial(gateways.call_s3, settings["s3"], key, tls)
    if "java" in settings["interfaces"]:
        interfaces["java"] = direct.StepServer(settings["java"])
    return interfaces


class Worker:
    def __init__(self, settings: dict[str, Any]) -> None:
        self.stopping = threading.Event()
        self._settings = settings
        self._history = History(settings["history"], 1)
        self._interfaces = connect(settings)
        self._numbers = itertools.count()

    def _attempt(self, step: Step) -> None:
        with self._history.operation(step.action, step.directory, **dataclasses.asdict(step)) as result:
            try:
                result.update(outcome="ok", seen=step.value_in(self._interfaces[step.interface](step)))
            except (FileNotFoundError, FileExistsError) as error:
                result.update(outcome="missing" if isinstance(error, FileNotFoundError) else "exists", text=str(error))
            except OSError:
                time.sleep(BACKOFF_S)
                raise

    def _take(self, step: Step) -> bool:
        """Whether an attempt was answered."""
        time.sleep(step.delay_ms / 1000)
        for tries in range(1 if step.interface in ("mount", "hdfs") else TRIES):
            with contextlib.suppress(OSError):
                self._attempt(dataclasses.replace(step, route=step.route + tries))
                return True
        return False

    def _manage(self, action: str, directory: str, calm: bool = False) -> bool:
        """Creates or deletes the directory of a round."""
        with contextlib.suppress(OSError):
            self._interfaces["library"](Step(directory, "library", action, calm=calm))
            return True
        return False

    def _play_round(self, calm: bool) -> list[Step]:
        """Returns the steps that read it back."""
        name = f"{self._history.incarnation}-{next(self._numbers)}"
        directory = f"{BUCKET}/{name}"
        if not self._manage("mkdir", directory, calm):
            return []
        [plan] = ask_model(self._settings["worker"], [{
            "seed": random.Random(f"{self._settings['seed']} {name}").getrandbits(63),
            "interfaces": self._settings["interfaces"]}])
        with ThreadPoolExecutor(1 if calm else None) as pool:
            for group in plan["groups"]:
                if calm or not self.stopping.is_set():
                    list(pool.map(self._take, [Step(directory, calm=calm, **step) for step in group]))
        steps = [Step(directory, **step) for step in plan["read_back"]]
        if calm:  # a random plan may leave an interface out
            steps += [Step(directory, interface, "read", steps[0].source) for interface in self._settings["interfaces"]]
        return steps

    def _read_back(self, steps: list[Step], calm: bool) -> bool:
        """Takes the steps that were answered off the list."""
        directory = steps[0].directory
        while steps and self._take(dataclasses.replace(steps[0], calm=calm)):
            del steps[0]
        if not steps:
            self._manage("delete_directory", directory, calm)
        return not steps

    def _play(self) -> list[list[Step]]:
        """Returns the rounds that are not read back yet."""
        unread: collections.deque[tuple[float, list[Step]]] = collections.deque()
        while not self.stopping.wait(ROUND_PAUSE_S):
            if steps := self._play_round(calm=False):
                unread.append((time.monotonic() + READ_BACK_AFTER_LEASES * self._settings["lease_s"], steps))
            while unread and unread[0][0] < time.monotonic() and self._read_back(unread[0][1], calm=False):
                unread.popleft()
        return [steps for _, steps in unread]

    def run(self) -> None:
        with ThreadPoolExecutor(PLAYERS) as pool:
            players = [pool.submit(self._play) for _ in range(PLAYERS)]
            wait(players, return_when=FIRST_EXCEPTION)
            self.stopping.set()
        unread = [steps for player in players for steps in player.result()]
        if not (last := self._play_round(calm=True)):
            raise SystemExit("the directory of the last round could not be created")
        for steps in *unread, last:
            self._read_back(steps, calm=True)
        with self._history.operation("complete", BUCKET):
            pass


def main() -> None:
    worker = Worker(json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: worker.stopping.set())
    worker.run()


if __name__ == "__main__":
    main()
