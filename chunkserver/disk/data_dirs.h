// Which directories are a chunkserver's: the one it is started with, those of its configuration, and those that its
// file `disks` names (docs/formats/chunkserver.md). Each has the server's identity, its secret and a copy of its state, so any
// one that is left is enough to start with.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/identity/data_dir.h"

namespace picket::cs {

inline constexpr char kRole[] = "chunkserver";
inline constexpr char kSecretFile[] = "cluster-secret.toml";
inline constexpr char kStateFile[] = "server_state";

struct DataDirs {
  std::vector<DataDir> open;                   // locked; the first is `dir`, if that can be had
  std::map<std::string, std::string> missing;  // and why
};

// `others`: separated by commas. What DataDir::Open says of `dir` when none is left; kUnavailable when the process is
// short of descriptors or memory, which must not pass for a missing disk.
Task<Result<DataDirs>> OpenDataDirs(Env* env, std::string dir, std::string others);
// OpenDataDirs changes nothing, so that a refused start leaves the directories as they were. This takes them into use
// (DataDir::Claim); one that cannot be claimed becomes missing, with the same errors.
Task<Status> ClaimDataDirs(Env* env, DataDirs* dirs);
// The path of each open directory's server_state.
std::vector<std::string> StateFiles(const DataDirs& dirs);

// The content of the file `disks`.
std::string FormatDiskList(const std::vector<std::string>& dirs);
Result<std::vector<std::string>> ParseDiskList(std::string_view text);

}  // namespace picket::cs
