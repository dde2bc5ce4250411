"""What a run's directory says, as one value that the page draws: pure functions over the lines of its files.

All times are seconds since the run began.
"""

import bisect
import collections
import glob
import json
import os

from .events import read_lines

BINS_MAX = 3000
BIN_SECONDS_MIN = 0.05
MARKS_MAX = 4000
STALL_SECONDS = 1.0  # so long without one operation that succeeded is a stall

# What a fault is about, by words of its name; the first that fits. Each has a colour and a shape in the legend.
CATEGORIES = [
    ("operator", ("drain", "maintenance", "replace", "restart", "rolling", "exchange", "failover")),
    ("data", ("rot", "swap", "empt", "foreign", "older", "metadata", "corrupt", "other_cluster", "destroy")),
    ("kill", ("kill", "crash", "power")),
    ("pause", ("pause", "stop", "freeze")),
    ("clock", ("clock", "drift", "time")),
    ("disk", ("disk", "eio", "fsync", "full", "enospc", "torn", "greedy")),
    ("network", ("partition", "net", "link", "loss", "lossy", "slow", "half", "one_way", "cut", "reset", "delay")),
]

# Codes that say: whoever asked came too late, or has not the right. The fence at work.
REFUSALS = ("STALE_EPOCH", "STALE_VERSION", "STALE_GENERATION", "REPLICA_BEHIND", "REPLICA_UNCLEAN", "NOT_PRIMARY",
            "NOT_LEASE_HOLDER", "LEASE_CONFLICT", "TOKEN_EXPIRED", "TOKEN_FORGED", "SUPERSEDED", "LOCK_DELAYED",
            "OUT_OF_ORDER", "HISTORY_LOST", "AHEAD_OF_MASTER", "WRONG_CLUSTER", "DEDUP_WINDOW_EXCEEDED")
STALE = ("STALE_EPOCH", "STALE_VERSION", "STALE_GENERATION", "NOT_LEASE_HOLDER")

Operation = collections.namedtuple("Operation", "worker start end op path outcome code")


def category_of(fault):
    name = fault.lower().replace("-", "_")
    return next((category for category, words in CATEGORIES if any(word in name for word in words)), "other")


def read_object(path):
    try:
        with open(path, "rb") as file:
            value = json.load(file)
    except (FileNotFoundError, ValueError):
        return {}
    return value if isinstance(value, dict) else {}


def operations(worker, lines, start, end):
    """Operations of one history. One that began and has no outcome lasted, as far as is known, to the next start of
    its worker, and its outcome is unknown."""
    done, open_ = [], {}

    def drop_open(until):
        for line in open_.values():
            done.append(Operation(worker, line["t0"] - start, until, line["op"], line.get("path", ""), "unknown", ""))
        open_.clear()

    for line in lines:
        op = line.get("op", "")
        if op in ("start", "end"):
            drop_open(line.get("t0", line.get("t", start + end)) - start)
            continue
        if "t0" not in line or not op:
            continue
        if "outcome" not in line:
            open_[line.get("n")] = line
            continue
        open_.pop(line.get("n"), None)
        done.append(Operation(worker, line["t0"] - start, line.get("t1", line["t0"]) - start, op,
                              line.get("path", ""), line["outcome"], line.get("code") or ""))
    drop_open(end)
    return done


def bands(events, end):
    """Faults with their heals: from, to (the run's end if it was never healed), name, targets."""
    found, by_id = [], {}
    for event in events:
        if event.get("kind") == "fault":
            name = event.get("fault", "")
            band = {"id": event.get("id", 0), "name": name, "category": category_of(name), "from": event["t"],
                    "to": None, "targets": list(event.get("targets", [])), "detail": event.get("detail", {})}
            found.append(band)
            by_id[band["id"]] = band
        elif event.get("kind") == "heal" and event.get("id", 0) in by_id:
            band = by_id[event.get("id", 0)]
            if band["to"] is None:
                band["to"] = event["t"]
    for band in found:
        band["healed"] = band["to"] is not None
        band["to"] = end if band["to"] is None else band["to"]
    return found


def lives(events, end):
    """For each node the times in which its process ran, how each ended, and its process ids."""
    result = {}
    for event in events:
        if event.get("kind") != "node":
            continue
        detail = event.get("detail", {})
        for node in event.get("targets", []):
            runs = result.setdefault(node, [])
            if detail.get("state") == "started":
                runs.append({"from": event["t"], "to": end, "ended": "", "pid": detail.get("pid", 0)})
            elif detail.get("state") in ("ended", "killed") and runs and not runs[-1]["ended"]:
                runs[-1].update(to=event["t"], ended=detail["state"])
    return result


def phases(events, end):
    starts = [(event["t"], event.get("detail", {}).get("phase", "")) for event in events
              if event.get("kind") == "phase"]
    spans = []
    for i, (at, name) in enumerate(starts):
        to = starts[i + 1][0] if i + 1 < len(starts) else end
        if name != "done" and to > at:
            spans.append({"name": name, "from": at, "to": to})
    return spans


