"""The judge judged: hand-made histories, each with one thing wrong that it must find, and clean ones it must accept."""

import copy
import json
import os
import tempfile
import unittest

from torture.checks import checker

KIB4 = 4096
SEQUENTIAL, CONTEST = "/torture/sequential/w1-i1-000001.tmp", "/torture/contest/lane0.0"
OVERWRITE, RECORDS = "/torture/overwrite/w1-0.dat", "/torture/records/lane0.0"
TREE, COUNTER = "/torture/namespace/trees/t1", "/torture/namespace/counters/k0.txt"
FINAL = 9


class Made:
    """Histories under construction: one operation after the other, unless times are given."""

    def __init__(self):
        self.operations = []
        self.events = []
        self.now = 100.0

    def add(self, worker, name, path, outcome="ok", code="", result=None, t0=None, t1=None, killed=False, **args):
        """Returns the operation's number; those of a worker count from 1."""
        number = 1 + sum(o["worker"] == worker for o in self.operations)
        self.now += 1
        begin = self.now if t0 is None else t0
        end = begin + 0.5 if t1 is None else t1
        line = {"n": number, "worker": worker, "incarnation": 1, "op": name, "path": path, "args": args, "t0": begin}
        if not killed:
            line.update(t1=end, outcome=outcome, code=code, result=result or {})
        self.operations.append(line)
        return number

    def read(self, path, runs, worker=FINAL, end=None, whole=True, is_open=False, cut=(), bad=(), **more):
        last = max((r[0] + r[1] for r in runs), default=0) * KIB4
        result = {"runs": runs, "cut": list(cut), "bad": list(bad), "end": last if end is None else end,
                  "open": is_open, "whole": whole, "eof": True}
        self.add(worker, "read", path, result=result, offset=0, **more)

    def records(self, records, worker=FINAL, whole=True, is_open=False, **more):
        self.add(worker, "read_records", RECORDS, result={"records": records, "bad": [], "open": is_open, "eof": True,
                                                          "whole": whole}, **{"from": 0}, **more)

    def check(self):
        operations = copy.deepcopy(self.operations)
        if not any(o["op"] == "complete" for o in operations):
            operations.append({"n": 1000, "worker": FINAL, "incarnation": 1, "op": "complete", "path": "/", "args": {},
                               "t0": self.now + 1, "t1": self.now + 2, "outcome": "ok", "code": "", "result": {}})
        with tempfile.TemporaryDirectory() as directory:
            os.mkdir(f"{directory}/history")
            with open(f"{directory}/events.jsonl", "w") as file:
                file.writelines(json.dumps(event) + "\n" for event in self.events)
            for worker in {o["worker"] for o in operations}:
                name = "final" if worker == FINAL else f"w{worker}"
                with open(f"{directory}/history/{name}.jsonl", "w") as file:
                    for line in [{"op": "start", "worker": worker}, *(o for o in operations if o["worker"] == worker)]:
                        file.write(json.dumps({**line, "begin": True}) + "\n")
                        if "t1" in line:
                            file.write(json.dumps(line) + "\n")
                    file.write('{"n": 77, "t0"')  # killed while it wrote
            return checker.check(directory)


class CheckerTest(unittest.TestCase):
    def setUp(self):
        self.made = Made()

    def clean(self):
        found = self.made.check()
        self.assertEqual(found["violations"], [])
        return found

    def wrong(self, *invariants):
        found = self.made.check()["violations"]
        self.assertEqual({v["invariant"] for v in found}, set(invariants), json.dumps(found, indent=1))
        for violation in found:
            self.assertIn(violation["path"], violation["text"])
            self.assertTrue(violation["operations"])

    # ---- files that grow

    def write(self, path, block, blocks=2, worker=1, **more):
        return self.made.add(worker, "write", path, offset=block * KIB4, blocks=blocks, sync=False, **more)


