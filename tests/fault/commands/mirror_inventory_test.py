"""Says what a mirror does with everything that the master stores of a tree, and fails when something is added.

Whoever adds a field or a table decides here whether it is carried, lies dormant, or is named as not carried
in docs/operations/trees.md. EntrySettings and TreeSetting are the messages that carry it.
"""

import os
import pathlib
import re
import unittest

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])

# "state" is no setting: it describes the content or the history, and the copy has its own.
FIELDS = {
    "records.proto Inode": {
        "carried": "type mode owner group mtime_ns replication chunk_size trash_retention_ms has_xattrs acl atime_ns "
                   "special other_names coding content_tag implicit ownership_changed bucket_owner closed_to_others "
                   "relied_on source_replication parent name",
        "dormant": "public_read has_bucket_settings volume dormant_set_id",
        "named": "arrived_ns ctime_ns",
        "state": "chunk_count length generation create_revision mod_revision replaces replaces_name trashed "
                 "trashed_at_ns stored_bytes swap_if_revision swap_if_version swap_if_absent truncate_to trashed_from "
                 "trash_expires_ns charged trashed_parents released trash_yields readable_until_ns kept_for "
                 "subdirectories times_locked bucket_depth publication content_changed mtime_changed "
                 "write_clears_set_id dormancy given_replication noted_quota"},
    "records.proto Guard": {"dormant": "directory_chain lock_chain volume", "named": "set_by set_at_ns",
                            "state": "arming force"},
    "records.proto Volume": {"dormant": "shared", "named": "grants clone_of removed"},
    "records.proto LockMark": {"dormant": "token", "state": "timeline user writer_id client sequence creator"},
    "records.proto Quota": {"dormant": "max_names max_bytes max_size",
                            "state": "names bytes gone above trash_names trash_bytes size"},
    "records.proto SnapshotSchedule": {"dormant": "every_ms keep", "state": "user"},
    "buckets.proto BucketSettings": {"dormant": "cors lifecycle policy public_listing"},
    "lifecycle.proto Lifecycle": {"dormant": "rules minimum_size_varies user groups",
                                  "state": "revision set_ns parent"},
}
KEYS = {
    "carried": "kInodes kDentries kXattrs kFileChunks kCodingPolicies",
    "dormant": "kGuards kLockMarks kBuckets kQuotas kSchedules kSnapshottable kDormant",
    "named": "kSnapshots kTrash kOwnTrash kUploads kSecurity kNewFileGroup kUserLimits kMirrors kSessions kRangeLocks",
    "state": "kAnswers kShares kChunks kActivations kGarbage kImages kEvents kTokenKeys kLog kUnsynced kCounters "
             "kServerDuties kPurge kGoalChanges kKnownServers kLockDelays kAttachments kDeletedChunks kKeptFiles "
             "kGrace kGateways kQuotaTrash kYieldingTrash kUploadCounts kSentOrders kRestoredCopies kAdoptedEpoch "
             "kAdoptedTimeline kRestoredTimeline kSecurityTimeline kRestore kManualSafeMode kEverCoded kSnapshotSweep "
             "kLockMarkCount kLocksResumed kRetained kServedRelease",
}


def fields_of(file: str, message: str) -> list[str]:
    """Without those of nested messages."""
    text = re.sub(r"//.*", "", (SOURCE / "proto" / file).read_text()).split(f"message {message} {{")[1]
    own, depth = "", 0
    for piece in re.split(r"((?:message|enum|oneof) \w+ \{|\})", text):
        if piece == "}" and depth == 0:
            break
        if piece.endswith("{") or piece == "}":
            assert depth or not piece.startswith("oneof"), f"{message} has a oneof, which this test cannot read"
            depth += -1 if piece == "}" else 1
        elif depth == 0:
            own += piece
    return re.findall(r"(\w+) = \d+", own)


def decided(decisions: dict[str, str]) -> list[str]:
    return " ".join(decisions.values()).split()


class Inventory(unittest.TestCase):
    def test_every_stored_field_has_one_decision(self) -> None:
        for name, decisions in FIELDS.items():
            with self.subTest(name):
                self.assertCountEqual(fields_of(*name.split()), decided(decisions))

    def test_every_table_has_one_decision(self) -> None:
        keys = (SOURCE / "master/metadata/store/keys.h").read_text()
        self.assertCountEqual(re.findall(r"string_view (k\w+) =", keys), decided(KEYS))


if __name__ == "__main__":
    unittest.main(verbosity=2)
