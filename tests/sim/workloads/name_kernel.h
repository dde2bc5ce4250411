// A mount below a model of how Linux handles names (fs/namei.c, fs/dcache.c, fs/fuse/dir.c). It caches no content.
//
// * An entry is used without a request until its time is over. A LOOKUP then revalidates it. Any failure of that drops
//   the entry, and another LOOKUP follows.
// * Changes hold their directories' locks, and lookups of unknown names share them. An invalidation waits for the lock,
//   and the old name works meanwhile. Invalidations are made one at a time, in order.
// * A rename carries the entry's time to the new name, and a directory that is found elsewhere is moved there.
// * A working directory or an O_PATH descriptor costs no request, and the targets of symbolic links are cached.
// * An inode that a lookup finds with another type is bad: no walk passes it.
// * A call is repeated once after ESTALE, with every name revalidated.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/core/file_system.h"
#include "client/mount/mount.h"
#include "common/base/rng.h"
#include "tests/sim/checkers/entry_history.h"
#include "tests/sim/world/node.h"

namespace picket::sim {

// Whether a program gets ESTALE for it.
bool IsStaleHandle(const Error& error);

class NameKernel final : mount::KernelCache {
  struct Dentry;
  using DentryRef = std::shared_ptr<Dentry>;

 public:
  static constexpr Nanos kLateThread = 15ms;  // from a reply until the caller's thread runs, at most

  // What a call has taken a name for.
  struct Step {
    EntryHistory::Key key;
    uint64_t inode = 0;   // 0: missing
    Nanos begun{};        // of the call, in the world's time
    bool directs = true;  // false: the master resolves this name itself
  };
  // A working directory or a descriptor.
  struct Place {
    DentryRef dentry;
    std::vector<Step> trail = {};  // that has led to it
  };
  enum class Verb : uint8_t {
    kReach,  // chdir(2), or open(2) with O_PATH
    kStat,
    kList,
    kRead,
    kOverwrite,  // with O_CREAT and O_TRUNC
    kCreate,     // with O_EXCL
    kChmod,
    kMkdir,
    kSymlink,
    kLink,
    kUnlink,
    kRmdir,
    kRename,
  };
  struct SystemCall {
    struct Listed {
      std::string name;
      mount::Kind kind = mount::Kind::kFile;
    };
    Verb verb = Verb::kStat;
    mount::Caller caller = {};
    Place from = {};
    std::string path = {};   // it may begin with the mount's root, "/"
    std::string other = {};  // the new name, or a link's target
    uint32_t mode = 0;
    bool writes = false;  // to the file that it has opened

    // The outcome of its last attempt.
    Nanos begun{};
    std::vector<Step> steps = {};
    std::vector<std::pair<EntryHistory::Key, uint64_t>> changes = {};
    Place reached = {};
    mount::Attributes attributes = {};
    bool late_attributes = false;  // a late reply may have brought them
    std::vector<Listed> listed = {};
    Nanos change_begun{};  // when the mount was asked to change a name
    Nanos change_took{};
    bool alias_busy = false;  // ESTALE is the kernel's own: it could not move a directory that it has found elsewhere
    bool again = false;
  };
  struct Traits {
    bool prunes = true;               // as from Linux 6.18 on
    bool checks_permissions = false;  // default_permissions
    double late_replies = 0;          // the chance that the mount waits before it delivers an entry
    double stalls = 0;                // the chance that the machine stands still just before the mount writes one
    bool detached = false;            // the mount cannot reach its own files
  };

  NameKernel(Node& node, size_t machine, const FileSystem& fs, mount::Options options, Traits traits, Rng rng,
             EntryHistory* history);
  mount::Mount& mount() { return mount_; }
  // REQUIRES: the mount has started.
  Place Root(uint64_t inode);
  static uint64_t InodeOf(const Place& place);
  // fchdir(2), which checks the right to search.
  Task<Status> Enter(mount::Caller caller, Place place);
  Task<Status> Run(SystemCall* call);
  // The names in the result of getcwd(3). None if it fails.
  static std::vector<Step> PathOf(const Place& place);
  // The names by which ".." leads upwards, until it fails.
  static std::vector<Step> ParentsOf(const Place& place);
  // As under memory pressure.
  void Shrink();

 private:
  // Readers and writers are served in order.
  class Lock {
   public:
    class Held {
     public:
      Held() = default;
      Held(const Held&) = delete;
      ~Held();
      Task<> Take(std::shared_ptr<Lock> lock, bool exclusive);

     private:
      friend class Lock;
      std::shared_ptr<Lock> lock_;
      bool exclusive_ = false;
    };
    explicit Lock(Env& env) : released_(env) {}
    bool HasWriter() const;

