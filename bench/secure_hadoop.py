"""The rows of bench/run that measure what authentication, ACLs and the audit log cost."""

import contextlib
import dataclasses
import pathlib
import statistics
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import gateway
import report
import rows
from cluster import Cluster
from gateway import JavaClient, Run
from programs import PICKET, ROOT, USER, load, say
from result import Result
from runs import alternate
from tls import LevelCluster

sys.path.append(str(ROOT / "tests/fault/hdfs"))

import kdc  # noqa: E402

GATEWAY_CPU_MAX = 1.25
STAT_RATE_MIN = {"token": 0.85, "kerberos": 0.7}
FILE_RATE_MIN = 0.6
P99_MAX = 2
ACL_RATE_MIN = 0.9
AUDIT_RATE_MIN = 0.85

LARGE_BYTES = 256 * rows.MIB
HANDSHAKES_PER_S = 200
PROBE_MS = 2000
WARM_UP_ROUNDS = 2

_WORK = {row.name: row for row in (
    rows.Gateway("write", "write", "256 MiB, 3 replicas", 0),
    rows.Gateway("read", "read", "256 MiB from the page cache", 0),
    rows.Gateway("file_write_4k_8", "write-whole", "4 KiB files, 3 replicas", 0, "files", 500),
    rows.Gateway("file_read_4k_8", "read-small", "each of them once", 0, "files", 500),
    rows.Gateway("stat_8", "stat-root", "at the level privacy", 0, "", 15_000))}

Runs = dict[str, list[Run]]


def missing() -> str | None:
    return gateway.missing() or kdc.missing()


def summarize(runs: Runs) -> list[Result]:
    def figures(name: str, baseline: str, ratio: str, unit: str, of_run: Callable[[Run], float]) -> Run:
        own, raw = (statistics.median(map(of_run, runs[key])) for key in (name, baseline))
        return {"unit": unit, "value": own, "baseline_value": raw, ratio: own / raw,
                "value_range": [bound(map(of_run, runs[name])) for bound in (min, max)]}

    def cpu(work: str) -> Result:
        measured = figures(f"token_{work}", f"simple_{work}", "cpu_ratio", "gateway CPU-s/GiB",
                           lambda run: float(run["cpu_s_by_role"]["gateway"] / run["bytes"] * 2**30))
        return Result("secure", f"hdfs_token_{work}", _WORK[work].what, measured, {"cpu_ratio": GATEWAY_CPU_MAX})

    def rate(kind: str, work: str, target: float) -> Result:
        measured = figures(f"{kind}_{work}", f"simple_{work}", "rate_ratio", "/s",
                           lambda run: float(run["operations"] / run["seconds"]))
        return Result("secure", f"hdfs_{kind}_{work}", _WORK[work].what, measured, at_least={"rate_ratio": target})

    handshakes = statistics.median(run["handshakes_per_s"] for run in runs["busy"])
    latency = figures("busy", "quiet", "time_ratio", "us", lambda run: float(run["p99_us"]))
    return [cpu("write"), cpu("read"), *(rate(kind, "stat_8", target) for kind, target in STAT_RATE_MIN.items()),
            *(rate("token", work, FILE_RATE_MIN) for work in ("file_write_4k_8", "file_read_4k_8")),
            Result("secure", "hdfs_stat_p99", f"beside {handshakes:.0f} Kerberos handshakes a second, and beside none",
                   latency | {"handshakes_per_s": handshakes}, {"time_ratio": P99_MAX})]


def _start_clients(stack: contextlib.ExitStack, cluster: Cluster, realm: kdc.Kdc) -> dict[str, JavaClient]:
    token = cluster.directory / "token-file"
    cluster.run("token", "create", "--out", token, environment=cluster.load_environment)
    clients = {"simple": stack.enter_context(gateway.java_client(cluster))}
    for kind, variables in (("token", {"HADOOP_TOKEN_FILE_LOCATION": str(token)}), ("kerberos", realm.login(USER))):
        cluster.run("gateway", "config", "--auth", kind, "--dir", cluster.directory / kind)
        variables = {"KRB5CCNAME": f"FILE:{realm.directory}/none"} | variables
        clients[kind] = stack.enter_context(gateway.java_client(cluster, kind, (realm.java_option,), variables))
    return clients


