"""Histories as the checker sees them: what each worker did, when, and what came of it.

An operation has an interval of CLOCK_MONOTONIC seconds. `answered` is when its answer came, infinity if none did;
`end` is until when it may have taken effect: infinity for every outcome that is unknown, as a request may be
executed long after its caller has given up.
"""

import dataclasses
import glob
import json
import math
import os

# While a master runs with metadata of an older day it answers from them, until the first server tells it (F12).
OLD_TRUTH = {"older-metadata"}
# A restore ends every write session and lock.
RESTORES = {"destroy-masters"}
MOST_TOLD = 400  # characters of a result, in a violation
WORKLOADS = ("sequential", "records", "overwrite", "contest", "namespace", "readers", "guarded")


@dataclasses.dataclass(slots=True)
class Operation:
    worker: int
    incarnation: int
    number: int          # within its incarnation
    name: str
    path: str
    args: dict
    begin: float
    answered: float = math.inf
    outcome: str = "unknown"
    code: str = ""
    result: dict = dataclasses.field(default_factory=dict)
    token: int = 0
    mark: int = 0
    final: bool = False  # of the worker that read everything back

    @property
    def ok(self):
        return self.outcome == "ok"

    @property
    def failed(self):
        return self.outcome == "failed"

    @property
    def end(self):
        return math.inf if self.outcome == "unknown" else self.answered

    @property
    def key(self):
        """Who did it: what a block or record says of its writer."""
        return (self.worker, self.incarnation, self.number)

    @property
    def workload(self):
        """Whose directory its path is in."""
        return next((part for part in self.path.split("/") if part in WORKLOADS), "")

    def __str__(self):
        said = self.outcome + (f" {self.code}" if self.code else "")
        return f"worker {self.worker}.{self.incarnation} operation {self.number} {self.name} {self.path}: {said}"

    def told(self):
        """For a violation; a long result is left out."""
        short = {"result": self.result} if self.result and len(str(self.result)) <= MOST_TOLD else {}
        return {"worker": self.worker, "incarnation": self.incarnation, "n": self.number, "op": self.name,
                "path": self.path, "args": self.args, "t0": self.begin,
                "t1": None if self.answered == math.inf else self.answered, "outcome": self.outcome, "code": self.code, **short}


class History:
    """All operations of a run, by their begin."""

    def __init__(self, operations, restores=()):
        """restores: the begin and the end of each."""
        self._restores = restores
        self.operations = sorted(operations, key=lambda o: (o.begin, o.key))
        self.by_key = {o.key: o for o in self.operations}

    def restored_between(self, begin, end):
        return any(first <= end and last >= begin for first, last in self._restores)

    def of(self, *names, workload=None):
        return [o for o in self.operations if o.name in names and (workload is None or o.workload == workload)]


def _lines(path):
    with open(path, "rb") as file:
        for line in file:
            try:
                read = json.loads(line)
            except ValueError:
                continue  # what was being written when the worker was killed
            if isinstance(read, dict) and read.get("op") not in (None, "start", "end"):
                yield read


def _operation(line, final):
    operation = Operation(line["worker"], line["incarnation"], line["n"], line["op"], line.get("path", ""),
                          line.get("args", {}), line["t0"], final=final)
    if "t1" in line:
        operation.answered = line["t1"]
        operation.outcome = line["outcome"]
        operation.code = line.get("code", "")
        operation.result = line.get("result", {})
        operation.token, operation.mark = line.get("token", 0), line.get("mark", 0)
    return operation


def start_of(run_dir):
    """CLOCK_MONOTONIC at the run's start; 0 for histories without a run."""
    try:
        with open(os.path.join(run_dir, "run.json")) as file:
            return json.load(file)["monotonic_start"]
    except FileNotFoundError:
        return 0.0


def events(run_dir):
    """What the orchestrator did, if there was one, with times on the clock of the histories."""
    try:
        with open(os.path.join(run_dir, "events.jsonl")) as file:
            found = [json.loads(line) for line in file if line.endswith("\n")]
    except FileNotFoundError:
        return []
    start = start_of(run_dir)
    return [{**event, "t": start + event["t"]} for event in found]


def _windows_of(run_dir, faults):
    begun, windows = {}, []
    for event in events(run_dir):
        if event.get("fault") not in faults:
            continue
        if event["kind"] == "fault":
            begun[event["id"]] = event["t"]
        elif event["kind"] == "heal" and event["id"] in begun:
            windows.append((begun.pop(event["id"]), event["t"]))
    return windows + [(begin, math.inf) for begin in begun.values()]


def read_folder(folder):
    """{key: operation} of its histories. The second line of an operation takes the place of its first."""
    operations = {}
    for path in sorted(glob.glob(os.path.join(folder, "*.jsonl"))):
        final = os.path.basename(path) == "final.jsonl"
        for line in _lines(path):
            operation = _operation(line, final)
            operations[operation.key] = operation
    return operations


def load(run_dir, folder="history"):
    """What was told while the truth was an old one says nothing: its outcome is unknown."""
    operations = read_folder(os.path.join(run_dir, folder))
    for begin, end in _windows_of(run_dir, OLD_TRUTH):
        for operation in operations.values():
            if operation.begin <= end and operation.answered >= begin:
                operation.outcome, operation.code, operation.result = "unknown", "", {}
    return History(operations.values(), _windows_of(run_dir, RESTORES))


class Violations:
    """What is wrong, in the order it was found; of one kind at one path only the first few."""

    MOST_ALIKE = 5

    def __init__(self, start=0.0):
        """start: of the run, on the clock of the histories."""
        self.found = []
        self._start = start
        self._alike = {}

    def add(self, invariant, path, text, *operations):
        alike = self._alike[invariant, path] = self._alike.get((invariant, path), 0) + 1
        if alike > self.MOST_ALIKE:
            return
        times = [o.answered if o.answered != math.inf else o.begin for o in operations]
        self.found.append({"invariant": invariant, "path": path, "text": f"{path}: {text}",
                           "t": round(max(times) - self._start, 3) if times else None,
                           "operations": [o.told() for o in {o.key: o for o in operations}.values()]})
