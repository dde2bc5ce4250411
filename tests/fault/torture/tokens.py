"""Epochs, versions and generations only rise: looked at again and again during the run, tokens.jsonl."""

import json
import threading

PERIOD_S = 1.0
PATHS_A_LOOK = 4


class Highest:
    """The pure part: the highest seen of each token, and what fell below."""

    def __init__(self):
        self._marks = {}

    def see(self, look):
        """A line of tokens.jsonl; texts of what fell."""
        fell = []
        for key, value in self._flat(look):
            before = self._marks.get(key, value)
            if value < before:
                fell.append(f"{' '.join(key)} fell from {before} to {value}")
            self._marks[key] = max(before, value)
        return fell

    @staticmethod
    def _flat(look):
        if "epoch" in look:
            yield ("epoch",), look["epoch"]
        for server, mark in look.get("servers", {}).items():
            yield (f"epoch mark of {server}",), mark
        for chunk, (version, generation) in look.get("chunks", {}).items():
            yield (f"version of {chunk}",), version
            yield (f"generation of {chunk}",), generation


class Watch:
    """A thread that looks; it starts no process that outlives its question."""

    def __init__(self, world, path):
        self._world = world
        self._file = open(path, "a", buffering=1)
        self._stop = threading.Event()
        self._highest = Highest()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self):
        self._thread.start()

    def stop(self):
        self._stop.set()
        self._thread.join()
        self._file.close()

    def _run(self):
        while not self._stop.wait(PERIOD_S):
            look = self._look()
            if look is None:
                continue
            self._file.write(json.dumps(look) + "\n")
            for text in self._highest.see(look):
                self._world.violation("rises", text)

    def _look(self):
        cluster = self._world.cluster
        if self._world.foreign_master:
            return None
        began = self._world.events.now()
        report = cluster.report()
        # A master with an older copy of the metadata is a fault of ours, and says so itself.
        if report is None or "HISTORY_LOST" in report["state"] or self._world.foreign_master:
            return None
        chunks = {}
        # A restore can find the stale replica of a chunk that was deleted, and makes a new file of it.
        paths = [path for path in cluster.open_paths() if not path.startswith("/lost+found")]
        for path in paths[:PATHS_A_LOOK]:
            for chunk in cluster.chunks(path, seconds=5):
                chunks[chunk["id"]] = [chunk["version"], chunk["generation"]]
            if self._world.foreign_master:  # it was started after the report
                return None
        return {"t": round(began, 3), "epoch": report["epoch"],
                "servers": {s["id"]: s["epoch_mark"] for s in report["servers"]}, "chunks": chunks}
