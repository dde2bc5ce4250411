// The program of one holder of a volume. It changes files at random, keeps the model, and checks the mount's answers.
//
//   volume-cache   an answer of the mount differs from its own accepted changes, or from the master's rows (I1008)
//   accepted-lost  a file that the mount has closed, or a snapshot after a close or a sync, lacks accepted bytes
//   synced-lost    a close, a sync, a rename or a chmod has promised what the next holder did not find
//   volume-room    a call is refused for a size that it fits in (I1005)
//   volume-undead  a call succeeds after the mount has lost its volume (I1007)
//   mount-error    any other error of a mount that has its volume
#pragma once

#include <array>
#include <optional>
#include <string>

#include "tests/sim/checkers/volume_model.h"
#include "tests/sim/workloads/volume_host.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

struct VolumeUnderTest {
  static constexpr std::string_view kName = "v";
  static constexpr std::string_view kSubdirectory = "d";
  static constexpr uint64_t kChunkBytes = 1 << 20;

  World* world = nullptr;
  uint64_t size = 0;
  bool takes_snapshots = false;
  // Figures of the run.
  uint64_t steps = 0;
  uint64_t accepted = 0;
  uint64_t refused = 0;
  uint64_t audits = 0;
  uint64_t snapshots = 0;
};

// It outlives the holder's process.
struct VolumeTenure {
  VolumeModel model;
  std::optional<FoundFiles> left = {};  // as the next holder has found it
};

// Reads all files of the volume, past every mount.
Task<Result<FoundFiles>> SurveyVolume(FileSystem* fs);

class VolumeProgram {
 public:
  // `outside` is an ordinary client. The mount of `host` has started.
  VolumeProgram(VolumeUnderTest* volume, VolumeTenure* tenure, VolumeHost* host, FileSystem* outside, Rng rng)
      : volume_(*volume), tenure_(*tenure), host_(*host), outside_(*outside), rng_(rng) {}

  // Makes one call, or a few. After an error that ends the program, `ended` is true.
  Task<> Step();
  bool ended() const { return ended_; }
  // Closes the files and stops the mount.
  Task<> Finish();

 private:
  static constexpr uint64_t kMaxFileBytes = 2 * VolumeUnderTest::kChunkBytes + 100'000;
  static constexpr std::array<std::string_view, 6> kPaths = {"a", "b", "c", "d/a", "d/e", "d/f"};

  struct Descriptor {
    mount::HandleId handle = 0;  // 0: it is closed
    mount::NodeId node = 0;
    std::shared_ptr<VolumeFile> file;
    bool has_written = false;  // since the file was last stored
  };
  enum class Excuse : uint8_t { kNone, kShortage };  // a full cluster

  // ---- volume_program.cc: changes
  Task<> Open(Descriptor* open);
  Task<> Close(Descriptor* open);
  Task<> Use(Descriptor* open);
  Task<> Write(Descriptor* open);
  Task<> Truncate(Descriptor open, uint64_t length);
  Task<> Allocate(Descriptor open);
  Task<> SetMode(Descriptor open);
  Task<> Sync(Descriptor open);
  Task<> ChangeName();
  // A call has succeeded that stores all accepted changes of the file.
  void NoteStored(VolumeFile* file);
  uint64_t DrawOffset(uint64_t length);
  std::string DrawPath() { return std::string(kPaths[rng_.Below(kPaths.size())]); }
  std::string DrawDirectory() { return std::string(rng_.Chance(0.5) ? "" : VolumeUnderTest::kSubdirectory); }

  // ---- volume_program_checks.cc
  Task<> CheckRead(Descriptor open);
  Task<> CheckLookup(std::string path);
  Task<> CheckListing(std::string directory);
  Task<> CheckRows(std::string directory);
  Task<> CheckSnapshot(std::string path);
  // Runs beside the program's next calls, until one of them needs the directories' locks.
  Task<> Browse();
  Task<> AwaitBrowser();
  // Whether the master says that the mount still has the volume. Then it has had it during all earlier calls.
  Task<bool> StillHolds();
  // Whether the call has succeeded. A failure without an excuse ends the program.
  template <class T>
  bool Succeeded(const Result<T>& result, Excuse excuse = Excuse::kNone) {
    if (!result) Judge(result.error(), excuse);
    return result.has_value();
  }
  void Judge(const Error& error, Excuse excuse);
  void CheckRefusal(const VolumeFile& file, uint64_t end);
  void CheckPromise();
  void CheckAttributes(const std::string& path, const VolumeFile& file, const mount::Attributes& attributes);
  void Report(const std::string& invariant, const std::string& detail);
  VolumeModel::Names NamesIn(const std::string& directory) const;
  uint32_t LinksOf(const VolumeFile& file) const;

  VolumeModel& model() const { return tenure_.model; }
  mount::Mount& mount() const { return host_.mount(); }
  Env& env() const { return outside_.env(); }

  VolumeUnderTest& volume_;
  VolumeTenure& tenure_;
  VolumeHost& host_;
  FileSystem& outside_;
  Rng rng_;
  std::array<Descriptor, 3> descriptors_ = {};
  bool browsing_ = false;
  bool ended_ = false;
  std::optional<Error> fenced_by_;
};

}  // namespace picket::sim