class Grows(CheckerTest):
    def test_clean(self):
        a, b = self.write(SEQUENTIAL, 0), self.write(SEQUENTIAL, 2)
        lost = self.write(SEQUENTIAL, 4, outcome="unknown", code="DEADLINE_EXCEEDED")
        self.made.read(SEQUENTIAL.replace("tmp", "dat"), [[0, 2, 1, 1, a], [2, 2, 1, 1, b], [4, 1, 1, 1, lost]], cut=[[5, 900, 1, 1, lost]])
        self.clean()

    def test_an_acknowledged_block_is_missing_at_the_end(self):
        a, _ = self.write(SEQUENTIAL, 0), self.write(SEQUENTIAL, 2)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]])
        self.wrong("acknowledged-lost")

    def test_it_was_cut_off(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.read(SEQUENTIAL, [[0, 1, 1, 1, a]], cut=[[1, 100, 1, 1, a]])
        self.wrong("acknowledged-lost")

    def test_it_is_zeros(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.read(SEQUENTIAL, [[0, 1, 1, 1, a], [1, 1]])
        self.wrong("acknowledged-lost")

    def test_zeros_that_nobody_wrote(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a], [2, 1]])
        self.wrong("phantom-zeros")

    def test_what_was_read_is_gone(self):
        a = self.write(SEQUENTIAL, 0)
        b = self.write(SEQUENTIAL, 2, killed=True)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a], [2, 2, 1, 1, b]], worker=2, is_open=True)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]])
        self.wrong("read-vanished")

    def test_a_reader_that_missed_the_primary_may_see_less(self):
        a, b = self.write(SEQUENTIAL, 0), self.write(SEQUENTIAL, 2)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]], worker=2, is_open=True)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a], [2, 2, 1, 1, b]])
        self.clean()

    def test_but_not_less_than_what_is_settled(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.add(1, "close", SEQUENTIAL, result={"length": 2 * KIB4})
        self.made.read(SEQUENTIAL, [[0, 1, 1, 1, a]], worker=2, is_open=True)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]])
        self.wrong("acknowledged-lost")

    def test_bytes_of_nobody(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a], [2, 1, 1, 1, 55]])
        self.wrong("foreign-bytes")

    def test_bytes_of_another_place(self):
        a, b = self.write(SEQUENTIAL, 0), self.write(SEQUENTIAL, 2)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a], [2, 2, 1, 1, b], [4, 1, 1, 1, a]])
        self.wrong("foreign-bytes")

    def test_what_the_worker_found_odd(self):
        a = self.write(SEQUENTIAL, 0)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]], bad=[{"offset": 8192, "why": "not a block that anybody wrote"}])
        self.wrong("foreign-bytes")

    def test_the_file_is_not_there(self):
        self.write(SEQUENTIAL, 0)
        self.wrong("file-lost")

    def test_it_cannot_be_read(self):
        self.write(SEQUENTIAL, 0)
        self.made.add(FINAL, "read", SEQUENTIAL, outcome="unknown", code="CORRUPT", offset=0)
        self.wrong("file-lost")

    def test_it_was_removed(self):
        self.write(SEQUENTIAL, 0)
        self.made.add(1, "remove", SEQUENTIAL)
        self.clean()

    def test_a_removed_file_comes_back(self):
        a = self.write(CONTEST, 0)
        self.made.add(2, "remove", CONTEST)
        b = self.write(CONTEST, 0, worker=3)
        self.made.read(CONTEST, [[0, 1, 3, 1, b], [1, 1, 1, 1, a]])
        self.wrong("removed-came-back", "acknowledged-lost")

    def test_integrity(self):
        self.write(SEQUENTIAL, 0, outcome="unknown", code="INTEGRITY")
        self.wrong("integrity")

    def test_nothing_was_read_back(self):
        self.write(SEQUENTIAL, 0, outcome="unknown")
        self.made.operations.append({"n": 9, "worker": 1, "incarnation": 1, "op": "complete", "path": "/", "args": {},
                                     "t0": 1, "t1": 2, "outcome": "ok", "code": "", "result": {}})
        self.assertEqual([v["invariant"] for v in self.made.check()["violations"]], ["not-read-back"])


