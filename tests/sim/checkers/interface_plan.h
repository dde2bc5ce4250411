// The steps of the workload `interfaces`, which the simulator and picket-torture both carry out. Pure.
//
// A round has a directory of its own. Its paths are the directories "a", "b" and "c", the files "f" and "g" in each,
// and the symbolic link "link", which points to one of the directories. Only a mount follows it, as in "link/f".
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace picket::sim::interfaces {

enum class Interface : uint8_t { kLibrary, kMount, kS3, kWebHdfs, kHdfs, kCli, kPython, kJava };
inline constexpr std::array<std::string_view, 8> kInterfaceNames = {"library", "mount", "s3",     "webhdfs",
                                                                    "hdfs",    "cli",   "python", "java"};

// The first three create a missing parent.
enum class Action : uint8_t {
  kPut,     // publishes a new file, which keeps the ACL of the one that it replaces
  kCreate,  // Hadoop's overwrite: replaces the file by an empty one without an ACL, and then fills that
  kWrite,   // opens with O_CREAT and O_TRUNC, and writes
  kRead,
  kDelete,
  kRename,  // replaces the target
  kLink,    // does not replace the target
  kSetAcl,  // leaves one named entry, for a user whom the value selects; none with the value 0
  kGetAcl,
  kRenameDirectory,
  kDeleteDirectory,  // with its files
  kSymlink,          // replaces "link" by one that points to `to`
};
inline constexpr std::array<std::string_view, 12> kActionNames = {"put",
                                                                  "create",
                                                                  "write",
                                                                  "read",
                                                                  "delete",
                                                                  "rename",
                                                                  "link",
                                                                  "set_acl",
                                                                  "get_acl",
                                                                  "rename_directory",
                                                                  "delete_directory",
                                                                  "symlink"};

inline constexpr std::string_view kSymlinkName = "link";
inline constexpr int kMaxValue = 255;

struct Step {
  Interface interface = Interface::kLibrary;
  Action action = Action::kRead;
  std::string path;
  std::string to = {};
  int value = 0;                     // names a content or an ACL, and is unique in the round
  uint32_t route = 0;                // selects the mount, or the first gateway
  uint32_t delay_ms = 0;             // before it begins
  uint32_t stall_ms = 0;             // in the middle of an upload
  bool large = false;                // above 1 MiB, so that a gateway streams it
  bool hides_disconnection = false;  // the connection stays open after a timeout, as behind a proxy

  bool reads() const { return action == Action::kRead || action == Action::kGetAcl; }
};

// The steps of a group run concurrently, and the groups run in order.
using StepGroup = std::vector<Step>;

// The library takes the steps that none of `interfaces` offers.
std::vector<StepGroup> PlanRound(uint64_t seed, const std::vector<Interface>& interfaces);
// Reads every file and ACL of a round through the library.
std::vector<Step> ReadBackSteps();

}  // namespace picket::sim::interfaces
