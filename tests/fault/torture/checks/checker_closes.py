"""Every closed file is whole and has its last mode, in each snapshot that was read (closes/).

A call counts if it had returned when the snapshot was requested, or if the file shows the effect of a later call. So a
secret that was written after a chmod never appears under the earlier mode. Any other call that had begun when the
snapshot was taken may have taken effect, and a write also in part. The simulator's FileHistory has the same rules.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
import itertools
from typing import Any

from .checker_history import History, Operation, Violations

STORE_BYTES = ("close", "sync", "rename")
CHANGE_BYTES = ("write", "truncate")
CALLS = ("create", "chmod", "chown", "utimens", "unlink", *STORE_BYTES, *CHANGE_BYTES)
ATTRIBUTES = ("file_name", "mode", "owner", "group")

Shown = dict[str, Any]


@dataclasses.dataclass
class _Progress:
    begun: list[Operation]
    counted: int  # of the first so many calls, the attributes must be there
    stored: int   # and of so many, the bytes


def _shows_effect(shown: Shown, call: Operation) -> bool:
    if call.name == "write":
        return any(byte == call.args["byte"] for _, byte in shown["runs"])
    return call.name == "rename" and shown["file_name"] == call.args["file_name"]


def _progress(calls: list[Operation], look: Operation, shown: Shown) -> _Progress:
    begun = [call for call in calls if call.begin <= look.result["taken"]]
    counted = max((number for number, call in enumerate(begun, 1) if _shows_effect(shown, call)
                   or (call.ok and call.answered <= look.begin)), default=0)
    stored = max((number for number, call in enumerate(begun[:counted], 1) if call.name in STORE_BYTES), default=0)
    return _Progress(begun, counted, stored)


def _span(call: Operation) -> tuple[int, int]:
    """What a write covers. For a truncation, the new length twice."""
    if call.name == "write":
        return call.args["offset"], call.args["offset"] + call.args["size"]
    return call.args["length"], call.args["length"]


def _bytes_at(offset: int, progress: _Progress) -> set[int | None]:
    """Those that the file may have there. None stands for a file that ends before."""
    allowed: set[int | None] = {None}
    for number, call in enumerate(progress.begun, 1):
        if call.name not in CHANGE_BYTES:
            continue
        first, end = _span(call)
        after: set[int | None]
        if offset < first:
            after = {0 if byte is None else byte for byte in allowed}
        elif call.name == "truncate":
            after = {None}
        else:
            after = {call.args["byte"]} if offset < end else allowed
        allowed = after if number <= progress.stored else allowed | after
    return allowed | {0} if None in allowed and len(allowed) > 1 else allowed  # a length may precede its bytes


def _wrong_content(progress: _Progress, shown: Shown) -> str:
    ends = [end for end, _ in shown["runs"]]
    spans = (_span(call) for call in progress.begun if call.name in CHANGE_BYTES)
    for offset in sorted({0, *ends, *itertools.chain.from_iterable(spans)}):  # nothing changes between them
        run = bisect.bisect_right(ends, offset)
        byte = shown["runs"][run][1] if run < len(ends) else None
        if byte not in _bytes_at(offset, progress):
            return f"has {max(ends, default=0)} bytes, and a wrong one or none at {offset}"
    return ""


def _wrong_attribute(progress: _Progress, shown: Shown) -> str:
    for key in ATTRIBUTES:
        counted, later = ([call.args[key] for call in part if key in call.args]
                          for part in (progress.begun[:progress.counted], progress.begun[progress.counted:]))
        if counted and shown[key] not in (counted[-1], *later):
            return f"has the {key.replace('_', ' ')} {shown[key]}, and not {counted[-1]}"
    return ""


def _wrong_time(progress: _Progress, shown: Shown) -> str:
    """The call that gave the file its time must not precede one that has surely changed it. Any time that no call has
    named is taken for that of the latest change of bytes."""
    named_by = last_change = surely_changed_by = 0
    for number, call in enumerate(progress.begun, 1):
        if call.name == "utimens":
            named_by = number if call.args["mtime"] == shown["mtime"] else named_by
            surely_changed_by = number if number <= progress.counted else surely_changed_by
        elif call.name in CHANGE_BYTES:
            last_change = number
            surely_changed_by = number if number <= progress.stored or _shows_effect(shown, call) else surely_changed_by
    if (named_by or last_change) >= surely_changed_by:
        return ""
    return f"has the time {shown['mtime']}, in spite of a {progress.begun[surely_changed_by - 1].name}"


class Checker:
    """It remembers what earlier snapshots have shown, so a history can be checked while it grows."""

    def __init__(self) -> None:
        self.files_judged = 0
        self._judged: set[tuple[int, int, int]] = set()
        self._contents: dict[tuple[str, str], int] = {}  # hashes, by file and modification time

    def check(self, history: History, violations: Violations) -> None:
        files: dict[str, dict[str, list[Operation]]] = collections.defaultdict(dict)  # calls, by label and ID
        for call in history.of(*CALLS):
            label, _, file = call.path.rpartition("/")
            files[label].setdefault(file, []).append(call)
        looks = history.of("look")
        for look in looks:
            if look.ok and look.key not in self._judged and not history.restored_between(look.begin, look.answered):
                self._judged.add(look.key)
                self._check_look(look, files[look.path], violations)
        for last in {look.path: look for look in looks}.values():
            if last.args["final"] and not last.ok:
                violations.add("closed-lost", last.path, f"no snapshot can be read after the faults: {last}", last)

    def _check_look(self, look: Operation, files: dict[str, list[Operation]], violations: Violations) -> None:
        missing = dict(files)
        for shown in look.result["files"]:
            file = shown["file_name"].partition(".")[0]
            missing.pop(file, None)
            progress = _progress(files.get(file, []), look, shown)
            self._check_file(f"{look.path}/{file}", progress, shown, look, violations)
        for created, *later in missing.values():
            if created.ok and created.answered <= look.begin and not any(
                    call.name == "unlink" and call.begin <= look.result["taken"] for call in reversed(later)):
                violations.add("closed-lost", created.path, "a snapshot lacks the file", created, look)

    def _check_file(self, path: str, progress: _Progress, shown: Shown, look: Operation,
                    violations: Violations) -> None:
        self.files_judged += 1
        content = hash(str(shown["runs"]))
        if wrong := _wrong_content(progress, shown):
            invariant = "closed-lost"
        elif wrong := _wrong_attribute(progress, shown) or _wrong_time(progress, shown):
            invariant = "attribute-lost"
        elif self._contents.setdefault((path, shown["mtime"]), content) != content:
            invariant, wrong = "time-reused", f"has the time {shown['mtime']}, which it also had with other bytes"
        else:
            return
        calls = ", ".join(call.name for call in progress.begun[:progress.counted][-4:])
        violations.add(invariant, path, f"in a snapshot after {calls}, it {wrong}", *progress.begun[-4:], look)
