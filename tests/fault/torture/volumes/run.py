"""picket-torture volumes: services on volumes go through takeovers and faults, and lose no commit."""

import argparse
import json
import os
import pwd
import random
import shutil
import signal
import statistics
import subprocess
import sys
from typing import Any, TextIO

from .. import sandbox
from . import services, steps
from .cluster import Cluster
from .deployment import Deployment
from .ledger import Violation, now

Report = dict[str, Any]


def obstacle(names: list[str]) -> str:
    """Why these services cannot run here, or ""."""
    if os.geteuid() != 0:
        return "needs root"
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        return "FUSE is not available: /dev/fuse cannot be opened"
    for name in names:
        service = services.ALL[name]
        if missing := service.missing():
            return f"not found: {', '.join(missing)}; install it (Debian: {service.package})"
        if service.account not in (account.pw_name for account in pwd.getpwall()):
            return f"there is no account {service.account}"
    return str(sandbox.may_enter())


def isolate() -> None:
    """Returns in a child of the sandbox's first process, which reaps the servers that `picket dev` leaves behind."""
    sandbox.enter()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    child = os.fork()
    if child == 0:
        return
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: os._exit(128 + signal.SIGINT))
    while (ended := os.wait())[0] != child:
        pass
    os._exit(os.waitstatus_to_exitcode(ended[1]) & 0xFF)


def torture(site: Deployment, planned: list[str], out: TextIO) -> Report:
    begun = now()
    done: list[dict[str, Any]] = []
    violations = []
    try:
        site.open()
        for name in planned:
            print(f"{now() - begun:8.2f} s  {site.volume}: {name}", file=out, flush=True)
            seconds, limit = steps.ALL[name].run(site), steps.ALL[name].limit_s
            done.append({"step": name, "takeover_s": seconds if seconds is None else round(seconds, 2)})
            if seconds and limit and seconds > limit:
                violations.append(f"[takeover-time] after {name}, it took {seconds:.2f} s; the limit is {limit:g} s")
        site.close()
    except (Violation, subprocess.TimeoutExpired, *services.NO_ANSWER) as problem:
        violations.append(str(problem) if isinstance(problem, Violation) else f"[runs] {problem!r}")
    return {"service": site.volume, "steps": done, "commits": len(site.ledger.acknowledged()),
            "takeovers": sum(step["takeover_s"] is not None for step in done), "consistency_checks": site.checks,
            **({"files_judged": site.audit.checker.files_judged} if site.audit else {}), "violations": violations}


def render(report: Report) -> str:
    lines = []
    for part in report["services"]:
        lines += ["", f"{part['service']}: {part['commits']} acknowledged commits, {part['takeovers']} takeovers, "
                      f"{part['consistency_checks']} consistency checks"
                      + (f", {part['files_judged']} files judged" if "files_judged" in part else ""),
                  f"  {'STEP':22} TIMES   MEDIAN  LONGEST  LIMIT  (until the standby's command starts)"]
        for name, step in steps.ALL.items():
            times = [each["takeover_s"] for each in part["steps"] if each["step"] == name]
            if times:
                figures = f"{statistics.median(times):6.2f} s {max(times):6.2f} s" if step.takes_over else ""
                limit = f"{step.limit_s:4g} s" if step.limit_s else ""
                lines.append(f"  {name:22} {len(times):5} {figures} {limit}".rstrip())
        lines += [f"  VIOLATION {text}" for text in part["violations"]]
    return "\n".join([*lines, "", report["verdict"].upper()])


def execute(options: argparse.Namespace, picket: str, etcd: str) -> str:
    """Prints the report, and returns the verdict. Raises Violation if the cluster does not start."""
    out = sys.stderr if options.json else sys.stdout
    print(f"seed {options.seed}, directory {options.directory}", file=out, flush=True)
    os.umask(0o022)
    os.chmod(options.directory, 0o755)
    os.mkdir(f"{options.directory}/history")
    isolate()
    random.seed(options.seed)
    cluster = Cluster(options.directory, picket, etcd)
    cluster.up()
    parts: list[Report] = []
    for name in options.services:
        service = services.ALL[name]
        planned = steps.plan([step for step in options.steps if step != "fill" or service.ballast], options.takeovers)
        parts.append(torture(Deployment(options.directory, cluster, name, service), planned, out))
        cluster.up()
    verdict = "failed" if any(part["violations"] for part in parts) else "passed"
    report = {"verdict": verdict, "seed": options.seed, "services": parts}
    with open(f"{options.directory}/volumes.json", "w") as file:
        json.dump(report, file, indent=1)
    print(json.dumps(report, indent=1) if options.json else render(report), flush=True)
    cluster.run("dev", "down")
    if verdict == "passed" and not options.keep:
        shutil.rmtree(f"{options.directory}/cluster/data")
    return verdict
