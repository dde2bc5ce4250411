// The directories that this mount has made, for as long as nothing has changed them but its own additions. It knows all
// their names, so tar or cp -r need not ask whether the next one is free (I714). Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "client/mount/state/attachment.h"

namespace picket::mount {

class NewDirectories {
 public:
  // REQUIRES: no poll has reported `revision` yet, and a later one will.
  void Made(UserRef user, uint64_t directory, uint64_t revision);
  // This mount has added a name. It does nothing for other directories.
  void Added(uint64_t directory, const std::string& name, uint64_t revision);
  // A poll has reported `count` changes of the inode, up to that revision. 0: the master does not count them.
  void Changed(uint64_t inode, uint64_t revision, uint32_t count);
  void Clear() { directories_.clear(); }

  // As of the last poll.
  bool Lacks(const UserRef& user, uint64_t directory, const std::string& name) const;

 private:
  static constexpr size_t kMaxDirectories = 32;
  static constexpr size_t kMaxNames = 4096;  // of each

  struct Directory {
    UserRef user;
    std::set<size_t> name_hashes;
    std::set<uint64_t> unreported;  // revisions of this mount's changes
    uint64_t last_revision = 0;
  };

  std::map<uint64_t, Directory> directories_;
};

}  // namespace picket::mount
