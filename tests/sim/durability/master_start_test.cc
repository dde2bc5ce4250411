// A master that has lost acknowledged metadata does not start, and a refused start leaves its directory unchanged.
#include <gmock/gmock.h>

#include <map>

#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class MasterStart : public Scene {
 protected:
  MasterStart() {
    EXPECT_TRUE(Do(fs_->Mkdir("/in-a-table", false, 0755)));
    Reboot(master());
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(Do(fs_->Mkdir("/in-the-log-" + std::to_string(i), false, 0755)));
    master().Crash(Node::Death::kProcess);
    master().Start();  // only the disk runs
  }
  SimDisk& disk() { return master().disk(); }
  std::string FileEnding(const std::string& suffix) {
    for (const std::string& path : disk().Files()) {
      if (path.ends_with(suffix)) return path;
    }
    ADD_FAILURE() << "no file ends with " << suffix;
    return "";
  }
  std::map<std::string, std::string> Snapshot() {
    std::map<std::string, std::string> files;
    for (const std::string& path : disk().Files()) files[path] = *disk().Contents(path);
    return files;
  }
  void ExpectRefused(const std::string& cause) {
    const auto before = Snapshot();
    master().Crash(Node::Death::kProcess);
    EXPECT_FALSE(Do(fs_->Stat("/")));
    EXPECT_THAT(world_.log(),
                testing::Contains(testing::AllOf(testing::HasSubstr("does not start"), testing::HasSubstr(cause))));
    EXPECT_TRUE(Snapshot() == before);
  }
};

TEST_F(MasterStart, ALogThatLostItsEndIsRefused) {
  const InodePtr log = disk().Find(FileEnding(".log"));
  ASSERT_TRUE(disk().Truncate(*log, log->size() - 1));
  ExpectRefused("were acknowledged");
}

// As after a power cut, the file of acknowledged revisions has only what was synced at the start.
TEST_F(MasterStart, ACorruptRecordBeforeValidOnesIsRefused) {
  constexpr uint64_t kSyncedBytes = 32;
  ASSERT_TRUE(disk().Truncate(*disk().Find(FileEnding("acknowledged")), kSyncedBytes));
  const std::string log = FileEnding(".log");
  ASSERT_TRUE(disk().FlipBit(log, disk().Contents(log)->find("in-the-log-5"), 0));
  ExpectRefused("is corrupt");
}

TEST_F(MasterStart, ADamagedTableIsRefused) {
  const std::string table = FileEnding(".ldb");
  ASSERT_TRUE(disk().FlipBit(table, disk().Find(table)->size() - 10, 0));  // in the padding of its footer
  ExpectRefused("is not as it was written");
}

TEST_F(MasterStart, LostMetadataIsNotTakenForANewCluster) {
  for (const std::string& path : disk().Files()) {
    if (path.contains("/meta/")) ASSERT_TRUE(disk().Unlink(path));
  }
  ExpectRefused("this master has run before");
}

// That the key is wrong shows only when the token keys are read from the recovered metadata.
TEST_F(MasterStart, AWrongSecretChangesNothing) {
  ClusterSecret other = cluster_.secret();
  other.key[0] ^= 1;
  const std::string text = FormatClusterSecret(other);
  ASSERT_TRUE(disk().Write(*disk().Find(FileEnding("cluster.secret")), 0, std::as_bytes(std::span(text))));
  ExpectRefused("does not open with the secret");
}

}  // namespace
}  // namespace picket::sim
