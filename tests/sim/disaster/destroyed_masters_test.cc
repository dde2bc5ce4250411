// All masters are destroyed at a random moment of a random workload, with faults before it and during the restore.
// PICKET_DISASTER_SEEDS sets how many seeds are run.
#include <cstdlib>
#include <map>
#include <optional>

#include "common/base/rng.h"
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

// Every file is a prefix of a pattern of its own.
struct Content {
  uint64_t pattern = 0;  // 0: there is no file
  size_t length = 0;
};

// The values that something has had, with the times at which they were acknowledged.
template <class T>
class Past {
 public:
  void Set(Nanos now, T value) { values_.emplace_back(now, std::move(value)); }
  T now() const { return values_.back().second; }
  // Its value at that time, and all later ones.
  std::vector<T> Since(Nanos time) const {
    std::vector<T> values;
    for (const auto& [at, value] : values_) {
      if (at <= time) values.clear();
      values.push_back(value);
    }
    return values;
  }

 private:
  std::vector<std::pair<Nanos, T>> values_ = {{Nanos(0), T()}};
};

class DestroyedMasters : public DisasterScene, public testing::WithParamInterface<uint64_t> {
 protected:
  DestroyedMasters() : DisasterScene(GetParam()), rng_(GetParam()) {}

  size_t AnyLength() { return 1 + rng_.Below(rng_.Chance(0.3) ? 3 * kMiB : 100'000); }
  std::string AnyName() { return fmt::format("/w/{}/f{}", rng_.Chance(0.5) ? "coded" : "plain", rng_.Below(4)); }
  void Note(const std::string& name, Content content) {
    if (names_[name].now() != content.pattern) names_[name].Set(world_.now(), content.pattern);
    if (content.pattern == 0) return;
    if (!lengths_.contains(content.pattern)) lengths_[content.pattern].Set(0ns, content.length);
    lengths_[content.pattern].Set(world_.now(), content.length);
  }
  Content ContentOf(const std::string& name) {
    const uint64_t pattern = names_[name].now();
    return {pattern, pattern == 0 ? 0 : lengths_[pattern].now()};
  }

  void ChangeAFile() {
    const std::string name = AnyName();
    Content content = ContentOf(name);
    const uint64_t choice = rng_.Below(6);
    if (const auto open = writers_.find(name); open != writers_.end()) {
      const size_t more = AnyLength();
      ASSERT_TRUE(Do(open->second->Write(PatternBuffer(content.pattern, content.length, more))));
      ASSERT_TRUE(choice < 4 ? Do(open->second->Flush()).has_value() : Do(open->second->Close()).has_value());
      if (choice >= 4) writers_.erase(open);
      content.length += more;
    } else if (content.pattern == 0 || choice == 0) {
      content = {++patterns_, AnyLength()};
      Put(name, content.length, content.pattern);
    } else if (choice == 1) {
      ASSERT_TRUE(Do(fs_->Remove(name, false, /*skip_trash=*/rng_.Chance(0.7))));
      content = {};
    } else if (choice == 2) {
      content.length = rng_.Below(content.length + 1);
      ASSERT_TRUE(Do(fs_->Truncate(name, content.length, {})));
    } else if (const std::string to = AnyName(); choice == 3 && ContentOf(to).pattern == 0) {
      ASSERT_TRUE(Do(fs_->Rename(name, to, false)));
      Note(to, std::exchange(content, {}));
    } else {
      const size_t more = AnyLength();
      writers_[name] = BeginAppend(name, content.length, more, content.pattern);
      ASSERT_TRUE(writers_[name]);
      content.length += more;
    }
    Note(name, content);
  }

  void TakeSnapshot() {
    const std::string name = fmt::format("s{}", snapshots_.size());
    ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/w", name));
    auto& [taken, files] = snapshots_["/w/.snapshot/" + name];
    taken = world_.now();
    for (const auto& [path, past] : std::map(names_)) files[path.substr(2)] = ContentOf(path);
  }

  void Work(int steps, bool with_faults) {
    for (; steps > 0 && !HasFailure(); --steps) {
      const uint64_t choice = rng_.Below(with_faults ? 24 : 20);
      if (choice == 0) TakeSnapshot();
      if (choice == 20) StartServer(rng_.Below(kServers));
      if (choice == 21) StartMaster(0);
      if (choice >= 20) world_.RunFor(15s);
      ChangeAFile();
      world_.RunFor(rng_.Below(300) * 1ms);
    }
  }

  // A file has a content that it had within the last second, or a length between two of them.
  void CheckFile(const std::string& name, Nanos since) {
    const std::vector<uint64_t> patterns = names_[name].Since(since);
    const auto bytes = Do(fs_->ReadFile(name, 256 * kMiB));
    if (CodeOf(bytes) == Code::kNotFound && std::ranges::count(patterns, 0) > 0) return;
    ASSERT_TRUE(bytes) << name << ": " << Said(bytes);
    const auto fits = [&](uint64_t pattern) {
      if (pattern == 0) return false;
      const auto [least, most] = std::ranges::minmax(lengths_[pattern].Since(since));
      return bytes->size() >= least && bytes->size() <= most && !PatternDiffers(pattern, 0, bytes->span());
    };
    // A file is created before it is written.
    const bool being_created = patterns.size() > 1 && std::ranges::any_of(patterns, [&](uint64_t pattern) {
                                 return pattern != patterns[0] && !PatternDiffers(pattern, 0, bytes->span());
                               });
    EXPECT_TRUE(being_created || std::ranges::any_of(patterns, fits)) << name << " has " << bytes->size() << " bytes";
  }

  void Check(Nanos since) {
    for (const auto& [name, past] : std::map(names_)) CheckFile(name, since);
    for (const auto& [top, snapshot] : snapshots_) {
      if (snapshot.first > since && !Do(fs_->Stat(top))) continue;
      for (const auto& [name, content] : snapshot.second) {
        if (content.pattern != 0) EXPECT_EQ(Differs(top + name, content.length, content.pattern), "") << top << name;
      }
    }
  }

  Rng rng_;
  uint64_t patterns_ = 0;
  std::map<std::string, Past<uint64_t>> names_;
  std::map<uint64_t, Past<size_t>> lengths_;  // by pattern
  std::map<std::string, std::pair<Nanos, std::map<std::string, Content>>> snapshots_;
  std::map<std::string, std::unique_ptr<FileWriter>> writers_;
};

TEST_P(DestroyedMasters, LoseAtMostOneSecond) {
  quarantined_for_ = rng_.Chance(0.5) ? 1s : Nanos(24h);
  if (rng_.Chance(0.5)) options_.archive_log_size = 8 << 10;
  options_.coding_interval = 500ms;
  StartCluster();
  if (rng_.Chance(0.5)) FormGroup();
  MakeDirectory("/w/plain");
  MakeDirectory("/w/coded");
  CodeDirectory("/w/coded");
  Work(25, /*with_faults=*/true);
  Work(static_cast<int>(rng_.Range(5, 25)), /*with_faults=*/false);
  // A burst, so that some changes are not archived.
  for (uint64_t left = rng_.Below(4); left > 0; --left) ChangeAFile();
  const Nanos since = world_.now() - 1s;
  LoseMasters();
  for (size_t i = 0; i < kServers; ++i) {
    if (rng_.Chance(0.2)) StartServer(i);
  }
  const auto restored = TryRestore(FromArchive(rng_.Below(kServers)));
  ASSERT_TRUE(restored) << Said(restored);
  StartMaster(2);
  while (rng_.Chance(0.3)) {
    world_.RunFor(rng_.Below(3000) * 1ms);
    StartMaster(2);
  }
  AwaitRestored();
  for (const auto& [name, writer] : writers_) {
    EXPECT_FALSE(Do(writer->Write(PatternBuffer(0, 0, 100))) && Do(writer->Flush())) << name;
  }
  Check(since);
  ExpectHealthy();
  Check(since);
}

uint64_t DisasterSeeds() {
  const char* const text = std::getenv("PICKET_DISASTER_SEEDS");
  return text != nullptr ? std::strtoull(text, nullptr, 10) : 12;
}

INSTANTIATE_TEST_SUITE_P(Seeds, DestroyedMasters, testing::Range<uint64_t>(0, DisasterSeeds()));

}  // namespace
}  // namespace picket::sim
