// Operations of several clients on one small tree of directories, as one object that a history can be checked against.
// A directory has an identity that survives renames, and a version that conditional changes are compared with.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "tests/sim/checkers/linearizable.h"
#include "tests/sim/checkers/namespace_model.h"

namespace picket::sim {

struct NameOp {
  enum class Kind : uint8_t { kMkdir, kRename, kRemove, kSetMode, kStat, kList };
  Kind kind = Kind::kStat;
  std::string path;
  std::string to;                      // of kRename
  bool recursive = false;              // of kRemove
  uint32_t mode = 0;                   // of kMkdir, kSetMode; as answered by kStat
  std::optional<uint64_t> if_version;  // of kSetMode

  std::optional<Code> answer;          // none: nobody knows
  uint64_t inode = 0;                  // as answered, of what has one
  uint64_t version = 0;
  std::set<std::string> names;         // of kList
};
std::string ToText(const NameOp& op);

// An empty tree. `ops` must outlive it and what follows from it.
std::unique_ptr<SequentialState> EmptyTree(const std::vector<NameOp>* ops);

}  // namespace picket::sim
