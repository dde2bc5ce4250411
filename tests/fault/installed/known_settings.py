"""Says of every table and field in the master's metadata whether it is a setting, which a recovery must keep.

A table or a field that is missing here fails every comparison. If yours is a setting, list it as one, and give it a
value in whole_site.py. If no mirror carries it, also list it in NOT_MIRRORED and in the manual.
"""

import os
import pathlib
import re
from typing import NamedTuple

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])


class Fields(NamedTuple):
    settings: str  # a message among them is compared as a whole
    others: str  # the history of a row, or what follows from other rows
    unset: str = ""  # settings that the fixture cannot give a value


# The constants of keys.h: tables, and the rows in the table of counters.
SETTING_KEYS = set("""kInodes kDentries kXattrs kQuotas kGuards kLockMarks kSchedules kBuckets kSnapshots kSecurity
    kCounters kUserLimits kSnapshottable kNewFileGroup kManualSafeMode""".split())
OTHER_KEYS = set(
    # The data, which is compared by reading it.
    "kShares kChunks kFileChunks kGarbage kImages kUnsynced kDeletedChunks kRestoredCopies kRetained kEverCoded "
    # What clients are doing.
    "kAnswers kSessions kLockDelays kAttachments kKeptFiles kRangeLocks kUploads kUploadCounts kSentOrders "
    # Indexes and queues.
    "kPurge kGoalChanges kTrash kOwnTrash kGrace kQuotaTrash kYieldingTrash kCodingPolicies kSnapshotSweep "
    "kLockMarkCount "
    # The history of the cluster.
    "kActivations kEvents kLog kTokenKeys kAdoptedEpoch kAdoptedTimeline kRestoredTimeline kRestore kLocksResumed "
    "kSecurityTimeline kServedRelease "
    # What the procedures are meant to change: the machines, and the roles of a mirror's ends.
    "kServerDuties kKnownServers kGateways kMirrors kDormant".split())

MESSAGES = {
    "Inode": Fields(
        "type mode owner group mtime_ns replication chunk_size length trash_retention_ms acl atime_ns special coding "
        "content_tag public_read has_bucket_settings bucket_owner closed_to_others volume implicit",
        "chunk_count parent name generation create_revision mod_revision replaces replaces_name trashed trashed_at_ns "
        "stored_bytes swap_if_revision swap_if_version swap_if_absent truncate_to trashed_from trash_expires_ns "
        "charged has_xattrs trashed_parents released trash_yields readable_until_ns ctime_ns other_names kept_for "
        "subdirectories times_locked arrived_ns bucket_depth publication content_changed mtime_changed "
        "ownership_changed write_clears_set_id relied_on dormancy source_replication given_replication dormant_set_id "
        "noted_quota",
        unset="bucket_owner"),
    "Xattrs": Fields("xattrs", ""),
    "Quota": Fields("max_names max_bytes max_size", "names bytes gone above trash_names trash_bytes size"),
    "Guard": Fields("lock_chain volume", "directory_chain arming force set_by set_at_ns"),
    "Volume": Fields("shared grants", "clone_of removed"),
    "LockMark": Fields("token", "timeline user writer_id client sequence creator"),
    "SnapshotSchedule": Fields("every_ms keep", "user"),
    "Snapshot": Fields("directory only name made_at_ns creator scheduled schedule", "made_at_running_ns"),
    "BucketSettings": Fields("cors lifecycle policy public_listing", ""),
    "Lifecycle": Fields("rules minimum_size_varies user groups", "revision set_ns parent", unset="minimum_size_varies"),
    "Principal": Fields("role name groups superuser revoked acts_for addresses proxy_from imported mount_only",
                        "certificates", unset="imported"),
    "DelegationToken": Fields(
        "owner issued_ms max_expires_ms number key_id expires_ms access_key_id comment scope renewer real_user "
        "lock_paths imported", "", unset="max_expires_ms renewer real_user lock_paths imported"),
}

# A message, or one of its fields. A smaller second site lowers the replication factor.
NOT_MIRRORED = {"Snapshot", "Principal", "DelegationToken", "Counter", "Volume.grants", "Inode.replication"}


def declared_keys(source: pathlib.Path = SOURCE) -> dict[str, bytes]:
    header = (source / "master/metadata/store/keys.h").read_text()
    return {name: text.encode() for name, text in re.findall(r'std::string_view (k\w+) = "([^"]+)"', header)}


def declared_fields(message: str, source: pathlib.Path = SOURCE) -> dict[int, str]:
    """By number, without those of nested messages."""
    for file in ("records", "buckets", "lifecycle", "security", "delegation"):
        text = re.sub(r"//.*", "", (source / f"proto/{file}.proto").read_text())
        if start := re.search(rf"\bmessage {message} \{{", text):
            body, nested = text[start.end():], 1
            while nested:
                body, nested = re.subn(r"\b(message|enum) \w+ \{[^{}]*\}", "", body)
            body = re.sub(r"\boneof \w+ \{([^{}]*)\}", r"\1", body).partition("}")[0]
            return {int(number): name for name, number in re.findall(r"(\w+) = (\d+)", body)}
    raise AssertionError(f"no .proto file has the message {message}")


def unknown(source: pathlib.Path = SOURCE) -> list[str]:
    """What the sources declare and this file does not, or the other way round."""
    found = sorted(declared_keys(source).keys() ^ (SETTING_KEYS | OTHER_KEYS))
    for message, fields in MESSAGES.items():
        listed = {*fields.settings.split(), *fields.others.split()}
        found += sorted(f"{message}.{name}" for name in listed ^ set(declared_fields(message, source).values()))
    return found
