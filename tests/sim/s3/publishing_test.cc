// A pending file is published as if it were created at its close (I620 to I623).
#include "client/core/acl.h"
#include "common/base/inode_path.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class Publishing : public ObjectScene {
 protected:
  using Writer = std::unique_ptr<FileWriter>;

  Publishing() { Must(fs_->Mkdir(directory_, false, 0777)); }

  static CreateFileOptions Keeping(proto::KeepRule rule = proto::KEEP_ALL) {
    return {.overwrite = true, .publish_at_close = true, .keep = rule};
  }
  // As clients of release 0.4.0 overwrite a file, with values from a STAT.
  CreateFileOptions AsReleased() {
    return {.overwrite = true, .mode = File().mode(), .replication = File().replication(), .keep_attributes = true};
  }
  Writer Begin(const CreateFileOptions& options) {
    Writer writer = Must(ann_.Create(path_, options));
    Must(writer->Write(PatternBuffer(1, 0, 100)));
    Must(writer->Flush());
    return writer;
  }
  std::vector<Writer> BeginInEveryWay() {
    std::vector<Writer> writers;
    writers.push_back(Begin(AsReleased()));
    writers.push_back(Begin(Keeping()));
    writers.push_back(BeginObject({"d/f"}, &anns_));
    return writers;
  }
  void PutOld(uint32_t mode, uint32_t replication = 0) {
    Must(ann_.WriteFile(path_, PatternBuffer(1, 0, 3), {.overwrite = true, .mode = mode, .replication = replication}));
  }
  proto::FileStatus File() { return Must(fs_->Stat(path_)); }
  void SetAcl(const std::string& path, const std::string& entries) {
    Must(CallAcl(fs_.get(), path, proto::AclRequest::MODIFY, ParseAclText(entries, true).value()));
  }
  bool EveReads() { return Do(eve_.Access(path_, 4)).has_value(); }
  void ExpectRefused(const std::vector<Writer>& writers, Code code, ErrorDetail detail = ErrorDetail::kNone) {
    for (const Writer& writer : writers) {
      const auto closed = Do(writer->Close());
      EXPECT_EQ(CodeOf(closed), code);
      EXPECT_EQ(DetailOf(closed), detail);
      Must(writer->Abandon());
    }
  }

  const std::string directory_ = bucket_.PathOf("d");
  const std::string path_ = directory_ + "/f";
  FileSystem eve_ = fs_->As({.user = "eve", .group = "eve", .groups = {}});
};

TEST_F(Publishing, ARevokedAclEntryStaysRevoked) {
  PutOld(0600);
  SetAcl(path_, "u:eve:r");
  auto writers = BeginInEveryWay();
  writers.push_back(Begin(Keeping(proto::KEEP_IF_PRIVATE)));
  writers.push_back(Begin(Keeping(proto::KEEP_RESTRICTIONS)));
  SetAcl(path_, "u:eve:-");
  Reboot(master());
  for (const Writer& writer : writers) {
    Must(writer->Close());
    EXPECT_FALSE(EveReads());
  }
}

TEST_F(Publishing, EveryAttributeIsThatOfTheLastMoment) {
  PutOld(0600, 2);
  Must(fs_->SetXattr(path_, "user.removed", "1", {}, {}));
  const auto writers = BeginInEveryWay();
  Must(fs_->SetOwner(path_, "bob", "ann", {}));
  Must(fs_->SetMode(path_, 0770, {}));
  Must(fs_->SetReplication(path_, 3, {}));
  Must(fs_->RemoveXattr(path_, "user.removed", {}));
  Must(fs_->SetXattr(path_, "user.added", "1", {}, {}));
  for (const Writer& writer : writers) {
    const auto file = Must(writer->Close());
    EXPECT_EQ(std::tuple(file.owner(), file.mode(), file.replication()), std::tuple("bob", 0770U, 3U));
    const auto xattrs = Must(fs_->GetXattrs(path_)).xattrs();
    ASSERT_EQ(xattrs.size(), 1);
    EXPECT_EQ(xattrs[0].name(), "user.added");
  }
  world_.RunFor(2min);
  EXPECT_EQ(Chunk(0, path_).replicas_size(), 3);
}

TEST_F(Publishing, APrivateFileThatAppearsStaysPrivate) {
  for (const auto rule : {proto::KEEP_WITHIN_MODE, proto::KEEP_ALL, proto::KEEP_IF_PRIVATE, proto::KEEP_RESTRICTIONS}) {
    const Writer writer = Begin(Keeping(rule));
    PutOld(0600);
    EXPECT_EQ(Must(writer->Close()).mode(), 0600U) << rule;
    DeleteKey("d/f");
  }
}

TEST_F(Publishing, AFileThatVanishesPassesNothingOn) {
  PutOld(04600);
  SetAcl(path_, "u:eve:rw");
  const auto writers = BeginInEveryWay();
  for (const Writer& writer : writers) {
    DeleteKey("d/f");
    const auto file = Must(writer->Close());
    EXPECT_FALSE(file.extended_acl());
    EXPECT_EQ(file.mode(), writer == writers[0] ? 0600U : 0644U) << "the mask does not become the group's rights";
  }
}

