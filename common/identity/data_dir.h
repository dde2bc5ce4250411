// A server's directory and whose it is: the file picket.toml in it, written once by `init`, and a lock.
//
// A server starts only on a directory that init made. An empty one is taken for an unmounted disk, a
// foreign one for a mistake, one of a newer format for a downgrade: each is refused with what to do.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

// What this release writes; docs/upgrading.md says what each number added.
inline constexpr uint32_t kMasterFormat = 9;
inline constexpr uint32_t kChunkserverFormat = 8;
constexpr uint32_t DataDirFormat(std::string_view role) {
  return role == "master" ? kMasterFormat : kChunkserverFormat;
}

inline constexpr char kIdentityFile[] = "picket.toml";

struct DirIdentity {
  uint32_t format = 0;
  std::string role;     // "master", "chunkserver"
  std::string cluster;  // 16 hex digits
  ServerId server;      // 0 for a master
  int64_t created_ns = 0;
};

// Makes `dir` (its parent must exist) and writes its identity, durable on return. kAlreadyExists for a
// directory that has an identity, kNotEmpty for one that holds anything else (other than lost+found).
// `files` (name → content, such as a copy of the cluster secret) are written before the identity, so
// that an interrupted init leaves no directory that looks whole; and `fill`, which may put more there, before them.
// An interrupted init can be repeated. Its `files` are then replaced, and those of `filled` (the names of the files and
// flat directories that `fill` makes) are removed or emptied first. kConflict while another process is filling `dir`.
Task<Status> InitDataDir(Env* env, std::string dir, std::string role, std::string cluster, ServerId server,
                         std::map<std::string, std::string> files = {}, std::function<Task<Status>()> fill = {},
                         std::vector<std::string> filled = {});

// An opened directory: locked as long as this lives.
class DataDir {
 public:
  // kUnavailable: locked by another process. kNotFound: no such directory, an empty one, or an interrupted init.
  // kInvalidArgument: foreign, or another role's. kUnsupported: a newer format. kIoError: unreadable.
  // One of an older format has the present one from now on.
  static Task<Result<DataDir>> Open(Env* env, std::string dir, std::string role);
  // Open in two steps, for a start that may yet be refused. Inspect changes nothing: it takes the lock only if the
  // lock's file exists. Claim creates that file, or fails with kConflict if another process has, and raises the format.
  static Task<Result<DataDir>> Inspect(Env* env, std::string dir, std::string role);
  static Task<Status> Claim(Env* env, DataDir* dir);

  const std::string& path() const { return path_; }
  const DirIdentity& identity() const { return identity_; }
  std::string Path(std::string_view name) const { return path_ + "/" + std::string(name); }

 private:
  DataDir(std::string path, DirIdentity identity, std::unique_ptr<FileLock> lock)
      : path_(std::move(path)), identity_(std::move(identity)), lock_(std::move(lock)) {}
  std::string path_;
  DirIdentity identity_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace picket
