"""One run of a row on a cluster, and what must be there before it."""

import rows
from events import wait_until
from programs import RUN_SECONDS_MAX, load, say


def prepare(cluster, wanted):
    cluster.mkdir("/bench")
    if any(row.workload in ("read", "read-random", "overwrite") for row in wanted):
        load(cluster, "write", "--path", "/bench/read", "--bytes", str(rows.READ_BYTES), "--no-sync")


def run_row(cluster, row, number):
    """`number` makes its names new ones."""
    arguments = list(row.arguments)
    if isinstance(row, rows.Bulk):
        arguments += ["--path", "/bench/read" if row.workload == "read" else f"/bench/{row.name}"]
        arguments += ["--bytes", str(row.bytes)]
    elif isinstance(row, rows.Small):
        arguments += ["--path", row.path.format(round=number)]
        arguments += ["--clients", str(row.clients), "--operations", str(row.operations)]
    cluster.write_back()
    if row.workload == "read" and row.cold:
        cluster.forget_pages()
    elif row.workload == "read":
        cluster.fetch_pages("/bench/read")
    return load(cluster, row.workload, *arguments)


def _delete_written(cases):
    for _, cluster, row in cases:
        if row.workload == "write":
            cluster.run("rm", "-r", "-skipTrash", f"/bench/{row.name}")


def alternate(title, rounds, groups, delete=False):
    """name → its runs, one of each round after a warm-up. A group has the (name, cluster, row) that are compared: they
    run one after the other, and take turns at going first. With `delete`, a round's large files go before the next one."""
    cases = [case for group in groups for case in group]

    def replicas():
        return {path for _, cluster, _ in cases for path in cluster.directory.glob("cluster/data/*/replicas/*.data")}
    runs = {}
    prepared = replicas()
    for number in range(rounds + 1):
        say(f"==> {title}: round {number} of {rounds}" if number else f"==> {title}: warming up")
        for group in groups:
            first = number % len(group)
            for name, cluster, row in group[first:] + group[:first]:
                run = run_row(cluster, row, number)
                if number > 0:
                    runs.setdefault(name, []).append(run)
        if delete and number < rounds:
            _delete_written(cases)
            wait_until(lambda: replicas() <= prepared, "the replicas of a round are deleted", RUN_SECONDS_MAX)
    return runs
