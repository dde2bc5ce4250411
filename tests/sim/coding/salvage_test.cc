// Reads and repair of replicated chunks whose replicas are all damaged.
#include <string>

#include "chunkserver/disk/replica_format.h"
#include "client/core/read/salvaging_reader.h"
#include "proto/data.pb.h"
#include "tests/sim/coding/salvage_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class SalvageReads : public SalvageScene {
 protected:
  SalvageReads() { PutReplicated(); }
};

TEST_F(SalvageReads, CombineBlocksOfOnePiece) {
  HoldRepair();
  Scatter();
  ExpectFile(kLength, kFile);
  world_.RunFor(8s);
  ASSERT_EQ(InState(proto::CORRUPT), 3U);
  for (const size_t i : holders_) Reboot(server(i));
  ExpectFile(kLength, kFile);
}

TEST_F(SalvageReads, GoAroundBadSectors) {
  HoldRepair();
  for (size_t i = 0; i < 3; ++i) server(holders_[i]).disk().SpoilSector(FileOf(chunk_, "data"), (i + 1) * kBlockSize);
  ExpectFile(kLength, kFile);
  EXPECT_GT(Marks("read_salvaged"), 0U);
}

TEST_F(SalvageReads, SurviveDamageToEveryCrcTable) {
  HoldRepair();
  Scatter();
  for (const size_t i : holders_) {
    server(i).disk().FlipBit(FileOf(chunk_, "meta"), cs::kTableOffset + 4, 0);  // block 1, which one has damaged
    Reboot(server(i));
  }
  ExpectFile(kLength, kFile);
  EXPECT_GT(Marks("salvage_table_voted"), 0U);
  ResumeRepair();
  ExpectRepaired();
}

TEST_F(SalvageReads, FailOnlyForTheLostBlock) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  const auto lost = ReadBlock(2);
  ASSERT_EQ(CodeOf(lost), Code::kCorrupt);
  EXPECT_THAT(lost.error().next_step, HasSubstr("get --salvage"));
  world_.RunFor(8s);
  EXPECT_TRUE(ReadBlock(3).value().view() == PatternBuffer(1, 3 * kBlockSize, kBlockSize).view());

  SalvagingReader reader(Do(fs_->Open(kFile)).value(), fs_->chunks());
  std::string bytes;
  std::vector<uint64_t> blocks;
  for (int i = 0; i < 4; ++i) {
    const SalvagedPiece piece = Do(reader.Next()).value();
    if (!piece.data.empty()) bytes += piece.data.view();
    blocks.insert(blocks.end(), piece.lost.begin(), piece.lost.end());
    EXPECT_TRUE(piece.lost.empty() || piece.final);
  }
  EXPECT_THAT(blocks, testing::ElementsAre(2 * kBlockSize));
  std::string expected(PatternBuffer(1, 0, kLength).view());
  expected.replace(2 * kBlockSize, kBlockSize, kBlockSize, '\0');
  EXPECT_TRUE(bytes == expected);
}

// An append keeps the first blocks, so the stale replica has the very bytes that are needed.
TEST_F(SalvageReads, NeverUseAStaleReplica) {
  DamageBlock(0, 5);
  Destroy(holders_[0]);
  Append({}, kFile);
  Write(kLength, 10);
  ASSERT_TRUE(Close());
  HoldRepair();
  Revive(holders_[0]);
  world_.RunFor(8s);
  DamageBlock(1, 2);
  DamageBlock(2, 2);
  Scrub();
  ASSERT_EQ(InState(proto::CORRUPT), 3U);
  EXPECT_EQ(CodeOf(ReadBlock(2)), Code::kCorrupt);

  proto::ReadReplicaRequest request;
  request.set_chunk(chunk_.value);
  request.set_version(Coded().version());
  request.set_length(kBlockSize);
  request.set_unverified(true);
  EXPECT_EQ(CodeOf(SendAgain({proto::READ_REPLICA, request.SerializeAsString(), "", server(holders_[0]).name()})),
            Code::kReplicaBehind);
}