class Fenced(CheckerTest):
    def session(self, worker, generation, length=0, **more):
        self.made.add(worker, "open", CONTEST, mode="append",
                      result={"inode": 5, "generation": generation << 32, "length": length}, **more)

    def test_clean(self):
        self.session(1, 1)
        a = self.write(CONTEST, 0)
        self.session(2, 2, length=2 * KIB4)
        b = self.write(CONTEST, 2, worker=2)
        self.made.add(1, "late_write", CONTEST, outcome="unknown", code="STALE_GENERATION", offset=8192, blocks=1)
        self.made.read(CONTEST, [[0, 2, 1, 1, a], [2, 2, 2, 1, b]])
        self.clean()

    def test_acknowledged_after_the_successors_first(self):
        self.session(1, 1)
        self.session(2, 2, length=2 * KIB4)
        b = self.write(CONTEST, 2, worker=2)
        a = self.write(CONTEST, 0, worker=1)
        self.made.read(CONTEST, [[0, 2, 1, 1, a], [2, 2, 2, 1, b]])
        self.wrong("fenced-writer")

    def test_the_successor_began_too_early(self):
        self.session(1, 1)
        a = self.write(CONTEST, 0)
        self.session(2, 2, length=KIB4)
        self.made.read(CONTEST, [[0, 2, 1, 1, a]])
        self.wrong("takeover-short")

    def test_two_sessions_of_one_generation(self):
        self.session(1, 1)
        self.session(2, 1)
        self.wrong("generation-reused")

    def test_a_late_write_is_taken(self):
        self.session(1, 1)
        self.made.add(1, "late_write", CONTEST, offset=0, blocks=1)
        self.wrong("fenced-writer")

    def test_a_late_writes_bytes_are_there(self):
        late = self.made.add(1, "late_write", CONTEST, outcome="unknown", code="STALE_GENERATION", offset=0, blocks=1)
        self.made.read(CONTEST, [[0, 1, 1, 1, late]])
        self.wrong("foreign-bytes")

    def test_two_writers_of_one_place(self):
        a, b = self.write(CONTEST, 0), self.write(CONTEST, 1, worker=2)
        self.made.read(CONTEST, [[0, 1, 1, 1, a], [1, 2, 2, 1, b]])
        self.wrong("acknowledged-twice")


class Overwritten(CheckerTest):
    def test_clean(self):
        a, b = self.write(OVERWRITE, 0, 4), self.write(OVERWRITE, 1, 1)
        c = self.write(OVERWRITE, 2, 2, outcome="unknown")
        self.made.read(OVERWRITE, [[0, 1, 1, 1, a], [1, 1, 1, 1, b], [2, 1, 1, 1, c], [3, 1, 1, 1, a]])
        self.clean()

    def test_an_old_value(self):
        a, _ = self.write(OVERWRITE, 0, 4), self.write(OVERWRITE, 1, 1)
        self.made.read(OVERWRITE, [[0, 4, 1, 1, a]])
        self.wrong("overwrite-lost")

    def test_a_hole_where_something_was(self):
        a = self.write(OVERWRITE, 0, 4)
        self.made.read(OVERWRITE, [[0, 2, 1, 1, a], [2, 1], [3, 1, 1, 1, a]])
        self.wrong("overwrite-lost")

    def test_the_end_is_missing(self):
        a = self.write(OVERWRITE, 0, 4)
        self.made.read(OVERWRITE, [[0, 3, 1, 1, a]])
        self.wrong("overwrite-lost")

    def test_a_reader_during_the_write_may_see_either(self):
        a = self.write(OVERWRITE, 0, 1)
        b = self.write(OVERWRITE, 0, 1, t0=200, t1=210)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, b]], worker=2, is_open=True, t0=202, t1=203)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, a]], worker=2, is_open=True, t0=204, t1=205)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, b]], t0=220, t1=221)
        self.clean()

    def test_what_is_settled_stays(self):
        a = self.write(OVERWRITE, 0, 1)
        b = self.write(OVERWRITE, 0, 1, outcome="unknown")
        self.made.add(1, "open", OVERWRITE, mode="random", result={})
        self.made.read(OVERWRITE, [[0, 1, 1, 1, b]], worker=2, is_open=True)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, a]])
        self.wrong("read-vanished")

    def test_a_value_from_the_future(self):
        self.write(OVERWRITE, 0, 1)
        b = self.write(OVERWRITE, 0, 1, t0=300, t1=301)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, b]], worker=2, t0=200, t1=201)
        self.made.read(OVERWRITE, [[0, 1, 1, 1, b]], t0=400, t1=401)
        self.wrong("foreign-bytes")


