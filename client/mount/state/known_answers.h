// What the master has answered about names, attributes, listings and rights. Pure.
//
// An answer is found only for the user who got it (I482). It goes when its inode is reported as changed, so
// ChangeStream knows up to when it is true. Beyond the bound, the records that were used longest ago go too.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/mount/state/attachment.h"

namespace picket::mount {

inline constexpr uint32_t kReadRight = 4;
inline constexpr uint32_t kWriteRight = 2;
inline constexpr uint32_t kExecuteRight = 1;

class KnownAnswers {
 public:
  // Each inode and each name is one item.
  explicit KnownAnswers(uint64_t max_items) : max_items_(max_items) {}

  std::optional<proto::FileStatus> FindStatus(const UserRef& user, uint64_t inode);
  std::optional<proto::FileStatus> FindEntry(const UserRef& user, uint64_t directory, const std::string& name);
  // Unlike FindEntry, it outlasts changes of the subdirectory's own entries.
  bool HasSubdirectory(const UserRef& user, uint64_t directory, const std::string& name, uint64_t inode);
  bool IsMissing(const UserRef& user, uint64_t directory, const std::string& name);
  std::optional<proto::ListResponse> FindPage(const UserRef& user, uint64_t directory, const std::string& after,
                                              int limit);
  bool Allows(const UserRef& user, uint64_t inode, uint32_t rights);

  void KeepStatus(const UserRef& user, const proto::FileStatus& status);
  void KeepEntry(const UserRef& user, uint64_t directory, const std::string& name, const proto::FileStatus& status);
  void KeepMissing(const UserRef& user, uint64_t directory, const std::string& name);
  void KeepPage(const UserRef& user, uint64_t directory, const std::string& after, const proto::ListResponse& page);
  void KeepRights(const UserRef& user, uint64_t inode, uint32_t rights);

  void InodeChanged(uint64_t inode, bool deleted);
  // Names and attributes stay, but are found again only after the master has let the user into their directory.
  void RightsChanged() { rights_era_ = ++serial_; }
  void Clear() { cleared_at_ = ++serial_; }

 private:
  using Key = std::pair<uint64_t, const User*>;

  // An inode's row lists its names (I323), so a name holds for as long as the status that came with it.
  struct Name {
    uint64_t inode = 0;
    uint64_t status_serial = 0;
  };
  struct Directory {
    std::map<std::string, Name> names;
    std::string listed_to;  // `names` has all up to this one
    bool listed_to_end = false;
    std::set<std::string> missing;

    void ForgetListing() {
      listed_to.clear();
      listed_to_end = false;
    }
  };
  struct Record {
    UserRef user;  // keeps the address in the key from being used again
    uint64_t serial = 0;
    std::string status;          // serialized, which takes a quarter of the memory
    uint64_t status_serial = 0;  // 0: there is no status
    uint64_t mod_revision = 0;   // of the status
    uint64_t rights_era = 0;     // of `allowed` and Directory::missing
    uint32_t allowed = 0;        // bit N: the master has granted the rights N; bit 0: the user can reach the inode
    uint64_t items = 0;
    std::unique_ptr<Directory> directory;
    std::list<Key>::iterator use;
  };
  using Records = std::map<Key, Record>;

  static Key KeyOf(const UserRef& user, uint64_t inode);
  // Null if there is none.
  Record* Find(const UserRef& user, uint64_t inode);
  Record* FindAllowed(const UserRef& user, uint64_t inode, uint32_t rights);
  std::optional<proto::FileStatus> StatusOf(const UserRef& user, const std::string& name, const Name& target);
  Record& Add(const UserRef& user, uint64_t inode);
  Record& AddDirectory(const UserRef& user, uint64_t inode);
  Record& AddStatus(const UserRef& user, const proto::FileStatus& status);
  void Recount(Record& record);
  Records::iterator Erase(Records::iterator record);
  void Trim();

  const uint64_t max_items_;
  uint64_t items_ = 0;
  uint64_t serial_ = 0;
  uint64_t cleared_at_ = 0;  // older records are erased when they are met, so that no step frees them all
  uint64_t rights_era_ = 0;
  Records records_;
  std::list<Key> by_use_;  // the latest last
};

}  // namespace picket::mount
