"""The judge of a run: from the histories alone, was every promise kept? See README.md, "The checker"."""

from . import (checker_appends, checker_coding, checker_counters, checker_figures, checker_files, checker_guards,
               checker_hdfs, checker_history, checker_interfaces, checker_mounts, checker_names, checker_records,
               checker_registers, checker_s3, checker_snapshots, checker_tokens)

FATAL = {"INTEGRITY": "integrity", "HISTORY_LOST": "history-lost"}


def check(run_dir):
    """{"violations": [{"invariant", "path", "text", "t", "operations"}], and figures}; t counts from the run's start."""
    history = checker_history.load(run_dir)
    violations = checker_history.Violations(checker_history.start_of(run_dir))
    _check_codes(history, violations)
    _check_complete(history, violations)
    for workload in ("sequential", "contest", "overwrite", "records"):
        _check_files(history, workload, violations)
    checker_counters.check(history, violations)
    checker_counters.check_final(history, violations)
    checker_snapshots.check(history, violations)
    guarded = checker_guards.check(history, violations)
    checker_tokens.check(history, violations)
    judged, undecided = checker_names.check(history, violations)
    through_gateways = checker_hdfs.check(run_dir, violations)
    s3_winners = checker_s3.check(run_dir, violations)
    through_mounts = checker_mounts.check(run_dir, violations)
    coded_reads = checker_coding.check(run_dir, violations)
    through_interfaces = checker_interfaces.check(run_dir, violations)
    return {"violations": violations.found,
            "operations": checker_figures.operations_by_outcome(history),
            "operations_checked": len(history.operations),
            **({"hdfs_operations_checked": through_gateways} if through_gateways else {}),
            **({"s3_winners_checked": s3_winners} if s3_winners else {}),
            **({"mount_operations_checked": through_mounts} if through_mounts else {}),
            **({"coded_reads_checked": coded_reads} if coded_reads else {}),
            **through_interfaces,
            **guarded,
            "trees_judged": judged,
            "trees_undecided": undecided,
            "refusals": checker_figures.refusals_by_code(history),
            "stalls": checker_figures.longest_stalls(history),
            "recoveries": checker_figures.recovery_times(history, run_dir)}


def _check_files(history, workload, violations):
    files = checker_files.gather(history, workload)
    checker_files.check_odd_bytes(files, violations)
    checker_files.check_final(history, files, violations)
    checker_files.check_fence(files, violations, appends=workload != "overwrite")
    judge = {"overwrite": checker_registers, "records": checker_records}.get(workload, checker_appends)
    judge.check(files, violations)


def _check_codes(history, violations):
    for operation in history.operations:
        if operation.code in FATAL:
            violations.add(FATAL[operation.code], operation.path, f"{operation}", operation)


def _check_complete(history, violations):
    """What was not read back was not judged."""
    if not any(o.name == "complete" for o in history.operations if o.final):
        violations.add("not-read-back", "/", "the worker that reads everything back has not come to its end")
