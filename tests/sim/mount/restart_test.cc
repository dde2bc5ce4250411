// All servers of a chunk restart while a mount has it open (I944).
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountRestarts : public MountScene {
 protected:
  MountRestarts() {
    world_.mutable_config().sector_survival = 0;
    world_.mutable_config().writeback_chance = 0;
  }
  void CutPower() {
    for (Node* server : cluster_.servers()) server->Restart(Node::Death::kPower);
  }
  // Acknowledged by the replicas, and not synced.
  void WriteUnsynced(const File& file, size_t offset, const std::string& bytes) {
    Must(a_, a_->Write(file, offset, bytes));
    accepted_.resize(std::max(accepted_.size(), offset + bytes.size()));
    accepted_.replace(offset, bytes.size(), bytes);
    world_.RunFor(1500ms);
  }
  // Past the kernel's pages.
  void ExpectOwnRead(const File& file) {
    std::string bytes;
    for (const Buffer& piece : Must(a_, a_.mount().Read({}, file.opened.handle, 0, 8 * kMiB))) bytes += piece.view();
    EXPECT_TRUE(bytes == accepted_);
  }
  void ExpectStored(const File& file) {
    Must(a_, a_->Close(file));
    EXPECT_TRUE(Stored("f") == accepted_);
    EXPECT_EQ(a_.mount().counters().bytes_discarded + a_.mount().counters().buffered_bytes, 0U);
  }

  std::string accepted_;
};

TEST_F(MountRestarts, AnIdleWritersFileStaysReadable) {
  const File file = Open(a_, "f", kBoth);
  WriteUnsynced(file, 0, "synced");
  Must(a_, a_->Fsync(file));
  CutPower();
  const Nanos begun = world_.now();
  ExpectOwnRead(file);
  EXPECT_EQ(Get(b_, "f"), "synced");
  EXPECT_LT(world_.now() - begun, 30s);
  WriteUnsynced(file, 6, ", and more");
  ExpectStored(file);
}

TEST_F(MountRestarts, UnsyncedOverwritesAreSentAgain) {
  Put(a_, "f", accepted_ = Pattern(1, 2 * kMiB + 100'000));
  const File file = Open(a_, "f", kBoth);
  WriteUnsynced(file, 70'000, Pattern(2, 200'000));
  WriteUnsynced(file, 100'000, "within the last write");
  WriteUnsynced(file, 2 * kMiB + 50, "in another chunk");
  CutPower();
  Must(a_, a_->Fsync(file));
  ExpectOwnRead(file);
  ExpectStored(file);
}

TEST_F(MountRestarts, UnsyncedAppendsAndGapsAreSentAgain) {
  const File file = Open(a_, "f", kBoth);
  WriteUnsynced(file, 0, Pattern(1, 1000));
  Must(a_, a_->Fsync(file));
  for (int round = 0; round < 2; ++round) {
    const size_t end = accepted_.size();
    WriteUnsynced(file, end, Pattern(2, 100'000));
    WriteUnsynced(file, end + 300'000, "after a gap");
    WriteUnsynced(file, end - 5, "across the durable end");
    CutPower();
    ExpectOwnRead(file);
    EXPECT_TRUE(Stored("f").starts_with(accepted_.substr(0, end - 5)));
  }
  ExpectStored(file);
}

TEST_F(MountRestarts, AGapThatWasOnePacketIsSentAgainAndIsDurableAfterASync) {
  const File file = Open(a_, "f", kBoth);
  WriteUnsynced(file, 0, Pattern(1, 1000));
  Must(a_, a_->Fsync(file));
  Capture(proto::WRITE_PACKET);
  WriteUnsynced(file, 900'000, "far");
  EXPECT_TRUE(std::ranges::any_of(TakeCaptured(proto::WRITE_PACKET), [](const Captured& sent) {
    proto::WritePacketRequest packet;
    return packet.ParseFromString(sent.body) && packet.offset() == kBlockSize && packet.piece_crcs_size() == 12;
  }));
  WriteUnsynced(file, 100'000, "within the gap");
  CutPower();
  ExpectOwnRead(file);
  Must(a_, a_->Fsync(file));
  CutPower();
  ExpectOwnRead(file);
  ExpectStored(file);
}

TEST_F(MountRestarts, UnsyncedBytesCountAsBuffered) {
  Mount(a_, {.max_buffered_bytes = 300'000});
  const File file = Open(a_, "f", kBoth);
  WriteUnsynced(file, 0, Pattern(1, 100'000));
  EXPECT_GE(a_.mount().counters().buffered_bytes, 100'000U);
  for (uint64_t seed = 2; seed < 10; ++seed) {
    WriteUnsynced(file, 0, Pattern(seed, 100'000));
    EXPECT_LT(a_.mount().counters().buffered_bytes, 410'000U);
  }
  ExpectStored(file);
}

}  // namespace
}  // namespace picket::sim