def bins_of(ops, end):
    """Operations by the time they ended: counts by outcome, and the slowest one's seconds."""
    width = max(BIN_SECONDS_MIN, end / BINS_MAX)
    size = int(end / width) + 1
    counts = {outcome: [0] * size for outcome in ("ok", "failed", "unknown")}
    slowest = [0.0] * size
    typical = [[] for _ in range(size)]
    for op in ops:
        i = min(size - 1, max(0, int(op.end / width)))
        counts.get(op.outcome, counts["unknown"])[i] += 1
        slowest[i] = max(slowest[i], op.end - op.start)
        typical[i].append(op.end - op.start)
    median = [sorted(values)[len(values) // 2] if values else 0 for values in typical]
    return {"width": width, **counts, "slowest": [round(x, 4) for x in slowest],
            "median": [round(x, 4) for x in median]}


def stalls(ops, begin, end):
    """The gaps between successes, of all workers together, from `begin` to `end`."""
    ends = sorted(op.end for op in ops if op.outcome == "ok" and begin <= op.end <= end)
    gaps = []
    for a, b in zip([begin, *ends], [*ends, end]):
        if b - a >= STALL_SECONDS:
            gaps.append({"from": a, "to": b})
    return gaps


def thin(marks, limit=MARKS_MAX):
    """At most so many, evenly taken; the page says how many there were."""
    if len(marks) <= limit:
        return marks
    step = len(marks) / limit
    return [marks[int(i * step)] for i in range(limit)]


def refusals(ops):
    """Marks by code, those that occur, in the order of REFUSALS."""
    by_code = collections.defaultdict(list)
    for op in ops:
        if op.code in REFUSALS:
            by_code[op.code].append({"t": op.end, "worker": op.worker, "op": op.op, "path": op.path})
    return [{"code": code, "count": len(by_code[code]), "stale": code in STALE, "marks": thin(by_code[code])}
            for code in REFUSALS if code in by_code]


def _number(value):
    """A version as text (`2.17`) or as a number, for comparing."""
    if isinstance(value, str):
        epoch, _, low = value.partition(".")
        return (int(epoch) << 32) + int(low or 0) if epoch.isdigit() and (low or "0").isdigit() else 0
    return value if isinstance(value, int) else 0


def token_rises(lines):
    """Epochs, versions (grants) and generations (take-overs) that rose between two looks."""
    rises = {"epoch": [], "version": [], "generation": []}
    epoch, seen = None, {}
    for line in lines:
        t = line.get("t", 0)
        now = line.get("epoch")
        if isinstance(now, dict):
            now = now.get("number")
        if now is not None and epoch is not None and now != epoch:
            rises["epoch"].append({"t": t, "text": f"epoch {epoch} → {now}"})
        epoch = now if now is not None else epoch
        chunks = line.get("chunks") or {}
        items = chunks.items() if isinstance(chunks, dict) else ((c.get("id"), c) for c in chunks)
        for chunk, marks in items:
            if isinstance(marks, dict):
                marks = [marks.get("version"), marks.get("generation")]
            for kind, mark in zip(("version", "generation"), marks or ()):
                new, old = _number(mark), seen.get((chunk, kind))
                if old is not None and new > old:
                    rises[kind].append({"t": t, "text": f"chunk {chunk}: {kind} {_token(old)} → {_token(new)}"})
                if new:
                    seen[chunk, kind] = new
    return {kind: {"count": len(marks), "marks": thin(marks)} for kind, marks in rises.items()}


def _token(number):
    return f"{number >> 32}.{number & 0xffffffff}" if number >> 32 else str(number)


def recoveries(bands_, ops, end):
    """For each healed fault: how long after its heal every worker had something acknowledged that it began later."""
    good = {}
    for op in ops:
        if op.outcome == "ok":
            good.setdefault(op.worker, []).append((op.start, op.end))
    found = []
    for done in good.values():
        done.sort()
    for band in bands_:
        if not band["healed"]:
            continue
        firsts = []
        for done in good.values():
            later = done[bisect.bisect_left(done, (band["to"],)):]
            if later:
                firsts.append(min(done_at for _, done_at in later[:200]))
        if firsts:
            found.append({"id": band["id"], "name": band["name"], "targets": band["targets"], "t": max(firsts),
                          "seconds": max(firsts) - band["to"]})
    return found


def longest_wait(ops, begin, end):
    """The longest time in which one worker had nothing acknowledged, or None."""
    by_worker = {}
    for op in ops:
        if op.outcome == "ok" and begin <= op.end <= end:
            by_worker.setdefault(op.worker, []).append(op.end)
    worst = None
    for worker, times in by_worker.items():
        times = [begin, *sorted(times)]
        for a, b in zip(times, times[1:]):
            if worst is None or b - a > worst["seconds"]:
                worst = {"worker": worker, "from": a, "seconds": b - a}
    return worst


def effect(band, ops_by_end, stalls_):
    """What happened while the fault was on."""
    counts = collections.Counter(op.outcome for op in ops_by_end if band["from"] <= op.end <= band["to"])
    refused = sum(op.code in STALE for op in ops_by_end if band["from"] <= op.end <= band["to"])
    longest = max((min(s["to"], band["to"]) - max(s["from"], band["from"]) for s in stalls_), default=0)
    return {"ok": counts["ok"], "failed": counts["failed"], "unknown": counts["unknown"], "refused": refused,
            "stall": max(0, longest)}


def verdict_of(report, violations):
    """`passed`, `violated`, or `unfinished` for a run that was broken off."""
    if violations:
        return "violated"
    said = report.get("verdict", report.get("passed"))
    if said in (True, "pass", "passed", "ok"):
        return "passed"
    if said in (False, "fail", "failed", "violated", "violation"):
        return "violated"
    return "unfinished"


def _in_logs(report):
    """How often the servers wrote that they refused a stale token, by the report; None if it does not say."""
    found = report.get("refusals")
    if not isinstance(found, dict):
        return None
    return sum(n.get("servers", 0) for code, n in found.items() if code in STALE and isinstance(n, dict))


def build(run_dir):
    """The value that the page draws."""
    run = read_object(f"{run_dir}/run.json")
    report = read_object(f"{run_dir}/report.json")
    events = sorted((e for e in read_lines(f"{run_dir}/events.jsonl") if isinstance(e.get("t"), (int, float))),
                    key=lambda e: e["t"])
    start = run.get("monotonic_start", 0)
    histories = {os.path.basename(path)[:-len(".jsonl")]: read_lines(path)
                 for path in sorted(glob.glob(f"{run_dir}/history/*.jsonl"))}
    last = [line.get("t1", line.get("t0", start)) - start for lines in histories.values() for line in lines[-1:]]
    end = max([event["t"] for event in events] + last + [1.0])

    ops = [op for worker, lines in histories.items() for op in operations(worker, lines, start, end)]
    ops.sort(key=lambda op: op.end)
    workers = [worker for worker in histories if worker != "final"]
    live = [op for op in ops if op.worker != "final"]

    spans = phases(events, end)
    busy = [span for span in spans if span["name"] in ("faults", "heal", "quiet")]
    loaded = [span for span in spans if span["name"] in ("faults", "heal")] or busy
    stalls_ = stalls(live, loaded[0]["from"], min(loaded[-1]["to"], max([op.end for op in live], default=0))) \
        if loaded else []
    faults = bands(events, end)
    for band in faults:
        band["effect"] = effect(band, live, stalls_)
    violations = [e for e in events if e.get("kind") == "violation"]
    said = report.get("violations") if isinstance(report.get("violations"), list) else []
    found = said or [{"invariant": e.get("detail", {}).get("invariant", ""), "t": e["t"],
                      "text": e.get("detail", {}).get("text", "")} for e in violations]

    running = lives(events, end)
    described = [node for node in run.get("nodes", []) if isinstance(node, dict)]
    addresses = {node.get("name"): node.get("address", "") for node in described}
    workloads = {node.get("name"): node.get("workload", "") for node in described}
    targets = {target for band in faults for target in band["targets"]}
    not_servers = {node.get("name") for node in described if node.get("role") == "worker"} | set(workers) | {"final"}
    nodes = [name for name in addresses if name not in not_servers]
    nodes += sorted(name for name in (set(running) | targets) if name not in nodes and name not in not_servers)

    codes = collections.Counter(op.code for op in live if op.code)
    refused = refusals(live)
    back = recoveries(faults, live, end)
    return {
        "verdict": verdict_of(report, found),
        "violations": found,
        "seed": run.get("seed"), "command": run.get("command") or run.get("arguments"),
        "version": run.get("version") or run.get("versions"), "network": run.get("network"),
        "started": run.get("wall_start"),
        "end": end, "phases": spans,
        "nodes": [{"name": name, "address": addresses.get(name, ""), "lives": running.get(name, []),
                   "down_known": name in running} for name in nodes],
        "workers": [{"name": worker, "workload": workloads.get(worker, ""), "lives": running.get(worker, []),
                     "bins": bins_of([op for op in live if op.worker == worker], end)} for worker in workers],
        "bins": bins_of(live, end),
        "outcomes": {name: sum(op.outcome == name for op in live) for name in ("ok", "failed", "unknown")},
        "read_back": len(ops) - len(live),
        "in_logs": _in_logs(report),
        "wait": longest_wait(live, loaded[0]["from"], loaded[-1]["to"]) if loaded else None,
        "faults": faults, "stalls": stalls_, "recoveries": back, "refusals": refused,
        "rises": token_rises(read_lines(f"{run_dir}/tokens.jsonl")),
        "notes": [{"t": e["t"], "text": e.get("detail", {}).get("text", "")} for e in events
                  if e.get("kind") == "note"],
        "slow": [op._asdict() for op in sorted((op for op in live if op.end - op.start >= STALL_SECONDS),
                                               key=lambda op: op.start - op.end)[:400]],
        "codes": dict(codes.most_common()),
    }