TEST_F(SalvageReads, AreRefusedAtAnOldVersion) {
  proto::ReadRequest request;
  request.set_chunk(chunk_.value);
  request.set_version(Coded().version());
  request.set_length(100);
  request.set_salvage(true);
  const Captured read{proto::READ, request.SerializeAsString(), "", server(0).name()};
  EXPECT_EQ(CodeOf(SendAgain(read)), Code::kOk);
  Append({}, kFile);
  Write(kLength, 10);
  ASSERT_TRUE(Close());
  EXPECT_EQ(CodeOf(SendAgain(read)), Code::kNotFound);
}

// The parameter is the number of servers. With three, a replica is repaired in place.
class SalvageRepair : public SalvageScene, public testing::WithParamInterface<size_t> {
 protected:
  SalvageRepair() : SalvageScene(Servers(GetParam())) { PutReplicated(); }
};

TEST_P(SalvageRepair, RestoresAllReplicas) {
  Scatter();
  Scrub();
  ExpectRepaired();
  EXPECT_EQ(Marks(GetParam() == 3 ? "salvaged_in_place" : "salvaged_to_new_replica"), 1U);
}

TEST_P(SalvageRepair, GoesAroundBadSectorsThatNoScrubHasFound) {
  DamageBlock(0, 1);
  Scrub(cluster_.server_id(holders_[0]));
  ExpectRepaired();
  holders_ = OnDisks(chunk_);
  DamageBlock(0, 1);
  for (size_t i = 1; i < 3; ++i) server(holders_[i]).disk().SpoilSector(FileOf(chunk_, "data"), (i + 1) * kBlockSize);
  Scrub(cluster_.server_id(holders_[0]));
  EXPECT_TRUE(Eventually([&] { return CountedEntries() == 3; }, 2min));
  EXPECT_EQ(Marks("salvaged_in_place") + Marks("salvaged_to_new_replica"), 1U);
}

INSTANTIATE_TEST_SUITE_P(Servers, SalvageRepair, testing::Values(3, 4));

// After a power cut, a chunkserver cannot tell damage from data that never reached its disk, and undoes a recent seal.
class LostSeal : public SalvageScene {
 protected:
  LostSeal() {
    world_.mutable_config().sector_survival = 0;
    PutReplicated();
    HoldRepair();
  }
  void LoseSeal(size_t replica, uint64_t damaged_block) {
    DamageBlock(replica, damaged_block);
    Reboot(server(holders_[replica]), Node::Death::kPower);
    world_.RunFor(8s);
    ASSERT_EQ(Replica(holders_[replica], chunk_).replica().state(), proto::OPEN);
  }
};

TEST_F(LostSeal, OfEveryReplicaIsSalvaged) {
  for (size_t i = 0; i < 3; ++i) LoseSeal(i, 1 + (2 * i));
  ExpectFile(kLength, kFile);
  ResumeRepair();
  ExpectRepaired();
}

TEST_F(LostSeal, IsNotReplacedWhileItHasTheLastIntactBlock) {
  LoseSeal(0, 1);
  DamageBlock(1, 20);
  DamageBlock(2, 20);
  ResumeRepair();
  ExpectRepaired();
}

TEST_F(LostSeal, IsNotOutdatedByAnAppend) {
  LoseSeal(0, 1);
  DamageBlock(1, 20);
  DamageBlock(2, 20);
  Reboot(master());  // which repairs nothing at first
  ResumeRepair();
  Append({}, kFile);
  Write(kLength, 10);
  ASSERT_TRUE(Close());
  ExpectFile(kLength + 10, kFile);
}

