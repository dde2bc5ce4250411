// A cache of the master's responses about names, attributes, listings and rights. Pure.
//
// A response is served only to the user who got it (I482), and only while the mount holds the promise that came with it
// (promises.h). A status is also dropped when the master reports a change of its inode. Beyond the size limit, the
// least recently used records are dropped.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/mount/state/attachment.h"
#include "client/mount/state/promises.h"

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
  // Null unless the name is known to lead to that inode.
  PromiseRef PromiseOn(const UserRef& user, uint64_t directory, const std::string& name, uint64_t inode);
  bool IsMissing(const UserRef& user, uint64_t directory, const std::string& name);
  std::optional<proto::ListResponse> FindPage(const UserRef& user, uint64_t directory, const std::string& after,
                                              int limit);
  // The name up to which the directory is known. Nothing if it is known to its end, or has over `limit` known names.
  std::optional<std::string> ListedTo(const UserRef& user, uint64_t directory, size_t limit);
  bool Allows(const UserRef& user, uint64_t inode, uint32_t rights);

  // `revision`: the response shows all changes up to this revision of the master.
  void KeepStatus(const UserRef& user, const proto::FileStatus& status, uint64_t revision, const PromiseRef& promise);
  void KeepEntry(const UserRef& user, uint64_t directory, const std::string& name, const proto::FileStatus& status,
                 uint64_t revision, const Promises::Grant& grant);
  void KeepMissing(const UserRef& user, uint64_t directory, const std::string& name, const PromiseRef& entries);
  void KeepPage(const UserRef& user, uint64_t directory, const std::string& after, const proto::ListResponse& page,
                const Promises::Grant& grant);
  void KeepRights(const UserRef& user, uint64_t inode, uint32_t rights, uint64_t revision);

  // Forgets the name, and with it the cached listings of the directory. The listing of `user` survives if it relies on
  // the promise `entries`. The caller must then call KeepEntry or KeepMissing, to make it complete again.
  void ForgetName(uint64_t directory, const std::string& name, const UserRef& user = {},
                  const PromiseRef& entries = {});
  // Takes a status from any answer.
  void Update(const proto::FileStatus& status);
  // Forgets a status from before that revision.
  void InodeChanged(uint64_t inode, uint64_t revision);
  // Forgets the status whatever its age, because the master may no longer report its changes, as after a rename.
  void ForgetStatus(uint64_t inode, uint64_t revision);
  // The master has not listed all changes up to that revision, so older responses that arrive later are not kept.
  void NoteGap(uint64_t revision) { changed_.NoteAll(revision); }
  // A user may have lost a right. Names and attributes stay cached, but a user gets them again only after a new
  // response has shown that the user may still enter their directory.
  void RightsChanged(uint64_t revision);

 private:
  using Key = std::pair<uint64_t, const User*>;

  struct Name {
    uint64_t inode = 0;
    PromiseRef promise;
  };
  struct Directory {
    std::map<std::string, Name> names;
    // The fields after `entries` are valid only while that promise is held.
    PromiseRef entries;
    std::string listed_to;  // `names` has all up to this one
    bool listed_to_end = false;
    std::set<std::string> missing;

    bool Lists(const std::string& name) const { return listed_to_end || name <= listed_to; }
    void Rely(const PromiseRef& promise);
  };
  struct Record {
    UserRef user;               // keeps the address in the key from being used again
    std::string status;         // serialized, which takes a quarter of the memory; empty: there is none
    uint64_t revision = 0;      // of the answer that had it
    uint64_t mod_revision = 0;  // of the status
    PromiseRef promise;         // while it is held, the master reports changes of the inode
    uint64_t gaps = 0;          // Promise::gaps when the status was stored
    uint64_t rights_era = 0;    // of `allowed`
    uint32_t allowed = 0;       // bit N: the master has granted the rights N; bit 0: the user can reach the inode
    uint64_t items = 0;
    std::unique_ptr<Directory> directory;
    std::list<Key>::iterator use;

    bool IsReported() const { return IsHeld(promise) && promise->gaps == gaps; }
    bool HasStatus() const { return !status.empty() && IsReported(); }
  };
  using Records = std::map<Key, Record>;

  static Key KeyOf(const UserRef& user, uint64_t inode);
  // Null if there is none.
  Record* Find(const UserRef& user, uint64_t inode);
  Record* FindAllowed(const UserRef& user, uint64_t inode, uint32_t rights);
  const Name* FindName(const UserRef& user, uint64_t directory, const std::string& name);
  std::optional<proto::FileStatus> StatusOf(const UserRef& user, uint64_t inode, const std::string& name);
  template <class Visit>
  void ForEachUser(uint64_t inode, Visit visit);
  Record& Add(const UserRef& user, uint64_t inode);
  Record& AddDirectory(const UserRef& user, uint64_t inode);
  void AddStatus(const UserRef& user, const proto::FileStatus& status, uint64_t revision, const PromiseRef& promise);
  void SetStatus(Record& record, const proto::FileStatus& status, uint64_t revision) const;
  void Allow(Record& record, uint32_t rights, uint64_t revision) const;
  void Recount(Record& record);
  void Trim();

  const uint64_t max_items_;
  uint64_t items_ = 0;
  uint64_t rights_era_ = 0;
  uint64_t rights_revision_ = 0;  // older responses do not prove that a user has a right
  LatestChanges changed_;         // revisions, by inode
  Records records_;
  std::list<Key> by_use_;  // the latest last
};

}  // namespace picket::mount
