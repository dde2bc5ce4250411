// Random links, renames, deletes, trash, kept files and snapshots against a model that is a map of paths.
#include <map>
#include <random>
#include <set>

#include "tests/unit/master/links/links_fixture.h"
#include "tests/unit/master/metadata_check.h"

namespace picket::test {
namespace {

bool IsAtOrBelowPath(const std::string& path, const std::string& top) {
  return path == top || path.starts_with(top + "/");
}

class LinkModelTest : public LinksFixture, public testing::WithParamInterface<int> {
 protected:
  struct Name {
    uint64_t file = 0;  // 0: a directory
    int age = 0;        // the oldest name of a file is charged
  };
  struct File {
    uint64_t bytes = 0;
    size_t chunks = 0;
    uint32_t mode = 0640;
  };
  using Listing = std::map<std::string, std::string>;  // relative path, and what is there
  static constexpr int kSteps = 120;
  static constexpr std::array kQuotas = {"/q", "/q/inner", "/r"};

  LinkModelTest() {
    for (const char* quota : kQuotas) {
      MkdirWithQuota(quota);
      names_[quota] = {};
    }
    As("", kMount);
  }

  template <class Filter>
  std::string Pick(const Filter& wanted) {
    std::vector<std::string> paths;
    for (const auto& [path, name] : names_) {
      if (wanted(path, name)) paths.push_back(path);
    }
    return paths.empty() ? "" : paths[random_() % paths.size()];
  }
  static bool InTrash(const std::string& path) { return path.starts_with("/.Trash"); }
  std::string LiveFile() {
    return Pick([](const auto& path, const Name& name) { return name.file != 0 && !InTrash(path); });
  }
  std::string LiveDirectory() {
    return Pick([](const auto& path, const Name& name) { return name.file == 0 && !InTrash(path); });
  }
  std::string NewPath() { return fmt::format("{}/n{}", LiveDirectory(), ++counter_); }
  std::string NewPathOrFile() { return random_() % 3 == 0 && !LiveFile().empty() ? LiveFile() : NewPath(); }
  // Neither a quota, nor above a snapshot.
  std::string Movable() {
    return Pick([&](const std::string& path, const Name&) {
      return std::ranges::count(kQuotas, path) == 0 &&
             std::ranges::none_of(snapshots_, [&](const auto& s) { return IsAtOrBelowPath(s.first.first, path); });
    });
  }
  ptrdiff_t CountNames(uint64_t file) const {
    return std::ranges::count_if(names_, [&](const auto& name) { return name.second.file == file; });
  }
  // An empty `to` removes the tree.
  void MoveTree(const std::string& from, const std::string& to) {
    std::map<std::string, Name> moved;
    std::erase_if(names_, [&](const auto& name) {
      if (IsAtOrBelowPath(name.first, from) && !to.empty()) moved[to + name.first.substr(from.size())] = name.second;
      return IsAtOrBelowPath(name.first, from);
    });
    for (const auto& [path, name] : moved) names_[path] = name;
  }

  void Step() {
    const std::string file = LiveFile();
    const std::string any = Movable();
    switch (file.empty() ? 0 : random_() % 16) {
      case 0: {
        const std::string path = NewPathOrFile();
        names_[path] = {Put(path, true), ++counter_};
        files_[names_[path].file] = {};
        return Append(names_[path].file);
      }
      case 1: {
        const std::string path = NewPath();
        ASSERT_TRUE(Mkdir(path));
        names_[path] = {};
        return;
      }
      case 2:
        return Append(names_[file].file);
      case 3:
        return Chmod(file, files_[names_[file].file].mode = random_() % 01000);
      case 4:
        return Truncate(file);
      case 5:
      case 6:
      case 7:
      case 8:
        return AddName(file, NewPathOrFile());
      case 9:
      case 10:
      case 11:
        return any.empty() ? void() : Move(any, names_[any].file != 0 ? NewPathOrFile() : NewPath());
      case 12:
      case 13:
        return any.empty() ? void() : Remove(any);
      case 14:
        return KeepOrRelease(file);
      default:
        return TakeOrRemoveSnapshot();
    }
  }
  void Append(uint64_t file) {
    const uint64_t bytes = 1 + (random_() % 1000);
    AddChunk(InodeId(file), true, bytes);
    files_[file].bytes += bytes;
    ++files_[file].chunks;
  }
  void Truncate(const std::string& path) {
    ASSERT_TRUE(Ask<proto::TRUNCATE>("path: '{}' holder: 9", path));
    File& file = files_[names_[path].file];
    file = {.mode = file.mode};
  }
  void AddName(const std::string& from, const std::string& to) {
    ASSERT_TRUE(Ask<proto::LINK>("existing: '{}' path: '{}' overwrite: true", At(from), to));
    if (names_[to].file != names_[from].file) names_[to] = {names_[from].file, ++counter_};
  }
  void Move(const std::string& from, const std::string& to) {
    if (IsAtOrBelowPath(to, from)) return;
    world.RunFor(1s);  // what snapshots show in the tree has been counted
    const auto renamed = Ask<proto::RENAME>("from: '{}' to: '{}' overwrite: true", from, to);
    ASSERT_TRUE(renamed) << TextOf(renamed);
    if (!names_.contains(to) || names_[to].file != names_[from].file) MoveTree(from, to);
  }
  void Remove(const std::string& path) {
    const bool for_good = random_() % 2 == 0;
    const std::string trash_path = Delete(path, true, for_good).value().trash_path();
    const bool last = names_[path].file == 0 || CountNames(names_[path].file) == 1;
    ASSERT_EQ(!trash_path.empty(), last && !for_good && !InTrash(path));
    MoveTree(path, trash_path);
  }
  void KeepOrRelease(const std::string& path) {
    if (!kept_.empty() && random_() % 2 == 0) {
      ASSERT_TRUE(Ask<proto::RELEASE_KEPT>("inodes: {}", kept_.extract(kept_.begin()).key()));
      return;
    }
    const uint64_t file = names_[path].file;
    if (CountNames(file) == 1) kept_[file] = path;
    ASSERT_EQ(Ask<proto::DELETE>("path: '{}' keep: true", path).value().kept_inode(), kept_.contains(file) ? file : 0);
    names_.erase(path);
  }
  void TakeOrRemoveSnapshot() {
    if (snapshots_.size() == 3) return RemoveSnapshot();
    const std::pair snapshot(LiveDirectory(), fmt::format("s{}", ++counter_));
    ASSERT_TRUE(Ask<proto::SNAPSHOT>("action: CREATE path: '{}' name: '{}'", snapshot.first, snapshot.second));
    snapshots_[snapshot] = Expected(snapshot.first);
  }
  void RemoveSnapshot() {
    const auto snapshot = snapshots_.extract(snapshots_.begin()).key();
    ASSERT_TRUE(Ask<proto::SNAPSHOT>("action: REMOVE path: '{}' name: '{}'", snapshot.first, snapshot.second));
  }

