"""Reads an object, and then tries to replace that version through all gateways at once with conditional PUTs.

An object begins with its version number and the name of the PUT that wrote it, and the rest follows from that line.
Version 0 is an absent object. After SIGTERM, which comes when all faults have ended, the objects are read back.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import pathlib
import random
import signal
import ssl
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait

from ..hdfs.history import History
from .client import Client

BUCKET = "/torture-s3"
REFUSED = (409, 412)
VERSIONS_MAX = 4
OBJECTS_MAX = 8
SIZES = (0, 4000, 4000, 1_200_000)  # a gateway writes objects above 1 MiB in another way
READ_BACK_ATTEMPTS = 3
RACE_SECONDS = 0.5  # a PUT that takes longer also competes with the following races


def content(label: bytes) -> bytes:
    rng = random.Random(label)
    return label + b"\n" + rng.randbytes(rng.choice(SIZES))


class Worker:
    def __init__(self, history: History, gateways: list[Client], rng: random.Random) -> None:
        self._history = history
        self._racers = gateways if len(gateways) > 1 else gateways * 2
        self._rng = rng
        self._paths: list[str] = []  # the last one is being written
        self._races = 0
        self._pool = ThreadPoolExecutor(len(self._racers))
        self._puts: dict[int, Future[None]] = {}  # the latest of each racer

    def _idle(self) -> list[int]:
        return [racer for racer in range(len(self._racers)) if racer not in self._puts or self._puts[racer].done()]

    def _any_gateway(self) -> Client:
        return self._racers[self._rng.choice(self._idle())]

    def _read(self, path: str, name: str = "read") -> tuple[int, str]:
        """The version and its ETag."""
        with self._history.operation(name, path) as result:
            response = self._any_gateway().request("GET", path, expected=(200, 404))
            label = response.body.partition(b"\n")[0]
            result.update(version=0, writer="", whole=response.status == 404 or response.body == content(label))
            if response.status == 200 and result["whole"]:
                result.update(json.loads(label))
        return result["version"], response.etag

    def _put(self, race: str, racer: int, path: str, version: int, etag: str) -> None:
        label = {"version": version, "writer": f"{race}.{racer}"}
        condition = {"if-match": etag} if etag else {"if-none-match": "*"}
        with contextlib.suppress(OSError), self._history.operation("put", path, race=race, **label) as result:
            result["status"] = self._racers[racer].request("PUT", path, content(json.dumps(label).encode()),
                                                           headers=condition, expected=(200, *REFUSED)).status

    def _begin_object(self) -> None:
        gateway = self._any_gateway()
        if not self._paths:
            with self._history.operation("create_bucket", BUCKET):
                gateway.request("PUT", BUCKET)
        self._paths.append(f"{BUCKET}/{self._history.incarnation}-{self._races}/object")
        if len(self._paths) > OBJECTS_MAX:
            wait(self._puts.values())  # a late one could rightly create the deleted object again
            oldest = self._paths.pop(0)
            self._read(oldest)
            with self._history.operation("delete", oldest):
                gateway.request("DELETE", oldest, expected=(204,))

    def step(self) -> None:
        if not self._idle():
            return
        if not self._paths:
            self._begin_object()
        path = self._paths[-1]
        version, etag = self._read(path)
        if version >= VERSIONS_MAX:
            self._begin_object()
            return
        self._races += 1
        race = f"{self._history.incarnation}.{self._races}"
        puts = {racer: self._pool.submit(self._put, race, racer, path, version + 1, etag) for racer in self._idle()}
        self._puts.update(puts)
        for put in wait(puts.values(), RACE_SECONDS).done:
            put.result()

    def read_back(self) -> None:
        self._pool.shutdown()
        for path in self._paths:
            for _ in range(READ_BACK_ATTEMPTS):
                with contextlib.suppress(OSError):
                    self._read(path, "read_back")
                    break
                time.sleep(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--history", required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--gateways", required=True, help="the addresses of their S3 ports, separated by commas")
    parser.add_argument("--key", type=pathlib.Path, required=True, help="the output of picket s3 key create --json")
    parser.add_argument("--timeout", type=float, required=True, help="in seconds")
    options = parser.parse_args()
    key = json.loads(options.key.read_text())
    tls = ssl.create_default_context(cafile=key["ca_file"]) if key["ca_file"] else None
    history = History(options.history, 1)
    rng = random.Random(f"{options.seed} {history.incarnation}")
    worker = Worker(history, [Client(address, key["access_key_id"], key["secret_access_key"], options.timeout, tls)
                              for address in options.gateways.split(",")], rng)
    stopping: list[bool] = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    while not stopping:
        with contextlib.suppress(OSError):
            worker.step()
        time.sleep(rng.uniform(0.05, 0.4))
    worker.read_back()


if __name__ == "__main__":
    main()
