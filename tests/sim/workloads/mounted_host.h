// A mount below a model of the kernel: cached names, sizes and pages, dirty pages of mappings, and the repetition of an
// open after ESTALE. Its calls are a program's system calls. Errors of `Close` are those of close(2).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "client/core/file_system.h"
#include "client/mount/mount.h"

namespace picket::sim {

class MountedHost final : mount::KernelCache {
 public:
  struct File {
    mount::Caller caller;
    mount::NodeId node = 0;
    mount::Opened opened;
    mount::OpenFlags flags;
  };
  using LockType = mount::FileLock::Type;
  static constexpr uint64_t kPageBytes = 16 << 10;

  MountedHost(Env& env, const FileSystem& fs, mount::Options options)
      : env_(env), mount_(fs, *this, std::move(options)) {}
  mount::Mount& mount() { return mount_; }

  // Paths are relative to the mount's root. Mode 0 does not create the file.
  Task<Result<mount::NodeId>> Resolve(mount::Caller caller, std::string path, bool again = false);
  Task<Result<File>> Open(mount::Caller caller, std::string path, mount::OpenFlags flags, uint32_t mode = 0);
  Task<Result<std::string>> Read(File file, uint64_t offset, uint64_t size);
  Task<Status> Write(File file, uint64_t offset, std::string bytes);
  // Stores to a shared mapping, within one page.
  Task<Status> Store(File file, uint64_t offset, std::string bytes);
  Task<Status> Truncate(File file, uint64_t length);
  Task<Status> Fsync(File file);
  Task<Status> Lock(const File& file, LockType type, bool wait = false);
  Task<Status> Close(File file);
  // These two are for names in the root.
  Task<Status> Unlink(mount::Caller caller, std::string name);
  Task<Status> Rename(mount::Caller caller, std::string from, std::string to);

  Task<Result<std::string>> ReadFile(mount::Caller caller, std::string path);
  Task<Status> WriteFile(mount::Caller caller, std::string path, std::string bytes);
  // Takes an entry that the mount has returned.
  void Remember(mount::NodeId parent, const std::string& name, const mount::Entry& entry);

  // For how much longer the kernel would use the name without a lookup.
  Nanos TimeOf(mount::NodeId parent, const std::string& name) const;
  // Where the kernel has a directory, as getcwd(3) would give it. "?" stands for a name that it has dropped.
  std::string PathOf(mount::NodeId directory) const;

  bool prunes = true;                   // as Linux from 6.18 on
  std::set<mount::NodeId> in_use = {};  // as working directories or mount points
  bool broke_one_in_use = false;
  bool invalidations_wait = false;    // for good, as behind a change in each directory
  std::optional<Visited> visits_end;  // if set, each of them ends so, and does nothing

 private:
  static constexpr uint32_t kVisitor = 1'000'000;

  struct Page {
    std::string bytes;  // kPageBytes of them
    bool dirty = false;
  };
  struct Inode {
    uint64_t size = 0;
    Mono valid_until;
    std::map<uint64_t, Page> pages;
    mount::HandleId mapped_by = 0;
    bool write_back_failed = false;
  };
  struct Name {
    mount::NodeId node = 0;
    Mono valid_until;
    uint64_t lookups = 0;
  };

  void InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) override;
  void InvalidateEntry(mount::NodeId parent, std::string name, Fn done) override;
  bool Prune(mount::NodeId node) override;
  void Visit(std::string path, uint64_t inode, std::function<void(Visited)> done) override;
  bool IsVisitor(uint32_t pid) const override { return pid == kVisitor; }
  Task<> RunVisit(std::string path, std::function<void(Visited)> done);
  Task<> DropPages(mount::NodeId node, uint64_t begin, uint64_t end, Fn done);
  Task<> WriteBack(mount::NodeId node);
  Task<Status> Fill(File file, uint64_t first_page, uint64_t end_page);
  void Take(mount::NodeId node, const mount::Attributes& attributes);
  void Resize(Inode& inode, uint64_t size);
  Task<Result<File>> OpenOnce(mount::Caller caller, std::string path, mount::OpenFlags flags, uint32_t mode,
                              bool again);

  Env& env_;
  mount::Mount mount_;
  std::map<mount::NodeId, Inode> inodes_;
  std::map<std::pair<mount::NodeId, std::string>, Name> names_;
};

}  // namespace picket::sim
