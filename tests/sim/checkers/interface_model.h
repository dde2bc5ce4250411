// The one file system that all interfaces must show, for the names of a round (interface_plan.h). Pure.
//
// A call is atomic, with these exceptions:
// * A mount resolves a path one component at a time, as in POSIX. Each resolution happens during the call.
// * A read finds its file first, and reads it later.
// * A file that is being written in place may have any content. It stays so if the outcome of the write is unknown.
//
// A directory without files may or may not exist, because S3 creates and removes parents by itself.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "tests/sim/checkers/interface_plan.h"

namespace picket::sim::interfaces {

enum class Outcome : uint8_t { kOk, kMissing, kExists, kUnknown };
inline constexpr std::array<std::string_view, 4> kOutcomeNames = {"ok", "missing", "exists", "unknown"};
inline constexpr int kForeignValue = -1;  // a content that no step has written as a whole

// One try of a step. The tries of a protocol that promises to execute them only once count as one.
struct Attempt {
  static constexpr int64_t kNever = INT64_MAX;
  Step step;
  int64_t begin_ns = 0;
  int64_t end_ns = kNever;  // when the answer came, or the client gave up
  Outcome outcome = Outcome::kUnknown;
  int seen = 0;  // the value that it read
};

// The files, and how far each attempt has come. Attempts are numbered from 0.
class TreeModel {
 public:
  static constexpr size_t kMaxAttempts = 188;

  // The state after the attempt's next atomic part. None: its outcome does not fit here.
  std::optional<TreeModel> Advance(size_t number, const Attempt& attempt) const;
  bool Finished(size_t number) const { return calls_[number].stage == Stage::kFinished; }
  void Finish(size_t number) { calls_[number] = {.stage = Stage::kFinished}; }
  // Differs between two states if the path, or anything below it, has changed.
  std::string Describe(std::string_view path) const;
  size_t Hash() const;

 private:
  using Id = uint8_t;                       // of a file or a directory; 0: none
  static constexpr size_t kFirstNewId = 4;  // what attempt N creates has this ID plus N
  static constexpr size_t kIds = kFirstNewId + kMaxAttempts;

  enum class Stage : uint8_t { kFollowLink, kFindParent, kFindFile, kFindTarget, kAct, kFill, kFinished };
  struct Progress {
    Stage stage = Stage::kFollowLink;
    char parent_name = 0;
    Id parent = 0;
    Id file = 0;
    Id target_parent = 0;
  };
  struct File {
    uint8_t value = 0;
    uint8_t acl = 0;
    uint8_t writers = 0;
  };
  using Directory = std::array<Id, 2>;

  bool ExplainsRefusal(const Progress& call, const Attempt& attempt) const;
  // These return false if the attempt cannot succeed from this state.
  bool RunStage(size_t number, const Attempt& attempt);
  bool Act(size_t number, const Attempt& attempt);
  void OpenForWriting(size_t number, const Step& step);
  void DropUnreachable();
  bool HasName(Id file) const;
  bool MayBeAbsent(Id directory) const;
  Id DirectoryAt(char name) const { return top_[static_cast<size_t>(name - 'a')]; }
  Id& DirectoryAt(char name) { return top_[static_cast<size_t>(name - 'a')]; }
  Id EntryOf(Id parent, std::string_view path) const { return directories_[parent][path.ends_with('f') ? 0 : 1]; }
  Id& EntryOf(Id parent, std::string_view path) { return directories_[parent][path.ends_with('f') ? 0 : 1]; }

  char link_target_ = 0;
  std::array<Id, 3> top_ = {1, 2, 3};
  std::array<Directory, kIds> directories_ = {};
  std::array<File, kIds> files_ = {};
  std::array<Progress, kMaxAttempts> calls_ = {};
};

}  // namespace picket::sim::interfaces
