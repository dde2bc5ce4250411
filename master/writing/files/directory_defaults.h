// What directories say for everything below them that does not say otherwise: the replication and chunk size of new
// files, how long the trash keeps what is deleted, and the erasure coding policy. Pure, but that it reads the tree.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "master/metadata/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {

inline constexpr uint64_t kDefaultCodingAfterMs = uint64_t{3600} * 1000;

struct AppliedPolicy {
  proto::CodingPolicy policy;
  InodeId directory;      // that has it; 0: none has
  bool in_trash = false;  // the entry is deleted, so the policy is not acted on

  bool exists() const { return static_cast<bool>(directory); }
  bool in_force() const { return exists() && !in_trash; }
  ErasureCode code() const { return ErasureCode::From(policy.code()); }
  // How long a file must be unmodified.
  std::chrono::nanoseconds after() const {
    return std::chrono::milliseconds(policy.has_after_ms() ? policy.after_ms() : kDefaultCodingAfterMs);
  }
  // An explicit `none`.
  bool replicates() const { return policy.code().data() == 0; }
};

struct AppliedDefault {
  std::string_view name;  // see proto::InheritedDefault
  uint64_t value = 0;
  InodeId source;       // 0: nothing sets it
  size_t distance = 0;  // of the source, in levels above the entry

  auto value_or(auto otherwise) const { return source ? static_cast<decltype(otherwise)>(value) : otherwise; }
};

struct DirectoryPolicy {
  AppliedDefault replication;
  AppliedDefault chunk_size;
  AppliedDefault trash_retention_ms;
  AppliedPolicy coding;

  auto defaults() const { return std::array{replication, chunk_size, trash_retention_ms}; }
};

// Each value from the nearest inode that has one, the entry itself included, along the entry's selected name.
Result<DirectoryPolicy> PolicyAt(const Namespace& names, Entry entry);
// A file with several names is coded as its first name says.
Result<AppliedPolicy> CodingPolicyOf(const Namespace& names, Entry entry);

// Changes the entry in memory. It leaves the replication factor of a file to the caller. kInvalidArgument.
Status ChangeDefaults(const proto::SetAttributesRequest& change, const Path& path, Entry* entry);

}  // namespace picket