class SalvageReplicas : public SalvageScene {
 protected:
  explicit SalvageReplicas(const Cluster::Shape& shape = Servers(3)) : SalvageScene(shape) { PutReplicated(); }
  // All replicas are marked, and no repair has begun yet.
  void ScatterAndFind() {
    HoldRepair();
    Scatter();
    Scrub();
    ASSERT_EQ(InState(proto::CORRUPT), 3U);
  }
};

TEST_F(SalvageReplicas, IsNotReplacedWhileItHasTheLastIntactBlock) {
  DamageBlock(0, 1);
  DamageBlock(1, 20);
  DamageBlock(2, 20);
  Scrub(cluster_.server_id(holders_[0]));
  ExpectRepaired();
}

TEST_F(SalvageReplicas, IsRepairedAfterAMasterRestart) {
  ScatterAndFind();
  Reboot(master());
  for (const size_t i : holders_) Reboot(server(i));
  ResumeRepair();
  ExpectFile(kLength, kFile);
  ExpectRepaired();
}

TEST_F(SalvageReplicas, APatchSurvivesAPowerCut) {
  world_.mutable_config().sector_survival = 0;
  ScatterAndFind();
  for (uint64_t block = 8; block < 32; ++block) DamageBlock(block % 3, block);
  ResumeRepair();
  ASSERT_TRUE(world_.RunUntil([&] { return Marks("salvaged_in_place") == 1; }, 2min));
  const size_t patched = OnDisks(chunk_).at(0);
  Reboot(server(patched), Node::Death::kPower);
  EXPECT_EQ(Replica(patched, chunk_).replica().state(), proto::SEALED);
  EXPECT_TRUE(Bytes(patched, chunk_) == PatternBuffer(1, 0, kLength).view());
}

TEST_F(SalvageReplicas, ShortAndDeletedDataFilesAreRestored) {
  HoldRepair();
  DamageBlock(0, 1);
  for (const size_t i : {holders_[1], holders_[2]}) cluster_.checker().OnDamage(cluster_.server_id(i));
  SimDisk& cut = server(holders_[1]).disk();
  ASSERT_TRUE(cut.Truncate(*cut.Find(FileOf(chunk_, "data")), 3 * kBlockSize));
  ASSERT_TRUE(server(holders_[2]).disk().Unlink(FileOf(chunk_, "data")));
  Scrub();
  ASSERT_EQ(InState(proto::CORRUPT), 3U);
  ResumeRepair();
  ExpectRepaired();
}

TEST_F(SalvageReplicas, AnAppendWaitsForTheSalvage) {
  ScatterAndFind();
  Reboot(master());  // which repairs nothing at first
  ResumeRepair();
  Append({}, kFile);
  Write(kLength, 10);
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectFile(kLength + 10, kFile);
}

TEST_F(SalvageReplicas, AnAppendDoesNotOutdateTheLastIntactBlock) {
  HoldRepair();
  DamageBlock(0, 1);
  Scrub();
  DamageBlock(1, 20);
  DamageBlock(2, 20);
  Reboot(master());  // which repairs nothing at first
  ResumeRepair();
  Append({}, kFile);
  Write(kLength, 10);
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectFile(kLength + 10, kFile);
}

