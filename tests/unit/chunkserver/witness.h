// Steps on one replica, what they were promised, and whether the replica keeps it.
#pragma once

#include "tests/unit/chunkserver/disk_rig.h"

namespace picket::cs::disk_test {

// What the script was promised, and what an interrupted step may have done.
struct Witness {
  bool created = false;
  bool sealed = false;
  Version version, next_version;
  uint64_t applied = 0;  // survives a crash of the process
  uint64_t durable = 0;  // survives a power cut
  std::string content;   // as far as written
  std::string other;     // what the interrupted step would have made of it
  bool finished = false;
};

inline Task<Status> Append(Rig* rig, Witness* w, uint64_t seed, size_t size) {
  auto file = rig->replica()->file;
  const std::string bytes = RandomBytes(seed, size);
  w->other = w->content + bytes;
  Buffer buffer = Buffer::Copy(bytes);
  PICKET_CO_TRY(co_await file->Append(buffer, PieceCrcs(file->length(), bytes), true));
  w->content = w->other;
  w->applied = w->content.size();
  co_return Status();
}

inline Task<Status> Sync(Rig* rig, Witness* w) {
  auto file = rig->replica()->file;
  PICKET_CO_TRY(co_await file->SyncUpTo(file->length(), file->slot().lineage, ReplicaFile::Where::kAnywhere));
  w->durable = w->applied;
  co_return Status();
}

// A tail of two blocks' parts in the redo file. REQUIRES: the last syncs were small.
inline Task<Status> SyncTail(Rig* rig, Witness* w) {
  for (const size_t size : {5, 40000, 40000}) {
    PICKET_CO_TRY(co_await Append(rig, w, 200 + w->applied, size));
    PICKET_CO_TRY(co_await Sync(rig, w));
  }
  co_return Status();
}

inline Task<Status> SyncOften(Rig* rig, Witness* w, size_t times, size_t size) {
  for (size_t i = 0; i < times; ++i) {
    PICKET_CO_TRY(co_await Append(rig, w, 100 + w->applied, size));
    PICKET_CO_TRY(co_await Sync(rig, w));
  }
  co_return Status();
}

inline Task<Status> SyncFewBytesOften(Rig* rig, Witness* w) {
  PICKET_CO_TRY(co_await SyncOften(rig, w, ReplicaFile::kSmallSyncsForTail, 5));
  co_return co_await SyncTail(rig, w);
}

inline Task<Status> Raise(Rig* rig, Witness* w) {
  auto file = rig->replica()->file;
  w->next_version = Version(w->version.value + 1);
  PICKET_CO_TRY(co_await file->Raise(At(rig, w->next_version)));
  w->version = w->next_version;
  w->durable = w->applied;
  co_return Status();
}

inline void Check(Rig* rig, const Witness& w, bool power) {
  ReplicaPtr replica = rig->replica();
  if (!w.created && !replica) return;
  ASSERT_TRUE(replica);
  const Marks marks = replica->marks();
  ASSERT_NE(marks.state, ReplicaState::kCorrupt);
  EXPECT_GE(marks.version, w.version) << "the mark went back";
  EXPECT_LE(marks.version, w.next_version);
  if (w.sealed) {
    EXPECT_EQ(marks.state, ReplicaState::kSealed);
  }
  EXPECT_GE(marks.length, power ? w.durable : w.applied);
  const std::string content = rig->Content();
  ASSERT_EQ(content.size(), marks.length);
  EXPECT_TRUE(content == w.content.substr(0, content.size()) || content == w.other.substr(0, content.size()))
      << "at length " << content.size();
  auto verified = rig->Run(replica->file->VerifyBlocks(0, BlocksIn(marks.length)));
  EXPECT_TRUE(verified && *verified && **verified);
}

// The survivor takes part in a grant, loses power, and still is what it promised to be.
inline void Continue(Rig* rig) {
  if (!rig->replica() || rig->replica()->marks().state != ReplicaState::kOpen) return;
  auto file = rig->replica()->file;
  const uint64_t length = file->length();
  const std::string content = rig->Content();
  ASSERT_TRUE(*rig->Run(file->Raise(At(rig, Version(9, 1)))));
  rig->Down(Node::Death::kPower);
  rig->Boot();
  ASSERT_TRUE(rig->replica());
  EXPECT_EQ(rig->replica()->marks().version, Version(9, 1));
  EXPECT_EQ(rig->replica()->marks().length, length);
  EXPECT_TRUE(rig->Content() == content);
}

class ReplicaFileTest : public testing::Test {
 protected:
  ReplicaFileTest() : rig_(11) {
    EXPECT_TRUE(*rig_.Run(rig_.store->Create(rig_.store->FindOrAdd(kChunk), rig_.NewSlot())));
    w_.version = w_.next_version = Version(3, 1);
  }
  std::shared_ptr<ReplicaFile> file() { return rig_.replica()->file; }
  Status Add(uint64_t seed, size_t size) { return *rig_.Run(Append(&rig_, &w_, seed, size)); }
  static std::string DataPath() { return "d/replicas/" + ReplicaFile::DataName(kChunk); }
  static std::string MetaPath() { return "d/replicas/" + ReplicaFile::MetaName(kChunk); }
  static std::string RedoPath() { return "d/replicas/" + ReplicaFile::RedoName(kChunk); }
  Rig rig_;
  Witness w_;
};

}  // namespace picket::cs::disk_test
