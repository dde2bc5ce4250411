"""The rows of bench/run that measure TLS: both levels of protection next to a cluster without it.
All use TCP, because a local socket does not encrypt file data."""

import contextlib
import dataclasses
import pathlib
from typing import Any

import report
import rows
from cluster import TCP_ONLY, Cluster
from programs import PICKET, USER
from result import Result
from runs import alternate, prepare

Json = dict[str, Any]
Runs = dict[str, list[Json]]

CHUNKSERVERS = 3
AUTHENTICATE_SPEED_MIN = 0.9   # of plaintext
ENCRYPT_READ_CPU_MAX = 1.25    # of raw TLS from a file
ENCRYPT_WRITE_CPU_MAX = 1.2    # of plaintext plus what raw TLS adds to three hops
SMALL_RATE_MIN = 0.65          # of plaintext
HOPS = 3

_BYTES = ("--bytes", str(1024 * rows.MIB))
_BASELINES = (
    rows.Baseline("loopback", "raw-loopback", "one stream over loopback", _BYTES),
    rows.Baseline("raw_tls", "raw-tls", "the same over TLS", _BYTES),
    rows.Baseline("raw_tls_file", "raw-tls-file", "a cached file over TLS", _BYTES),
)
_ROWS: dict[str, Any] = {row.name: row for row in rows.BULK} | {row.name: row for row in rows.SMALL}
# A run is a new client. In the usual tenth of a second its handshakes would outweigh the operations.
_ROWS["stat_1"] = dataclasses.replace(_ROWS["stat_1"], operations=_ROWS["mkdir_batched_64"].operations)
_ROWS["file_read_4k_1"] = dataclasses.replace(_ROWS["file_read_4k_8"], name="file_read_4k_1", clients=1)
_BULK = ("read_cached", "write_r3")
# In this order: later ones use the names and files of earlier ones.
_SMALL = ("mkdir_1", "mkdir_batched_64", "stat_1", "stat_batched_64", "file_write_4k_8", "file_read_4k_1",
          "file_read_4k_8", "append_4k_1")


class LevelCluster(Cluster):
    """A cluster with TLS at that level of protection, or without TLS. Its login is stored in its own directory."""

    def __init__(self, parent: pathlib.Path, user: str, level: str | None = None,
                 variables: dict[str, str] | None = None,
                 settings: Json | None = None, chunkservers: int = CHUNKSERVERS) -> None:
        self._variables = variables or {}
        self.level = level
        super().__init__(PICKET, parent, chunkservers, user=user, **(settings or {}))

    def own_variables(self) -> dict[str, str]:
        return self._variables | {"HOME": str(self.directory)}

    def start(self, chunkservers: int) -> None:
        self.environment.update(self.own_variables())
        for name in ("XDG_CONFIG_HOME", "PICKET_CREDENTIALS"):
            self.environment.pop(name, None)
        if self.level:
            self._settings.append("--secure")
        super().start(chunkservers)

    def admit(self, user: str) -> None:
        if self.level:
            invitation, credentials = self.directory / "invitation", self.directory / "credentials"
            invitation.write_bytes(self.run("user", "add", user, "--groups", user))
            self.run("login", "--out", credentials, invitation)
            self.load_environment = self.environment | {"PICKET_CREDENTIALS": str(credentials)}
        super().admit(user)


def _names(kind: str) -> tuple[str, ...]:
    # Small payloads are encrypted at both levels.
    return _BULK if kind == "authenticate" else (*_BULK, *_SMALL)


def _write_budget(runs: Runs) -> list[Json]:
    """A plaintext write of each round, with the CPU and time that raw TLS adds to each hop."""
    def added(write: Json, tls: Json, loopback: Json, figure: str) -> float:
        per_byte = tls[figure] / tls["bytes"] - loopback[figure] / loopback["bytes"]
        return float(write[figure] + HOPS * per_byte * write["bytes"])
    return [write | {figure: added(write, tls, loopback, figure) for figure in ("cpu_s", "seconds")}
            for write, tls, loopback in zip(runs["plain_write_r3"], runs["raw_tls"], runs["loopback"])]


def summarize(runs: Runs) -> list[Result]:
    runs = runs | {"plain_and_raw_tls": _write_budget(runs)}

    def row(kind: str, name: str, what: str, baseline: str | None, **targets: float) -> Result:
        none = ("cpu_ratio_max", "speed_ratio_min") if name in _BULK else ("rate_ratio_min",)
        changes = dict.fromkeys(none) | targets
        changed = dataclasses.replace(_ROWS[name], name=f"{kind}_{name}", guarantee=what, baseline=baseline, **changes)
        result: Result = report.summarize(changed, runs)
        return result

    results = [
        *(row("plain", name, "without TLS", "loopback") for name in _BULK),
        *(row("authenticate", name, "headers inside TLS, large payloads outside", f"plain_{name}",
              speed_ratio_min=AUTHENTICATE_SPEED_MIN) for name in _BULK),
        row("encrypt", "read_cached", "everything inside TLS", "raw_tls_file", cpu_ratio_max=ENCRYPT_READ_CPU_MAX),
        row("encrypt", "write_r3", "everything inside TLS", "plain_and_raw_tls", cpu_ratio_max=ENCRYPT_WRITE_CPU_MAX),
    ]
    for name in _SMALL:
        results += [row("plain", name, "without TLS", None),
                    row("encrypt", name, "everything inside TLS", f"plain_{name}", rate_ratio_min=SMALL_RATE_MIN)]
    return results


def measure(parent: pathlib.Path, rounds: int) -> list[Result]:
    with contextlib.ExitStack() as stack:
        clusters = [("plain", stack.enter_context(LevelCluster(parent, USER, variables=TCP_ONLY)))]
        for level in ("authenticate", "encrypt"):
            clusters.append((level, stack.enter_context(LevelCluster(parent, USER, level, variables=TCP_ONLY))))
            clusters[-1][1].run("admin", "security", "protection", level)
        plain = clusters[0][1]
        for _, cluster in clusters:
            prepare(cluster, [_ROWS[name] for name in _BULK])
        groups = [[(baseline.name, plain, baseline)] for baseline in _BASELINES]
        groups += [[(f"{kind}_{name}", cluster, _ROWS[name]) for kind, cluster in clusters if name in _names(kind)]
                   for name in (*_BULK, *_SMALL)]
        runs = alternate("tls", rounds, groups)
    return summarize(runs)
