// The judge of operators' calls (access.h): asking is free, the rest is for superusers.
#include <fmt/format.h>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "proto/acl.pb.h"
#include "proto/archive.pb.h"
#include "proto/disks.pb.h"
#include "proto/explain.pb.h"
#include "proto/fsck.pb.h"
#include "proto/group.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/repair.pb.h"
#include "proto/scrub.pb.h"

namespace picket {
namespace {

std::string Who(const Namespace::Superusers& superusers) {
  const std::string group = superusers.group.empty() ? "" : fmt::format(", or a member of group {}", Quoted(superusers.group));
  return fmt::format("user {}{}", Quoted(superusers.user), group);
}

// `what` goes on behind "may not".
Status Superuser(const Namespace& names, const proto::Caller& caller, std::string_view what) {
  if (IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(access_operator)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not {}, which only superusers do", Quoted(caller.user()), what))
                  .WithNextStep(fmt::format("ask {}", caller.verified() ? "a superuser" : Who(names.superusers()))));
}

}  // namespace

Status CheckAccess(const Namespace& names, const proto::AgeClockRequest& request) {
  return Superuser(names, request.caller(), "set the safe clock");
}

Status CheckAccess(const Namespace& names, const proto::NewFileGroupRequest& request) {
  return Superuser(names, request.caller(), "change the rule for the group of new files");
}

Status CheckAccess(const Namespace& names, const proto::SafeModeRequest& request) {
  if (request.action() == proto::SafeModeRequest::GET) return {};
  return Superuser(names, request.caller(), "enter or leave safe mode");
}

Status CheckAccess(const Namespace& names, const proto::QuarantineRequest& request) {
  if (request.action() == proto::QuarantineRequest::LIST) return {};
  return Superuser(names, request.caller(), "restore or purge replicas in quarantine");
}

Status CheckAccess(const Namespace& names, const proto::MendChunkRequest& request) {
  return Superuser(names, request.caller(), "mend a chunk");
}

Status CheckAccess(const Namespace& names, const proto::RestoreStatusRequest& request) {
  return Superuser(names, request.caller(), "read the report of a restore");
}

Status CheckAccess(const Namespace& names, const proto::AdoptRequest& request) {
  if (request.dry_run()) return {};
  return Superuser(names, request.caller(), "adopt or discard what another history wrote");
}

Status CheckAccess(const Namespace& names, const proto::DisksRequest& request) {
  if (request.action() == proto::ManageDisksRequest::LIST) return {};
  return Superuser(names, request.caller(), "add or remove disks of chunkservers");
}

Status CheckAccess(const Namespace& names, const proto::ServerAdminRequest& request) {
  if (request.action() == proto::ServerAdminRequest::SHOW) return {};
  return Superuser(names, request.caller(), "take chunkservers out of service or back");
}

Status CheckAccess(const Namespace& names, const proto::BalanceRequest& request) {
  if (request.action() == proto::BalanceRequest::PLAN) return {};
  return Superuser(names, request.caller(), "begin or end a balance");
}

Status CheckAccess(const Namespace& names, const proto::ScrubRequest& request) {
  if (!request.now()) return {};
  return Superuser(names, request.caller(), "have chunkservers scrub now");
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::ExplainRequest& request) {
  if (!request.subject().starts_with('/')) return {};
  return names.Resolve(&request.caller(), request.subject(), Purpose::kRead);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::FsckRequest& request) {
  if (!request.has_give_up()) {
    proto::ListRequest list;
    list.set_path(request.path());
    *list.mutable_caller() = request.caller();
    return CheckAccess(names, list);
  }
  proto::DeleteRequest deletion;
  deletion.set_path(request.path());
  deletion.set_user(request.give_up().user());
  *deletion.mutable_caller() = request.caller();
  return CheckAccess(names, deletion);
}

Status CheckAccess(const Namespace& names, const proto::FailoverRequest& request) {
  return Superuser(names, request.caller(), "start a fail-over");
}

}  // namespace picket