   private:
    bool Admits(const Held* held) const;
    std::vector<const Held*> queue_;
    Signal released_;
  };
  struct Inode {
    mount::NodeId node = 0;
    std::shared_ptr<Lock> lock;
    uint64_t lookups = 0;
    mount::Attributes attributes = {};
    Mono valid_until = {};
    uint64_t version = 0;  // attributes from a request that began at an earlier one are ignored
    std::string target = {};
    std::weak_ptr<Dentry> alias = {};  // of a directory
    bool dead = false;                 // a directory that this kernel has removed
    bool bad = false;
  };
  using InodeRef = std::shared_ptr<Inode>;
  struct Dentry {
    DentryRef parent;
    std::string name;
    InodeRef inode;
    Mono valid_until = {};
    bool hashed = false;
  };
  // The last name of a path, and its directory.
  struct Last {
    DentryRef directory;
    std::string name;
    EntryHistory::Key key() const { return {directory->inode->attributes.inode, name}; }
  };
  struct Invalidation {
    mount::NodeId parent = 0;
    std::string name;  // empty: `parent` is to be pruned
    Fn done;
  };
  class Change;
  static constexpr uint32_t kVisitor = 1'000'000;

  // ---- the caches (name_kernel.cc)
  void InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) override;
  void InvalidateEntry(mount::NodeId parent, std::string name, Fn done) override;
  bool Prune(mount::NodeId node) override;
  void Visit(std::string path, uint64_t inode, std::function<void(Visited)> done) override;
  bool IsVisitor(uint32_t pid) const override { return pid == kVisitor; }
  Task<> RunVisit(std::string path, uint64_t inode, std::function<void(Visited)> done);
  Task<> RunInvalidations();
  DentryRef Cached(const Last& last) const;
  void Unhash(Dentry& dentry);
  void Move(const DentryRef& dentry, const Last& to);
  void Drop(DentryRef dentry);
  void DropUnused(const std::function<bool(const Dentry&)>& chosen);
  void SendForgets();
  static bool IsAtOrBelow(const Dentry* dentry, const Dentry* top);
  // Returns when the times of the entries begin.
  Task<> Deliver(std::vector<mount::Entry*> entries);
  InodeRef Take(const mount::Entry& entry, uint64_t version);
  void TakeAttributes(Inode& inode, const mount::Attributes& attributes, uint64_t version);
  void ExpireAttributes(Inode& inode);
  Result<DentryRef> Splice(SystemCall* call, const Last& last, const mount::Entry& entry, uint64_t version);
  Task<Result<DentryRef>> Instantiate(SystemCall* call, Last last, Result<mount::Entry> entry, uint64_t version);
  Task<Status> Refresh(SystemCall* call, InodeRef inode);
  // Null unless the name is cached and valid.
  Task<DentryRef> Revalidate(SystemCall* call, Last last, bool forced);
  // Null: it is missing. `locked`: the caller holds the directory's lock.
  Task<Result<DentryRef>> Find(SystemCall* call, Last last, bool locked, bool forced = false);

  // ---- the calls (name_kernel_calls.cc)
  Task<Result<Last>> WalkToLast(SystemCall* call, DentryRef from, std::string path, int depth);
  Task<Result<DentryRef>> Walk(SystemCall* call, DentryRef from, std::string path, bool follow, int depth);
  Task<Result<std::string>> TargetOf(SystemCall* call, InodeRef link, int depth);
  Task<Status> Attempt(SystemCall* call);
  Task<Status> UseNode(SystemCall* call);
  Task<Status> List(SystemCall* call, DentryRef directory);
  void TakeListed(SystemCall* call, const Last& last, const mount::Entry& entry, uint64_t version);
  Task<Status> Open(SystemCall* call, DentryRef file, mount::OpenFlags flags);
  Task<> Close(SystemCall* call, mount::HandleId handle);
  Task<Status> OpenOrCreate(SystemCall* call, DentryRef from, std::string path, int depth);
  Task<Result<DentryRef>> FindOrCreate(SystemCall* call, Last last, mount::OpenFlags flags, mount::HandleId* handle);
  Task<Status> Add(SystemCall* call);
  Task<Status> Remove(SystemCall* call);
  Task<Status> Rename(SystemCall* call);
  Task<Status> RenameLocked(SystemCall* call, Last from, Last to);

  Node& node_;
  const size_t machine_;
  const Traits traits_;
  Rng rng_;
  EntryHistory* history_;
  mount::Mount mount_;
  std::map<mount::NodeId, InodeRef> inodes_;
  std::map<std::pair<mount::NodeId, std::string>, DentryRef> hashed_;
  DentryRef root_;
  uint64_t version_ = 0;
  Mono late_until_;  // attributes from a late reply may be cached
  const std::shared_ptr<Lock> rename_lock_ = std::make_shared<Lock>(node_);
  std::deque<Invalidation> invalidations_;
};

}  // namespace picket::sim