TEST_F(SalvageReplicas, ALowerReplicationKeepsAnIntactReplica) {
  // Whichever replica is to stay, one of these files has its only intact one elsewhere.
  std::vector<std::string> paths;
  for (size_t intact = 0; intact < 3; ++intact) {
    const ChunkId chunk = PutFile(kLength, paths.emplace_back("/f" + std::to_string(intact)));
    for (size_t i = 1; i < 3; ++i) Corrupt((intact + i) % 3, chunk, 70'000);
    ASSERT_TRUE(Do(fs_->SetReplication(paths.back(), 1, {})));
  }
  world_.RunFor(10min);
  for (const std::string& path : paths) {
    ExpectFile(kLength, path);
    EXPECT_EQ(OnDisks(ChunkId(Chunk(0, path).chunk())).size(), 1U) << path;
  }
}

TEST_F(SalvageReplicas, ArePatchedOnFullDisks) {
  for (size_t i = 0; i < 3; ++i) server(i).disk().foreign_bytes = world_.config().disk_capacity_bytes - (4 * kMiB);
  world_.RunFor(10s);
  Scatter();
  Scrub();
  ExpectRepaired();
}

TEST_F(SalvageReplicas, ATruncationFindsTheDamage) {
  Scatter();
  for (const size_t i : holders_) Reboot(server(i));  // then a recovery verifies what it is asked for
  const auto cut = Do(fs_->Truncate(kFile, kMiB + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  ExpectRepaired(kMiB + 5);
}

TEST_F(SalvageReplicas, ASnapshotGetsItsCopyOnWrite) {
  TakeSnapshot();
  Scatter();
  Append({}, kFile);
  Write(kLength, 10);
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectFile(kLength + 10, kFile);
  ExpectFile(kLength, kInSnapshot);
}

TEST_F(SalvageReplicas, ACopyOnWriteWaitsForADeadServerThatMayHaveTheBlock) {
  TakeSnapshot();
  Destroy(holders_[0]);
  HoldRepair();
  DamageBlock(1, 2);
  DamageBlock(2, 2);
  Scrub();
  world_.RunFor(2min);
  ResumeRepair();
  EXPECT_FALSE(OverwriteBlock(0));
  Revive(holders_[0]);
  world_.RunFor(30s);
  ExpectFile(kLength, kInSnapshot);
}

TEST_F(SalvageReplicas, AreConverted) {
  Scatter();
  SetPolicy(kRs21);
  EXPECT_TRUE(AwaitCoded());
  ExpectFile(kLength, kFile);
}

class SalvageInGroup : public SalvageReplicas {
 protected:
  SalvageInGroup() : SalvageReplicas(Group()) {}
  static Cluster::Shape Group() {
    Cluster::Shape shape = Servers(3);
    shape.masters = 2;
    return shape;
  }
};

TEST_F(SalvageInGroup, GoesOnAfterATakeOver) {
  ScatterAndFind();
  cluster_.Stop(master());
  ExpectFile(kLength, kFile);
  ResumeRepair();
  ExpectRepaired();
}

class LostBlock : public SalvageScene {
 protected:
  LostBlock() : SalvageScene(Servers(4)) {
    PutReplicated();
    TakeSnapshot();
    for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
    Scrub();
    EXPECT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 1; }, 2min));
  }
};

TEST_F(LostBlock, KeepsItsDamagedCopies) {
  EXPECT_THAT(RepairStatus().blocked(0).reason(), HasSubstr("intact in none"));
  const uint64_t failed = RepairStatus().clones_failed();
  Administer(holders_[0], proto::ServerAdminRequest::DECOMMISSION);
  world_.RunFor(3min);
  EXPECT_EQ(RepairStatus().clones_failed(), failed) << "the same copies are not read again and again";
  EXPECT_EQ(InState(proto::CORRUPT), 3U);
  EXPECT_FALSE(MayStop(holders_[0]));
}

