// A program on a mount that opens a file, makes a few calls at random and closes it. It seldom syncs.
#pragma once

#include <string>

#include "tests/sim/checkers/file_history.h"
#include "tests/sim/workloads/mounted_host.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

// It outlives the programs.
struct ClosingFile {
  enum class State : uint8_t {
    kMissing,
    kClosed,
    kTaken,  // by a program, and for good if a call fails or the process dies
  };

  std::string id;  // each of its names begins with this and a dot
  State state = State::kMissing;
  std::string name = {};
  uint64_t length = 0;
  FileHistory history = {};
};

class ClosingProgram {
 public:
  static constexpr uint64_t kChunkBytes = 1 << 20;

  ClosingProgram(const World& world, MountedHost* host, ClosingFile* file, uint32_t pid, Rng rng)
      : world_(world), host_(*host), file_(*file), caller_{.pid = pid}, rng_(rng) {}

  // Takes the file, and creates it if it is missing. After a failure the program is over.
  Task<Status> Open();
  // After a failure, only Abandon may follow.
  Task<Status> Step();
  Task<Status> Close();
  Task<> Abandon();

 private:
  Task<Status> Write();
  Task<Status> Truncate();
  Task<Status> SetAttribute(FileCall call, mount::AttributeChange change);
  Task<Status> Rename();
  Task<Status> Sync();
  void Begin(FileCall call) { file_.history.Begin(std::move(call), world_.now()); }
  Status End(Status outcome);
  std::string NewName() const { return file_.id + "." + std::to_string(file_.history.calls()); }
  uint32_t DrawMode() { return static_cast<uint32_t>(0600 + rng_.Below(0100)); }

  const World& world_;
  MountedHost& host_;
  ClosingFile& file_;
  const mount::Caller caller_;
  Rng rng_;
  MountedHost::File open_;
};

}  // namespace picket::sim