class Records(CheckerTest):
    def append(self, *offsets, worker=1, **more):
        return self.made.add(worker, "append", RECORDS, count=len(offsets), result={"offsets": list(offsets)}, **more)

    def test_clean(self):
        a = self.append(0, 100)
        b = self.append(200, "DEADLINE_EXCEEDED", worker=2, outcome="unknown")
        self.made.records([[0, 1, 1, a, 0], [100, 1, 1, a, 1], [200, 2, 1, b, 0], [300, 2, 1, b, 1]])
        self.clean()

    def test_one_is_lost(self):
        a = self.append(0, 100)
        self.made.records([[0, 1, 1, a, 0]])
        self.wrong("record-lost")

    def test_one_is_lost_though_others_of_its_operation_failed(self):
        self.append(0, "DEADLINE_EXCEEDED", outcome="unknown")
        self.made.records([])
        self.wrong("record-lost")

    def test_one_in_the_middle_is_lost_for_a_reader(self):
        a = self.append(0, 100, 200)
        self.made.records([[0, 1, 1, a, 0], [200, 1, 1, a, 2]], worker=2, is_open=True)
        self.made.records([[0, 1, 1, a, 0], [100, 1, 1, a, 1], [200, 1, 1, a, 2]])
        self.wrong("record-lost")

    def test_twice(self):
        a = self.append("DEADLINE_EXCEEDED", outcome="unknown")
        self.made.records([[0, 1, 1, a, 0], [100, 1, 1, a, 0]])
        self.wrong("record-twice")

    def test_elsewhere(self):
        a = self.append(0)
        self.made.records([[100, 1, 1, a, 0]])
        self.wrong("record-lost")

    def test_moved(self):
        a = self.append("DEADLINE_EXCEEDED", outcome="unknown")
        self.made.records([[0, 1, 1, a, 0]], worker=2)
        self.made.records([[100, 1, 1, a, 0]])
        self.made.records([[100, 1, 1, a, 0]])
        self.wrong("record-lost", "record-moved")

    def test_of_nobody(self):
        self.made.records([[0, 1, 1, 50, 0]])
        self.wrong("foreign-record")

    def test_disorder(self):
        a = self.append(0, 100)
        self.made.records([[100, 1, 1, a, 1], [0, 1, 1, a, 0]])
        self.wrong("record-order")

    def test_retired_and_begun_anew(self):
        self.append(0)
        self.made.add(2, "remove", RECORDS)
        b = self.append(0, worker=3)
        self.made.records([[0, 3, 1, b, 0]])
        self.clean()


class Guards(CheckerTest):
    def change(self, under, **more):
        for worker in (1, 2):
            self.made.add(worker, "lock", "/torture/guarded/lock", result={"generation": worker})
        self.made.add(1, "guarded_change", "/torture/guarded/out", under=under, **more)

    def test_a_change_that_began_before_the_successor(self):
        self.change(1, t0=102.2, t1=110)
        self.clean()

    def test_a_change_that_began_after_it(self):
        self.change(1)
        self.wrong("guard-stale-change")

    def test_a_change_without_the_lock(self):
        self.change(0)
        self.wrong("guard-bypassed")

    def test_the_holder_is_refused(self):
        self.change(2, outcome="failed", code="PERMISSION_DENIED", result={"held": True})
        self.wrong("guard-refused-holder")


class Counters(CheckerTest):
    def update(self, worker, count, *names, **more):
        return self.made.add(worker, "update", COUNTER, result={"count": count, "updates": list(names)}, **more)

    def last(self, count, *names):
        self.made.add(FINAL, "read_counter", COUNTER, result={"count": count, "updates": list(names)})

    def test_clean(self):
        self.update(1, 1, "1.1.1")
        self.made.add(2, "update", COUNTER, outcome="unknown")
        self.update(1, 3, "1.1.1", "2.1.1", "1.1.2")
        self.last(3, "2.1.1", "1.1.2")
        self.clean()

    def test_lost(self):
        self.update(1, 1, "1.1.1")
        self.update(2, 1, "2.1.1")
        self.last(1, "2.1.1")
        self.wrong("lost-update")

    def test_the_last_one_is_lost(self):
        self.update(1, 1, "1.1.1")
        self.update(1, 2, "1.1.1", "1.1.2")
        self.last(1, "1.1.1")
        self.wrong("lost-update")

    def test_twice(self):
        self.made.add(1, "update", COUNTER, outcome="unknown")
        self.last(2, "1.1.1", "1.1.1")
        self.wrong("update-twice")

    def test_of_nobody(self):
        self.last(1, "7.1.1")
        self.wrong("foreign-update")

    def test_not_read_back(self):
        self.update(1, 1, "1.1.1")
        self.wrong("file-lost")


