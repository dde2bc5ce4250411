// A POSIX file system on a Picket cluster: the logic of a mount (docs/protocol/mount.md, I350 to I359).
//
// The operations mirror FUSE's low-level interface. Any number may be in flight, all on the executor of the
// FileSystem's Env. They have no deadline: while the cluster does not answer they wait, until the caller's Interrupt is
// raised. An error is either the mount's own (RefusalOf) or the cluster's. The Mount must outlive the Env's teardown.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/mount/options.h"
#include "client/mount/types.h"
#include "common/env/buffer.h"

namespace picket {
class FileSystem;
namespace proto {
class Acl;
}
}  // namespace picket

namespace picket::mount {

class Mount {
 public:
  // Copies `fs`. `kernel` must outlive the Mount.
  Mount(const FileSystem& fs, KernelCache& kernel, Options options);
  ~Mount();
  Mount(const Mount&) = delete;

  // Checks the root directory, and attaches unless the mount is read-only. Unlike the other calls, it fails when no
  // master answers.
  Task<Status> Start();
  // Commits all that was written, and detaches. Returns one line for each file whose writes were lost without any call
  // having reported it. It gives up when no data has moved for `timeout`.
  Task<std::vector<std::string>> Stop(Nanos timeout);
  Counters counters() const;
  // Whether this mount holds a volume that is not shared. The kernel may then cache listings, open directories without
  // OpenDirectory, and handle file locks itself. REQUIRES: Start has succeeded.
  bool sole_writer() const;
  // Why it has lost its volume, if it has.
  const std::optional<Error>& volume_lost() const;

  // ---- names and attributes
  Task<Result<Entry>> Lookup(const Caller& caller, NodeId parent, std::string name);
  // The same for a recently seen name. Nothing: call Lookup.
  std::optional<Entry> LookupAtOnce(uint32_t pid, NodeId parent, const std::string& name);
  // Sets how long the kernel may cache the names of these entries, and calls `reply`, which must pass them to the
  // kernel before it returns.
  void Deliver(std::span<Entry* const> entries, const std::function<void()>& reply);
  // For how long the kernel may cache that the name is missing, after a lookup has said so.
  Nanos MissingFor(NodeId parent, const std::string& name) const;
  void Forget(NodeId node, uint64_t lookups);
  Task<Result<Attributes>> GetAttributes(const Caller& caller, NodeId node);
  Task<Result<Attributes>> SetAttributes(const Caller& caller, NodeId node, AttributeChange change);
  // `rights`: 4 read, 2 write, 1 execute.
  Task<Status> Access(const Caller& caller, NodeId node, uint32_t rights);
  Task<Result<std::string>> ReadLink(const Caller& caller, NodeId node);
  Task<Result<Entry>> Mknod(const Caller& caller, NodeId parent, std::string name, NewNode made);
  Task<Result<Entry>> Mkdir(const Caller& caller, NodeId parent, std::string name, NewNode made);
  Task<Result<Entry>> Symlink(const Caller& caller, NodeId parent, std::string name, std::string target);
  Task<Result<Entry>> Link(const Caller& caller, NodeId node, NodeId parent, std::string name);
  Task<Status> Unlink(const Caller& caller, NodeId parent, std::string name);
  Task<Status> Rmdir(const Caller& caller, NodeId parent, std::string name);
  Task<Status> Rename(const Caller& caller, NodeId parent, std::string name, NodeId new_parent, std::string new_name,
                      bool no_replace);
  Task<Result<Space>> StatFileSystem(const Caller& caller);

