// The steps of the workload `interfaces` as system calls on a mount of "/". Like the kernel, it caches names for as
// long as the mount allows, follows symbolic links, and repeats a call once after ESTALE. It caches no pages.
#pragma once

#include <map>
#include <string>

#include "client/mount/mount.h"
#include "tests/sim/workloads/interface_calls.h"

namespace picket::sim::interfaces {

class MountCalls final : mount::KernelCache {
 public:
  MountCalls(Env& env, const FileSystemOptions& options);
  mount::Mount& mount() { return mount_; }
  Task<Result<int>> Call(StepCall call);

 private:
  struct Walk {
    mount::Caller caller;
    bool revalidates = false;
    bool opened = false;
  };
  struct CachedName {
    mount::NodeId node = 0;
    bool is_symlink = false;
    Mono valid_until;
  };
  struct Place {
    mount::NodeId parent = 0;
    std::string name;
    auto operator<=>(const Place&) const = default;
  };

  void InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) override;
  void InvalidateEntry(mount::NodeId parent, std::string name, Fn done) override;
  bool Prune(mount::NodeId /*node*/) override { return false; }  // it forgets no node

  void Remember(const Place& place, mount::Entry entry);
  Task<Result<mount::NodeId>> Find(Walk* walk, Place place);
  Task<Result<Place>> PlaceOf(Walk* walk, std::string path);
  Task<Result<int>> CallOnce(Walk* walk, StepCall call);
  Task<Result<int>> Read(Walk* walk, mount::NodeId node);
  Task<Result<mount::Opened>> OpenForWriting(Walk* walk, std::string path);
  Task<Result<int>> Write(Walk* walk, StepCall call);

  FileSystem fs_;
  std::map<Place, CachedName> names_;
  uint32_t last_pid_ = 0;
  mount::Mount mount_;
};

}  // namespace picket::sim::interfaces
