#include "master/writing/service/xattr_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "common/base/utf8.h"
#include "common/identity/derived_etag.h"
#include "common/rpc/previous_release.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/access_judge.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/public_access.h"
#include "master/metadata/store/keys.h"
#include "master/writing/service/entry_settings.h"
#include "master/writing/service/object_attributes.h"

namespace picket {
namespace {

constexpr std::string_view kUser = "user.";
constexpr std::string_view kTrusted = "trusted.";
constexpr std::string_view kRaw = "raw.";

Error NoSuch(const Path& path, std::string_view name) {
  return Error(Code::kNotFound, fmt::format("{} has no attribute {}", path.Quoted(), Quoted(name)))
      .WithDetail(ErrorDetail::kNoXattr);
}

// I269.
Status CheckXattrUser(const Namespace& names, const proto::Caller& caller, const Path& path, std::string_view name) {
  if (!name.starts_with(kTrusted) || IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(xattr_trusted)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("{}: user {} may not read or change the attribute {}",
                                                         path.Quoted(), Quoted(caller.user()), Quoted(name)))
                  .WithNextStep("ask a superuser, or begin its name with 'user.'"));
}

proto::ObjectState ObjectStateOf(const Entry& entry) {
  proto::ObjectState state;
  state.set_implicit(entry.inode.implicit());
  if (entry.is_file()) state.set_closed_to_others(entry.inode.closed_to_others());
  if (entry.inode.has_content_tag()) {
    *state.mutable_content_tag() = entry.inode.content_tag();
  } else if (entry.is_file()) {
    state.mutable_content_tag()->set_etag(DerivedETag(entry.id.value, entry.inode.mod_revision(), entry.inode.length()));
  }
  return state;
}

Status AddEntrySettings(const Namespace& names, const proto::XattrRequest& request, const Entry& entry,
                        proto::XattrResponse* response) {
  *response->mutable_settings() = SettingsOfEntry(entry);
  if (request.earlier().empty()) return {};
  const auto snapshot = TargetOf(names.Resolve(&request.caller(), request.earlier(), Purpose::kRead));
  const auto earlier = snapshot ? names.Get(entry.id, snapshot->as_of) : snapshot;
  if (!earlier) return earlier.error().code == Code::kNotFound ? Status() : Fail(earlier.error());
  // An inode that a snapshot does not show reads as it became later.
  if (entry.inode.create_revision() <= earlier->as_of) *response->mutable_earlier() = SettingsOfEntry(*earlier);
  return {};
}

// Earlier releases stored an attribute of that name like any other.
Status AddPublicAttribute(const Namespace& names, const Entry& entry, record::Xattrs* xattrs) {
  const auto reasons = PublicLookup(names).Of(entry);
  if (!reasons) return Fail(reasons.error());
  auto* const all = xattrs->mutable_xattrs();
  const auto stored = std::ranges::find(*all, kPublicAttribute, &record::Xattrs::Xattr::name);
  if (stored != all->end()) all->erase(stored);
  if (!reasons->any()) return {};
  record::Xattrs::Xattr* const added = all->Add();
  added->set_name(std::string(kPublicAttribute));
  added->set_value(reasons->Text());
  std::sort(all->pointer_begin(), all->pointer_end(), [](const auto* a, const auto* b) { return a->name() < b->name(); });
  return {};
}

}  // namespace

Status CheckXattrName(std::string_view name) {
  if (name.empty()) return Fail(Code::kInvalidArgument, "an attribute needs a name");
  if (!IsUtf8(name) || name.contains('\0') || name.size() > kMaxNameBytes) {
    return Fail(Code::kInvalidArgument, fmt::format("the name of an attribute is up to {} bytes of UTF-8 without NUL, "
                                                    "not {}",
                                                    kMaxNameBytes, Quoted(name)));
  }
  for (const std::string_view space : {kUser, kTrusted, kRaw}) {
    if (name.starts_with(space) && name.size() > space.size()) return {};
  }
  return Fail(Error(Code::kUnsupported, fmt::format("the attribute {} is not in a supported namespace", Quoted(name)))
                  .WithNextStep("begin its name with 'user.'"));
}

