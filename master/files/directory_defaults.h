// What directories say for everything below them that does not say otherwise: the replication and chunk size of new
// files, how long the trash keeps what is deleted, and the erasure coding policy. Pure, but that it reads the tree.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "master/namespace/namespace.h"
#include "proto/common.pb.h"

namespace picket {

inline constexpr uint64_t kDefaultCodingAfterMs = uint64_t{3600} * 1000;

struct AppliedPolicy {
  proto::CodingPolicy policy;
  InodeId directory;      // that has it
  bool in_trash = false;  // the entry is deleted, so the policy is not acted on

  ErasureCode code() const { return ErasureCode::From(policy.code()); }
  // How long a file must be unmodified.
  std::chrono::nanoseconds after() const {
    return std::chrono::milliseconds(policy.has_after_ms() ? policy.after_ms() : kDefaultCodingAfterMs);
  }
  // An explicit `none`.
  bool replicates() const { return policy.code().data() == 0; }
};

template <class T>
struct AppliedDefault {
  T value = 0;
  InodeId source;       // 0: nothing sets it
  size_t distance = 0;  // of the source, in levels above the entry

  T value_or(T otherwise) const { return source ? value : otherwise; }
};

struct DirectoryPolicy {
  AppliedDefault<uint32_t> replication;
  AppliedDefault<uint64_t> chunk_size;
  AppliedDefault<uint64_t> trash_retention_ms;
  std::optional<AppliedPolicy> coding;
};

// Each value from the nearest inode that has one, the entry itself included. For a file with several names, the first
// name decides the coding policy, and the selected one the rest.
Result<DirectoryPolicy> PolicyAt(const Namespace& names, Entry entry);

// Applies a proto::DefaultsChange, or those fields of a proto::SetAttributesRequest, to the entry in memory.
// It leaves the replication factor of a file to the caller. kInvalidArgument.
template <class Change>
Status ChangeDefaults(const Change& change, const Path& path, Entry* entry);

}  // namespace picket
