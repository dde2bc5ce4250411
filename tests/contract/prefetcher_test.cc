// File slices that are not in the page cache (I315).
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/uio.h>

#include "common/env/posix/disk/file_slices.h"
#include "common/env/posix/disk/posix_file.h"
#include "tests/contract/posix_fixture.h"

namespace picket::contract {
namespace {

constexpr size_t kPiece = 1 << 20;
constexpr size_t kFileBytes = 8 * kPiece;

class PrefetcherTest : public testing::Test {
 public:
  void SetUp() override {
    for (size_t i = 0; i < kFileBytes; ++i) content_.data()[i] = static_cast<std::byte>((i * 7) + (i >> 12U));
    ASSERT_TRUE(fixture_.Run(0, Create(), 60s));
    ASSERT_NE(file_, nullptr);
    Evict();
    if (SliceIsReady(Piece(0))) GTEST_SKIP() << "this file system keeps its files in memory";
  }

  int fd() const { return dynamic_cast<posix::PosixFile&>(*file_).fd(); }
  void Evict() const { ASSERT_EQ(::posix_fadvise(fd(), 0, 0, POSIX_FADV_DONTNEED), 0); }
  FileSlice Piece(size_t index) const { return {file_, index * kPiece, kPiece}; }
  std::string_view Content(size_t index) const { return content_.view().substr(index * kPiece, kPiece); }
  static bool SliceIsReady(const FileSlice& slice) { return posix::SliceIsReady(slice); }

  Result<Payload> Load(FileSlice slice) {
    Result<Payload> loaded = Fail(Code::kDeadlineExceeded, "not loaded");
    EXPECT_TRUE(fixture_.Run(0, LoadInto(std::move(slice), &loaded), 60s));
    return loaded;
  }
  bool ReadsWithoutWaiting(const FileSlice& slice) const {
    const Buffer bytes = Buffer::Allocate(slice.size);
    const iovec into{bytes.data(), bytes.size()};
    const ssize_t n = ::preadv2(fd(), &into, 1, static_cast<off_t>(slice.offset), RWF_NOWAIT);
    return std::cmp_equal(n, slice.size) || (n < 0 && errno == EOPNOTSUPP);
  }

 private:
  Task<> Create() {
    auto opened = co_await fixture_.env(0).fs().Open(fixture_.dir(0) + "/f", OpenMode::kCreateNew);
    if (!opened || !co_await (*opened)->WriteAt(0, content_)) co_return;
    if (co_await (*opened)->Sync()) file_ = std::move(*opened);
  }
  Task<> LoadInto(FileSlice slice, Result<Payload>* loaded) {
    *loaded = co_await posix::LoadSlice(&fixture_.env(0), std::move(slice));
  }

  PosixFixture fixture_;
  Buffer content_ = Buffer::Allocate(kFileBytes);
  std::shared_ptr<File> file_;
};

TEST_F(PrefetcherTest, AColdSliceIsLoadedWithoutACopy) {
  const auto loaded = Load(Piece(3));
  ASSERT_TRUE(loaded);
  EXPECT_NE(loaded->file(), nullptr);
  EXPECT_TRUE(SliceIsReady(Piece(3)));
  EXPECT_FALSE(posix::SliceNeedsReload(Piece(3)));
  EXPECT_TRUE(ReadsWithoutWaiting(Piece(3)));
}

TEST_F(PrefetcherTest, AnEvictedSliceNeedsAReload) { EXPECT_TRUE(posix::SliceNeedsReload(Piece(3))); }

TEST_F(PrefetcherTest, AColdReaderStaysOnTheWorkersUntilTheEnd) {
  ASSERT_TRUE(Load(Piece(1)));
  ASSERT_TRUE(Load(Piece(0)));
  EXPECT_FALSE(SliceIsReady(Piece(1))) << "it is cached, but sending it may start a read-ahead";
  for (size_t i = 1; i < kFileBytes / kPiece; ++i) ASSERT_TRUE(Load(Piece(i)));
  for (size_t i = 0; i < 2; ++i) EXPECT_TRUE(SliceIsReady(Piece(i))) << "a later reader needs no worker";
}

TEST_F(PrefetcherTest, PagesThatAreStillBeingReadAreNotReady) {
  const FileSlice small{Piece(0).file, 0, 128 << 10};
  for (int round = 0; round < 50; ++round) {
    Evict();
    ASSERT_EQ(::posix_fadvise(fd(), 0, static_cast<off_t>(small.size), POSIX_FADV_WILLNEED), 0);  // does not wait
    if (SliceIsReady(small)) ASSERT_TRUE(ReadsWithoutWaiting(small));
    ASSERT_TRUE(Load(small));
  }
}

TEST_F(PrefetcherTest, ARecalledSliceIsCopied) {
  FileSlice slice = Piece(2);
  slice.recalled = std::make_shared<bool>(true);
  EXPECT_TRUE(posix::SliceNeedsReload(slice));
  const auto loaded = Load(slice);
  ASSERT_TRUE(loaded);
  ASSERT_EQ(loaded->file(), nullptr);
  EXPECT_TRUE(loaded->buffer().view() == Content(2));
}

TEST_F(PrefetcherTest, ASliceBeyondTheEndIsAnError) {
  const auto loaded = Load({Piece(0).file, kFileBytes - 10, 11});
  ASSERT_FALSE(loaded);
  EXPECT_EQ(loaded.error().message, "a file to send is shorter than its slice");
}

}  // namespace
}  // namespace picket::contract