Status CheckXattrLimits(const Path& path, const record::Xattrs& xattrs) {
  size_t bytes = 0;
  for (const auto& xattr : xattrs.xattrs()) bytes += xattr.name().size() + xattr.value().size();
  const bool fits = xattrs.xattrs_size() <= XattrService::kMaxXattrs && bytes <= XattrService::kMaxBytes;
  if (fits || PICKET_MUTANT(xattr_bounds)) return {};
  return Fail(Error(Code::kInvalidArgument,
                    fmt::format("{} would have {} attributes of {} bytes; the limits are {} and {}", path.Quoted(),
                                xattrs.xattrs_size(), bytes, XattrService::kMaxXattrs, XattrService::kMaxBytes))
                  .WithDetail(ErrorDetail::kTooLarge)
                  .WithNextStep("remove some (picket setfattr -x), or keep it in a file"));
}

void XattrService::Register(RpcServer* server) {
  server->Handle<proto::XATTR>([this](auto request, Mono) { return Run(std::move(request)); });
}

Task<Result<proto::XattrResponse>> XattrService::Run(proto::XattrRequest request) {
  if (request.action() != proto::XattrRequest::GET) {
    auto changed = co_await changes_.Run<proto::XattrRequest, proto::XattrResponse>(
        std::move(request), proto::XATTR, [this](const auto& r, Batch* batch) { return Change(r, batch); });
    co_return changed;
  }
  MetaStore::ReadScope scope(store_);
  auto got = Get(request);
  const uint64_t revision = scope.End();
  if (got) got->set_revision(revision);
  PICKET_CO_TRY(co_await store_.Durable(revision));
  co_return got;
}

Result<proto::XattrResponse> XattrService::Get(const proto::XattrRequest& request) const {
  const auto at = files_.OrInGrace(CheckAccess(names_, request), request.caller(), request.path());
  if (!at) return Fail(at.error());
  PICKET_TRY(at->CheckExists());
  auto present = XattrsOf(store_, *at->target);
  if (!present) return Fail(present.error());
  const std::string& name = request.xattr().name();
  PICKET_TRY(CheckXattrUser(names_, request.caller(), at->path, name));
  if (name.empty() || name == kPublicAttribute) PICKET_TRY(AddPublicAttribute(names_, *at->target, &*present));
  proto::XattrResponse response;
  previous_release::CompleteXattrResponse(&response);
  if (request.has_object()) *response.mutable_object() = ObjectStateOf(*at->target);
  if (request.has_settings()) PICKET_TRY(AddEntrySettings(names_, request, *at->target, &response));
  for (auto& xattr : *present->mutable_xattrs()) {
    if (!name.empty() && xattr.name() != name) continue;
    if (!CheckXattrUser(names_, request.caller(), at->path, xattr.name())) continue;
    proto::Xattr* out = response.add_xattrs();
    out->set_name(std::move(*xattr.mutable_name()));
    out->set_value(std::move(*xattr.mutable_value()));
  }
  if (!name.empty() && response.xattrs().empty()) return Fail(NoSuch(at->path, name));
  return response;
}

Result<proto::XattrResponse> XattrService::SetObject(const proto::XattrRequest& request, Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  PICKET_TRY(files_.CheckTarget(request.conditions(), *at));
  Entry& entry = *at->target;
  const std::string before = entry.inode.SerializeAsString();
  if (entry.is_directory()) {
    // S3 removes an implicit directory with its last key, which a guard does not allow.
    const bool implicit = request.object().implicit() && entry.id != kRootInode && !names_.guards().IsPinned(entry.id);
    entry.stays_implicit = true;
    if (implicit != entry.inode.implicit()) {
      entry.inode.set_implicit(implicit);
      if (implicit) entry.inode.clear_public_read();
      entry.inode.clear_ownership_changed();
      entry.inode.clear_relied_on();
    }
  } else {
    PICKET_TRY(CheckContentTag(request.object().content_tag()));
    // Its writer could change the content without removing the tag (I571).
    if (files_.StatusOf(entry).open()) {
      return Fail(Error(Code::kLeaseConflict, at->path.Quoted() + " is open for writing, and cannot get an ETag")
                      .WithNextStep("close it first"));
    }
    *entry.inode.mutable_content_tag() = request.object().content_tag();
    entry.inode.mutable_content_tag()->clear_upload_id();
    if (request.object().has_closed_to_others()) {
      entry.inode.set_closed_to_others(request.object().closed_to_others() && !OthersMayRead(entry.inode));
    }
  }
  proto::XattrResponse response;
  if (request.has_settings()) {
    PICKET_TRY(SetEntrySettings(names_, request.settings(), at->path, batch, &entry));
    *response.mutable_settings() = SettingsOfEntry(entry);
  }
  if (entry.is_directory() && entry.inode.SerializeAsString() == before) return response;
  names_.PutInode(batch, &entry);
  NoteEventAtEachName(names_, batch, EventOf(EventKind::kAttributes, entry, kEventMtime), entry, at->path);
  return response;
}

