// Room on the master's disk. LevelDB does not go on after a write that found none; so nothing is begun any more while
// there is still some.
//
// 1. Below the reserve every change is refused (READ_ONLY) before anything of it has happened; what had begun ends in the
//    reserve. Reads, heartbeats and reports go on.
// 2. It ends by itself when there is a quarter more than the reserve.
// 3. When others fill the disk faster than that, a commit fails: nothing of it has happened, and the metadata are opened
//    again as soon as a trial shows that there is room.
// 4. A single master whose directory was unmounted or wiped refuses changes until it is restarted. Its open files would
//    still take them, but no later start would find them.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/identity/directory_probe.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/serving.h"

namespace picket {

// What to test of the master's directory `dir`.
DirectoryProbe::Options MasterProbeOptions(std::string dir, std::string cluster);
// kReadOnly with the next step, unless the test has passed.
std::optional<Error> MasterDirectoryProblem(const std::string& dir, const DirectoryProbe::Finding& finding);

class MetadataRoom {
 public:
  struct Options {
    std::string dir;             // of the metadata
    uint64_t reserve_bytes = 0;  // 0: only a write that fails tells
  };
  MetadataRoom(Env& env, MetaStore& store, Serving& serving, Options options)
      : env_(env), store_(store), serving_(serving), options_(std::move(options)) {}

  // To be called every kInterval.
  Task<Status> Look();

  // Tests the directory of a single master from now on. A member of a group tests its own.
  void WatchDirectory(const std::string& dir, std::string cluster);
  // What the last test has found; empty if nothing.
  const std::string& disk_problem() const { return disk_problem_; }

  bool full() const { return full_; }
  uint64_t free_bytes() const { return free_bytes_; }  // at the last look

  static constexpr Nanos kInterval = 1s;
  static constexpr uint64_t kTrialBytes = 1 << 20;

 private:
  void Judge();
  // Writes a file beside the metadata, and removes it.
  Task<Status> TryToWrite();
  Task<> GoOn();

  Env& env_;
  MetaStore& store_;
  Serving& serving_;
  const Options options_;
  uint64_t free_bytes_ = 0;
  bool full_ = false;
  std::optional<DirectoryProbe> probe_;
  std::string disk_problem_;
  bool gone_ = false;
};

}  // namespace picket