TEST_F(Publishing, ANewFileInheritsThePresentDefaultAcl) {
  SetAcl(directory_, "d:u:eve:r,d:o::-");
  const Writer writer = Begin(Keeping());
  SetAcl(directory_, "d:u:eve:-");
  EXPECT_TRUE(Must(writer->Close()).extended_acl());
  EXPECT_FALSE(EveReads());
}

TEST_F(Publishing, AWriterWhoHasLostARightIsRefused) {
  PutOld(0644);
  for (const auto& [path, mode] : {std::pair(path_, 0444U), {directory_, 0755U}, {std::string(kDirectory), 0700U}}) {
    const auto writers = BeginInEveryWay();
    Must(fs_->SetMode(path, mode, {}));
    ExpectRefused(writers, Code::kPermissionDenied);
    Must(fs_->SetMode(path, 0777, {}));
  }
  ExpectFile(3, path_);
}

TEST_F(Publishing, AFileDoesNotFollowItsDirectory) {
  PutOld(0644);
  const std::string archive = bucket_.PathOf("archive");
  auto writers = BeginInEveryWay();
  const std::string trashed = Must(fs_->Remove(directory_, {.recursive = true}));
  ExpectRefused(writers, Code::kNotFound, ErrorDetail::kDirectoryMoved);
  Must(fs_->Rename(trashed, directory_, RenameOptions()));

  writers = BeginInEveryWay();
  const Writer relative = Must(ann_.Create(PathAt(Must(fs_->Stat(directory_)).inode(), "g"), Keeping()));
  Must(fs_->Rename(directory_, archive, RenameOptions()));
  Must(fs_->Mkdir(directory_, false, 0777));
  ExpectRefused(writers, Code::kNotFound, ErrorDetail::kDirectoryMoved);
  ExpectFile(3, archive + "/f");
  Must(relative->Close());
  EXPECT_TRUE(HasPath("archive/g")) << "it named the directory, and not its path";
}

TEST_F(Publishing, AMultipartUploadIsJudgedWhenItIsCompleted) {
  PutOld(0644);
  std::string id = UploadParts("d/f", {100});
  Must(fs_->SetMode(path_, 0600, {}));
  ASSERT_TRUE(Complete("d/f", id));
  EXPECT_FALSE(EveReads());

  id = UploadParts("d/f", {200});
  const auto parts = PartsOf("d/f", id);
  Must(fs_->Rename(directory_, bucket_.PathOf("archive"), RenameOptions()));
  EXPECT_EQ(DetailOf(Do(bucket_.CompleteUpload({"d/f"}, parts, Tag("whole", id)))), ErrorDetail::kNoUpload);
  ExpectFile(100, bucket_.PathOf("archive/f"));
}

TEST_F(Publishing, AnExclusiveWriterReservesItsName) {
  const Writer conditional = BeginObject({.key = "d/f", .conditions = IfAbsent()});
  const Writer writer = Begin({.publish_at_close = true});
  Reboot(master());
  EXPECT_FALSE(HasPath("d/f"));
  EXPECT_EQ(DetailOf(Do(fs_->Create(path_, {.publish_at_close = true}))), ErrorDetail::kNameReserved);
  EXPECT_EQ(DetailOf(Do(fs_->WriteFile(path_, Buffer::Copy("x"), {}))), ErrorDetail::kNameReserved);
  EXPECT_EQ(DetailOf(Do(conditional->Close())), ErrorDetail::kNameReserved);
  Must(writer->Close());
  ExpectFile(100, path_);
}

TEST_F(Publishing, AnExclusiveWriterReplacesNothing) {
  const Writer writer = Begin({.publish_at_close = true});
  PutOld(0644);
  EXPECT_EQ(CodeOf(Do(writer->Close())), Code::kAlreadyExists);
  ExpectFile(3, path_);
}

TEST_F(Publishing, AStalledWriterLosesItsReservationAndItsFile) {
  CreateFileOptions options{.publish_at_close = true};
  options.session.limits.set_soft_ms(5000);
  options.session.limits.set_hard_ms(600'000);
  const Writer stalled = Must(fs_->Create(path_, options));
  LoseRequests(proto::RENEW, master().name(), 1000);
  world_.RunFor(10s);
  const Writer successor = Begin(options);
  NothingIsLostAnyMore();
  EXPECT_FALSE(Do(stalled->Close()));
  Must(successor->Close());
  ExpectFile(100, path_);
}

TEST_F(Publishing, ARestartedWriterTakesItsReservationOver) {
  CreateFileOptions options{.publish_at_close = true};
  options.session.writer_id = "job";
  Begin(options).reset();
  Must(Begin(options)->Close());
}

}  // namespace
}  // namespace picket::sim