Result<proto::XattrResponse> XattrService::ChangePublic(const proto::XattrRequest& request, Resolved* at, Batch* batch) {
  if (request.action() != proto::XattrRequest::REMOVE) return proto::XattrResponse();
  Entry& entry = *at->target;
  const auto reasons = PublicLookup(names_).Of(entry);
  if (!reasons) return Fail(reasons.error());
  if (!reasons->any()) return Fail(NoSuch(at->path, kPublicAttribute));
  if (!reasons->by_acl) return proto::XattrResponse();  // as with S3's ACL `private`, a policy stays in force
  const AccessJudge judge = AccessJudge(names_, request.caller()).About(*at);
  if (!judge.superuser()) PICKET_TRY(judge.Owns(entry, "change its ACL"));
  PICKET_TRY(EndPublicAcl(names_, batch, &entry));
  names_.PutInode(batch, &entry);
  NamespaceEvent event = EventOf(EventKind::kAttributes, entry, kEventXattrRemoved);
  event.detail = kPublicAttribute;
  NoteEventAtEachName(names_, batch, event, entry, at->path);
  return proto::XattrResponse();
}

Result<proto::XattrResponse> XattrService::Change(const proto::XattrRequest& request, Batch* batch) {
  if (request.action() == proto::XattrRequest::SET_OBJECT) return SetObject(request, batch);
  const std::string& name = request.xattr().name();
  PICKET_TRY(CheckXattrName(name));
  auto resolved = CheckAccess(names_, request);
  if (!resolved) return Fail(resolved.error());
  const Path& path = resolved->path;
  PICKET_TRY(CheckXattrUser(names_, request.caller(), path, name));
  PICKET_TRY(files_.CheckTarget(request.conditions(), *resolved));
  if (name == kPublicAttribute) return ChangePublic(request, &*resolved, batch);
  std::optional<Entry>& entry = resolved->target;
  auto present = XattrsOf(store_, *entry);
  if (!present) return Fail(present.error());
  auto* all = present->mutable_xattrs();
  const auto at = std::ranges::lower_bound(*all, name, {}, [](const auto& xattr) -> const std::string& { return xattr.name(); });
  const bool is_there = at != all->end() && at->name() == name;
  if (request.has_must_exist() && request.must_exist() != is_there && !PICKET_MUTANT(xattr_must_exist)) {
    if (!is_there) return Fail(NoSuch(path, name));
    return Fail(Code::kAlreadyExists, fmt::format("{} already has the attribute {}", path.Quoted(), Quoted(name)));
  }
  if (request.action() == proto::XattrRequest::REMOVE) {
    if (!is_there) return Fail(NoSuch(path, name));
    all->erase(at);
  } else if (is_there) {
    at->set_value(request.xattr().value());
  } else {
    const auto place = at - all->begin();
    auto* added = all->Add();
    added->set_name(name);
    added->set_value(request.xattr().value());
    std::rotate(all->begin() + place, all->end() - 1, all->end());
  }
  if (request.action() == proto::XattrRequest::SET) PICKET_TRY(CheckXattrLimits(path, *present));
  PutXattrs(batch, *present, &*entry);
  names_.PutInode(batch, &*entry);
  const bool removed = request.action() == proto::XattrRequest::REMOVE;
  NamespaceEvent event = EventOf(EventKind::kAttributes, *entry, removed ? kEventXattrRemoved : kEventXattrSet);
  event.detail = name;
  NoteEventAtEachName(names_, batch, event, *entry, path);
  return proto::XattrResponse();
}

}  // namespace picket