  // ---- files
  Task<Result<Created>> Create(const Caller& caller, NodeId parent, std::string name, NewNode made, OpenFlags flags);
  // ESTALE asks the kernel to look the name up again, which it does once.
  Task<Result<Opened>> Open(const Caller& caller, NodeId node, OpenFlags flags);
  // The bytes in pieces, for writev. They are fewer than `size` only at the end of the file.
  Task<Result<std::vector<Buffer>>> Read(Caller caller, HandleId handle, uint64_t offset, size_t size);
  // Writes all of `bytes`, and appends in the order of the calls.
  // The mount keeps the buffer, so nobody may change it afterwards. It copies small ones.
  Task<Status> Write(Caller caller, HandleId id, uint64_t offset, Buffer bytes, WriteFlags flags);
  // Whether a write through a descriptor with O_APPEND is a true append, which goes to the end of the file whatever its
  // offset. It is not if the kernel cannot take that offset for the file's size, as with RWF_NOAPPEND.
  bool MayAppendAt(HandleId handle, uint64_t offset) const;
  // Makes the file at least `offset + length` bytes long. It reserves space only in a volume.
  Task<Status> Allocate(Caller caller, HandleId handle, uint64_t offset, uint64_t length);
  // Makes the range read as zeros, and keeps the file's length. It becomes durable as a write does.
  Task<Status> PunchHole(Caller caller, HandleId handle, uint64_t offset, uint64_t length);
  // close(2): commits the file, and releases the POSIX locks of `lock_owner`.
  Task<Status> Flush(const Caller& caller, HandleId handle, uint64_t lock_owner);
  // With `data_only`, as for fdatasync(2), it does not wait for the modification time to be stored.
  Task<Status> Fsync(const Caller& caller, HandleId handle, bool data_only = false);
  // syncfs(2): Fsync of every file that has a name.
  Task<Status> SyncAll(const Caller& caller);
  // Ends the handle and the locks that are left on it, including that of flock(2).
  Task<> Release(HandleId handle);

  // ---- directories. Their changes are durable when they return, so fsync has nothing to do.
  Task<Result<HandleId>> OpenDirectory(const Caller& caller, NodeId node);
  // Entries from `offset` on, which is 0 or an earlier `next_offset`. None: the end. `fits` is called with the name of
  // each entry in turn, and the first false ends the list before that entry.
  Task<Result<std::vector<DirectoryEntry>>> ReadDirectory(const Caller& caller, HandleId handle, uint64_t offset,
                                                          bool plus, std::function<bool(const std::string& name)> fits);
  // The same without a handle, for the sole writer.
  Task<Result<std::vector<DirectoryEntry>>> ReadSharedDirectory(const Caller& caller, NodeId node, uint64_t offset,
                                                                bool plus,
                                                                std::function<bool(const std::string& name)> fits);
  void ReleaseDirectory(HandleId handle);

  // ---- extended attributes. A missing one is kNotFound with ErrorDetail::kNoXattr.
  Task<Result<std::string>> GetXattr(const Caller& caller, NodeId node, std::string name);
  Task<Result<std::vector<std::string>>> ListXattrs(const Caller& caller, NodeId node);
  Task<Status> SetXattr(const Caller& caller, NodeId node, std::string name, std::string value, XattrMode mode);
  Task<Status> RemoveXattr(const Caller& caller, NodeId node, std::string name);
  // The entries as the master's ACL call gives them. None, without a call, if the node has no extended ACL.
  Task<Result<proto::Acl>> GetAcl(const Caller& caller, NodeId node);
  // True if GetAcl would return no entries.
  bool LacksAcl(NodeId node) const;
  // Replaces the access ACL or the default ACL. No entries remove it.
  Task<Status> SetAcl(const Caller& caller, NodeId node, bool defaults, const proto::Acl& entries);

  // ---- locks. Without `wait` a conflict is EAGAIN.
  // The lock that conflicts with `lock`, or one of type kUnlock.
  Task<Result<FileLock>> GetLock(const Caller& caller, HandleId handle, FileLock lock);
  Task<Status> SetLock(Caller caller, HandleId handle, FileLock lock, bool wait);
  Task<Status> Flock(Caller caller, HandleId handle, FileLock lock, bool wait);  // the range is ignored

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace picket::mount
