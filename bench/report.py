"""What the runs of bench/run amount to: medians, ratios, targets; as a table and a picture."""

import html
import statistics

import rows
from result import Result

GIB = 1 << 30


def _median(runs, figure):
    return statistics.median(map(figure, runs))


def _cpu(run):
    return run["cpu_s"] / run["bytes"] * GIB


def _speed(run):
    return run["bytes"] / run["seconds"] / 1e6


def _cpu_us(run):
    return run["cpu_s"] / run["operations"] * 1e6


def _rate(run):
    return run["operations"] / run["seconds"]


def _summarize_small(row, runs):
    own = runs[row.name]
    result = {
        "runs": len(own),
        "in_flight": rows.MANY_IN_FLIGHT if row.many else row.clients,
        "operations_per_s": _median(own, _rate),
        "operations_per_s_range": [min(map(_rate, own)), max(map(_rate, own))],
        "cpu_us_per_operation": _median(own, _cpu_us),
    }
    for quantile in ("p50_us", "p99_us"):
        if quantile in own[0]:
            result[quantile] = _median(own, lambda run, q=quantile: run[q])
    if row.baseline:
        raw = _median(runs[row.baseline], _rate)
        result |= {"baseline": row.baseline, "raw_operations_per_s": raw, "rate_ratio": result["operations_per_s"] / raw}
    return Result("small", row.name, row.guarantee, result, at_least={"rate_ratio": row.rate_ratio_min})


def summarize_gateway(row, java, native):
    """`java` and `native` are the runs of the two clients, one of each round."""
    unit, cpu = ("cpu_us_per_operation", _cpu_us) if row.operations else ("cpu_s_per_gib", _cpu)
    speed_unit, speed = ("operations_per_s", _rate) if row.operations else ("mb_per_s", _speed)

    def figures(runs):
        return {unit: _median(runs, cpu), f"{unit}_range": [min(map(cpu, runs)), max(map(cpu, runs))],
                speed_unit: _median(runs, speed)}
    ratio = _median(java, cpu) / _median(native, cpu)
    shares = {role: _median(java, lambda run, role=role: run["cpu_s_by_role"][role] / run["cpu_s"]) for role in java[0]["cpu_s_by_role"]}
    return Result("gateway", row.name, row.what,
                  {"java": figures(java), "native": figures(native), "cpu_ratio": ratio, "cpu_share": shares},
                  at_most={"cpu_ratio": row.cpu_ratio_max})


def summarize_failover(row, files, seconds, lease_s):
    """`seconds` has one outage of each round; `files` is 0 or a million."""
    median = statistics.median(seconds)
    return Result("failover", f"failover_{row.fault}" + ("_1m_files" if files else ""), row.what,
                  {"runs": len(seconds), "outage_s": median, "outage_s_range": [min(seconds), max(seconds)],
                   "lease_duration_s": lease_s, "lease_ratio": median / lease_s}, at_most={"lease_ratio": row.lease_ratio_max})


def summarize_soak(seconds, failovers, lapses):
    return Result("soak", "soak", "load alone causes no fail-over",
                  {"seconds": seconds, "unwanted_failovers": failovers, "tenure_lapses": lapses}, at_most={"unwanted_failovers": 0})


def summarize_idle(percent):
    """`percent` of one core, by a master and five chunkservers together."""
    return Result("idle", "idle", "heartbeats and leases go on", {"cpu_percent": percent})


def summarize_event(name, guarantee, figures):
    """Something that is measured outside the rounds. The figures' names end with their units; a list holds several runs."""
    result = {"figures": list(figures), **figures}
    for figure, values in figures.items():
        if isinstance(values, list):
            result |= {figure: statistics.median(values), f"{figure}_range": [min(values), max(values)]}
    return Result("event", name, guarantee, result)


def summarize(row, runs):
    """One entry of results[]."""
    if isinstance(row, rows.Small):
        return _summarize_small(row, runs)
    own, raw = runs[row.name], runs[row.baseline]
    result = {
        "baseline": row.baseline,
        "cpu_s_per_gib": _median(own, _cpu),
        "raw_cpu_s_per_gib": _median(raw, _cpu),
        "mb_per_s": _median(own, _speed),
        "raw_mb_per_s": _median(raw, _speed),
        "cpu_s_per_gib_range": [min(map(_cpu, own)), max(map(_cpu, own))],
        "mb_per_s_range": [min(map(_speed, own)), max(map(_speed, own))],
    }
    result["cpu_ratio"] = result["ratio"] = result["cpu_s_per_gib"] / result["raw_cpu_s_per_gib"]
    result["speed_ratio"] = result["mb_per_s"] / result["raw_mb_per_s"]
    return Result("bulk", row.name, row.guarantee, result, at_most={"cpu_ratio": row.cpu_ratio_max},
                  at_least={"speed_ratio": row.speed_ratio_min})


