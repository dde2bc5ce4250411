// The mount of a volume below a kernel that caches nothing, so that every answer comes from the mount. The kernel only
// counts its references to nodes, and records what it is told to drop.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "client/core/file_system.h"
#include "client/mount/mount.h"

namespace picket::sim {

class VolumeHost final : mount::KernelCache {
 public:
  using Listing = std::map<std::string, mount::Entry>;  // without "." and ".."

  // `options.volume` must be set. The mount is a client of its own.
  VolumeHost(Env& env, FileSystemOptions client, mount::Options options);
  mount::Mount& mount() { return mount_; }

  // Paths are relative to the volume, whose own is "".
  Task<Result<mount::Entry>> Lookup(std::string path);
  // The directory of the path, and the last name.
  Task<Result<std::pair<mount::NodeId, std::string>>> Locate(std::string path);
  // Takes `per_call` entries at a time.
  Task<Result<Listing>> List(std::string path, bool plus, size_t per_call);
  // Opens the file for reading and writing. Mode 0 does not create it.
  Task<Result<mount::Created>> Open(std::string path, uint32_t mode = 0, bool truncate = false);
  Task<Result<std::string>> Read(mount::HandleId handle, uint64_t offset, size_t size);
  Task<Result<std::string>> ReadFile(std::string path);
  Task<Status> Close(mount::HandleId handle);

  // Takes an entry that the mount has returned.
  void Remember(const mount::Entry& entry);
  // Gives back all references to the files that are not open. With `directories`, and if none is open, to those too.
  void Forget(bool directories);

  std::set<mount::NodeId> dropped_nodes;
  std::set<std::pair<mount::NodeId, std::string>> dropped_names;

 private:
  struct References {
    uint64_t count = 0;
    bool directory = false;
  };

  void InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) override;
  void InvalidateEntry(mount::NodeId parent, std::string name, Fn done) override;
  bool Prune(mount::NodeId /*node*/) override { return true; }
  Task<Result<mount::Entry>> LookupIn(mount::NodeId parent, std::string name);

  Env& env_;
  mount::Mount mount_;
  std::map<mount::NodeId, References> references_;
  std::map<mount::HandleId, mount::NodeId> open_;
};

}  // namespace picket::sim
