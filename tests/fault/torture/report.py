"""The report that ends a run, for a terminal."""

RED, GREEN, YELLOW, OFF = "\033[31m", "\033[32m", "\033[33m", "\033[0m"
ALL_WELL = "  (all well: from the heal until every client had a success again; the median, and the longest)"
STALLS = "  (stall: a client without a success, from the start of the fault; faults that overlap share their stalls)"
OUTCOMES = ("  (failed: refused without effect, as a name that is not there; unknown: no answer, or one that does not\n"
            "  say whether the change happened: both ways are right then)")


def table(rows, indent="  "):
    """Rows of texts; the first column to the left, the others to the right."""
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))]
    return "\n".join(
        (indent + "  ".join(cell.ljust(width) if i == 0 else cell.rjust(width)
                            for i, (cell, width) in enumerate(zip(row, widths)))).rstrip() for row in rows)


def seconds_text(value):
    return "-" if value is None else f"{value:.1f} s"


def render(report, colour=False):
    paint = (lambda code, text: f"{code}{text}{OFF}") if colour else (lambda code, text: text)
    parts = [_head(report)]
    if report["faults"]:
        rows = [("FAULT", "INJECTED", "ALL WELL AFTER", "AT MOST", "CHUNKS AT GOAL AFTER")]
        rows += [(name, str(f["injected"]), seconds_text(f["median"]), seconds_text(f["longest"]),
                  seconds_text(f["goal"]))
                 for name, f in report["faults"].items()]
        parts.append(table(rows) + "\n" + ALL_WELL)
    if report.get("longest_stall_by_fault"):
        rows = [("STALLED BY", "LONGEST STALL", "CLIENT", "FROM SECOND")]
        rows += [(name, seconds_text(stall["seconds"]), stall["worker"], f"{stall['from']:.1f}")
                 for name, stall in report["longest_stall_by_fault"].items()]
        parts.append(table(rows) + "\n" + STALLS)
    if report["faults_not_applicable"]:
        parts.append("\n".join(f"  {name}: not here, {why}" for name, why in report["faults_not_applicable"].items()))
    if report["operations"]:
        rows = [("OPERATION", "OK", "FAILED", "UNKNOWN")]
        rows += [(op, *(str(outcomes.get(o, 0)) for o in ("ok", "failed", "unknown")))
                 for op, outcomes in report["operations"].items()]
        totals = [sum(o.get(k, 0) for o in report["operations"].values()) for k in ("ok", "failed", "unknown")]
        rows.append(("total", *map(str, totals)))
        parts.append(table(rows) + "\n" + OUTCOMES)
    if report["refusals"]:
        rows = [("REFUSED", "TOLD TO CLIENTS", "IN SERVER LOGS")]
        rows += [(code, str(n["clients"]), str(n["servers"])) for code, n in report["refusals"].items()]
        parts.append(table(rows))
    for key, title in (("hdfs", "THROUGH GATEWAYS"), ("mounts", "THROUGH MOUNTS")):
        if report.get(key):
            rows = [(title, "OK", "FAILED", "UNKNOWN")]
            rows += [(op, *(str(outcomes.get(o, 0)) for o in ("ok", "failed", "unknown")))
                     for op, outcomes in report[key]["operations"].items()]
            parts.append(table(rows))
    parts.append(_facts(report))
    parts.append(_verdict(report, paint))
    return "\n\n".join(parts) + "\n"


def _head(report):
    how = {"namespaces": "each in its own network namespace",
           "loopback": f"on loopback behind a proxy ({report['network_reason']})"}[report["network"]]
    return (f"{report['nodes']} nodes, {how}\n"
            f"{sum(f['injected'] for f in report['faults'].values())} faults in {report['seconds']:.0f} s, "
            f"seed {report['seed']}")


def _facts(report):
    rows = []
    stall = report["longest_stall"]
    if stall:
        rows.append(("longest stall", f"{stall['seconds']:.1f} s ({stall['worker']}, from second {stall['from']:.1f})"))
    if hdfs := report.get("hdfs"):
        if stall := hdfs["longest_stall"]:
            rows.append(("longest HDFS writer stall", f"{stall['seconds']:.1f} s (from second {stall['from']:.1f})"))
        rows.append(("HDFS writer", f"{hdfs['pipeline_recoveries']} pipeline recoveries, "
                                    f"{hdfs['rpc_failovers']} RPC fail-overs"))
        if hdfs["errors"]:
            rows.append(("HDFS errors", ", ".join(f"{count} {name}" for name, count in sorted(hdfs["errors"].items()))))
    if errors := (report.get("mounts") or {}).get("errors"):
        rows.append(("errors on mounts", ", ".join(f"{count} {name}" for name, count in sorted(errors.items()))))
    rows.append(("quiet again after", seconds_text(report["seconds_until_quiet"])))
    if "statuses_judged" in report:
        rows.append(("statuses judged", str(report["statuses_judged"])))
    replicas = report.get("replicas")
    if replicas:
        rows.append(("replicas compared", f"{replicas['replicas']}, in {replicas['chunks']} chunks"))
        if replicas["rotten_unnoticed"]:
            rows.append(("rot nobody met", f"{replicas['rotten_unnoticed']} replicas"))
    rows += [(name.replace("_", " "), str(value)) for name, value in report.get("checked", {}).items()]
    width = max(len(name) for name, _ in rows)
    return "\n".join(f"  {name.ljust(width)}  {value}" for name, value in rows)


def _verdict(report, paint):
    violations = report["violations"]
    if report["verdict"] == "passed":
        return paint(GREEN, "PASSED") + ": no violation"
    if report["verdict"] == "interrupted":
        lines = [paint(YELLOW, "INTERRUPTED") + ": nothing was judged to the end"]
    else:
        lines = [paint(RED, "FAILED") + f": {len(violations)} violation{'s' if len(violations) != 1 else ''}"]
    for violation in violations[:20]:
        when = f"{violation['t']:.2f} s" if violation.get("t") is not None else "end"
        lines.append(f"  [{violation['invariant']}] {when}  {violation['text']}")
    if len(violations) > 20:
        lines.append(f"  and {len(violations) - 20} more, in report.json")
    lines.append(f"  kept in {report['directory']}; again with: {report['repro']}")
    return "\n".join(lines)
