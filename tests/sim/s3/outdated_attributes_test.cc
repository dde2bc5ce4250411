// Object attributes go with the content or time that they describe (I631).
#include "client/core/links.h"
#include "client/core/write/random_writer.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class OutdatedAttributes : public ObjectScene {
 protected:
  static constexpr const char* kHeaders = "content-encoding:gzip\nx-amz-meta-mtime:5\n";

  // It has no content tag, like a file whose metadata was replaced by CopyObject.
  void PutWithHeaders(size_t size = 10) {
    Must(fs_->WriteFile(kFile, PatternBuffer(1, 0, size), {.overwrite = true}));
    Must(fs_->SetXattr(kFile, "user.s3.headers", kHeaders, std::nullopt, {}));
    ASSERT_EQ(HeadersOf("f"), kHeaders);
  }
  std::string HeadersOf(const std::string& key) {
    const proto::FileStatus status = Must(bucket_.Head(key));
    return status.object_attributes().empty() ? "" : status.object_attributes(0).value();
  }
};

TEST_F(OutdatedAttributes, GoBeforeOtherContentIsReadable) {
  for (const size_t size : {0U, 10U}) {  // a new chunk, and one that is reopened
    PutWithHeaders(size);
    const auto writer = Must(fs_->OpenForWrite(kFile, {}));
    Must(writer->WriteAt(0, Buffer::Copy("x")));
    Must(writer->Flush());
    EXPECT_EQ(HeadersOf("f"), "") << size;
    Must(writer->Close());
    EXPECT_EQ(HeadersOf("f"), "") << size;
  }
  for (const uint64_t length : {0U, 5U, 20U}) {
    PutWithHeaders();
    Must(links::Resize(fs_.get(), kFile, length, {}));
    EXPECT_EQ(HeadersOf("f"), "") << length;
  }
  PutWithHeaders(0);
  PutObject("tail");
  Must(fs_->Concat(kFile, {"/cold/tail"}, {}));
  EXPECT_EQ(HeadersOf("f"), "");
}

TEST_F(OutdatedAttributes, StayInSnapshotsAndDoNotComeBack) {
  PutWithHeaders();
  Must(fs_->SetXattr(kFile, "user.own", "1", std::nullopt, {}));
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  const auto writer = Must(fs_->OpenForAppend(kFile, {}));
  Must(writer->Write(Buffer::Copy("x")));
  Must(writer->Close());
  Reboot(master());
  EXPECT_EQ(Must(fs_->GetXattrs(kFile)).xattrs_size(), 1);
  Must(fs_->SetXattr(kFile, "user.s3.tags", "a=b", std::nullopt, {}));
  EXPECT_EQ(Must(fs_->GetXattrs(kFile)).xattrs_size(), 2);
  EXPECT_EQ(HeadersOf(".snapshot/s/f"), kHeaders);
}

TEST_F(OutdatedAttributes, ANewTimeRemovesOnlyTheStoredTime) {
  PutWithHeaders();
  Must(fs_->SetTimes(kFile, Must(fs_->SetMode(kFile, 0600)).mtime_ns(), 7, {}));
  EXPECT_EQ(HeadersOf("f"), kHeaders);
  Must(fs_->SetTimes(kFile, 7, std::nullopt, {}));
  EXPECT_EQ(HeadersOf("f"), "content-encoding:gzip\n");
  PutWithHeaders();
  Must(Must(fs_->OpenForAppend(kFile, {}))->Close());
  EXPECT_EQ(HeadersOf("f"), "content-encoding:gzip\n");
}

TEST_F(OutdatedAttributes, ACopyKeepsThoseThatItGetsBeforeItsClose) {
  const auto writer = Must(fs_->Create(kFile, {}));
  Must(fs_->SetXattr(kFile, "user.s3.headers", kHeaders, std::nullopt, {}));
  Must(writer->Write(Buffer::Copy("x")));
  Must(writer->Close());
  EXPECT_EQ(HeadersOf("f"), kHeaders);
}

}  // namespace
}  // namespace picket::sim
