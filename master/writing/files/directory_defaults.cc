#include "master/writing/files/directory_defaults.h"

#include <fmt/format.h>

#include <bit>

#include <utility>

#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

// Takes from `entry` what no nearer one has set.
void InheritFrom(const Entry& entry, size_t distance, DirectoryPolicy* policy) {
  const record::Inode& inode = entry.inode;
  const auto take = [&](std::string_view name, bool is_set, uint64_t value, AppliedDefault* applied) {
    if (is_set && !applied->source) *applied = {name, value, entry.id, distance};
  };
  take("replication", inode.replication() != 0, inode.replication(), &policy->replication);
  take("chunk_size", inode.chunk_size() != 0, inode.chunk_size(), &policy->chunk_size);
  take("trash_retention_ms", inode.has_trash_retention_ms(), inode.trash_retention_ms(), &policy->trash_retention_ms);
  if (inode.has_coding() && !policy->coding.exists()) policy->coding = {inode.coding(), entry.id};
}

}  // namespace

Result<DirectoryPolicy> PolicyAt(const Namespace& names, Entry entry) {
  DirectoryPolicy policy;
  bool trashed = false;
  for (size_t distance = 0;; ++distance) {
    InheritFrom(entry, distance, &policy);
    if (!Namespace::IsLinked(entry.inode)) break;
    // In a snapshot, the directories above the top may seem to contain each other.
    if (entry.as_of != kNow && distance == 2 * kMaxPathDepth) break;
    trashed = trashed || Namespace::IsLinkedAs(entry.inode, kRootInode, kTrashName);
    auto above = names.ParentOf(entry);
    if (!above && above.error().code != Code::kNotFound) return Fail(above.error());
    if (!above) break;
    entry = std::move(*above);
  }
  policy.coding.in_trash = trashed || entry.id != kRootInode;
  return policy;
}

Result<AppliedPolicy> CodingPolicyOf(const Namespace& names, Entry entry) {
  if (entry.name_index != 0) Namespace::SelectName(&entry, 0);
  auto policy = PolicyAt(names, std::move(entry));
  if (!policy) return Fail(policy.error());
  return std::move(policy->coding);
}

Status ChangeDefaults(const proto::SetAttributesRequest& change, const Path& path, Entry* entry) {
  record::Inode& inode = entry->inode;
  const bool retention = change.has_trash_retention_ms() || change.inherit_trash_retention();
  if (entry->is_file()) {
    if (!change.has_chunk_size() && !retention) return {};
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} is a file: chunk size and trash retention are set of "
                                                          "directories, for what is made in them or deleted from them",
                                                          path.Quoted()))
                    .WithNextStep("set them of its directory; a file keeps the chunk size it was made with"));
  }
  PICKET_TRY(CheckWishes(change.replication(), change.chunk_size()));
  if (std::popcount(change.chunk_size()) > 1) {
    return Fail(Code::kInvalidArgument, fmt::format("the default chunk size {} is not a power of two", change.chunk_size()));
  }
  if (change.trash_retention_ms() > kMaxTrashRetentionMs) {
    return Fail(Code::kInvalidArgument, fmt::format("the trash keeps files for at most {} days",
                                                    kMaxTrashRetentionMs / (24h / 1ms)));
  }
  if (change.has_replication()) inode.set_replication(change.replication());
  if (change.has_chunk_size()) inode.set_chunk_size(change.chunk_size());
  if (retention) inode.clear_trash_retention_ms();
  if (change.has_trash_retention_ms()) inode.set_trash_retention_ms(change.trash_retention_ms());
  return {};
}

}  // namespace picket
