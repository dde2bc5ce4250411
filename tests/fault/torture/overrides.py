"""Every setting that the torture or a shared fixture of tests/fault changes from its default, with the reason.

They take their values from here, and the torture refuses to configure a server with a setting that is not listed.
tests/fault/defaults/overrides_test.py checks that each row is a real setting, differs from its default and is used, and
that no fixture has an unlisted one. What one suite changes for its own subject belongs in that suite.

An override can hide a fault from every test that inherits it. The suites of tests/fault/defaults/stalls.py use none.
"""

from __future__ import annotations

from typing import Any, NamedTuple

SERVERS = ("master", "chunkserver", "gateway")
COMPUTED = None  # as a value: it depends on the run, or on the call

# These say where things are, and change no behaviour. The flags of the torture's etcd are those of `picket dev`.
LOCATIONS = frozenset({"dir", "backup_dir", "listen", "advertise", "data", "http", "s3", "master", "credentials",
                       "etcd", "etcd_ca", "etcd_identity", "state_dir"})


class Override(NamedTuple):
    program: str
    name: str
    value: Any
    reason: str


class Overrides:
    """Rows of ("PROGRAM.SETTING", value, reason)."""

    def __init__(self, *rows: tuple[str, Any, str]) -> None:
        self.rows = [Override(key.partition(".")[0], key.partition(".")[2], value, why) for key, value, why in rows]

    def of(self, program: str) -> dict[str, Any]:
        """The fixed values for one program."""
        return {row.name: row.value for row in self.rows if row.program == program and row.value is not COMPUTED}

    @property
    def settings(self) -> dict[str, Any]:
        """As harness.Cluster takes them."""
        return {f"{role}_{name}": value for role in SERVERS for name, value in self.of(role).items()}


# The shared fixtures. The harness itself changes no setting.

HEARTBEAT = Overrides(
    ("master.heartbeat", "200ms", "Tests wait for what chunkservers report, and would wait up to 3 s each time."))
SAFE_MODE = Overrides(
    ("master.safemode_extension", "0s", "A restart with an absent chunkserver would add 30 s of safe mode."))
ONE_SERVER = Overrides(
    ("master.default_replication", 1, "The cluster has one chunkserver, to save processes."))
TWO_SERVERS = Overrides(
    ("master.default_replication", 2, "The cluster has two chunkservers, the fewest that make a pipeline."))
COPIES = Overrides(
    ("master.min_write_replicas", 1, "Files with several replication factors are copied on one chunkserver."))
SMALL_CHUNKS = Overrides(
    ("master.default_chunk_size", 1 << 20, "Small files cross the ends of chunks."),
    ("hadoop.dfs.blocksize", 1 << 20, "The same for Hadoop's client, which names a block size in each create."))
PYTHON = Overrides(
    ("master.default_chunk_size", 2 << 20, "Small files cross the ends of chunks."))
S3 = Overrides(
    ("master.lock_delay", "0s", "The fencing cases take a lock as soon as its holder has lost it."),
    ("boto3.retries", {"total_max_attempts": 1}, "A retry would hide an error."),
    ("boto3.read_timeout", 180, "It outlasts the gateway's operation_timeout, so a test sees the gateway's error."))
RCLONE = Overrides(
    ("rclone.retries", 1, "A retry would hide an error."),
    ("rclone.low_level_retries", 1, "A retry would hide an error."))
KERBEROS = Overrides(
    ("gateway.keytab", COMPUTED, "It turns Kerberos on."),
    ("gateway.kerberos_principal", COMPUTED, "It is for gateways that do not advertise localhost."),
    ("gateway.auth_to_local", r"RULE:[1:$1@$0](Robert@PICKET\.TEST)s/.*/bob/ DEFAULT",
     "One user's principal differs from his name, so that the mapping is tested."))

# The torture. --production-timers replaces TORTURE_SHORT by TORTURE_PRODUCTION.

TORTURE = Overrides(
    ("master.default_chunk_size", "1MiB", "A run allocates, seals and repairs many chunks with little data."),
    ("chunkserver.reserve", "16MiB", "One chunkserver has a file system of 768 MiB, which a fault fills."),
    ("chunkserver.rack", COMPUTED, "Three racks make placement choose."),
    ("gateway.hadoop_networks", COMPUTED, "The tool's Hadoop client cannot authenticate to a secure cluster."),
    ("gateway.hadoop_users", COMPUTED, "The tool's Hadoop client cannot authenticate to a secure cluster."),
    ("library.operation_timeout_ms", 30_000, "Calls fail within a long fault, and leave unknown outcomes to check."),
    ("library.connect_timeout_ms", COMPUTED, "It is kept within the limit of the operation or the attempt."),
    ("library.soft_limit_ms", COMPUTED, "A killed worker's files are free again within seconds, with any timers."),
    ("library.hard_limit_ms", COMPUTED, "A killed worker's files are closed within seconds, with any timers."),
    ("library.ttl_ms", COMPUTED, "A paused holder loses its lock within one fault. So does `picket lock --ttl`."),
    ("library.lock_delay_ms", COMPUTED, "Only fencing keeps the old holder out. So does `picket lock --lock-delay`."),
    ("library.wait_ms", COMPUTED, "Workers queue for a lock, and must notice SIGTERM in between."))