def _round(cluster: Cluster, clients: dict[str, JavaClient], number: int) -> dict[str, Run]:
    runs = {}
    for name, row in _WORK.items():
        if number < 0 and not row.operations:
            continue  # one large file is enough to warm up
        kinds = list(clients) if name == "stat_8" else ["simple", "token"]
        for kind in kinds if number % 2 else reversed(kinds):
            with gateway.prepared_path(cluster, row, f"{kind}{number}") as path:
                runs[f"{kind}_{name}"] = clients[kind].run(row, path, LARGE_BYTES)
    runs["quiet"] = {"p99_us": clients["token"].ask("stat-p99", "/", PROBE_MS)}
    with ThreadPoolExecutor(1) as pool:
        rate = pool.submit(clients["kerberos"].ask, "handshakes", str(HANDSHAKES_PER_S), PROBE_MS)
        runs["busy"] = {"p99_us": clients["token"].ask("stat-p99", "/", PROBE_MS), "handshakes_per_s": rate.result()}
    return runs


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    """Hadoop's client with a token and with Kerberos, next to one from hadoop_networks at the same gateway."""
    runs: Runs = {}
    with contextlib.ExitStack() as stack:
        realm = stack.enter_context(kdc.Kdc(stack.enter_context(tempfile.TemporaryDirectory(dir=parent))))
        settings = realm.gateway_settings() | {"hadoop_networks": "127.0.0.1/32", "hadoop_users": USER}
        cluster = stack.enter_context(LevelCluster(
            parent, USER, "encrypt", variables=realm.environment,
            settings={"gateways": 1, "chunkserver_quarantine": "0s", "gateway_sync_on_close": "false",
                      **{f"gateway_{key}": value for key, value in settings.items()}}))
        load(cluster, "write", "--path", "/bench/read", "--bytes", LARGE_BYTES, "--no-sync")
        clients = _start_clients(stack, cluster, realm)
        for number in range(1 - WARM_UP_ROUNDS, rounds + 1):
            say("==> secure_hadoop: " + (f"round {number} of {rounds}" if number > 0 else "warming up"))
            for name, run in _round(cluster, clients, number).items():
                if number > 0:
                    runs.setdefault(name, []).append(run)
    return summarize(runs)


def measure_native(parent: pathlib.Path, rounds: int) -> list[Result]:
    """The library's stat with an ACL and with the audit log, next to neither."""
    stat = rows.Small("stat_plain", "stat", 20_000, "no ACL and no audit log", 8, "/bench/plain/names")
    acl = dataclasses.replace(stat, name="stat_acl", guarantee="8 named ACL entries on the inode and two ancestors",
                              path="/bench/acl/names", baseline=stat.name, rate_ratio_min=ACL_RATE_MIN)
    audit = dataclasses.replace(stat, name="stat_audit", guarantee="with the audit log", baseline=stat.name,
                                rate_ratio_min=AUDIT_RATE_MIN)
    with contextlib.ExitStack() as stack:
        log = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent)), "audit.log")
        plain = stack.enter_context(Cluster(PICKET, parent, 1))
        cases = [(stat.name, plain, stat), (acl.name, plain, acl),
                 (audit.name, stack.enter_context(Cluster(PICKET, parent, 1, master_audit_log=log)), audit)]
        # The superuser owns the directories, so that the entries decide. The user's is the last of them.
        entries = [f"{scope}user:{name}:rwx" for scope in ("", "default:") for name in (*"abcdefg", USER)]
        plain.mkdir("/bench")
        plain.run("mkdir", "-p", acl.path)
        plain.run("setfacl", "-R", "-m", ",".join(entries), "/bench/acl")
        for _, cluster, row in cases:
            load(cluster, "mkdir-many", "--path", row.path, "--operations", row.operations)
        runs = alternate("access", rounds, [cases])
    return [report.summarize(row, runs) for row in (stat, acl, audit)]