  Listing Expected(const std::string& top) {
    Listing listing;
    for (const auto& [path, name] : names_) {
      if (!path.starts_with(top + "/")) continue;
      const File& file = files_[name.file];
      listing[path.substr(top.size())] = name.file == 0 ? ""
                                                        : fmt::format("{} {} {} {} {}", name.file, file.bytes,
                                                                      file.chunks, file.mode, CountNames(name.file));
    }
    return listing;
  }
  Listing Found(const std::string& top) {
    Listing listing;
    for (std::vector<std::string> waiting{""}; !waiting.empty();) {
      const std::string directory = waiting.back();
      waiting.pop_back();
      const proto::ListResponse listed = List(top + directory).value();
      if (const proto::FileStatus self = Stat(top + directory).value(); self.has_subdirectories()) {
        EXPECT_EQ(self.subdirectories(),
                  std::ranges::count(listed.entries(), proto::DIRECTORY, &proto::FileStatus::type))
            << top << directory;
      }
      for (const proto::FileStatus& entry : listed.entries()) {
        const std::string path = directory + "/" + entry.name();
        if (entry.type() == proto::DIRECTORY) waiting.push_back(path);
        const size_t chunks = half().chunks.OfFile(InodeId(entry.inode()), 0, 1000, entry.as_of()).value().size();
        listing[path] = entry.type() == proto::DIRECTORY
                            ? ""
                            : fmt::format("{} {} {} {} {}", entry.inode(), entry.stored_bytes(), chunks, entry.mode(),
                                          std::max(entry.link_count(), 1U));
      }
    }
    return listing;
  }
  void CheckQuota(const std::string& top) {
    std::map<uint64_t, std::string> charged = kept_;
    std::map<int, std::pair<uint64_t, std::string>> by_age;
    uint64_t names = 0;
    for (const auto& [path, name] : names_) {
      if (name.file != 0) by_age[name.age] = {name.file, path};
      if (name.file == 0 && IsAtOrBelowPath(path, top)) ++names;
    }
    for (const auto& [age, name] : by_age) charged.insert(name);
    uint64_t bytes = 0;
    for (const auto& [file, path] : charged) {
      if (!IsAtOrBelowPath(path, top)) continue;
      ++names;
      bytes += files_[file].bytes * kReplicas;
    }
    const proto::QuotaInfo quota = QuotaOf(top);
    EXPECT_EQ(quota.names() - quota.in_snapshots().names(), names) << top;
    EXPECT_EQ(quota.bytes() - quota.in_snapshots().bytes(), bytes) << top;
  }
  void Check() {
    for (const char* top : {"/q", "/r"}) EXPECT_EQ(Found(top), Expected(top));
    for (const auto& [snapshot, listing] : snapshots_) {
      EXPECT_EQ(Found(snapshot.first + "/.snapshot/" + snapshot.second), listing);
    }
    for (const char* quota : kQuotas) CheckQuota(quota);
    CheckMetadata(half());
  }
  // What snapshots retain is counted anew after a start.
  void CheckRecount() {
    const auto usage = [&] {
      world.RunFor(10s);
      return QuotaOf("/q").DebugString() + QuotaOf("/q/inner").DebugString() + QuotaOf("/r").DebugString();
    };
    const std::string before = usage();
    Restart();
    EXPECT_EQ(usage(), before);
  }

  std::mt19937_64 random_{static_cast<uint64_t>(GetParam())};
  int counter_ = 0;
  std::map<std::string, Name> names_;
  std::map<uint64_t, File> files_;
  std::map<uint64_t, std::string> kept_;                              // with the last path
  std::map<std::pair<std::string, std::string>, Listing> snapshots_;  // by directory and name
};

TEST_P(LinkModelTest, NamesQuotasAndSnapshotsStayExact) {
  for (int step = 1; step <= kSteps && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    Step();
    // In a cluster with mounts, a deleted file waits for its readers first.
    ASSERT_TRUE(world.RunUntil([this] { return AllRows(half().store, keys::kGrace).empty(); }, 60s));
    WaitForReclaim();
    if (step % 4 == 0) Check();
    if (step % 20 == 0) CheckRecount();
  }
  while (!snapshots_.empty()) RemoveSnapshot();
  world.RunFor(10s);
  for (const char* quota : kQuotas) EXPECT_EQ(QuotaOf(quota).in_snapshots().ByteSizeLong(), 0U) << quota;
}

INSTANTIATE_TEST_SUITE_P(Seeds, LinkModelTest, testing::Range(1, 7));

}  // namespace
}  // namespace picket::test
