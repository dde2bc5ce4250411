// What only the production file system promises: permissions, descriptors, errno.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <gmock/gmock.h>

#include <fstream>
#include <optional>
#include <thread>

#include "common/env/posix/disk/passed_file.h"
#include "common/env/posix/disk/posix_file.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/posix_env.h"
#include "tests/contract/posix_fixture.h"

namespace picket::contract {
namespace {

class PosixFsTest : public testing::Test {
 protected:
  explicit PosixFsTest(PosixOptions options = {}) : fixture_(std::move(options)) {}
  void RunTask(Task<> task) { ASSERT_TRUE(fixture_.Run(0, std::move(task), 60s)); }
  PosixFixture fixture_;
};

mode_t ModeOf(const std::string& path) {
  struct stat st{};
  EXPECT_EQ(::stat(path.c_str(), &st), 0);
  return st.st_mode & 07777;
}

Task<> Modes(Env* env, std::string dir) {
  const auto file = co_await env->fs().Open(dir + "/f", OpenMode::kCreateNew);
  EXPECT_TRUE(file);
  if (!file) co_return;
  EXPECT_TRUE(co_await env->fs().MakeDir(dir + "/d"));
  EXPECT_TRUE(env->fs().Lock(dir + "/l"));
  EXPECT_EQ(ModeOf(dir + "/f"), 0600u);
  EXPECT_EQ(ModeOf(dir + "/d"), 0700u);
  EXPECT_EQ(ModeOf(dir + "/l"), 0600u);
  const int fd = dynamic_cast<const posix::PosixFile&>(**file).fd();
  EXPECT_NE(::fcntl(fd, F_GETFD) & FD_CLOEXEC, 0);
}
TEST_F(PosixFsTest, FilesAreTheirOwnersOnly) {
  const mode_t before = ::umask(0);
  RunTask(Modes(&fixture_.env(0), fixture_.dir(0)));
  ::umask(before);
}

std::shared_ptr<File> AsIfPassed(const std::string& path) {
  return posix::AdoptPassedFile(posix::UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC)));
}

Task<> TouchesShow(Env* env, std::string path) {
  const auto own = (co_await env->fs().Open(path, OpenMode::kCreateNew)).value();
  const std::shared_ptr<File> passed = AsIfPassed(path);
  for (int i = 0; i < 20; ++i) {  // several fall into one tick of the kernel's clock
    const uint64_t stamp = own->ChangeStamp();
    EXPECT_EQ(passed->ChangeStamp(), stamp);
    co_await own->Touch();
    EXPECT_NE(passed->ChangeStamp(), stamp);
  }
}
TEST_F(PosixFsTest, APassedFileShowsEveryTouch) { RunTask(TouchesShow(&fixture_.env(0), fixture_.dir(0) + "/f")); }

TEST_F(PosixFsTest, APassedFileIsNotReadBeyondItsEnd) {
  const std::string path = fixture_.dir(0) + "/f";
  std::ofstream(path) << "content";
  EXPECT_EQ(AsIfPassed(path)->ReadCached(4, Buffer::Allocate(4).span()), CacheRead::kFailed);
}

TEST_F(PosixFsTest, PassedFilesLeaveThreeQuartersOfTheDescriptors) {
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit low{.rlim_cur = 200, .rlim_max = before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  std::vector<std::shared_ptr<File>> files(60);
  for (auto& file : files) file = AsIfPassed("/dev/null");
  EXPECT_EQ(std::ranges::count(files, nullptr), 10);
  files.clear();
  EXPECT_NE(AsIfPassed("/dev/null"), nullptr);
  ::setrlimit(RLIMIT_NOFILE, &before);
}

Task<> ReserveThenTruncate(Env* env, std::string dir) {
  const auto file = co_await env->fs().Open(dir + "/f", OpenMode::kCreateNew);
  EXPECT_TRUE(file);
  if (!file) co_return;
  EXPECT_TRUE(co_await (*file)->Reserve(8 << 20));
  EXPECT_TRUE(co_await (*file)->WriteAt(0, Buffer::Copy("five\n")));
  EXPECT_TRUE(co_await (*file)->Truncate(5));
  struct stat st{};
  EXPECT_EQ(::stat((dir + "/f").c_str(), &st), 0);
  EXPECT_EQ(st.st_size, 5);
  EXPECT_LT(st.st_blocks * 512, 1 << 20);
}
TEST_F(PosixFsTest, TruncateToTheSameSizeGivesReservedSpaceBack) {
  RunTask(ReserveThenTruncate(&fixture_.env(0), fixture_.dir(0)));
}

TEST_F(PosixFsTest, ALockNamesItsHolder) {
  Fs& fs = fixture_.env(0).fs();
  const std::string path = fixture_.dir(0) + "/LOCK";
  std::ofstream(path) << "an old and much longer content than a process id\n";
  const auto first = fs.Lock(path);
  ASSERT_TRUE(first);
  const auto second = fs.Lock(path);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, Code::kUnavailable);
  EXPECT_EQ(second.error().message,
            path + " is locked by another process (pid " + std::to_string(::getpid()) + ")");
}

