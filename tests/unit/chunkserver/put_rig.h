// Steps on small replicas in a store's put log, what they were promised, and whether the store keeps it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/unit/chunkserver/disk_rig.h"

namespace picket::cs::put_test {

using disk_test::At;
using disk_test::BlocksOf;
using disk_test::Rig;

enum class Stage : uint8_t { kNone, kPut, kRaised, kReopened, kDeleted, kForgotten };

struct Fate {
  Stage done = Stage::kNone, begun = Stage::kNone;
  std::string content;
  bool synced = true;
  std::string in_quarantine;  // the name under which it must be there
  std::string purged;         // a name that must not be there
};
using Fates = std::map<ChunkId, Fate>;

inline ChunkId Chunk(uint64_t n) { return ChunkId(0x300000000 + n); }

// A replica of this size, or up to 1,000 bytes more, begins with a block of zeros, and so gets files of its own.
inline constexpr size_t kSparseSize = kBlockSize + 4321;

inline Task<Status> Put(Rig* rig, Fates* fates, uint64_t n, size_t size, bool sync = true) {
  Fate& fate = (*fates)[Chunk(n)];
  fate.begun = Stage::kPut;
  fate.synced = sync;
  fate.content = RandomBytes(n, size);
  if (size >= kSparseSize && size < kSparseSize + 1000) fate.content.replace(0, kBlockSize, kBlockSize, '\0');
  WholeReplica whole;
  whole.slot = rig->NewSlot();
  whole.slot.instance = InstanceId(n);
  while (size > whole.slot.chunk_size) whole.slot.chunk_size *= 2;
  whole.data = Buffer::Copy(fate.content);
  whole.crcs = BlocksOf(fate.content);
  whole.sync = sync;
  PICKET_CO_TRY(co_await rig->store->Put(rig->store->FindOrAdd(Chunk(n)), std::move(whole)));
  fate.done = Stage::kPut;
  co_return Status();
}

inline Task<Status> PutMany(Rig* rig, Fates* fates, uint64_t from, uint64_t to, size_t size = 100) {
  std::vector<Task<Status>> puts;
  for (uint64_t n = from; n < to; ++n) puts.push_back(Put(rig, fates, n, size + n));
  co_return co_await AllSucceed(&rig->node, std::move(puts));
}

// As a repair makes it.
inline Task<Status> Copy(Rig* rig, Fates* fates, uint64_t n) {
  Fate& fate = (*fates)[Chunk(n)];
  fate.begun = Stage::kPut;
  fate.content = RandomBytes(n, 700);
  Slot slot = rig->NewSlot();
  slot.instance = InstanceId(n);
  slot.state = ReplicaState::kCreating;
  const ReplicaPtr replica = rig->store->FindOrAdd(Chunk(n));
  PICKET_CO_TRY(co_await rig->store->Create(replica, slot));
  PICKET_CO_TRY(co_await replica->file->Append(Buffer::Copy(fate.content), BlocksOf(fate.content), false));
  PICKET_CO_TRY(co_await rig->store->SealCopy(replica, slot.generation, true));
  fate.done = Stage::kPut;
  co_return Status();
}

// `to`: kRaised or kReopened.
inline Task<Status> Raise(Rig* rig, Fates* fates, uint64_t n, Stage to = Stage::kRaised) {
  Fate& fate = (*fates)[Chunk(n)];
  fate.begun = to;
  const ReplicaPtr replica = rig->store->Find(Chunk(n));
  PICKET_CO_TRY(co_await rig->store->Use(replica));
  Marking marking = At(rig, Version(3, to == Stage::kRaised ? 2 : 3));
  if (to == Stage::kRaised) marking.state = ReplicaState::kSealed;
  PICKET_CO_TRY(co_await replica->file->Raise(marking));
  fate.done = to;
  fate.synced = true;
  co_return Status();
}

inline Task<Status> Delete(Rig* rig, Fates* fates, uint64_t n) {
  Fate& fate = (*fates)[Chunk(n)];
  fate.begun = Stage::kDeleted;
  Retirement retirement;
  retirement.why = Retired::kDeleted;
  const ReplicaPtr replica = rig->store->Find(Chunk(n));
  PICKET_CO_TRY(co_await rig->store->Delete(replica, retirement));
  fate.done = Stage::kDeleted;
  fate.synced = true;
  if (replica->file->packed()) fate.in_quarantine = ToString(Chunk(n)) + "." + ToHex(replica->marks().instance.value);
  co_return Status();
}

inline Task<Status> Purge(Rig* rig, Fates* fates, uint64_t n) {
  Fate& fate = (*fates)[Chunk(n)];
  const std::string name = std::exchange(fate.in_quarantine, "");
  PICKET_CO_TRY(co_await rig->store->Purge(name));
  fate.purged = name;
  co_return Status();
}

// REQUIRES: it was not raised.
inline Task<Status> Restore(Rig* rig, Fates* fates, uint64_t n) {
  Fate& fate = (*fates)[Chunk(n)];
  const std::string name = std::exchange(fate.in_quarantine, "");
  auto meta = co_await rig->store->quarantine().ReadMeta(name);
  if (!meta) co_return Fail(meta.error());
  fate.begun = Stage::kPut;
  PICKET_CO_TRY(co_await rig->store->Restore(rig->store->FindOrAdd(Chunk(n)), name, *meta, InstanceId(n + 1000)));
  fate.done = Stage::kPut;
  co_return Status();
}

inline Task<Status> Forget(Rig* rig, Fates* fates, uint64_t n) {
  Fate& fate = (*fates)[Chunk(n)];
  fate.begun = Stage::kForgotten;
  PICKET_CO_TRY(co_await rig->store->ForgetTombstone(rig->store->Find(Chunk(n))));
  fate.done = Stage::kForgotten;
  co_return Status();
}

// Nothing is left of these.
inline Task<Status> Erase(Rig* rig, Fates* fates, uint64_t from, uint64_t to, uint64_t step = 1) {
  for (uint64_t n = from; n < to; n += step) {
    const ReplicaPtr replica = rig->store->Find(Chunk(n));
    const bool known = replica && replica->file;
    if (known && replica->marks().state != ReplicaState::kTombstone) PICKET_CO_TRY(co_await Delete(rig, fates, n));
    if (known) PICKET_CO_TRY(co_await Forget(rig, fates, n));
    if (!(*fates)[Chunk(n)].in_quarantine.empty()) PICKET_CO_TRY(co_await Purge(rig, fates, n));
  }
  co_return Status();
}

// As a report would show it: from the index, if the start has used one.
inline Stage StageOf(Rig* rig, ChunkId chunk, const Fate& fate, bool power = false) {
  const ReplicaPtr replica = rig->store->Find(chunk);
  if (!replica || !replica->file) return fate.begun == Stage::kForgotten ? Stage::kForgotten : Stage::kNone;
  const Marks marks = replica->marks();
  if (marks.state == ReplicaState::kTombstone) return Stage::kDeleted;
  if (marks.state == ReplicaState::kCreating) return Stage::kNone;
  // Of one that nobody had synced a power cut may leave half-made files: it is lost, and said to be.
  if (marks.state == ReplicaState::kCorrupt && power && !fate.synced) return Stage::kNone;
  if (marks.state == ReplicaState::kOpen && marks.version == Version(3, 3)) return Stage::kReopened;
  EXPECT_EQ(marks.state, ReplicaState::kSealed);
  return marks.version == Version(3, 1) ? Stage::kPut : Stage::kRaised;
}

inline std::string ContentOf(Rig* rig, ChunkId chunk) {
  const ReplicaPtr replica = rig->Run(rig->store->Locked(chunk)).value().replica;
  if (!rig->Run(rig->store->Use(replica)).value()) return "unusable";
  auto bytes = rig->Run(replica->file->Read(0, replica->file->length())).value();
  return bytes ? std::string(bytes->view()) : "unreadable";
}

inline std::string QuarantinedAs(Rig* rig, const std::string& name) {
  auto meta = rig->Run(rig->store->quarantine().ReadMeta(name)).value();
  if (!meta) return "absent";
  auto bytes = rig->Run(rig->store->disks().front()->puts->Read(meta->packed)).value();
  return bytes ? std::string(bytes->view()) : "unreadable";
}

inline void Check(Rig* rig, const Fates& fates, bool power) {
  for (const auto& [chunk, fate] : fates) {
    SCOPED_TRACE("chunk " + ToString(chunk));
    const Stage stage = StageOf(rig, chunk, fate, power);
    const bool lost = power && !fate.synced && stage == Stage::kNone;
    EXPECT_TRUE(stage == fate.done || stage == fate.begun || lost)
        << static_cast<int>(stage) << ", not " << static_cast<int>(fate.done) << " or " << static_cast<int>(fate.begun);
    if (!fate.in_quarantine.empty()) EXPECT_TRUE(QuarantinedAs(rig, fate.in_quarantine) == fate.content);
    if (!fate.purged.empty()) EXPECT_TRUE(QuarantinedAs(rig, fate.purged) == "absent");
    if (stage != Stage::kPut && stage != Stage::kRaised && stage != Stage::kReopened) continue;
    EXPECT_TRUE(ContentOf(rig, chunk) == fate.content);
  }
}

inline std::vector<std::string> FilesIn(Rig* rig, const std::string& dir) {
  std::vector<std::string> files = rig->node.disk().Files();
  std::erase_if(files, [&](const std::string& path) { return !path.starts_with("d/" + dir + "/"); });
  return files;
}

// With the suffix ".index", their indexes.
inline std::vector<std::string> Segments(Rig* rig, const std::string& suffix = "") {
  std::vector<std::string> files = FilesIn(rig, "puts");
  std::erase_if(files, [&](const std::string& path) { return path.size() != sizeof "d/puts/" + 15 + suffix.size(); });
  return files;
}

}  // namespace picket::cs::put_test
