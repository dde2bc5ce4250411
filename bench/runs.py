"""One run of a row on a cluster, and what must be there before it."""

import rows
from programs import load


def prepare(cluster, wanted):
    cluster.run("mkdir", "-p", "/bench")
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