TEST_F(LostBlock, IsCutOffAndStaysInItsSnapshot) {
  const auto cut = Do(fs_->Truncate(kFile, kBlockSize + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  EXPECT_EQ(InState(proto::CORRUPT), 0U);
  ExpectFile(kBlockSize + 5, kFile);
  const auto snapshot = Do(fs_->Open(kInSnapshot)).value();
  EXPECT_EQ(CodeOf(Do(snapshot->ReadAt(2 * kBlockSize, kBlockSize))), Code::kCorrupt);
  EXPECT_TRUE(Do(snapshot->ReadAt(kMiB, kMiB)).value().view() == PatternBuffer(1, kMiB, kMiB).view());
}

TEST_F(LostBlock, IsLostInItsCopyOnWriteToo) {
  const Status written = OverwriteBlock(2 * kBlockSize);
  ASSERT_TRUE(written) << written.error().ToString();
  const proto::ChunkLocation copy = Chunk(0, kInSnapshot);
  EXPECT_EQ(std::ranges::count(copy.replicas(), proto::CORRUPT, &proto::ReplicaLocation::state), 3);
  const auto snapshot = Do(fs_->Open(kInSnapshot)).value();
  EXPECT_EQ(CodeOf(Do(snapshot->ReadAt(2 * kBlockSize, kBlockSize))), Code::kCorrupt);
  EXPECT_TRUE(Do(snapshot->ReadAt(kMiB, kMiB)).value().view() == PatternBuffer(1, kMiB, kMiB).view());

  EXPECT_TRUE(Do(fs_->admin().MendChunk(copy.chunk(), chunk_.value)).value().needed());
  ExpectFile(kLength, kInSnapshot);
  ExpectFile(kLength, kFile);
}

TEST_F(LostBlock, IsMendedWithItsSnapshots) {
  ASSERT_TRUE(Do(fs_->WriteFile("/other", PatternBuffer(2, 0, kLength), {.chunk_size = 4 * kMiB})));
  EXPECT_EQ(CodeOf(Do(fs_->admin().MendChunk(chunk_.value, Chunk(0, "/other").chunk()))), Code::kConflict);
  const ChunkId same = PutFile(kLength, "/same");
  EXPECT_TRUE(Do(fs_->admin().MendChunk(chunk_.value, same.value)).value().needed());
  ASSERT_TRUE(Do(fs_->Remove("/same", false, /*skip_trash=*/true)));
  EXPECT_FALSE(Do(fs_->admin().MendChunk(chunk_.value, 0)).value().needed());
  ExpectFile(kLength, kInSnapshot);
  ExpectRepaired();
}

// The file stays open, with bytes that were flushed but never synced.
class DamagedOpenChunk : public SalvageScene {
 protected:
  DamagedOpenChunk() {
    world_.RunFor(30s);
    Create({.chunk_size = 4 * kMiB}, kFile);
    WriteAndFlush(0, kLength);
    chunk_ = ChunkId(Chunk(0, kFile).chunk());
    holders_ = {0, 1, 2};
  }
  void CloseAndExpectAll() {
    Recover(kFile);
    ExpectRepaired();
  }
};

TEST_F(DamagedOpenChunk, IsPutTogetherAfterItsRecovery) {
  writer_.reset();
  EXPECT_FALSE(Do(fs_->admin().MendChunk(chunk_.value, 0, /*recover=*/true)).value().needed());
  Scatter();
  Scrub();
  SalvagingReader reader(Do(fs_->Open(kFile)).value(), fs_->chunks());
  EXPECT_TRUE(Do(reader.Next()).value().data.empty());
  EXPECT_TRUE(reader.end_is_unknown());
  for (const size_t i : holders_) Reboot(server(i), Node::Death::kPower);
  CloseAndExpectAll();
}

TEST_F(DamagedOpenChunk, ARecoveryDoesNotOutdateTheLastIntactBlock) {
  DamageBlock(0, 1);
  Scrub();
  DamageBlock(1, 20);
  DamageBlock(2, 20);
  ASSERT_TRUE(Do(fs_->RecoverLease(kFile, /*wait=*/false)));
  CloseAndExpectAll();
}

TEST_F(DamagedOpenChunk, WaitsForADeadMemberThatMayBeIntact) {
  writer_.reset();
  DamageBlock(1, 2);
  DamageBlock(2, 2);
  Scrub();
  Destroy(holders_[0]);
  ASSERT_TRUE(Do(fs_->RecoverLease(kFile, /*wait=*/false)));
  world_.RunFor(3min);
  EXPECT_TRUE(Do(fs_->Stat(kFile))->open());
}

// A start that finds the last block bad cannot tell what else is missing.
TEST_F(DamagedOpenChunk, NeedsAnOperatorIfItMayLackWrites) {
  ASSERT_TRUE(Do(writer_->Sync()));
  writer_.reset();
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 32);
  for (const size_t i : holders_) Reboot(server(i));
  ASSERT_TRUE(Do(fs_->RecoverLease(kFile, /*wait=*/false)));
  world_.RunFor(1min);
  ASSERT_TRUE(Do(fs_->Stat(kFile))->open());
  ASSERT_TRUE(Do(fs_->admin().MendChunk(chunk_.value, 0, /*recover=*/true)).value().needed());
  Recover(kFile);
  EXPECT_TRUE(ReadBlock(31).value().view() == PatternBuffer(1, 31 * kBlockSize, kBlockSize).view());
}

class CorruptMark : public SalvageScene {
 protected:
  proto::ReplicaState StateOf(size_t replica) { return Replica(holders_[replica], chunk_).replica().state(); }
};

TEST_F(CorruptMark, IsClearedOnceTheBytesAreRight) {
  PutReplicated();
  HoldRepair();
  const proto::ReplicaReport before = Replica(holders_[0], chunk_).replica();
  DamageBlock(0, 2);
  Scrub();
  Scrub();
  ASSERT_EQ(StateOf(0), proto::CORRUPT);
  DamageBlock(0, 2);  // flips the bit back
  Scrub();
  EXPECT_EQ(Replica(holders_[0], chunk_).replica().DebugString(), before.DebugString());
  EXPECT_EQ(CountedEntries(), 3U);
  Reboot(server(holders_[0]), Node::Death::kPower);
  EXPECT_EQ(StateOf(0), proto::SEALED);
}

TEST_F(CorruptMark, IsClearedInThePutLog) {
  constexpr uint64_t kSmall = 3000;
  PutReplicated(kSmall);
  HoldRepair();
  const auto flip = [&](size_t i) {
    cluster_.checker().OnDamage(cluster_.server_id(i));
    SimDisk& disk = server(i).disk();
    for (const std::string& path : disk.Files()) {
      const size_t at = disk.Contents(path)->find(PatternBuffer(1, 0, 1000).view());
      if (at != std::string::npos) disk.FlipBit(path, at + 2000, 0);
    }
  };
  for (const size_t i : holders_) flip(i);
  Scrub();
  ASSERT_EQ(InState(proto::CORRUPT), 3U);
  EXPECT_EQ(CodeOf(ReadBlock(0)), Code::kCorrupt);
  flip(holders_[1]);
  ExpectFile(kSmall, kFile);
  Scrub();
  EXPECT_EQ(StateOf(1), proto::SEALED);
  ResumeRepair();
  ExpectRepaired(kSmall);
}

TEST_F(CorruptMark, StaysIfTheSlotIsInDoubt) {
  PutReplicated();
  HoldRepair();
  DamageBlock(0, 2);
  Scrub();
  DamageBlock(0, 2);
  for (const uint64_t slot : {uint64_t{0}, cs::kSlotSize}) {
    server(holders_[0]).disk().FlipBit(FileOf(chunk_, "meta"), slot + 100, 0);
    Scrub();
    EXPECT_EQ(StateOf(0), proto::CORRUPT);
    server(holders_[0]).disk().FlipBit(FileOf(chunk_, "meta"), slot + 100, 0);
  }
}

TEST_F(CorruptMark, AReplicaThatHasMissedAWriteStaysStale) {
  PutReplicated();
  HoldRepair();
  DamageBlock(0, 2);
  Scrub();
  Destroy(holders_[0]);
  DamageBlock(0, 2);
  ResumeRepair();
  Append({}, kFile);
  Write(kLength, 10);
  ASSERT_TRUE(Close());
  HoldRepair();
  Revive(holders_[0]);
  world_.RunFor(8s);
  Scrub();
  EXPECT_EQ(StateOf(0), proto::SEALED);
  EXPECT_FALSE(Counted(Coded(), holders_[0]));
}

}  // namespace
}  // namespace picket::sim
