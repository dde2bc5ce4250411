#include "client/mount/state/new_directories.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {

void NewDirectories::Made(UserRef user, uint64_t directory, uint64_t revision) {
  if (directories_.size() >= kMaxDirectories) {
    directories_.erase(
        std::ranges::min_element(directories_, {}, [](const auto& d) { return d.second.last_revision; }));
  }
  directories_[directory] = {std::move(user), {}, {revision}, revision};
}

void NewDirectories::Added(uint64_t directory, const std::string& name, uint64_t revision) {
  const auto known = directories_.find(directory);
  if (known == directories_.end()) return;
  known->second.name_hashes.insert(std::hash<std::string>()(name));
  known->second.unreported.insert(revision);
  known->second.last_revision = revision;
  if (std::max(known->second.name_hashes.size(), known->second.unreported.size()) > kMaxNames)
    directories_.erase(known);
}

void NewDirectories::Changed(uint64_t inode, uint64_t revision, uint32_t count) {
  const auto known = directories_.find(inode);
  if (known == directories_.end()) return;
  const size_t own = std::erase_if(known->second.unreported, [revision](uint64_t made) { return made <= revision; });
  if ((count == 0 || own != count) && !PICKET_MUTANT(mount_counts_revisions)) directories_.erase(known);
}

bool NewDirectories::Lacks(const UserRef& user, uint64_t directory, const std::string& name) const {
  const auto known = directories_.find(directory);
  return known != directories_.end() && known->second.user == user &&
         !known->second.name_hashes.contains(std::hash<std::string>()(name));
}

}  // namespace picket::mount
