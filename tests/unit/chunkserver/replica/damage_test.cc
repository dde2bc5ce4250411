// Replica files that are damaged, forged, of directory format 3, or used by a process that runs out of descriptors.
#include "common/base/coding.h"
#include "tests/unit/chunkserver/witness.h"

namespace picket::cs {
namespace {

class DamageTest : public disk_test::ReplicaFileTest {
 protected:
  void SetUp() override { w_.created = true; }
  sim::SimDisk& disk() { return rig_.node.disk(); }
  void KillAndStart() {
    rig_.Down(sim::Node::Death::kProcess);
    rig_.Boot();
  }
  void Replace(const std::string& path, const std::string& content) {
    ASSERT_TRUE(disk().Truncate(*disk().Find(path), 0));
    ASSERT_TRUE(disk().Write(*disk().Find(path), 0, std::as_bytes(std::span(content))));
  }
  // A sync leaves 200,000 bytes in place; then a page of them is replaced, which makes a patch.
  void Patch() {
    ASSERT_TRUE(Add(1, 200'000));
    ASSERT_TRUE(*rig_.Run(disk_test::Sync(&rig_, &w_)));
    ASSERT_TRUE(*rig_.Run(file()->Overwrite(70'000, Buffer::Copy("new"), PieceCrcs(70'000, "new"))));
    w_.other = w_.content.replace(70'000, 3, "new");
  }

  struct Record {
    RedoHead head;
    std::string body;
  };
  std::vector<Record> Records() {
    const std::string bytes = *disk().Contents(RedoPath());
    std::vector<Record> records;
    std::string_view rest = bytes;
    while (const auto head = DecodeRedoHead(rest)) {
      records.push_back({*head, std::string(rest.substr(EncodedSize(*head), head->size))});
      rest.remove_prefix(EncodedSize(*head) + head->size);
    }
    return records;
  }
  // What a torn write of the zeros after the last record can uncover: a client's bytes that look like the next record.
  void ForgeNextRecord(uint64_t offset, uint64_t salt) {
    const std::vector<Record> records = Records();
    std::string bytes;
    for (const Record& record : records) bytes += EncodeRedoHead(record.head) + record.body;
    const uint64_t begun = offset % kBlockSize;
    std::string block = w_.content.substr(offset - begun, kBlockSize);
    block.replace(begun, 6, "forged");
    std::string body;
    PutFixed(&body, static_cast<uint32_t>(begun));
    PutFixed(&body, Crc32c(block));
    body += "forged";
    RedoHead head = records.back().head;
    head.block = static_cast<uint32_t>(offset / kBlockSize);
    head.size = static_cast<uint32_t>(body.size());
    head.crc = Crc32c(body);
    head.salt = salt;
    Replace(RedoPath(), bytes + EncodeRedoHead(head) + body);
  }
  // The files as the release with directory format 3 leaves them, encoded here from docs/formats/chunkserver.md.
  void RewriteAsFormat3() {
    std::string bytes;
    for (const auto& [head, body] : Records()) {
      std::string old = std::array{"PCKTRDO1", "PCKTPAT1", "PCKTTAL1"}[static_cast<size_t>(head.kind)];
      for (const uint64_t field : {head.instance.value, head.sequence}) PutFixed(&old, field);
      for (const uint32_t field : {head.block, head.size, head.crc}) PutFixed(&old, field);
      PutFixed(&old, Crc32c(old));
      bytes += old + body;
    }
    Replace(RedoPath(), bytes + std::string(8, '\0'));
    std::string meta = *disk().Contents(MetaPath());
    const Slot& slot = file()->slot();
    meta.replace(kRedoMarkOffset, kRedoMarkSize, EncodeRedoMark({slot.instance, slot.sequence, bytes.size()}));
    meta.replace(kRedoWrittenOffset, kRedoMarkSize, kRedoMarkSize, '\0');
    Replace(MetaPath(), meta);
  }
  void ExpectContent() {
    ASSERT_EQ(rig_.replica()->marks().state, ReplicaState::kOpen);
    EXPECT_TRUE(rig_.Content() == w_.content);
  }
};

TEST_F(DamageTest, ARecordWithoutASaltDoesNotContinueATail) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  ForgeNextRecord(w_.content.size(), 0);
  KillAndStart();
  ExpectContent();
}

TEST_F(DamageTest, TheNextTailInTheSameFileHasAnotherSalt) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  const uint64_t first = Records().front().head.salt;
  ASSERT_TRUE(*rig_.Run(disk_test::SyncOften(&rig_, &w_, RedoLog::kMaxTailRecords, 10)));
  ASSERT_NE(Records().front().head.salt, first);
  ForgeNextRecord(w_.content.size(), first);
  KillAndStart();
  ExpectContent();
}

TEST_F(DamageTest, AForgedPatchIsNotReplayed) {
  Patch();
  ForgeNextRecord(100, Records().front().head.salt ^ 2);
  KillAndStart();
  ExpectContent();
}

// Shows that the forgeries above fail for their salt alone.
TEST_F(DamageTest, TheSameRecordWithTheRightSaltIsReplayed) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  ForgeNextRecord(w_.content.size(), Records().front().head.salt);
  KillAndStart();
  w_.content += "forged";
  ExpectContent();
}

TEST_F(DamageTest, ATailOfFormat3IsPlacedAtTheFirstStart) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  RewriteAsFormat3();
  Replace(DataPath(), w_.content.substr(0, file()->slot().durable_length));  // the tail alone has the rest
  KillAndStart();
  ExpectContent();
  EXPECT_FALSE(disk().Exists(RedoPath()));
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  EXPECT_NE(Records().front().head.salt, 0u);
}

