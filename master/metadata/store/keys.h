// The keys of the master's metadata: one letter for the table, then fields whose byte order is their
// order (big-endian integers, names in UTF-8 bytes). The values are messages of proto/records.proto
// unless said otherwise. docs/formats/master.md describes every table.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/coding.h"
#include "common/base/ids.h"

namespace picket::keys {

// Table prefixes; no two tables share a first byte.
inline constexpr std::string_view kAnswers = "a";      // client, sequence → Answer
inline constexpr std::string_view kShares = "b";       // chunk that copies share → its references (EncodeU64)
inline constexpr std::string_view kChunks = "c";       // chunk → Chunk
inline constexpr std::string_view kDentries = "d";     // parent, name → Dentry
inline constexpr std::string_view kActivations = "e";  // epoch → Activation
inline constexpr std::string_view kFileChunks = "f";   // inode, index → chunk id (EncodeU64)
inline constexpr std::string_view kGarbage = "g";      // chunk whose record has inode 0 → empty
inline constexpr std::string_view kImages = "h";       // row that changed, revision of that → Row before it
inline constexpr std::string_view kInodes = "i";       // inode → Inode
inline constexpr std::string_view kEvents = "j";       // last revision in it → events of a commit group (event_rows.h)
inline constexpr std::string_view kTokenKeys = "k";    // key → TokenKey
inline constexpr std::string_view kLog = "l";          // revision → LogEntry
inline constexpr std::string_view kUnsynced = "m";     // chunk that was last sealed without a sync → empty
inline constexpr std::string_view kCounters = "n";     // name → EncodeU64
inline constexpr std::string_view kServerDuties = "o";  // server → ServerDuty (operations.proto)
inline constexpr std::string_view kPurge = "p";        // unlinked inode to take apart → empty
inline constexpr std::string_view kQuotas = "q";       // directory → Quota
inline constexpr std::string_view kGoalChanges = "r";  // file whose chunks get its new goal → next index (EncodeU64)
inline constexpr std::string_view kSessions = "s";     // inode → Session
inline constexpr std::string_view kTrash = "t";        // trashed_at_ns, inode → empty
inline constexpr std::string_view kOwnTrash = "u";     // trash_expires_ns, inode → empty
inline constexpr std::string_view kKnownServers = "v";  // server → ServerReport (client_master.proto)
inline constexpr std::string_view kLockDelays = "w";   // inode → LockDelay
inline constexpr std::string_view kXattrs = "x";       // inode → Xattrs
inline constexpr std::string_view kSnapshots = "y";    // revision that it shows → Snapshot
inline constexpr std::string_view kSecurity = "z";     // see master/operations/security/principals.cc
inline constexpr std::string_view kAttachments = "A";  // attachment → Attachment
inline constexpr std::string_view kCodingPolicies = "C";  // directory that has a coding policy → empty
inline constexpr std::string_view kDeletedChunks = "D";  // deleted chunk from before a restore → its versions (Chunk)
inline constexpr std::string_view kKeptFiles = "K";    // attachment, inode → empty
inline constexpr std::string_view kRangeLocks = "L";   // inode, attachment → RangeLocks
inline constexpr std::string_view kLockMarks = "M";    // path of a lock → LockMark; its creator, path → empty
inline constexpr std::string_view kSchedules = "S";    // directory, name → SnapshotSchedule
inline constexpr std::string_view kGrace = "G";        // readable_until_ns, inode → empty
inline constexpr std::string_view kGateways = "W";     // RPC address → KnownGateway (gateways.proto)
inline constexpr std::string_view kQuotaTrash = "T";   // quota, trashed_at_ns, inode → empty
inline constexpr std::string_view kYieldingTrash = "Y";  // trashed_at_ns, inode → empty
inline constexpr std::string_view kUploads = "U";      // path of the target, NUL, upload ID → Upload
inline constexpr std::string_view kUploadCounts = "V";  // user → rows in kUploads (EncodeU64)
inline constexpr std::string_view kGuards = "F";       // directory → Guard
inline constexpr std::string_view kMirrors = "R";      // directory, peer of a source → MirrorEnd (mirrors.proto)
inline constexpr std::string_view kBuckets = "B";      // directory → BucketSettings (buckets.proto)
inline constexpr std::string_view kDormant = "Z";      // directory, slot, page → DormantPage (mirrors.proto)
inline constexpr std::string_view kSentOrders = "O";   // number → SentOrder
inline constexpr std::string_view kRestoredCopies = "H";  // inode → RestoredCopies

// In the table of counters: an operator adopted, and the next activation has this number.
inline constexpr std::string_view kAdoptedEpoch = "adopted_epoch";
// In the same: the timelines begun by the newest adoption and by the newest restore (timeline.h).
inline constexpr std::string_view kAdoptedTimeline = "adopted_timeline";
inline constexpr std::string_view kRestoredTimeline = "restored_timeline";
// In the same: the newest timeline in which the chunkservers' revocations were taken over (security_recovery.h).
inline constexpr std::string_view kSecurityTimeline = "security_timeline";
// In the same: the newest release whose master has served while chunkservers of an earlier one were expected.
inline constexpr std::string_view kServedRelease = "served_release";
// In the same: the RestoreReport (archive.proto) of the newest `restore-cluster`.
inline constexpr std::string_view kRestore = "restore";
// In the same: an operator has entered safe mode, and not left it.
inline constexpr std::string_view kManualSafeMode = "safe_mode";
// In the same: 1 once a chunk has been coded.
inline constexpr std::string_view kEverCoded = "ever_coded";
// In the same: 1 if new_file_group is `directory`.
inline constexpr std::string_view kNewFileGroup = "new_file_group";
// In the same: the revision of the newest removal of a snapshot whose images have not all been looked at since.
inline constexpr std::string_view kSnapshotSweep = "snapshot_sweep";
// In the same: the number of lock marks; followed by "/" and a user, of those that this user has created.
inline constexpr std::string_view kLockMarkCount = "lock_marks";
// In the same: the timeline in which an operator has last resumed the locks.
inline constexpr std::string_view kLocksResumed = "locks_resumed";
// In the same: UserLimits (load.proto).
inline constexpr std::string_view kUserLimits = "user_limits";
// In the same: SnapshottableMarks.
inline constexpr std::string_view kSnapshottable = "snapshottable";
// In the same, followed by directories: what only snapshots retain there, as the `names` and `bytes` of a Quota.
inline constexpr std::string_view kRetained = "retained/";

namespace internal {
inline std::string Key(std::string_view table, uint64_t a) {
  std::string k(table);
  PutBigEndian64(&k, a);
  return k;
}
inline std::string Key(std::string_view table, uint64_t a, uint64_t b) {
  std::string k = Key(table, a);
  PutBigEndian64(&k, b);
  return k;
}
}  // namespace internal

inline std::string Inode(InodeId id) { return internal::Key(kInodes, id.value); }
// With an empty name: the prefix of all entries of `parent`.
inline std::string Dentry(InodeId parent, std::string_view name) {
  std::string key = internal::Key(kDentries, parent.value);
  key.append(name);
  return key;
}
inline std::string_view DentryName(std::string_view key) { return key.substr(kDentries.size() + 8); }

inline std::string Chunk(ChunkId id) { return internal::Key(kChunks, id.value); }
inline std::string FileChunk(InodeId file, uint64_t index) { return internal::Key(kFileChunks, file.value, index); }
inline std::string FileChunks(InodeId file) { return internal::Key(kFileChunks, file.value); }  // prefix
inline std::string Garbage(ChunkId id) { return internal::Key(kGarbage, id.value); }
inline std::string Shares(ChunkId id) { return internal::Key(kShares, id.value); }
inline std::string DeletedChunk(ChunkId id) { return internal::Key(kDeletedChunks, id.value); }
inline std::string Unsynced(ChunkId id) { return internal::Key(kUnsynced, id.value); }

inline std::string Session(InodeId file) { return internal::Key(kSessions, file.value); }
inline std::string Attachment(uint64_t id) { return internal::Key(kAttachments, id); }
inline std::string KeptFile(uint64_t attachment, InodeId file) { return internal::Key(kKeptFiles, attachment, file.value); }
inline std::string KeptFiles(uint64_t attachment) { return internal::Key(kKeptFiles, attachment); }  // prefix
inline std::string RangeLocks(InodeId file, uint64_t attachment) { return internal::Key(kRangeLocks, file.value, attachment); }
inline std::string TokenKey(uint64_t id) { return internal::Key(kTokenKeys, id); }
inline std::string KnownServer(ServerId id) { return internal::Key(kKnownServers, id.value); }
inline std::string ServerDuty(ServerId id) { return internal::Key(kServerDuties, id.value); }
inline std::string LockDelay(InodeId file) { return internal::Key(kLockDelays, file.value); }
inline std::string Purge(InodeId id) { return internal::Key(kPurge, id.value); }
inline std::string Quota(InodeId directory) { return internal::Key(kQuotas, directory.value); }
inline std::string GoalChange(InodeId file) { return internal::Key(kGoalChanges, file.value); }
inline std::string Xattrs(InodeId id) { return internal::Key(kXattrs, id.value); }
inline std::string Trash(int64_t trashed_at_ns, InodeId id) {
  return internal::Key(kTrash, static_cast<uint64_t>(trashed_at_ns), id.value);
}
inline std::string OwnTrash(int64_t expires_ns, InodeId id) {
  return internal::Key(kOwnTrash, static_cast<uint64_t>(expires_ns), id.value);
}
inline std::string YieldingTrash(int64_t trashed_at_ns, InodeId id) {
  return internal::Key(kYieldingTrash, static_cast<uint64_t>(trashed_at_ns), id.value);
}

inline std::string Mirror(InodeId directory) { return internal::Key(kMirrors, directory.value); }  // also a prefix
inline std::string DormantPage(InodeId directory, uint32_t slot, uint32_t page) {
  return internal::Key(kDormant, directory.value, uint64_t{slot} << 32 | page);
}
inline std::string Bucket(InodeId directory) { return internal::Key(kBuckets, directory.value); }
inline std::string Guard(InodeId directory) { return internal::Key(kGuards, directory.value); }
inline std::string SentOrder(uint64_t number) { return internal::Key(kSentOrders, number); }
inline std::string RestoredCopies(InodeId id) { return internal::Key(kRestoredCopies, id.value); }
inline std::string Schedule(InodeId directory, std::string_view name) {
  return internal::Key(kSchedules, directory.value).append(name);
}
inline std::string Snapshot(uint64_t revision) { return internal::Key(kSnapshots, revision); }
// The images of a row: a prefix. Names have no NUL, and the keys of the other tables in here are of one length.
inline std::string Images(std::string_view key) { return std::string(kImages).append(key).append(1, '\0'); }
inline std::string Image(std::string_view key, uint64_t revision) {
  std::string image = Images(key);
  PutBigEndian64(&image, revision);
  return image;
}
// The key of the row that it is of.
inline std::string_view ImageOf(std::string_view image) {
  return image.substr(kImages.size(), image.size() - kImages.size() - 1 - sizeof(uint64_t));
}

// Sequence 0 is the client's mark: answers below it are forgotten (its value is EncodeU64).
inline std::string Answer(uint64_t client, uint64_t sequence) { return internal::Key(kAnswers, client, sequence); }
inline std::string Answers(uint64_t client) { return internal::Key(kAnswers, client); }  // prefix

inline std::string Activation(uint32_t epoch) { return internal::Key(kActivations, epoch); }
inline std::string Log(uint64_t revision) { return internal::Key(kLog, revision); }
inline std::string Events(uint64_t revision) { return internal::Key(kEvents, revision); }
inline std::string Counter(std::string_view name) { return std::string(kCounters).append(name); }

// The last / second-to-last 8 bytes of a key whose last fields are numbers. REQUIRES: long enough.
inline uint64_t LastNumber(std::string_view key) { return LoadBigEndian64(key.data() + key.size() - 8); }
inline uint64_t NumberBeforeLast(std::string_view key) { return LoadBigEndian64(key.data() + key.size() - 16); }

inline std::string EncodeU64(uint64_t v) {
  std::string s;
  PutFixed(&s, v);
  return s;
}
// 0 for a value that is not one.
inline uint64_t DecodeU64(std::string_view value) { return value.size() == 8 ? LoadFixed<uint64_t>(value.data()) : 0; }

}  // namespace picket::keys