TEST_F(PosixFsTest, ErrnoBecomesACode) {
  EXPECT_EQ(posix::ErrnoError(ENOSPC, "write", "/x").code, Code::kNoSpace);
  EXPECT_EQ(posix::ErrnoError(EDQUOT, "write", "/x").code, Code::kNoSpace);
  EXPECT_EQ(posix::ErrnoError(EDQUOT, "write", "/x").os_error, EDQUOT);
  EXPECT_EQ(posix::ErrnoError(ENOENT, "open", "/x").code, Code::kNotFound);
  EXPECT_EQ(posix::ErrnoError(EEXIST, "open", "/x").code, Code::kAlreadyExists);
  EXPECT_EQ(posix::ErrnoError(EIO, "read", "/x").code, Code::kIoError);
  EXPECT_EQ(posix::ErrnoError(EIO, "read", "/x").message, "cannot read /x: Input/output error");
}

Task<> FullDisk(Env* env) {
  const auto file = co_await env->fs().Open("/dev/full", OpenMode::kReadWrite);
  EXPECT_TRUE(file);
  if (!file) co_return;
  for (const size_t size : {size_t{10}, size_t{3} << 20}) {
    Buffer data = Buffer::Allocate(size);
    const auto written = co_await (*file)->WriteAt(0, data);
    EXPECT_FALSE(written);
    if (!written) EXPECT_EQ(written.error().code, Code::kNoSpace);
  }
}
TEST_F(PosixFsTest, AFullDiskIsNoSpace) { RunTask(FullDisk(&fixture_.env(0))); }

// Pages that are not cached come by way of the workers, and are the same bytes.
Task<> Uncached(Env* env, std::string dir) {
  auto opened = co_await env->fs().Open(dir + "/f", OpenMode::kCreateNew);
  EXPECT_TRUE(opened);
  if (!opened) co_return;
  auto& file = dynamic_cast<posix::PosixFile&>(**opened);
  Buffer data = Buffer::Allocate(1 << 20);
  for (size_t i = 0; i < data.size(); ++i) data.data()[i] = static_cast<std::byte>(i * 7 + (i >> 9));
  EXPECT_TRUE(co_await file.WriteAt(0, data));
  EXPECT_TRUE(file.prefetcher().IsCached(0, data.size()));
  EXPECT_TRUE(co_await file.Sync());
  EXPECT_EQ(::posix_fadvise(file.fd(), 256 << 10, 512 << 10, POSIX_FADV_DONTNEED), 0);
  Buffer into = Buffer::Allocate(data.size());
  const auto n = co_await file.ReadAt(0, into);
  EXPECT_EQ(n.value_or(0), data.size());
  EXPECT_TRUE(into.view() == data.view());
}
TEST_F(PosixFsTest, UncachedPagesAreReadOffTheLoop) { RunTask(Uncached(&fixture_.env(0), fixture_.dir(0))); }

Task<> DirectoryInTheWay(Env* env, std::string dir) {
  Fs& fs = env->fs();
  EXPECT_TRUE(co_await fs.Open(dir + "/f", OpenMode::kCreateNew));
  const auto made = co_await fs.MakeDir(dir + "/f");
  EXPECT_FALSE(made);
  if (!made) EXPECT_EQ(made.error().code, Code::kAlreadyExists);
  const auto opened = co_await fs.Open(dir, OpenMode::kReadWrite);
  EXPECT_FALSE(opened);
  if (!opened) EXPECT_EQ(opened.error().code, Code::kIoError);
}
TEST_F(PosixFsTest, TheWrongKindOfThingIsAnError) { RunTask(DirectoryInTheWay(&fixture_.env(0), fixture_.dir(0))); }

