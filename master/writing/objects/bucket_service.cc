#include "master/writing/objects/bucket_service.h"

#include <functional>
#include <utility>

#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/bucket_settings.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/objects/lifecycle_admission.h"

namespace picket {
namespace {

bool NamesObject(const proto::BucketRequest& request) { return RulesOfRequest(request).in_bucket; }

// The group's bits are also the mask of the named users and groups.
void LeaveToOwner(record::Inode* inode) { inode->set_mode(inode->mode() & 07700); }

}  // namespace

void BucketService::Register(RpcServer* server) {
  server->Handle<proto::BUCKET>(
      [this](auto request, Deadline deadline) { return Serve(std::move(request), std::move(deadline)); });
}

Task<Result<proto::BucketResponse>> BucketService::Serve(Request request, Deadline deadline) {
  const Request::Action action = request.action();
  if (!Request::Action_IsValid(action) || !proto::CannedAcl_IsValid(request.canned_acl())) {
    co_return Fail(
        Error(Code::kUnsupported, "this master does not know that action on a bucket").WithNextStep("upgrade it"));
  }
  if (NamesObject(request) && action != Request::IS_PUBLIC && action != Request::SET_ACL) {
    co_return Fail(Code::kInvalidArgument, "only a bucket has settings, not an object");
  }
  if (action >= Request::SET_CORS) {
    co_return co_await changes_.Run<Request, Response>(std::move(request), proto::BUCKET,
                                                       std::bind_front(&BucketService::Change, this));
  }
  Result<Response> response;
  uint64_t revision = 0;
  const auto attempt = [&] {
    MetaStore::ReadScope scope(names_.store());
    response = Read(request);
    revision = scope.End();
  };
  co_await names_.store().ReadWithoutWaiting(attempt, &deadline);
  PICKET_CO_TRY(co_await names_.store().Durable(revision));
  if (response) response->set_revision(revision);
  co_return response;
}

Result<Resolved> BucketService::Find(const Request& request) const {
  auto at = CheckAccess(names_, request);
  if (!at || !NamesObject(request)) return at;
  const Entry* const target = at->target_or_null();
  if (target == nullptr || target->is_directory() != request.path().ends_with('/') || target->inode.implicit() ||
      target->inode.has_special()) {
    return Fail(Code::kNotFound, Quoted(request.path()) + " is not an object");
  }
  return at;
}

Result<proto::BucketResponse> BucketService::Read(const Request& request) const {
  if (request.action() == Request::LIST) return List(request);
  if (request.action() == Request::IS_PUBLIC) return IsPublic(request);
  const bool only_rules = request.action() == Request::GET_RULES;
  if (only_rules && request.caller().authentication() != proto::Caller::ANONYMOUS) {
    return Fail(Code::kPermissionDenied, "only gateways ask for the rules of a bucket that way");
  }
  const auto bucket = only_rules ? FindBucketForAnybody(names_, request.path()) : TargetOf(Find(request));
  if (!bucket) return bucket.error().detail == ErrorDetail::kNotPublic ? Result<Response>() : Fail(bucket.error());
  PICKET_ASSIGN(stored, SettingsOfBucket(names_.store(), *bucket));
  Response response;
  proto::BucketSettings& shown = *response.mutable_settings();
  if (stored.has_cors()) *shown.mutable_cors() = stored.cors();
  if (stored.has_lifecycle()) {
    *shown.mutable_lifecycle()->mutable_rules() = stored.lifecycle().rules();
    shown.mutable_lifecycle()->set_minimum_size_varies(stored.lifecycle().minimum_size_varies());
  }
  if (only_rules) return response;
  if (stored.has_policy()) *shown.mutable_policy() = stored.policy();
  shown.set_public_listing(stored.public_listing());
  return response;
}

Result<proto::BucketResponse> BucketService::List(const Request& request) const {
  const proto::Caller& caller = request.caller();
  const auto at = names_.Resolve(&caller, request.path(), Purpose::kExempt);
  PICKET_ASSIGN(root, TargetOf(at));
  if (!root.is_directory()) return Fail(Code::kNotDirectory, at->path.Quoted() + " is a file");
  Result<std::vector<Entry>> entries;
  if (caller.has_scope()) {  // which must not learn another name, not even as `next`
    auto own = ResolveBucket(names_, caller, caller.scope().bucket());
    if (!own && own.error().detail != ErrorDetail::kNoBucket) return Fail(own.error());
    if (own && own->path.Parent() == at->path && own->path.name() > request.start_after()) {
      entries->push_back(std::move(*own->target));
    }
  } else {
    PICKET_TRY(CheckListing(names_, caller, root));
    entries = names_.List(root.id, request.start_after(), kNamesPerPage);
  }
  if (!entries) return Fail(entries.error());
  Response response;
  if (entries->size() == kNamesPerPage) response.set_next(entries->back().inode.name());
  for (const Entry& entry : *entries) {
    if (!entry.is_directory() || entry.inode.name().starts_with('.')) continue;
    if (entry.inode.owner() != caller.user() && !CheckListing(names_, caller, entry)) {
      response.set_hidden(response.hidden() + 1);
      continue;
    }
    PICKET_ASSIGN(settings, SettingsOfBucket(names_.store(), entry));
    proto::BucketSummary& summary = *response.add_buckets();
    *summary.mutable_status() = ToFileStatus(entry, false);
    summary.set_public_reading(!settings.policy().keys().empty());
    summary.set_public_listing(HasPublicListing(settings));
    summary.set_cors_rules(static_cast<uint32_t>(settings.cors().rules_size()));
    summary.set_expiry_rules(static_cast<uint32_t>(settings.lifecycle().rules_size()));
  }
  return response;
}

Result<proto::BucketResponse> BucketService::IsPublic(const Request& request) const {
  PICKET_ASSIGN(at, Find(request));
  const Entry& entry = *at.target;
  Response response;
  if (NamesObject(request)) {
    // Never by a policy: gateways show this as the ACL, which tools copy to other keys (I865).
    response.set_public_by_acl(entry.inode.public_read() && entry.as_of == kNow);
    response.set_is_public(response.public_by_acl());
    return response;
  }
  PICKET_ASSIGN(settings, SettingsOfBucket(names_.store(), entry));
  response.set_public_by_acl(settings.public_listing());
  response.set_is_public(HasPublicListing(settings) || !settings.policy().keys().empty());
  return response;
}

Result<proto::BucketResponse> BucketService::Change(const Request& request, Batch* batch) {
  PICKET_ASSIGN(at, Find(request));
  Entry& entry = *at.target;
  const record::Inode before = entry.inode;
  PICKET_TRY(NamesObject(request) ? ChangeObjectAcl(request, &at) : ChangeSettings(request, batch, &entry));
  names_.PutInode(batch, &entry);
  const bool same_acl = HasSameAcl(before, entry.inode);
  const std::string acl = same_acl ? "" : FullAcl::Of(entry.inode).ToProto().SerializeAsString();
  NamespaceEvent event = EventOf(EventKind::kAttributes, entry, same_acl ? kEventMode : kEventAcl);
  event.detail = acl;
  NoteEventAtEachName(names_, batch, event, entry, at.path);
  return Response();
}

Status BucketService::ChangeSettings(const Request& request, Batch* batch, Entry* bucket) {
  PICKET_ASSIGN(settings, SettingsOfBucket(names_.store(), *bucket));
  const proto::BucketSettings& given = request.settings();
  proto::BucketSettings known = given;
  known.DiscardUnknownFields();
  if (known.ByteSizeLong() != given.ByteSizeLong()) {
    return Fail(
        Error(Code::kUnsupported, "this master cannot enforce all of these settings").WithNextStep("upgrade it"));
  }
  if (request.action() == Request::SET_CORS) {
    settings.clear_cors();
    if (given.has_cors()) *settings.mutable_cors() = given.cors();
  } else if (request.action() == Request::SET_POLICY) {
    settings.clear_policy();
    if (given.has_policy()) *settings.mutable_policy() = given.policy();
  } else if (request.action() == Request::SET_LIFECYCLE) {
    settings.clear_lifecycle();
    if (given.has_lifecycle()) {
      *settings.mutable_lifecycle() = given.lifecycle();
      PICKET_TRY(AdmitLifecycle(env_, names_.store(), request.caller(), *bucket, settings.mutable_lifecycle()));
    }
  } else {
    settings.set_public_listing(request.canned_acl() == proto::CANNED_PUBLIC_READ);
    if (request.canned_acl() == proto::CANNED_PRIVATE) LeaveToOwner(&bucket->inode);
  }
  names_.NoteBucketSettings();
  return PutBucketSettings(batch, settings, bucket);
}

Status BucketService::ChangeObjectAcl(const Request& request, Resolved* at) const {
  PICKET_ASSIGN(bucket, BucketOf(names_, RulesOfRequest(request).bucket_depth, *at));
  Entry& object = *at->target;
  object.inode.set_public_read(request.canned_acl() == proto::CANNED_PUBLIC_READ);
  const bool is_private = request.canned_acl() == proto::CANNED_PRIVATE;
  if (is_private) LeaveToOwner(&object.inode);
  // Anonymous requests read as the bucket's owner, who must also stay able to list and empty each directory.
  if (!is_private || object.is_directory()) ShareWithBucketOwner(bucket.inode.owner(), &object.inode);
  return {};
}

}  // namespace picket