def _target(target):
    sign, bound = ("≤", target["at_most"]) if "at_most" in target else ("≥", target["at_least"])
    return f"{sign} {bound:.3g}"


def _verdict(result, figure=None):
    """The two cells for a row with at most one target, or for its target on `figure`."""
    return next(((_target(target), "met" if target["met"] else "MISSED") for target in result["targets"]
                 if figure in (None, target["figure"])), ("", ""))


def aligned(lines):
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() for line in lines)


def _small_table(results):
    lines = [["SMALL OPERATIONS", "PER SECOND", "RANGE", "CPU", "P50", "P99", "BASELINE", "RATIO", "TARGET", "", "GUARANTEE"]]
    for result in results:
        low, high = result["operations_per_s_range"]
        lines.append([
            result["name"], f"{result['operations_per_s']:,.0f}", f"{low:,.0f}..{high:,.0f}", f"{result['cpu_us_per_operation']:.0f} us",
            *(f"{result[q]:.0f} us" if q in result else "" for q in ("p50_us", "p99_us")),
            result.get("baseline", ""), f"{result['rate_ratio']:.2f} x" if "rate_ratio" in result else "",
            *_verdict(result), result["guarantee"]])
    return aligned(lines)


def _gateway_table(results):
    def cpu(figures):
        if "cpu_s_per_gib" in figures:
            return "{:.2f} CPU-s/GiB ({:.2f}..{:.2f})".format(figures["cpu_s_per_gib"], *figures["cpu_s_per_gib_range"])
        return "{:.0f} us ({:.0f}..{:.0f})".format(figures["cpu_us_per_operation"], *figures["cpu_us_per_operation_range"])
    lines = [["HDFS GATEWAY", "JAVA CLIENT", "NATIVE CLIENT", "RATIO", "TARGET", "", "IN THE JVM", "IN GATEWAYS", ""]]
    for result in results:
        lines.append([result["name"], cpu(result["java"]), cpu(result["native"]), f"{result['cpu_ratio']:.2f} x", *_verdict(result),
                      *(f"{result['cpu_share'][role]:.0%}" for role in ("jvm", "gateway")), result["guarantee"]])
    return aligned(lines)


def _hadoop_table(results):
    roles = ("jvm", "gateway", "chunkserver", "master")
    lines = [["HADOOP'S CLIENT", "TIME", "RANGE", "picket://", "SPEEDUP", "TARGET", "", "CPU: " + "/".join(roles), ""]]
    for result in results:
        lines.append([result["name"], f"{result['seconds']:.3f} s", "{:.3f}..{:.3f}".format(*result["seconds_range"]),
                      f"{result['native_seconds']:.3f} s", f"{result['native_speedup']:.2f} x",
                      *_verdict(result, "native_speedup"),
                      " / ".join(f"{result['cpu_share'][role]:.0%}" for role in roles), result["guarantee"]])
    return aligned(lines)


def _secure_table(results):
    def number(value):
        return f"{value:,.0f}" if value >= 100 else f"{value:.2f}"
    lines = [["SECURE HADOOP", "MEASURED", "RANGE", "BASELINE", "UNIT", "RATIO", "TARGET", "", ""]]
    for result in results:
        lines.append([result["name"], number(result["value"]), "..".join(map(number, result["value_range"])),
                      number(result["baseline_value"]), result["unit"], f"{result['value'] / result['baseline_value']:.2f} x",
                      *_verdict(result), result["guarantee"]])
    return aligned(lines)


def _failover_table(results):
    lines = [["FAIL-OVER", "OUTAGE", "RANGE", "BASELINE", "RATIO", "TARGET", "", "CAUSE"]]
    for result in results:
        lines.append([result["name"], f"{result['outage_s']:.2f} s", "{:.2f}..{:.2f}".format(*result["outage_s_range"]),
                      f"lease_duration {result['lease_duration_s']:g} s", f"{result['lease_ratio']:.2f} x", *_verdict(result),
                      result["guarantee"]])
    return aligned(lines)


def _tree_table(results):
    lines = [["TREES", "TIME", "RANGE", "CPU", "MEMORY", "BASELINE", "RATIO", "TARGET", "", "GUARANTEE"]]
    for result in results:
        lines.append([result["name"], f"{result['seconds']:.2f} s", "{:.2f}..{:.2f}".format(*result["seconds_range"]),
                      f"{result['cpu_s']:.2f} s", f"{result['peak_mb']:.0f} MB",
                      f"{result['baseline']} {result['raw_seconds']:.2f} s, CPU {result['raw_cpu_s']:.2f} s",
                      f"{result['time_ratio']:.2f} x", *_verdict(result), result["guarantee"]])
    return aligned(lines)