// A disk that hangs: to open a pipe without a writer does not return. Whoever opens it for writing mends the disk.
class HangingDiskTest : public PosixFsTest {
 protected:
  static constexpr Nanos kPatience = 300ms;
  HangingDiskTest() : PosixFsTest(Options()) {}
  static PosixOptions Options() {
    PosixOptions options;
    options.disk_patience = kPatience;
    return options;
  }
  std::string Disk(const std::string& name) {
    const std::string dir = fixture_.dir(0) + "/" + name;
    EXPECT_EQ(::mkdir(dir.c_str(), 0700), 0);
    EXPECT_EQ(::mkfifo((dir + "/hangs").c_str(), 0600), 0);
    auto lock = fixture_.env(0).fs().Lock(dir + "/LOCK");
    EXPECT_TRUE(lock);
    if (lock) locks_.push_back(std::move(*lock));
    return dir;
  }
  // Waits until somebody opens it.
  static void Mend(const std::string& dir) { ::close(::open((dir + "/hangs").c_str(), O_WRONLY | O_CLOEXEC)); }

 private:
  std::vector<std::unique_ptr<FileLock>> locks_;
};

Task<> UseOf(Env* env, std::string dir, bool works) {
  const auto file = co_await env->fs().Open(dir + "/f", OpenMode::kCreate);
  EXPECT_EQ(file.has_value(), works);
  if (!file) EXPECT_EQ(file.error().code, Code::kIoError);
  if (file) EXPECT_TRUE(co_await (*file)->WriteAt(0, Buffer::Copy("here")));
}
Task<> Hang(Env* env, std::string dir) {
  const auto file = co_await env->fs().Open(dir + "/hangs", OpenMode::kReadOnly);
  EXPECT_FALSE(file);
  if (!file) EXPECT_THAT(file.error().message, testing::HasSubstr(dir + " hangs"));
}

TEST_F(HangingDiskTest, OneOfSeveralFailsAlone) {
  const std::string good = Disk("good");
  const std::string bad = Disk("bad");
  RunTask(Hang(&fixture_.env(0), bad));
  RunTask(UseOf(&fixture_.env(0), good, true));
  RunTask(UseOf(&fixture_.env(0), bad, false));
  // Once nothing hangs any more it is a disk as before.
  Mend(bad);
  const Mono end = fixture_.env(0).Now() + 60s;
  bool works = false;
  const auto attempt = [](Env* env, std::string dir, bool* ok) -> Task<> {
    *ok = (co_await env->fs().Open(dir + "/f", OpenMode::kCreate)).has_value();
  };
  while (!works && fixture_.env(0).Now() < end) RunTask(attempt(&fixture_.env(0), bad, &works));
  EXPECT_TRUE(works);
}

TEST_F(HangingDiskTest, TheLastOneIsWaitedFor) {
  const std::string only = Disk("only");
  EXPECT_FALSE(fixture_.Run(0, Hang(&fixture_.env(0), only), 4 * kPatience));
  Mend(only);
}

Task<> OpenSlowly(Env* env, std::string dir, std::optional<std::string>* error) {
  const auto file = co_await env->fs().Open(dir + "/hangs", OpenMode::kReadOnly);
  *error = file ? "" : file.error().message;
}

// A process that was stopped, or a machine that slept, finds calls that are older than any patience.
TEST_F(HangingDiskTest, WhoStoodStillGivesNoneUp) {
  Disk("good");
  const std::string slow = Disk("slow");
  PosixEnv& env = fixture_.posix();
  std::optional<std::string> error;
  env.Spawn(OpenSlowly(&env, slow, &error));
  for (int i = 0; i < 10; ++i) env.RunOnce(1ms);
  std::this_thread::sleep_for(2 * kPatience);
  const Mono awake = env.Now();
  for (int i = 0; i < 10; ++i) env.RunOnce(Nanos(0));
  Mend(slow);
  while (!error && env.Now() < awake + 60s) env.RunOnce(1ms);
  ASSERT_TRUE(error);
  // On a machine that is busy it may have hung for so long since.
  if (env.Now() < awake + kPatience) EXPECT_THAT(*error, testing::Not(testing::HasSubstr("has not returned")));
}

TEST_F(HangingDiskTest, NoProcessWaitsForItToEnd) {
  const std::string only = Disk("only");
  EXPECT_FALSE(fixture_.Run(0, Hang(&fixture_.env(0), only), kPatience));
  fixture_.posix().TearDown();
  Mend(only);
}

}  // namespace
}  // namespace picket::contract