class Tokens(CheckerTest):
    def test_a_version_goes_back(self):
        for version in (7, 6):
            self.made.add(1, "chunks", OVERWRITE, result={"chunks": [
                {"id": 3, "version": version, "minted": 8, "generation": 1, "length": 0, "sealed": False}]})
        self.wrong("token-went-back")

    def test_at_the_same_time_both_orders_are_right(self):
        for version in (7, 6):
            self.made.add(version, "chunks", OVERWRITE, t0=10, t1=20, result={"chunks": [
                {"id": 3, "version": version, "minted": 8, "generation": 1, "length": 0, "sealed": False}]})
        self.clean()

    def test_an_epoch_and_a_revision_go_back(self):
        for number in (5, 4):
            self.made.add(1, "report", "/", result={"epoch": number, "revision": number, "servers": {}})
        self.wrong("token-went-back")

    def test_a_generation_goes_back(self):
        for number in (5, 4):
            self.made.add(1, "stat", TREE + "/f", result={**status(1, 1), "inode": 4, "generation": number})
        self.assertIn("token-went-back", {v["invariant"] for v in self.made.check()["violations"]})

    def test_an_inode_is_another(self):
        for number in (5, 6):
            self.made.add(1, "recover", CONTEST, result={"inode": 4, "create_revision": number, "closed": True})
        self.wrong("revision-changed")


def status(created, version, directory=False, mode=None):
    return {"directory": directory, "create_revision": created, "mod_revision": version,
            "mode": mode if mode is not None else 0o755 if directory else 0o644}


class Names(CheckerTest):
    def setUp(self):
        super().setUp()
        self.made.add(1, "mkdir", TREE, result=status(1, 1, directory=True))

    def create(self, worker, name, created, version, **more):
        number = self.made.add(worker, "create", f"{TREE}/{name}", **more)
        self.made.add(worker, "close", f"{TREE}/{name}", result=status(created, version), created_by=number)

    def test_clean(self):
        self.create(1, "f0", 2, 3)
        self.made.add(2, "create", f"{TREE}/f0", outcome="failed", code="ALREADY_EXISTS")
        self.made.add(2, "create", f"{TREE}/f0", outcome="failed", code="CONFLICT", if_absent=True)
        self.made.add(1, "set_mode", f"{TREE}/f0", mode=0o600, if_version=3, result=status(2, 4, mode=0o600))
        self.made.add(2, "set_mode", f"{TREE}/f0", mode=0o601, if_version=3, outcome="failed", code="CONFLICT")
        self.made.add(2, "replace", f"{TREE}/f0", if_version=4, result=status(5, 6))
        self.made.add(1, "mkdir", f"{TREE}/d0", result=status(7, 7, directory=True))
        self.made.add(1, "rename", f"{TREE}/f0", to=f"{TREE}/d0/f1", overwrite=False, if_revision=5)
        self.made.add(2, "remove", f"{TREE}/d0", outcome="failed", code="NOT_EMPTY", recursive=False)
        self.made.add(2, "stat", f"{TREE}/f0", outcome="failed", code="NOT_FOUND")
        self.made.add(2, "list", TREE, result={"file": False, "entries": {f"{TREE}/d0": status(7, 9, directory=True)}})
        self.made.add(2, "remove", f"{TREE}/d0", recursive=True)
        self.made.add(2, "list", TREE, result={"file": False, "entries": {}})
        found = self.clean()
        self.assertEqual((found["trees_judged"], found["trees_undecided"]), (1, 0))

    def test_two_conditional_updates_of_one_version(self):
        self.create(1, "f0", 2, 3)
        for worker, version in ((1, 4), (2, 5)):
            self.made.add(worker, "set_mode", f"{TREE}/f0", mode=0o600, if_version=3, t0=200, t1=210,
                          result=status(2, version, mode=0o600))
        self.wrong("not-linearizable")

    def test_an_update_on_another_object(self):
        self.create(1, "f0", 2, 3)
        self.made.add(1, "remove", f"{TREE}/f0", recursive=False)
        self.create(1, "f0", 4, 5)
        self.made.add(2, "remove", f"{TREE}/f0", recursive=False, if_revision=2)
        self.wrong("not-linearizable")

    def test_removed_and_seen_later(self):
        self.create(1, "f0", 2, 3)
        self.made.add(1, "remove", f"{TREE}/f0", recursive=False)
        self.made.add(2, "stat", f"{TREE}/f0", result=status(2, 3))
        self.wrong("not-linearizable")

    def test_acknowledged_and_not_there(self):
        self.create(1, "f0", 2, 3)
        self.made.add(FINAL, "list", TREE, result={"file": False, "entries": {}})
        self.wrong("not-linearizable")

    def test_created_twice(self):
        for worker in (1, 2):
            self.made.add(worker, "create", f"{TREE}/f0", t0=200, t1=201)
        self.wrong("not-linearizable")

    def test_a_rename_leaves_the_old_name(self):
        self.create(1, "f0", 2, 3)
        self.made.add(1, "rename", f"{TREE}/f0", to=f"{TREE}/f1", overwrite=False)
        self.made.add(FINAL, "list", TREE, result={"file": False, "entries": {
            f"{TREE}/f0": status(2, 3), f"{TREE}/f1": status(2, 4)}})
        self.wrong("not-linearizable")

    def test_an_unknown_removal_happens_late(self):
        self.create(1, "f0", 2, 3)
        self.made.add(2, "remove", f"{TREE}/f0", recursive=False, outcome="unknown", code="DEADLINE_EXCEEDED")
        self.made.add(1, "stat", f"{TREE}/f0", result=status(2, 3))
        self.made.add(1, "stat", f"{TREE}/f0", outcome="failed", code="NOT_FOUND")
        self.clean()

    def test_but_once_only(self):
        self.create(1, "f0", 2, 3)
        self.made.add(2, "remove", f"{TREE}/f0", recursive=False, killed=True)
        self.made.add(1, "stat", f"{TREE}/f0", outcome="failed", code="NOT_FOUND")
        self.made.add(1, "stat", f"{TREE}/f0", result=status(2, 3))
        self.wrong("not-linearizable")

    def test_a_change_that_no_answer_explains(self):
        self.create(1, "f0", 2, 3)
        self.made.add(1, "stat", f"{TREE}/f0", result=status(2, 4))
        self.wrong("not-linearizable")


