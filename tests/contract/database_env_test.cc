// The log that every commit of the metadata waits for: filled with zeros ahead, and read as if there were none.
#include "common/env/posix/disk/database_env.h"

#include <leveldb/db.h>
#include <stdlib.h>
#include <sys/resource.h>

#include <gtest/gtest.h>

#include <boost/filesystem/directory.hpp>
#include <boost/filesystem/operations.hpp>
#include <csignal>
#include <memory>
#include <string>

namespace picket::contract {
namespace {

namespace bfs = boost::filesystem;

class DatabaseEnvTest : public testing::Test {
 protected:
  DatabaseEnvTest() {
    char path[] = "/tmp/picket-database-XXXXXX";
    EXPECT_NE(::mkdtemp(path), nullptr);
    root_ = path;
  }
  ~DatabaseEnvTest() override { bfs::remove_all(root_); }

  std::unique_ptr<leveldb::DB> Open(const bfs::path& dir) {
    leveldb::Options options;
    options.env = posix::DatabaseEnv();
    options.create_if_missing = true;
    leveldb::DB* db = nullptr;
    const auto status = leveldb::DB::Open(options, dir.native(), &db);
    EXPECT_TRUE(status.ok()) << status.ToString();
    return std::unique_ptr<leveldb::DB>(db);
  }
  static void Put(leveldb::DB& db, int key, const std::string& value) {
    leveldb::WriteOptions options;
    options.sync = true;
    ASSERT_TRUE(db.Put(options, std::to_string(key), value).ok());
  }
  static bfs::path LogIn(const bfs::path& dir) {
    for (const auto& file : bfs::directory_iterator(dir)) {
      if (file.path().extension() == ".log") return file.path();
    }
    ADD_FAILURE() << "no log in " << dir;
    return {};
  }

  bfs::path root_;
};

TEST_F(DatabaseEnvTest, ASyncedWriteLeavesTheLengthOfTheLogAlone) {
  auto db = Open(root_ / "db");
  Put(*db, 0, "first");
  const bfs::path log = LogIn(root_ / "db");
  const auto length = bfs::file_size(log);
  EXPECT_GE(length, 1u << 20);
  for (int i = 1; i < 100; ++i) Put(*db, i, "more");
  EXPECT_EQ(bfs::file_size(log), length);
  Put(*db, 100, std::string(3 << 20, 'x'));
  EXPECT_GT(bfs::file_size(log), length + (2 << 20));
}

TEST_F(DatabaseEnvTest, LargeCommitsGetNoZerosAndSmallOnesGetThemAgain) {
  auto db = Open(root_ / "db");
  constexpr size_t kLarge = 100'000;
  for (int i = 0; i < 15; ++i) Put(*db, i, std::string(kLarge, 'x'));
  const bfs::path log = LogIn(root_ / "db");
  EXPECT_LT(bfs::file_size(log), 16 * kLarge);
  for (int i = 0; i < 50; ++i) Put(*db, i, "small");
  EXPECT_GT(bfs::file_size(log), 15 * kLarge + (1 << 20));
}

// A power cut leaves the zeros; so does a copy of the files of a running database.
TEST_F(DatabaseEnvTest, EverythingSyncedIsReadBeforeTheZeros) {
  auto db = Open(root_ / "db");
  for (int i = 0; i < 100; ++i) Put(*db, i, std::string(static_cast<size_t>(i) * 700, 'x'));
  // Below LevelDB's write buffer of 4 MiB, so no compaction replaces files while they are copied.
  bfs::create_directory(root_ / "copy");
  for (const auto& file : bfs::directory_iterator(root_ / "db")) {
    if (file.path().filename() != "LOCK") bfs::copy_file(file.path(), root_ / "copy" / file.path().filename());
  }
  auto copy = Open(root_ / "copy");
  for (int i = 0; i < 100; ++i) {
    std::string value;
    ASSERT_TRUE(copy->Get({}, std::to_string(i), &value).ok()) << i;
    EXPECT_EQ(value.size(), static_cast<size_t>(i) * 700);
  }
}

// Of a record that a power cut tore, some pages are on the disk and others are zeros still.
TEST_F(DatabaseEnvTest, ATornRecordIsNotThereAndThoseBeforeItAre) {
  auto db = Open(root_ / "db");
  for (int i = 0; i < 10; ++i) Put(*db, i, std::string(5000, 'x'));
  const bfs::path log = LogIn(root_ / "db");
  db.reset();
  const auto whole = bfs::file_size(log);
  bfs::resize_file(log, whole - 3000);
  bfs::resize_file(log, whole + (1 << 20));
  db = Open(root_ / "db");
  std::string value;
  EXPECT_TRUE(db->Get({}, "8", &value).ok());
  EXPECT_TRUE(db->Get({}, "9", &value).IsNotFound());
}

TEST_F(DatabaseEnvTest, WhatFoundNoRoomIsNotWrittenLater) {
  auto* const env = posix::DatabaseEnv();
  const std::string path = (root_ / "000001.log").native();
  const auto before = std::signal(SIGXFSZ, SIG_IGN);
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &limit), 0);
  const rlimit small{100'000, limit.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &small), 0);
  leveldb::WritableFile* file = nullptr;
  ASSERT_TRUE(env->NewWritableFile(path, &file).ok());
  const std::unique_ptr<leveldb::WritableFile> owner(file);
  EXPECT_TRUE(file->Append(std::string(60'000, 'a')).ok());
  EXPECT_TRUE(file->Sync().ok());
  EXPECT_TRUE(file->Append(std::string(60'000, 'b')).ok());
  EXPECT_FALSE(file->Sync().ok());
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &limit), 0);
  std::signal(SIGXFSZ, before);
  EXPECT_TRUE(file->Close().ok());
  EXPECT_EQ(bfs::file_size(path), 60'000u);
}

}  // namespace
}  // namespace picket::contract
