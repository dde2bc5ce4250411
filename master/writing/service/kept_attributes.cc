#include "master/writing/service/kept_attributes.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/publication.h"
#include "master/writing/service/object_attributes.h"

namespace picket {
namespace {

constexpr uint32_t kSetIdBits = kSetUserId | kSetGroupId;

proto::KeepRule KeepRuleOf(const proto::CreateRequest& request) {
  if (!request.overwrite()) return proto::KEEP_NOTHING;
  if (request.keep() != proto::KEEP_NOTHING || !request.keep_attributes()) return request.keep();
  // An S3 client states no mode, and the gateway's default must not narrow the file's mode or ACL mask.
  return RulesOfRequest(request).keeps_mode ? proto::KEEP_ALL : proto::KEEP_WITHIN_MODE;
}

// The file that passes something on under this rule, or null.
const Entry* Predecessor(proto::KeepRule rule, const Resolved& at) {
  const Entry* const old = at.target_or_null();
  if (rule == proto::KEEP_NOTHING || old == nullptr || !old->is_file() || old->inode.has_special()) return nullptr;
  const bool is_public = (old->inode.mode() & 0044) == 0044 && old->inode.acl().entries().empty();
  return rule == proto::KEEP_IF_PRIVATE && is_public ? nullptr : old;
}

// The bits for the group and for others that would give somebody a new right under another group, or without the ACL.
uint32_t BitsBoundToGroup(const record::Inode& file) {
  const uint32_t common = file.acl().entries().empty() ? file.mode() & (file.mode() >> 3) & 7 : 0;
  return 0077 & ~(common << 3 | common);
}

// The result has a kept_acl exactly if the owner, group and extended attributes are kept.
Namespace::Ownership OwnershipAfter(const record::Inode& old, proto::KeepRule rule, const Namespace::Ownership& asked,
                                    bool privileged) {
  uint32_t wanted = rule == proto::KEEP_WITHIN_MODE ? asked.mode : old.mode() & ~kSetIdBits;
  if (rule == proto::KEEP_RESTRICTIONS) {
    wanted = asked.mode & (old.mode() | 0700);
    if ((wanted & BitsBoundToGroup(old)) == 0) return {asked.owner, asked.group, wanted, 0, asked.may_inherit_group};
    // The writer does not become the owner, so those who may still read keep their right to write.
    wanted |= (wanted & 0044) >> 1;
  }
  // As write(2) does, a change by another user clears the set-ID bits.
  const uint32_t allowed = PICKET_MUTANT(overwrite_mode_limit) ? 07777 : old.mode() & (privileged ? 07777 : 01777);
  return {.owner = old.owner(), .group = old.group(), .mode = wanted & allowed, .kept_acl = old.acl()};
}

// Clients often copy the mode and the replication factor from a STAT. Such a copy must not undo a later change.
void RefreshRepeatedValues(const record::Inode::Publication& noted, const Entry* old, proto::CreateRequest* request) {
  if (old == nullptr) return request->set_mode(noted.mode() & ~noted.borrowed_bits());
  const bool same = old->id.value == noted.first_target();
  if (same && noted.repeats_mode()) request->set_mode(noted.mode() | (old->inode.mode() & ~kSetIdBits));
  if (noted.repeats_replication()) {
    request->set_replication(std::max(old->inode.replication(), same ? 0 : noted.replication()));
  }
}

}  // namespace

Status KeptAttributeRules::Plan(const proto::CreateRequest& request, const Resolved& at,
                                OpenFiles::CreateSpec* spec) const {
  proto::KeepRule rule = KeepRuleOf(request);
  Result<record::Xattrs> xattrs;
  const RequestRules rules = RulesOfRequest(request);
  if (const Entry* const old = Predecessor(rule, at)) {
    const proto::Caller& caller = request.caller();
    const bool privileged = caller.user() == old->inode.owner() || IsSuperuser(names_.superusers(), caller);
    // No mode can stand in for an ACL. But an S3 client that asks for a private object wants none.
    const bool has_acl = !old->inode.acl().entries().empty();
    if (rule == proto::KEEP_RESTRICTIONS && has_acl && !rules.may_drop_acl) rule = proto::KEEP_ALL;
    spec->as = OwnershipAfter(old->inode, rule, spec->as, privileged);
    if (spec->as.kept_acl && !MaySetGroupId(names_, caller, spec->as.group)) spec->as.mode &= ~kSetGroupId;
    spec->as.closed_to_others = old->inode.closed_to_others();
    if (spec->replication == 0 && !PICKET_MUTANT(overwrite_replication)) spec->replication = old->inode.replication();
    if (spec->as.kept_acl) xattrs = XattrsOf(store_, *old);
  }
  if (!xattrs) return Fail(xattrs.error());
  if (rules.in_bucket && !IsInUpload(request.path())) {
    PICKET_TRY(NoteBucketOwner(names_, rules.bucket_depth, at, &spec->as));
    // A private object stays private, also when it is overwritten without a canned ACL.
    spec->as.shares_file = rules.acl == proto::CANNED_NONE ? !spec->as.kept_acl : rules.acl != proto::CANNED_PRIVATE;
  }
  if (xattrs->xattrs().empty() && request.object_attributes().empty()) return {};
  PICKET_ASSIGN(merged, WithObjectAttributes(std::move(*xattrs), request.object_attributes(), at.path));
  spec->xattrs = std::move(merged);
  return {};
}

Status KeptAttributeRules::Defer(const proto::CreateRequest& request, const Resolved& at,
                                 OpenFiles::CreateSpec* spec) const {
  record::Inode::Publication& noted = spec->publication.emplace(PublicationOf(request));
  noted.set_keep(KeepRuleOf(request));
  noted.set_default_replication(spec->default_replication);
  if (const Entry* const old = Predecessor(noted.keep(), at)) {
    noted.set_first_target(old->id.value);
    noted.set_repeats_replication(request.replication() == old->inode.replication());
    if (noted.keep() == proto::KEEP_WITHIN_MODE) {
      noted.set_repeats_mode(((request.mode() ^ old->inode.mode()) & 0777) == 0);
      noted.set_borrowed_bits(kSetIdBits | BitsBoundToGroup(old->inode));
    }
  }
  if (PICKET_MUTANT(publish_attributes)) return {};
  PICKET_ASSIGN(own, WithObjectAttributes({}, request.object_attributes(), at.path));
  spec->xattrs = std::move(own);
  spec->as = {.owner = request.owner(),
              .group = request.group(),
              .mode = 0600,
              .may_inherit_group = RulesOfRequest(request).may_inherit_group,
              .bucket_owner = spec->as.bucket_owner,
              .shares_file = false};
  return {};
}

Status KeptAttributeRules::Apply(Batch* batch, proto::CreateRequest request, const Resolved& at, Entry* file) {
  if (PICKET_MUTANT(publish_attributes)) return {};
  record::Inode& inode = file->inode;
  RefreshRepeatedValues(inode.publication(), Predecessor(request.keep(), at), &request);
  PICKET_TRY(ReadObjectAttributes(store_, *file, request.mutable_object_attributes()));
  OpenFiles::CreateSpec spec;
  spec.as = Namespace::Ownership::Of(request, request.mode());
  spec.replication = request.replication();
  PICKET_TRY(Plan(request, at, &spec));
  if (spec.replication == 0) {
    PICKET_ASSIGN(policy, PolicyAt(names_, *at.directory));
    spec.replication = policy.replication.value_or(inode.publication().default_replication());
  }
  const uint32_t written_with = inode.replication();
  inode.set_replication(spec.replication);
  if (spec.replication > written_with) PICKET_TRY(QuotaLimits(names_).CheckNewFile(*file));

  // Nothing can fail from here on.
  if (spec.replication != written_with) goals_.Add(batch, file->id);
  inode.set_owner(spec.as.owner);
  inode.set_group(spec.as.group);
  inode.set_mode(spec.as.mode);
  inode.clear_acl();
  names_.Inherit(*at.directory, spec.as, file);
  if (spec.xattrs) PutXattrs(batch, *spec.xattrs, file);
  return {};
}

}  // namespace picket