class OldTruth(CheckerTest):
    """What a master said that ran with older metadata."""

    def happened(self, begin, end):
        self.made.events = [{"t": begin, "kind": "fault", "fault": "older-metadata", "id": 1},
                            {"t": end, "kind": "heal", "fault": "older-metadata", "id": 1}]

    def setUp(self):
        super().setUp()
        a = self.write(SEQUENTIAL, 0, t0=10, t1=11)
        self.made.add(2, "recover", CONTEST, t0=20, t1=21, outcome="unknown", code="HISTORY_LOST")
        self.made.read(SEQUENTIAL, [], worker=2, t0=22, t1=23)
        self.made.read(SEQUENTIAL, [[0, 2, 1, 1, a]], t0=40, t1=41)

    def test_says_nothing(self):
        self.happened(19, 30)
        self.clean()

    def test_but_only_then(self):
        self.happened(22.5, 30)
        self.wrong("history-lost")


class Figures(CheckerTest):
    def test_outcomes_refusals_and_stalls(self):
        self.made.add(1, "late_write", CONTEST, outcome="unknown", code="STALE_GENERATION", offset=0, blocks=1)
        self.made.add(1, "report", "/", result={"epoch": 1, "revision": 1, "servers": {}}, t0=10, t1=11)
        self.made.add(1, "report", "/", result={"epoch": 1, "revision": 1, "servers": {}}, t0=15, t1=16)
        found = self.clean()
        self.assertEqual(found["refusals"], {"STALE_GENERATION": 1})
        self.assertEqual(found["operations"]["report"], {"ok": 2})
        self.assertEqual(found["stalls"], {"1": {"seconds": 5.0, "t": 11.0}})


class Snapshots(CheckerTest):
    def test_each_violation_is_found(self):
        path, whole = "/torture/snapshots/w1/.snapshot/s/", {"stream": "ab", "random": "b", "records": "ab"}
        self.made.add(1, "read_snapshot", path, result=whole, flushed=2)
        self.made.add(1, "write_on", path, "failed", "STALE_GENERATION", lease_until=0)
        self.clean()
        self.made.add(1, "read_snapshot", path, result={**whole, "random": "c"}, flushed=2)
        self.made.add(1, "read_snapshot", path + "other", result=whole, flushed=3)
        self.made.add(1, "write_on", path, "failed", "STALE_GENERATION", lease_until=1000)
        self.assertEqual([violation["invariant"] for violation in self.made.check()["violations"]],
                         ["snapshot-changed", "snapshot-content", "snapshot-ended-writer"])

    def test_a_restore_ends_only_the_writers_of_its_time(self):
        self.made.events = [{"t": 20, "kind": "fault", "fault": "destroy-masters", "id": 1},
                            {"t": 22, "kind": "heal", "fault": "destroy-masters", "id": 1}]
        self.made.add(1, "write_on", "/before", "failed", "STALE_GENERATION", t0=23, t1=24, lease_until=30)
        self.made.add(1, "write_on", "/after", "failed", "STALE_GENERATION", t0=25, t1=26, lease_until=40)
        self.assertEqual([violation["path"] for violation in self.made.check()["violations"]], ["/after"])


if __name__ == "__main__":
    unittest.main(verbosity=1)
