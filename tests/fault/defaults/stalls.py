"""Runs one small job through several clients side by side, on a cluster with default settings whose servers stall.

There is one round for each kind of server. A step begins while the servers of that kind are stopped. They are
continued one to three seconds after the last client has made its request. A client that needs them must still be
waiting then, which proves that the stall hit its step, and must then succeed.
"""

import abc
import concurrent.futures
import contextlib
import os
import pathlib
import random
import signal
import threading
import time
import tomllib
from collections.abc import Iterator

from harness import COMMAND_SECONDS_MAX, MIB, ClusterTest, freeze
from torture import overrides

BUCKET = "/jobs"
STEPS = ("first_contact", "begin_stream", "end_stream", "rename", "list", "read", "delete")
# The seconds for which a step is stalled. The other steps of the round run undisturbed.
ROUNDS = {
    "master": {"first_contact": 3, "end_stream": 2, "rename": 1, "list": 1, "read": 1, "delete": 1},
    "chunkserver": {"first_contact": 3, "end_stream": 2, "read": 1},
    "gateway": {"first_contact": 3, "end_stream": 2, "rename": 1, "list": 1, "read": 1, "delete": 1},
}
# This step stops only one of the three chunkservers. It may end during the stall, because the master then leaves that
# server out of a new chunk.
ONE_OF_THREE = ("chunkserver", "first_contact")


class Client(abc.ABC):
    """Each method but `begin_stream` sets `requested` as soon as its first request is on its way."""

    uses_gateway = False
    caches_names = False  # so it may list its own files while the master is stalled

    def __init__(self) -> None:
        self.requested = threading.Event()

    @abc.abstractmethod
    def connect_and_write(self, path: str, local: pathlib.Path) -> None:
        """With a connection that is new, from a client that has nothing cached."""

    @abc.abstractmethod
    def begin_stream(self, path: str, content: bytes) -> None:
        """Leaves the file open."""

    @abc.abstractmethod
    def end_stream(self, content: bytes) -> None: ...

    @abc.abstractmethod
    def rename(self, path: str, target: str) -> None: ...

    @abc.abstractmethod
    def names(self, directory: str) -> list[str]: ...

    @abc.abstractmethod
    def read(self, path: str) -> bytes: ...

    @abc.abstractmethod
    def delete(self, path: str) -> None: ...


class Job:
    """The STEPS of one client in one round."""

    def __init__(self, client: Client, directory: str, scratch: str) -> None:
        self.client = client
        self.directory = directory
        self.local = pathlib.Path(scratch, directory.replace("/", "-"))
        self.contents = {name: random.Random(directory + name).randbytes(MIB + 1) for name in ("renamed", "streamed")}

    def first_contact(self) -> None:
        self.local.write_bytes(self.contents["renamed"])
        self.client.connect_and_write(f"{self.directory}/written", self.local)

    def begin_stream(self) -> None:
        self.client.begin_stream(f"{self.directory}/streamed", self.contents["streamed"][:MIB // 2])

    def end_stream(self) -> None:
        self.client.end_stream(self.contents["streamed"][MIB // 2:])

    def rename(self) -> None:
        self.client.rename(f"{self.directory}/written", f"{self.directory}/renamed")

    def list(self) -> None:
        names = sorted(self.client.names(self.directory))
        assert names == sorted(self.contents), f"the listing is {names}"

    def read(self) -> None:
        for name, expected in self.contents.items():
            found = self.client.read(f"{self.directory}/{name}")
            assert found == expected, f"{name} has {len(found)} bytes that differ from the {len(expected)} written"

    def delete(self) -> None:
        for name in self.contents:
            self.client.delete(f"{self.directory}/{name}")


@contextlib.contextmanager
def stopped(pids: list[int]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for pid in pids:
            stack.callback(os.kill, pid, signal.SIGCONT)
            freeze(pid)
        yield


class StallTest(ClusterTest):
    """A subclass calls `run_rounds` in `setUpClass`, and has a test that calls `assert_job` for each client."""

    settings = {"gateways": 1}
    clients: dict[str, Client]
    failures: dict[str, BaseException]  # by client, which takes no further step
    held: dict[str, set[tuple[str, str]]]  # by client: the rounds and steps in which it waited for the stopped server

    @classmethod
    def run_rounds(cls, clients: dict[str, Client], warm_up: bool = False) -> None:
        """`warm_up` adds a first round without stalls, for clients that take seconds to load their code."""
        cls.clients, cls.failures, cls.held = clients, {}, {name: set() for name in clients}
        processes = cls.cluster.processes().values()
        for role, stalls in (({"none": {}} if warm_up else {}) | ROUNDS).items():
            jobs = {name: Job(client, f"{BUCKET}/{name}-{role}", cls.scratch) for name, client in clients.items()}
            cls.cluster.ok("mkdir", "-p", *(job.directory for job in jobs.values()))
            pids = [process["pid"] for process in processes if process["role"] == role]
            for step in STEPS:
                victims = [] if step not in stalls else pids[:1] if (role, step) == ONE_OF_THREE else pids
                cls._take_step(jobs, role, step, victims, stalls.get(step, 0))

    @classmethod
    def _take_step(cls, jobs: dict[str, Job], role: str, step: str, victims: list[int], seconds: float) -> None:
        def take(job: Job) -> None:
            try:
                getattr(job, step)()
            finally:
                job.client.requested.set()

        jobs = {name: job for name, job in jobs.items() if name not in cls.failures}
        for job in jobs.values():
            job.client.requested.clear()
        pool = concurrent.futures.ThreadPoolExecutor(len(cls.clients))
        with stopped(victims):
            running = {name: pool.submit(take, job) for name, job in jobs.items()}
            pool.shutdown(wait=False)  # a step that hangs ends when the class's clean-up kills its client
            for name, job in jobs.items():
                assert job.client.requested.wait(COMMAND_SECONDS_MAX), f"{name} made no request for {step}"
            time.sleep(seconds)
            for name, future in running.items():
                if victims and not future.done():
                    cls.held[name].add((role, step))
        for name, future in running.items():
            if error := future.exception(COMMAND_SECONDS_MAX):
                error.add_note(f"in the step {step} of the round for the {role}, after a stall of {seconds} s")
                cls.failures[name] = error

    def setUp(self) -> None:
        self.addCleanup(self._keep_logs)

    def assert_job(self, name: str) -> None:
        if name in self.failures:
            raise self.failures[name]
        needed = {(role, step) for role, stalls in ROUNDS.items() for step in stalls
                  if role != "gateway" or self.clients[name].uses_gateway}
        if self.clients[name].caches_names:
            needed.remove(("master", "list"))
        self.assertEqual(needed - {ONE_OF_THREE} - self.held[name], set(), "these steps ended before their stall did")
        left = self.cluster.ok("ls", "--json", *(f"{BUCKET}/{name}-{role}" for role in ROUNDS)).json["entries"]
        self.assertEqual(left, [])

    def test_no_server_has_a_changed_setting(self) -> None:
        files = list(pathlib.Path(self.cluster.directory).glob("config/*.toml"))
        self.assertGreaterEqual(len(files), len(self.cluster.processes()))
        for file in files:
            self.assertEqual(set(tomllib.loads(file.read_text())) - overrides.LOCATIONS, set(), file)