def _repair_table(results):
    lines = [["REPAIR", "TIME", "RANGE", "BASELINE", "RATIO", "TARGET", "", "GUARANTEE"]]
    for result in results:
        lines.append([result["name"], f"{result['scan_s']:.2f} s", "{:.2f}..{:.2f}".format(*result["scan_s_range"]),
                      f"full reports {result['reports_s']:.2f} s", f"{result['scan_ratio']:.2f} x", *_verdict(result),
                      result["guarantee"]])
    return aligned(lines)


def _soak_table(results):
    return aligned([["SOAK", "UNWANTED FAIL-OVERS", "TARGET", "", "TENURE LAPSES"], *(
        [f"{result['seconds']:.0f} s", str(result["unwanted_failovers"]), *_verdict(result), str(result["tenure_lapses"])]
        for result in results)])


def _bulk_table(results):
    lines = [["FIGURE", "", "RANGE", "BASELINE", "RATIO", "TARGET", "", "GUARANTEE"]]
    for result in results:
        for unit, figure, ratio in (("CPU-s/GiB", "cpu_s_per_gib", "cpu_ratio"), ("MB/s", "mb_per_s", "speed_ratio")):
            digits = 2 if figure == "cpu_s_per_gib" else 0
            low, high = result[f"{figure}_range"]
            target = next((t for t in result["targets"] if t["figure"] == ratio), None)
            lines.append([
                result["name"], f"{result[figure]:.{digits}f} {unit}", f"{low:.{digits}f}..{high:.{digits}f}",
                f"{result['baseline']} {result[f'raw_{figure}']:.{digits}f}", f"{result[ratio]:.2f} x", _target(target) if target else "",
                ("met" if target["met"] else "MISSED") if target else "", result["guarantee"] if figure == "cpu_s_per_gib" else ""])
    return aligned(lines)


_UNITS = {"s": "s", "mb": "MB", "kb": "KB", "us": "us", "mb_per_s": "MB/s", "cpu_s_per_gib": "CPU-s/GiB"}


def _worded(figure, value):
    unit = max((unit for unit in _UNITS if figure.endswith(unit)), key=len)
    name = figure.removesuffix(unit).strip("_").replace("_", " ")
    return name, f"{value:,.3g} {_UNITS[unit]}" if value < 1000 else f"{value:,.0f} {_UNITS[unit]}"


def _event_table(results):
    lines = [["ONCE", "", "", "RANGE", "GUARANTEE"]]
    for result in results:
        for figure in result["figures"]:
            spread = "{:,.0f}..{:,.0f}".format(*result[f"{figure}_range"]) if f"{figure}_range" in result else ""
            lines.append([result["name"], *_worded(figure, result[figure]), spread,
                          result["guarantee"] if figure == result["figures"][0] else ""])
    return aligned(lines)


def summarize_baselines(runs):
    return [{"name": baseline.name, "what": baseline.what, "cpu_s_per_gib": _median(own, _cpu), "mb_per_s": _median(own, _speed),
             "mb_per_s_range": [min(map(_speed, own)), max(map(_speed, own))]}
            for baseline in rows.BASELINES if (own := runs.get(baseline.name))]


def _baseline_table(baselines):
    return aligned([["THE MACHINE", "", "", "RANGE", ""], *(
        [baseline["name"], f"{baseline['cpu_s_per_gib']:.2f} CPU-s/GiB", f"{baseline['mb_per_s']:.0f} MB/s",
         "{:.0f}..{:.0f}".format(*baseline["mb_per_s_range"]), baseline["what"]] for baseline in baselines)])


def _idle_table(results):
    return f"A master and five chunkservers that nobody uses take {results[0]['cpu_percent']:.2f} % of a core."


def _packing_table(results):
    lines = [["MANY REPLICAS", "", "TARGET", "", ""]]
    for result in results:
        value = result[result["packing"]]
        verdict = next(([f"≤ {t['at_most']:g}", "met" if t["met"] else "MISSED"] for t in result["targets"]), ["", ""])
        lines.append([result["name"], f"{value:.3f} x" if isinstance(value, float) else str(value), *verdict, result["guarantee"]])
    return aligned(lines)


