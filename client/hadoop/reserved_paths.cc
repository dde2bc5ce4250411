#include "client/hadoop/reserved_paths.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/inode_path.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"

namespace picket::hadoop_rules {
namespace {

constexpr std::string_view kRawDirectory = "/.reserved/raw";
constexpr std::string_view kInodesPrefix = "/.reserved/.inodes/";
constexpr std::string_view kHomesPrefix = "/user/";
constexpr uint64_t kRootId = 1;

std::string OrRoot(std::string_view path) { return std::string(path.empty() ? "/" : path); }

// Hadoop derives the home directory from the user's name, and a stored name must not show a sequencer.
std::string WithPlainHome(std::string_view path) {
  std::string home(path.substr(0, path.find('/', kHomesPrefix.size())));
  const std::string_view below = path.substr(home.size());
  const auto is_sequencer = [](const std::string& text) { return ParseSequencer(text).has_value(); };
  return std::ranges::all_of(TakeSequencers(&home), is_sequencer) ? home.append(below) : std::string(path);
}

}  // namespace

bool IsBelow(std::string_view path, std::string_view ancestor) {
  while (ancestor.ends_with('/')) ancestor.remove_suffix(1);
  return path.starts_with(ancestor) && (path.size() == ancestor.size() || path[ancestor.size()] == '/');
}

bool IsRawPath(std::string_view path) { return IsBelow(path, kRawDirectory); }

std::string MasterPath(std::string_view path) {
  if (path.starts_with(kHomesPrefix) && path.contains('+')) return WithPlainHome(path);
  if (IsRawPath(path)) {
    const std::string_view below = path.substr(kRawDirectory.size());
    if (!IsBelow(below, kReservedDirectory)) return OrRoot(below);
  } else if (path.starts_with(kInodesPrefix)) {
    const std::string by_inode = fmt::format("{}{}", kInodePathPrefix, path.substr(kInodesPrefix.size()));
    // The root has rules of its own, which know it by its path.
    if (const auto parsed = ParseInodePath(by_inode))
      return parsed->inode == kRootId ? OrRoot(parsed->below) : by_inode;
  }
  return std::string(path);
}

Status CheckNotReserved(std::string_view master_path) {
  if (!IsBelow(master_path, kReservedDirectory)) return {};
  return Fail(Error(Code::kInvalidArgument, R"(the name ".reserved" is reserved in the root directory)")
                  .WithDetail(ErrorDetail::kInvalidPath)
                  .WithNextStep("choose another path"));
}

// As HDFS shows it by default. No permission depends on these values.
proto::FileStatus ReservedStatus() {
  proto::FileStatus status;
  status.set_type(proto::DIRECTORY);
  status.set_mode(0770);
  status.set_group("supergroup");
  return status;
}

proto::ListResponse ReservedListing(std::string_view start_after) {
  proto::ListResponse page;
  for (const char* const name : {".inodes", "raw"}) {
    if (name <= start_after) continue;
    proto::FileStatus* entry = page.add_entries();
    *entry = ReservedStatus();
    entry->set_name(name);
  }
  return page;
}

}  // namespace picket::hadoop_rules
