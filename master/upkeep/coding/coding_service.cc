#include "master/upkeep/coding/coding_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/units.h"
#include "common/rpc/previous_release.h"
#include "master/chunks/fragments/fragment_placement.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/events.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

// The policy as it is stored: without fields that this release does not know.
Result<proto::CodingPolicy> ValidPolicy(const proto::CodingPolicy& asked) {
  if (!asked.has_code()) return Fail(Code::kInvalidArgument, "a coding policy needs a code, or 'none'");
  const ErasureCode code = ErasureCode::From(asked.code());
  proto::CodingPolicy policy;
  code.CopyTo(policy.mutable_code());
  if (code == ErasureCode()) {
    if (asked.after_ms() == 0 && !asked.share_hosts() && !asked.ignore_racks()) return policy;
    return Fail(Error(Code::kInvalidArgument, "the policy 'none' takes no age and no placement options")
                    .WithNextStep("leave them out: files are converted back at once"));
  }
  PICKET_TRY(ErasureCode::Parse(code.Name()));
  if (asked.after_ms() > kMaxCodingAfterMs) {
    return Fail(Code::kInvalidArgument, fmt::format("the age at which files are converted can be at most {}",
                                                    FormatDuration(std::chrono::milliseconds(kMaxCodingAfterMs))));
  }
  policy.set_after_ms(asked.has_after_ms() ? asked.after_ms() : kDefaultCodingAfterMs);
  policy.set_share_hosts(asked.share_hosts());
  policy.set_ignore_racks(asked.ignore_racks());
  return policy;
}

Status CheckMaySetPolicy(const Namespace& names, const proto::Caller& caller, const Path& path,
                         const proto::CodingPolicy& policy) {
  const std::string privileged = PrivilegedPartOf(policy);
  if (privileged.empty() || IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(coding_superuser)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("{}: user {} may not choose {}, because the data would survive fewer failures",
                                path.Quoted(), Quoted(caller.user()), privileged))
                  .WithNextStep("ask a superuser"));
}

// Empty if it is not above `path`: the first name of a hard link may be in a directory that the caller cannot see.
Result<std::string> PathIfAbove(const Namespace& names, InodeId directory, const Path& path) {
  PICKET_ASSIGN(above, names.PathOf(directory));
  return above && path.IsWithin(*above) ? above->Absolute() : "";
}

Status ListDefaults(const Namespace& names, const Path& path, const Entry& entry, proto::CodingResponse* response) {
  PICKET_ASSIGN(policy, PolicyAt(names, entry));
  for (const AppliedDefault& applied : policy.defaults()) {
    if (!applied.source) continue;
    const Path source = path.Prefix(path.names().size() - std::min(applied.distance, path.names().size()));
    // Above the top of a snapshot, the names of the path no longer match the levels of the tree.
    const bool above_top = applied.distance > 0 && path.IsInSnapshot() && !source.Parent().IsInSnapshot();
    PICKET_ASSIGN(text, above_top ? PathIfAbove(names, applied.source, path) : source.Absolute());
    proto::InheritedDefault* const listed = response->add_defaults();
    listed->set_name(std::string(applied.name));
    listed->set_value(applied.value);
    listed->set_source(text);
  }
  previous_release::CompleteCodingResponse(response);
  return {};
}

}  // namespace

void CodingService::Register(RpcServer* server) {
  server->Handle<proto::CODING>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::CodingResponse>> CodingService::Serve(proto::CodingRequest request) {
  if (request.action() != proto::CodingRequest::GET) {
    auto changed = co_await changes_.Run<proto::CodingRequest, proto::CodingResponse>(
        std::move(request), proto::CODING, [this](const auto& r, Batch* batch) { return Change(r, batch); });
    co_return changed;
  }
  auto got = Get(request);
  if (got) got->set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return got;
}

std::string CodingService::WarningFor(const proto::CodingPolicy& policy) const {
  if (policy.code().data() == 0) return "";
  return DescribeLack(FragmentRules::From(policy), servers_.Candidates(), servers_.Layout());
}

Result<proto::CodingResponse> CodingService::Describe(const Path& path, const Entry& entry) const {
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, entry));
  proto::CodingResponse response;
  if (!applied.exists()) return response;
  *response.mutable_policy() = applied.policy;
  response.set_inherited(applied.directory != entry.id);
  response.set_warning(WarningFor(applied.policy));
  PICKET_ASSIGN(directory, PathIfAbove(names_, applied.directory, path));
  response.set_directory(directory);
  return response;
}

Result<proto::CodingResponse> CodingService::Get(const proto::CodingRequest& request) const {
  const auto at = CheckAccess(names_, request);
  PICKET_ASSIGN(entry, TargetOf(at));
  auto response = Describe(at->path, entry);
  if (response) PICKET_TRY(ListDefaults(names_, at->path, entry, &*response));
  if (!response || !request.has_policy()) return response;
  PICKET_ASSIGN(policy, ValidPolicy(request.policy()));
  response->set_warning(WarningFor(policy));
  return response;
}

Result<proto::CodingResponse> CodingService::Change(const proto::CodingRequest& request, Batch* batch) {
  const bool both = request.action() == proto::CodingRequest::SET_WITH_DEFAULTS;
  const bool sets = both ? request.has_policy() : request.action() == proto::CodingRequest::SET;
  if (!both && !sets && request.action() != proto::CodingRequest::UNSET) {
    return Fail(Code::kUnsupported, "this master does not know that action on a coding policy");
  }
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  PICKET_TRY(CheckOutsideTrash(at.path));
  PICKET_TRY(files_.CheckTarget(request.conditions(), at));
  PICKET_ASSIGN(directory, TargetOf(at));
  if (both) PICKET_TRY(ChangeDefaults(request.defaults(), at.path, &directory));
  if (!directory.is_directory()) {
    return Fail(Error(Code::kNotDirectory, fmt::format("{} is not a directory", at.path.Quoted()))
                    .WithNextStep("set the coding policy of its directory"));
  }
  if (!sets && request.must_exist() && !directory.inode.has_coding()) {
    return Fail(Code::kConflict, fmt::format("{} has no coding policy of its own", at.path.Quoted()));
  }
  directory.inode.clear_coding();
  if (sets) {
    PICKET_ASSIGN(policy, ValidPolicy(request.policy()));
    PICKET_TRY(CheckMaySetPolicy(names_, request.caller(), at.path, policy));
    *directory.inode.mutable_coding() = std::move(policy);
  }
  auto response = Describe(at.path, directory);
  if (!response) return response;

  // Nothing can fail from here on.
  if (sets) {
    batch->Put(CodingPolicyKey(directory.id), std::string());
  } else {
    batch->Remove(CodingPolicyKey(directory.id));
  }
  names_.PutInode(batch, &directory);
  const uint32_t flags = both && request.defaults().has_replication() ? kEventReplication : 0;
  NoteEvent(batch, EventOf(EventKind::kAttributes, directory, flags), at.path);
  walker_.OnPolicyChanged(directory.id);
  return response;
}

}  // namespace picket