def _coding_table(results):
    lines = [["ERASURE CODING", "CPU-s/GiB", "RE-REPLICATION", "RATIO", "TARGET", "", ""]]
    for result in results:
        cpu = [f"{result[figure]:.2f}" if figure in result else "" for figure in ("cpu_s_per_gib", "raw_cpu_s_per_gib")]
        lines.append([result["name"], *cpu, f"{result[result['targets'][0]['figure']]:.3f} x", *_verdict(result),
                      result["guarantee"]])
    return aligned(lines)


def _threads_table(results):
    lines = [["THREADS", "LOOP, CPU-s/GiB", "RATIO", "TARGET", "BUSIEST THREAD", "TARGET", "PROCESS, CPU-s/GiB", "RATIO", "TARGET"]]
    for result in results:
        verdicts = {t["figure"]: f"{_target(t)} {'met' if t['met'] else 'MISSED'}" for t in result["targets"]}
        lines.append([
            result["name"], "{raw_loop_s_per_gib:.2f} → {loop_s_per_gib:.2f}".format(**result),
            f"{result['loop_ratio']:.2f} x", verdicts.get("loop_ratio", ""),
            "{raw_busiest_share:.0%} → {busiest_share:.0%}".format(**result), verdicts.get("busiest_share", ""),
            "{raw_cpu_s_per_gib:.2f} → {cpu_s_per_gib:.2f}".format(**result),
            f"{result['cpu_ratio']:.2f} x", verdicts.get("cpu_ratio", "")])
    return aligned(lines)


# By Result.table.
_TABLES = {"bulk": _bulk_table, "small": _small_table, "gateway": _gateway_table, "secure": _secure_table,
           "hadoop": _hadoop_table, "trees": _tree_table, "threads": _threads_table, "repair": _repair_table, "coding": _coding_table,
           "failover": _failover_table, "soak": _soak_table, "event": _event_table, "idle": _idle_table, "packing": _packing_table}


def table(baselines, results, machine):
    parts = {name: [] for name in _TABLES}
    for result in results:
        parts[result.table].append(result)
    tables = [_baseline_table(baselines)] if baselines else []
    text = "\n\n".join(tables + [_TABLES[name](part) for name, part in parts.items() if part])
    busy = f"All {machine['cpus']} CPUs were {machine['busy']:.0%} busy, load average {machine['load']:.1f}."
    if machine["stolen"] > 0:
        busy += f" The host kept them waiting for {machine['stolen']:.1%} of the time."
    if machine["load"] > 2 * machine["cpus"]:
        busy += " Others were using the machine: MB/s say little then, CPU-s/GiB more."
    return f"\n{text}\n\n{busy}"


# ---- the picture -----------------------------------------------------------------------------------

_LABELS = {"cpu_ratio": "CPU", "speed_ratio": "speed", "rate_ratio": "rate", "lease_ratio": "time",
           "time_ratio": "time", "unwanted_failovers": "fail-overs", "start_ratio": "time", "bytes_ratio": "space",
           "inodes": "inodes", "scan_ratio": "time", "loop_ratio": "loop", "busiest_share": "thread",
           "lag_s": "lag", "native_speedup": "picket://"}
_LEFT, _WIDTH, _BAR, _STEP = 210, 420, 16, 26


def _share(result, target):
    """How much of the target is reached; 1: just met."""
    if "at_most" in target:
        return max(target["at_most"], 1e-9) / max(result[target["figure"]], 1e-9)
    return result[target["figure"]] / target["at_least"]


def chart(results):
    """A bar for each target: right of the line it is met."""
    bars = [(result["name"], target, _share(result, target)) for result in results for target in result["targets"]]
    height = 50 + _STEP * len(bars)
    line = _LEFT + _WIDTH / 2
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{_LEFT + _WIDTH + 90}" height="{height}" '
           'font-family="sans-serif" font-size="12">', '<rect width="100%" height="100%" fill="white"/>',
           f'<text x="{line}" y="16" text-anchor="middle">target</text>']
    for i, (name, target, share) in enumerate(bars):
        y = 28 + i * _STEP
        width = min(share, 2) / 2 * _WIDTH
        label = f"{name}, {_LABELS[target['figure']]}"
        out.append(f'<text x="{_LEFT - 8}" y="{y + 12}" text-anchor="end">{html.escape(label)}</text>')
        out.append(f'<rect x="{_LEFT}" y="{y}" width="{width:.0f}" height="{_BAR}" fill="{"#2a7f4f" if target["met"] else "#b3452f"}"/>')
        out.append(f'<text x="{_LEFT + width + 6:.0f}" y="{y + 12}">{share:.2f}</text>')
    out.append(f'<line x1="{line}" x2="{line}" y1="22" y2="{height - 16}" stroke="black" stroke-dasharray="4 3"/>')
    out.append("</svg>")
    return "\n".join(out) + "\n"
