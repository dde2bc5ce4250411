// With `encryption = "required"`, the status names what is not encrypted, and no new data goes there (I1064).
#include "tests/sim/status/status_scene.h"

namespace picket::sim {
namespace {

constexpr StorageInfo kOnLuks{.encryption = Encryption::kLuks};
constexpr StorageInfo kInClear{.encryption = Encryption::kNone};

// Only the last of four servers is not encrypted.
class RequiredEncryption : public StatusScene {
 protected:
  RequiredEncryption() : StatusScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape{.chunkservers = 4, .clients = 0};
    shape.prepare = [](Node& node, ServerId) { node.disk().storage["/"] = node.name() == "s3" ? kInClear : kOnLuks; };
    shape.master.requires_encryption = true;
    shape.master.archive_copies = 4;
    shape.master.audit.path = "/audit";
    shape.master.self_encrypting = {"/audit"};
    return shape;
  }
  void WriteFiles() {
    for (int i = 0; i < 12; ++i) ClosedFile(1000, 3, fmt::format("/f{}", i));
    world_.RunFor(1min);
  }
};

TEST_F(RequiredEncryption, AServerWithoutItIsNamedAndGetsNothing) {
  WriteFiles();
  EXPECT_EQ(Findings("encryption"),
            fmt::format("the data directory /picket of chunkserver {}:7500 is not encrypted\n", server(3).host()));
  EXPECT_THAT(Findings("archive"), HasSubstr("3 of 4 copies"));
  EXPECT_EQ(FilesIn(3, "/picket/replicas"), 0U);
  EXPECT_LE(FilesIn(3, "/picket/archive"), 1U) << "only the list of the archive's servers";
  EXPECT_GT(FilesIn(2, "/picket/archive"), 1U);
  EXPECT_LT(Space().free_bytes(), 3 * world_.config().disk_capacity_bytes);
  server(3).disk().storage["/"] = kOnLuks;
  world_.RunFor(1min);
  EXPECT_EQ(Findings("encryption"), "");
  EXPECT_GT(FilesIn(3, "/picket/archive"), 1U);
}

TEST_F(RequiredEncryption, OfTwoDisksOnlyTheEncryptedOneIsUsed) {
  server(3).disk().storage["/second"] = {.encryption = Encryption::kFscrypt};
  AddDisk(3, "/second");
  world_.RunFor(1min);
  EXPECT_EQ(Space().total_bytes(), 4 * world_.config().disk_capacity_bytes);
  EXPECT_LE(FilesIn(3, "/picket/archive"), 1U);
  EXPECT_GT(FilesIn(3, "/second/archive"), 1U);
  const auto disks = Do(fs_->admin().Disks({.server = cluster_.server_id(3).value})).value();
  EXPECT_EQ(disks.disks(0).state(), "unencrypted");
  EXPECT_EQ(disks.disks(1).encryption(), "fscrypt");

  // The simulator's checkers find replicas only in the first directory.
  server(3).disk().storage = {{"/picket", kOnLuks}};
  world_.RunFor(15s);
  for (int i = 0; i < 12; ++i) ClosedFile(1000, 4, fmt::format("/f{}", i));
  EXPECT_GT(FilesIn(3, "/picket/replicas"), 0U);
  EXPECT_EQ(FilesIn(3, "/second/replicas"), 0U);
}

TEST_F(RequiredEncryption, WithoutAnyEncryptedDiskTheClusterIsNotCalledFull) {
  ClosedFile(1000);
  for (Node* node : cluster_.servers()) node->disk().storage["/"] = {};
  world_.RunFor(20s);
  const auto refused = Do(fs_->WriteFile("/new", PatternBuffer(1, 0, 1000), {}));
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().ToString(), HasSubstr("no encrypted disk"));
  EXPECT_NE(refused.error().detail, ErrorDetail::kClusterFull);
  EXPECT_THAT(Findings("encryption"), HasSubstr("whose encryption is unknown"));
  EXPECT_EQ(Findings("space_left") + Findings("space") + Findings("disks"), "");
  EXPECT_THAT(Findings("any_chunkserver"), HasSubstr("not known to be encrypted"));
  ExpectFile(1000);
}

TEST_F(RequiredEncryption, EverythingThatAServerWritesIsExamined) {
  server(0).disk().storage["/picket/puts"] = kInClear;
  master().disk().storage["/picket/meta"] = kInClear;
  master().disk().storage["/audit"] = kInClear;
  const Node& gateway = StartGateway("g0", "/log");
  world_.RunFor(15s);
  const std::string findings = Findings("encryption");
  EXPECT_THAT(findings, HasSubstr("the data directory /picket/puts of chunkserver " + server(0).host()));
  EXPECT_THAT(findings, HasSubstr("the metadata directory /picket/meta of master"));
  EXPECT_THAT(findings, HasSubstr("the audit log /log of gateway " + gateway.host()));
  EXPECT_EQ(CheckIn(Ask(), "encryption").summary(), "required; directories: 1 declared, 2 luks, 4 none");
}

TEST_F(RequiredEncryption, ADiskThatIsLockedInUseIsNamedAlthoughItsServerCountsAsDead) {
  server(0).disk().storage["/"] = {.encryption = Encryption::kFscrypt, .locked = true};
  server(0).disk().faults.fail_reads = true;
  world_.RunFor(2min);
  EXPECT_THAT(Findings("disks"), HasSubstr("has no working disk: /picket: it is locked"));
  EXPECT_THAT(Findings("encryption"), HasSubstr("/picket of chunkserver " + server(0).host() + ":7500 is locked"));
}

class EncryptionOfAGroup : public StatusScene {
 protected:
  EncryptionOfAGroup() : StatusScene({.chunkservers = 3, .clients = 0, .masters = 2}) {}
};

TEST_F(EncryptionOfAGroup, AStandbyReportsItAndOnlyALockFailsWhereItIsOptional) {
  EXPECT_EQ(Findings("encryption"), "");
  EXPECT_THAT(CheckIn(Ask(), "encryption").summary(), HasSubstr("not required; directories: 5 none"));
  Node& standby = *cluster_.masters()[&master() == cluster_.masters()[0] ? 1 : 0];
  standby.disk().storage["/"] = {.encryption = Encryption::kFscrypt, .locked = true};
  world_.RunFor(30s);
  EXPECT_THAT(Findings("encryption"), HasSubstr(standby.host() + ":7400 is locked"));
}

}  // namespace
}  // namespace picket::sim