# The limit of one attempt of the client of all interfaces, in seconds.
TORTURE_ATTEMPTS = Overrides(
    ("python.timeout", 1.5, "Requests are abandoned within a pause, and may arrive after their repetition."),
    ("python.connect_timeout", COMPUTED, "The same limit holds for the first contact."),
    ("java.fs.picket.timeout", COMPUTED, "The same limit holds for picket://."))
TORTURE_CALM_ATTEMPTS = Overrides(
    ("python.timeout", 40, "A round without faults must not fail, but a stopped worker must end within 60 s."))
TORTURE_SHORT = Overrides(
    ("master.lease", "4s", "A fault of a few seconds outlasts a primary's lease."),
    ("master.heartbeat", "500ms", "Heartbeats extend the lease, so they must be much shorter."),
    ("master.suspect_after", "3s", "Placement avoids a chunkserver within a short fault."),
    ("master.dead_after", "10s", "A long fault makes a chunkserver dead, and it then returns."),
    ("master.soft_limit", "4s", "A rival takes a file over while its writer is paused."),
    ("master.hard_limit", "12s", "The master recovers a file within a long fault."),
    ("master.lock_delay", "2s", "A lost lock is granted again within the run."),
    ("master.stale_settle", "3s", "Stale replicas are collected while faults go on."),
    ("master.orphan_grace", "1m", "Orphans are collected within the run; this is the least that is accepted."),
    ("master.token_key_rotation", "30s", "Signing keys rotate while faults go on."),
    ("master.read_grace", "5s", "The chunks of replaced files are deleted while readers may still want them."),
    ("master.trash_retention", "30s", "The trash is emptied while faults go on, which also bounds disk use."),
    ("master.safemode_extension", "2s", "Repair resumes between two restarts of the master."),
    ("master.repair_grace", "3s", "Repair begins before a dead chunkserver returns."),
    ("master.excess_settle", "5s", "Excess replicas are removed while faults go on. A short delay hides what waits "
                                   "for that removal."),
    ("chunkserver.quarantine", "1m", "Deleted replicas are purged within the run, which also bounds disk use."))
TORTURE_PRODUCTION = Overrides(
    ("gateway.trash", False, "The trash keeps files for days, so it would fill the disks."))

# Environment variables that Picket or an outside client reads. A test inherits no other PICKET_* from its caller than
# those that are "passed on".
VARIABLES = {
    "HOME": "It keeps the caller's configuration and credentials out.",
    "TZ": "Printed times are the same on every machine.",
    "LC_ALL": "Messages and the encoding of names are the same on every machine.",
    "PICKET_DEV_DIR": "It locates the test's cluster.",
    "PICKET_MASTER": "It locates the test's cluster.",
    "PICKET_CREDENTIALS": "It locates the credentials for a secure cluster.",
    "PICKET_ETCD_PROGRAM": "It locates etcd.",
    "PICKET_SOCKET_DIR": "Where a test watches or disturbs the network, a local socket would bypass it.",
    "PICKET_FORCE_IO_THREADS": "It is passed on, so that a sanitizer's run can use the I/O threads for small data.",
    "PICKET_MUTANT": "The torture passes it on to servers that are built with mutation points.",
    "LD_PRELOAD": "It injects the failures of system calls.",
    "KRB5_CONFIG": "It keeps the machine's Kerberos configuration out.",
    "AWS_EC2_METADATA_DISABLED": "S3 clients send nothing beyond the loopback interface.",
}

GROUPS = {name: value for name, value in dict(globals()).items() if isinstance(value, Overrides)}


def flags(program: str, *groups: Overrides) -> list[str]:
    return [f"--{name.replace('_', '-')}={value}" for group in groups for name, value in group.of(program).items()]


def rows_of(program: str) -> list[Override]:
    return [row for group in GROUPS.values() for row in group.rows if row.program == program]


def require_listed(role: str, names: list[str]) -> None:
    """Raises ValueError for a setting that the torture may not give to a server."""
    listed = {row.name for group in (TORTURE, TORTURE_SHORT, TORTURE_PRODUCTION) for row in group.rows
              if row.program == role}
    if unlisted := sorted(set(names) - listed - LOCATIONS):
        raise ValueError(f"the {role}'s setting {unlisted[0]} is not listed; add it to {__file__} with its reason")
