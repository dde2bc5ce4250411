"""The checker of closed files passes what a correct mount may leave, and finds each violation."""

import os
import pathlib
import random
import tempfile
import time
import unittest
from typing import Any

from harness import main
from torture.checks import checker_closes, checker_history
from torture.checks.checker_history import Operation
from torture.closes.program import Program
from torture.closes.snapshots import runs_of
from torture.hdfs.history import History


def violated(operations: list[Operation]) -> set[str]:
    violations = checker_history.Violations()
    checker_closes.Checker().check(checker_history.History(operations), violations)
    return {violation["invariant"] for violation in violations.found}


class Rules(unittest.TestCase):
    """Each test goes on from a new, empty file."""

    def setUp(self) -> None:
        self.operations: list[Operation] = []
        self.call("create", file_name="f.0", mode="0644")

    def call(self, name: str, outcome: str = "ok", **args: Any) -> None:
        now = len(self.operations)
        self.operations.append(Operation(1, 1, now, name, "d/f", args, now, now + 0.5, outcome))

    def write(self, offset: int, content: bytes) -> None:
        self.call("write", offset=offset, size=len(content), byte=content[0])

    def look(self, content: bytes | None, during: int = 0, **attributes: str) -> Operation:
        """It shows the file so, and has begun before the last `during` calls."""
        now = len(self.operations)
        file = {"file_name": "f.0", "mode": "0644", "owner": "0", "group": "0", "mtime": f"at {now}", **attributes}
        files = [] if content is None else [{**file, "runs": runs_of(content)}]
        return Operation(2, 1, now, "look", "d", {"final": False}, now - during - 0.2, now - 0.1, "ok",
                         result={"taken": now - 0.1, "files": files})

    def found(self, content: bytes | None, during: int = 0, **attributes: str) -> set[str]:
        return violated([*self.operations, self.look(content, during, **attributes)])

    def test_an_open_file_may_lack_its_writes(self) -> None:
        self.write(0, b"aaaa")
        for content in b"", b"aa", b"aa\0\0", b"aaaa":
            self.assertEqual(self.found(content), set())
        for content in b"aaxa", b"aaaa\0":
            self.assertEqual(self.found(content), {"closed-lost"})

    def test_a_close_a_sync_and_a_rename_store_bytes_and_length(self) -> None:
        for name in "close", "sync", "rename":
            self.setUp()
            self.write(0, b"aaaaaa")
            self.call("truncate", length=3)
            self.write(1, b"b")
            self.call("truncate", length=4)
            self.call(name, file_name="f.0")
            self.assertEqual(self.found(b"aba\0"), set())
            for content in b"", b"aba", b"aaa\0", b"abaa", b"\0\0\0\0":
                self.assertEqual(self.found(content), {"closed-lost"})

    def test_a_failed_close_promises_nothing(self) -> None:
        self.write(0, b"aaaa")
        self.call("close", "unknown")
        self.assertEqual(self.found(b""), set())

    def test_a_file_exists_until_it_is_unlinked(self) -> None:
        self.assertEqual(self.found(None, during=1), set())
        self.assertEqual(self.found(None), {"closed-lost"})
        self.call("unlink", "unknown")
        self.assertEqual(self.found(None), set())

    def test_each_attribute_is_that_of_the_last_call(self) -> None:
        self.call("chmod", mode="0600")
        self.call("chown", owner="7", group="7")
        self.call("utimens", mtime="then")
        self.call("rename", file_name="f.4")
        right: dict[str, Any] = {"file_name": "f.4", "mode": "0600", "owner": "7", "group": "7", "mtime": "then"}
        self.assertEqual(self.found(b"", **right), set())
        for old in right:
            self.assertEqual(self.found(b"", **{key: right[key] for key in right if key != old}), {"attribute-lost"})

    def test_a_secret_does_not_overtake_the_chmod_before_it(self) -> None:
        self.call("chmod", mode="0600")
        self.write(0, b"ssss")
        self.assertEqual(self.found(b"", during=2), set())
        self.assertEqual(self.found(b"ss", during=2, mode="0600"), set())
        self.assertEqual(self.found(b"ss", during=2), {"attribute-lost"})

    def test_no_mode_waits_for_the_first_bytes(self) -> None:
        self.write(0, b"aaaa")
        self.call("chmod", mode="0755")
        self.assertEqual(self.found(b""), {"attribute-lost"})
        self.assertEqual(self.found(b"aaaa"), {"attribute-lost"})
        self.call("chmod", mode="0700")
        self.assertEqual(self.found(b""), {"attribute-lost"})

    def test_a_new_name_does_not_overtake_the_bytes(self) -> None:
        self.write(0, b"aaaa")
        self.call("rename", file_name="f.2")
        self.assertEqual(self.found(b"", during=2), set())
        self.assertEqual(self.found(b"", during=2, file_name="f.2"), {"closed-lost"})

    def test_a_write_ends_a_time_that_was_set(self) -> None:
        self.call("utimens", mtime="then")
        self.write(0, b"aaaa")
        self.assertEqual(self.found(b"", mtime="then"), set())
        self.assertEqual(self.found(b"aaaa"), set())
        self.assertEqual(self.found(b"aaaa", mtime="then"), {"attribute-lost"})

    def test_other_bytes_need_another_time(self) -> None:
        self.write(0, b"aaaa")
        self.operations.append(self.look(b"aaaa", mtime="first"))
        self.write(0, b"bbbb")
        self.call("sync")
        self.assertEqual(self.found(b"bbbb"), set())
        self.assertEqual(self.found(b"bbbb", mtime="first"), {"time-reused"})

    def test_only_the_final_snapshot_must_be_readable(self) -> None:
        for final, expected in (False, set()), (True, {"closed-lost"}):
            self.assertEqual(violated([Operation(2, 1, 1, "look", "d", {"final": final}, 1, 2)]), expected)


class OnALocalDisk(unittest.TestCase):
    def test_the_program_records_what_it_does(self) -> None:
        scratch = self.enterContext(tempfile.TemporaryDirectory(prefix="picket-"))
        files = pathlib.Path(scratch, "files")
        files.mkdir()
        history = History(f"{scratch}/history.jsonl", 1)
        program = Program(history, str(files), "d", "1", random.Random(1))
        for step in range(300):
            program.step()
            with history.operation("look", "d", final=False) as result:
                result.update(taken=time.monotonic(), files=[self.describe(path, step) for path in files.iterdir()])
        operations = list(checker_history.read_folder(scratch).values())
        self.assertEqual(violated(operations), set())
        self.assertEqual(set(checker_closes.CALLS) - {operation.name for operation in operations}, {"chown"})

    @staticmethod
    def describe(path: pathlib.Path, step: int) -> dict[str, Any]:
        """A local file system may give two changes the same time, so a recent one is replaced."""
        status = os.stat(path)
        mtime = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(status.st_mtime))
        return {"file_name": path.name, "mode": f"{status.st_mode & 0o7777:04o}", "runs": runs_of(path.read_bytes()),
                "mtime": mtime if mtime.startswith("2001") else f"at {step}"}


if __name__ == "__main__":
    main()
