// What a caller with a scope may do at a path: an access key that is limited to a bucket (I860), or an anonymous
// request (I862). These checks come on top of the permissions of the caller's user, and bind superusers too. A refusal
// has ErrorDetail::kOutsideScope or kNotPublic. Runs on the master's executor.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "master/metadata/namespace/namespace.h"
#include "proto/buckets.pb.h"

namespace picket {

// For a new key. kInvalidArgument.
Status CheckNewScope(const proto::AccessScope& scope);

class CallerScope {
 public:
  // REQUIRES: the caller has a scope, and outlives this.
  CallerScope(const Namespace& names, const proto::Caller& caller) : names_(names), caller_(caller) {}

  const proto::AccessScope& rights() const { return caller_.scope(); }
  bool anonymous() const { return caller_.authentication() == proto::Caller::ANONYMOUS; }
  // Refuses unless `allowed`. `what` and `path` complete "may not ...".
  Status Require(bool allowed, std::string_view what, std::string_view path = {}) const;

  bool IsBucket(std::string_view path) const { return KeyOf(path, false) == ""; }
  // The scope's own directory counts only as a directory, and the bucket never does.
  bool Contains(std::string_view path, bool is_directory = false) const;
  Result<proto::BucketSettings> Settings() const;

  Status CheckListing(std::string_view path, std::string_view prefix) const;
  // `target` is what is at the path, or null.
  Status CheckRead(std::string_view path, const Entry* target) const;
  // `replaces`: an object has that name.
  Status CheckWrite(std::string_view path, bool is_directory, bool replaces) const;
  // For a request that names a file by its inode.
  Status CheckInode(InodeId id, uint64_t as_of, bool writes) const;

 private:
  // Empty for the bucket, and nothing outside it.
  std::optional<std::string> KeyOf(std::string_view path, bool is_directory) const;
  bool Covers(std::string_view key) const;
  Status CheckRemovedFile(const Entry& file) const;

  const Namespace& names_;
  const proto::Caller& caller_;
};

}  // namespace picket