TEST_F(DamageTest, APatchOfFormat3IsPlacedAtTheFirstStart) {
  Patch();
  ASSERT_TRUE(*rig_.Run(disk_test::Sync(&rig_, &w_)));
  RewriteAsFormat3();
  KillAndStart();
  ExpectContent();
  EXPECT_FALSE(disk().Exists(RedoPath()));
}

TEST_F(DamageTest, AKillAloneDoesNotCountAsAPowerLoss) {
  Patch();
  KillAndStart();
  ExpectContent();
  EXPECT_LT(rig_.state->powered_since(), rig_.state->incarnation());
}

TEST_F(DamageTest, ALostOverwriteThatWasNotSyncedCountsAsAPowerLoss) {
  Patch();
  ASSERT_TRUE(disk().Unlink(RedoPath()));
  KillAndStart();
  EXPECT_EQ(rig_.state->powered_since(), rig_.state->incarnation());
}

TEST_F(DamageTest, AWriterWithoutDescriptorsLosesNothingAndGoesOnLater) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncOften(&rig_, &w_, ReplicaFile::kSmallSyncsForTail, 5)));
  disk().faults.descriptors_left = 1;  // for the redo file, and none for the sync of its directory
  ASSERT_TRUE(Add(1, 5));
  EXPECT_EQ(rig_.Run(disk_test::Sync(&rig_, &w_))->error().code, Code::kUnavailable);
  EXPECT_EQ(rig_.Run(rig_.store->Delete(rig_.replica(), {}))->error().code, Code::kUnavailable);
  disk().faults.descriptors_left.reset();
  ASSERT_TRUE(*rig_.Run(disk_test::Sync(&rig_, &w_)));
  rig_.Down(sim::Node::Death::kPower);
  rig_.Boot();
  ExpectContent();
}

TEST_F(DamageTest, AStartWithTooFewDescriptorsIsRefusedOrFindsEverything) {
  ASSERT_TRUE(*rig_.Run(disk_test::SyncFewBytesOften(&rig_, &w_)));
  const ChunkId small(disk_test::kChunk.value + 1);
  WholeReplica whole;
  whole.slot = rig_.NewSlot();
  whole.data = Buffer::Copy("small");
  whole.crcs = PieceCrcs(0, "small");
  whole.sync = true;
  ASSERT_TRUE(*rig_.Run(rig_.store->Put(rig_.store->FindOrAdd(small), std::move(whole))));
  uint64_t descriptors = 0;
  for (; descriptors < 100; ++descriptors) {
    rig_.Down(sim::Node::Death::kProcess);
    rig_.node.Start();
    rig_.state = std::make_unique<ServerState>(rig_.node);
    rig_.store = std::make_unique<ReplicaStore>(rig_.node, disk_test::Rig::StoreOptions());
    disk().faults.descriptors_left = descriptors;
    const Status started = *rig_.Run(disk_test::Rig::OpenAll(rig_.state.get(), rig_.store.get()));
    disk().faults.descriptors_left.reset();
    if (started) break;
    ASSERT_EQ(started.error().code, Code::kUnavailable) << started.error().ToString();
  }
  EXPECT_GT(descriptors, 8u);
  ASSERT_TRUE(rig_.replica() && rig_.store->Find(small));
  EXPECT_EQ(rig_.store->Find(small)->marks().state, ReplicaState::kSealed);
  ExpectContent();
}

TEST(SlotDamage, NoFlippedBitBringsTheOlderSlotBack) {
  Slot older;
  older.state = ReplicaState::kOpen;
  older.chunk_size = kMinChunkSize;
  older.version = Version(3, 1);
  Slot newer = older;
  newer.sequence = 1;
  newer.version = Version(3, 2);
  const std::string good = EncodeSlot(older) + EncodeSlot(newer);
  for (size_t at = 0; at < good.size(); at += at % kSlotSize < 260 || at % kSlotSize > 4050 ? 1 : 37) {
    std::string bytes = good;
    bytes[at] = static_cast<char>(bytes[at] ^ (1 << at % 8));
    std::string damage;
    const Slot found = **NewestSlot(bytes, &damage);
    ASSERT_EQ(found.version, newer.version) << at;
    ASSERT_EQ(found.state == ReplicaState::kCorrupt, at >= kSlotSize && at < kSlotSize + 256) << at;
    ASSERT_FALSE(damage.empty()) << at;
  }
}

}  // namespace
}  // namespace picket::cs
