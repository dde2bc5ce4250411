"""Servers delete by age only through the safe clock (I1075), so each use of the raw wall clock is listed here.

A use may show or record a time, set a file's times, name something, refuse a credential, or schedule work that destroys
nothing. Anything else takes an AgeReading or the running time, from MetaStore::age_clock or ReplicaStore::ages.
"""

import re
from collections.abc import Iterator

from source import Finding, Source

_SERVERS = ("master/", "chunkserver/", "client/gateway/")
_USE = re.compile(r"\bWallNanos\s*\(|lock(?:\(\))?\.wall_ns\s*\(")

# Each folder is followed by its files, with their numbers of uses.
_REVIEWED = """
chunkserver/ main.cc:1
chunkserver/control/ heartbeat.cc:1 registrar.cc:1
chunkserver/disk/ server_state.cc:1
chunkserver/maintenance/ disk_keeper.cc:1 probe_service.cc:1 scrubber.cc:11 security_keeper.cc:4
chunkserver/store/ master_ages.h:1
client/gateway/ gateway.cc:2
client/gateway/base/ admission.cc:1 roster.cc:1
client/gateway/hdfs/ calls_cluster.cc:1
client/gateway/http/ exchange.cc:1
client/gateway/s3/ authentication.cc:1 certificate_report.cc:1 front_end.cc:1
master/ main.cc:1
master/chunks/servers/ registration.cc:1 server_duties.cc:2 token_keys.cc:2
master/chunks/state/ heartbeat_service.cc:1
master/metadata/events/ fencing_log.cc:1
master/metadata/namespace/ namespace.cc:4
master/metadata/store/ age_clock.h:1 meta_store.cc:1
master/metadata/tasks/ age_clock_keeper.cc:2 metadata_scrubber.cc:4
master/operations/admin/ backup_schedule.cc:3 backup_service.cc:2 clock_service.cc:2 gateway_list.cc:3
  server_admin.cc:1
master/operations/archive/ archive_stream.cc:3
master/operations/disaster/ adopt_chunks.cc:1 adopt_service.cc:1 database_filler.cc:1 security_recovery.cc:1
master/operations/group/ etcd_files.cc:1 group_service.cc:1 member.cc:1 member_service.cc:1 term.cc:1
master/operations/health/ activity_service.cc:1 coding_view.cc:1 event_service.cc:1
master/operations/machines/ machine_invitations.cc:2 machine_service.cc:2
master/operations/security/ authority.cc:8 ca_rotation.cc:6 certificate_service.cc:3 delegation_table.h:1
  security_users.cc:4
master/operations/status/ standby_probe.cc:1 status_service.cc:1
master/tools/ group_tools.cc:1 join_tools.cc:1 restore_cluster.cc:2 security_tools.cc:2
master/upkeep/coding/ conversion.cc:1 policy_walker.cc:2
master/upkeep/replication/ departures.cc:1
master/writing/files/ open_files.cc:1
master/writing/guards/ guard_service.cc:1 mirror_service.cc:3
master/writing/mirrors/ copied_volumes.cc:2 dormant_settings.cc:1
master/writing/objects/ lifecycle_admission.cc:1
master/writing/service/ concat.cc:1 snapshot_scheduler.cc:1 snapshot_service.cc:2
master/writing/volumes/ volume_service.cc:1
master/writing/write/ commit_seal.cc:1
"""


def _reviewed_uses() -> dict[str, int]:
    uses, folder = {}, ""
    for word in _REVIEWED.split():
        if word.endswith("/"):
            folder = word
        else:
            name, count = word.split(":")
            uses[folder + name] = int(count)
    return uses


_ALLOWED = _reviewed_uses()


def check(source: Source) -> Iterator[Finding]:
    if not source.path.startswith(_SERVERS):
        return
    uses = list(_USE.finditer(source.code))
    if len(uses) > _ALLOWED.get(source.path, 0):
        yield source.finding(source.line_of(uses[-1].start()), "wall-clock",
                             "this file has a new use of the wall clock: judge and stamp ages by the AgeClock; if "
                             "nothing is deleted by this time, count it in tests/lint/wall_clock.py")
