#include "client/core/cluster_admin.h"

#include "client/core/file_system.h"
#include "proto/cluster_status.pb.h"
#include "proto/disks.pb.h"
#include "proto/events.pb.h"
#include "proto/explain.pb.h"
#include "proto/fsck.pb.h"
#include "proto/group.pb.h"
#include "proto/scrub.pb.h"

namespace picket {
namespace {

template <class Response, class Request>
Task<Result<Response>> AllPages(FileSystem* fs, proto::Method method, Request request) {
  Response all;
  do {
    request.set_after(all.next());
    PICKET_CO_ASSIGN(page, co_await fs->Change<Response>(method, request));
    all.clear_next();
    all.MergeFrom(page);
  } while (all.next() != Response::default_instance().next());
  co_return all;
}

}  // namespace

Task<Result<proto::RepairStatusResponse>> ClusterAdmin::RepairStatus() {
  return fs_->Ask<proto::RepairStatusResponse>(proto::REPAIR_STATUS, proto::RepairStatusRequest());
}

Task<Result<proto::SafeModeResponse>> ClusterAdmin::SafeMode(const proto::SafeModeRequest& request) {
  return fs_->ChangeIf<proto::SafeModeResponse>(request.action() != proto::SafeModeRequest::GET, proto::SAFE_MODE,
                                                request);
}

Task<Result<proto::SafeModeResponse>> ClusterAdmin::SetSafeMode(proto::SafeModeRequest::Action action) {
  proto::SafeModeRequest request;
  request.set_action(action);
  return SafeMode(request);
}

Task<Result<proto::ServerAdminResponse>> ClusterAdmin::ServerAdmin(const proto::ServerAdminRequest& request) {
  return fs_->ChangeIf<proto::ServerAdminResponse>(request.action() != proto::ServerAdminRequest::SHOW,
                                                   proto::SERVER_ADMIN, request);
}

Task<Result<proto::BalanceResponse>> ClusterAdmin::Balance(const proto::BalanceRequest& request) {
  return fs_->Ask<proto::BalanceResponse>(proto::BALANCE, request);
}

Task<Result<proto::QuarantineResponse>> ClusterAdmin::Quarantine(proto::QuarantineRequest request) {
  return AllPages<proto::QuarantineResponse>(fs_, proto::QUARANTINE, std::move(request));
}

// Asking again changes nothing more: no answer need be remembered.
Task<Result<proto::ScrubResponse>> ClusterAdmin::Scrub(const proto::ScrubRequest& request) {
  return fs_->Ask<proto::ScrubResponse>(proto::SCRUB, request);
}

Task<Result<proto::DisksResponse>> ClusterAdmin::Disks(const DiskCommand& command) {
  proto::DisksRequest request;
  request.set_server(command.server);
  if (command.action == DiskCommand::Action::kAdd) request.set_action(proto::ManageDisksRequest::ADD);
  if (command.action == DiskCommand::Action::kRemove) request.set_action(proto::ManageDisksRequest::REMOVE);
  request.set_path(command.path);
  request.set_force(command.force);
  return fs_->Ask<proto::DisksResponse>(proto::MANAGE_DISKS, request);
}

Task<Result<proto::ActivityResponse>> ClusterAdmin::Activity(const ActivityQuery& query) {
  proto::ActivityRequest request;
  request.set_all_servers(query.all_servers);
  request.set_samples(query.samples);
  request.set_endangered(query.endangered);
  return fs_->Ask<proto::ActivityResponse>(proto::ACTIVITY, request);
}

Task<Result<proto::EventsResponse>> ClusterAdmin::Events(const EventsQuery& query) {
  proto::EventsRequest request;
  request.set_epoch(query.epoch);
  request.set_after(query.after);
  request.set_newest(query.newest);
  request.set_without_grants(query.without_grants);
  request.set_under(query.under);
  return fs_->Ask<proto::EventsResponse>(proto::EVENTS, request);
}

Task<Result<proto::GroupStatusResponse>> ClusterAdmin::GroupStatus() {
  return fs_->Ask<proto::GroupStatusResponse>(proto::GROUP_STATUS, proto::GroupStatusRequest());
}

Task<Result<proto::ClusterStatusResponse>> ClusterAdmin::ClusterStatus(bool with_gateways) {
  proto::ClusterStatusRequest request;
  request.set_gateways(with_gateways);
  return fs_->Ask<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, request);
}

Task<Result<proto::ForgetGatewayResponse>> ClusterAdmin::ForgetGateway(std::string address) {
  proto::ForgetGatewayRequest request;
  request.set_address(std::move(address));
  return fs_->Change<proto::ForgetGatewayResponse>(proto::FORGET_GATEWAY, std::move(request));
}

Task<Result<proto::SummaryResponse>> ClusterAdmin::BoundedSummary(std::string path, uint64_t max_entries) {
  proto::SummaryRequest request;
  request.set_path(std::move(path));
  request.set_max_entries(max_entries);
  return fs_->Ask<proto::SummaryResponse>(proto::SUMMARY, request);
}

Task<Result<proto::AdoptResponse>> ClusterAdmin::Adopt(proto::AdoptRequest request) {
  return AllPages<proto::AdoptResponse>(fs_, proto::ADOPT, std::move(request));
}

Task<Result<proto::MendChunkResponse>> ClusterAdmin::MendChunk(uint64_t chunk, uint64_t source, bool recover) {
  proto::MendChunkRequest request;
  request.set_chunk(chunk);
  request.set_source(source);
  request.set_recover(recover);
  return fs_->Ask<proto::MendChunkResponse>(proto::MEND_CHUNK, request);
}

Task<Result<proto::RestoreReport>> ClusterAdmin::RestoreStatus() {
  return fs_->Ask<proto::RestoreReport>(proto::RESTORE_STATUS, proto::RestoreStatusRequest());
}

Task<Result<proto::FsckResponse>> ClusterAdmin::Fsck(proto::FsckRequest request) {
  if (!request.has_give_up()) return fs_->Ask<proto::FsckResponse>(proto::FSCK, request);
  request.mutable_give_up()->set_user(fs_->call().user);
  return fs_->Change<proto::FsckResponse>(proto::FSCK, std::move(request));
}

Task<Result<proto::FsckResponse>> ClusterAdmin::FsckPage(std::string path, std::string cursor) {
  proto::FsckRequest request;
  request.set_path(std::move(path));
  request.set_cursor(std::move(cursor));
  return Fsck(std::move(request));
}

Task<Result<proto::ExplainResponse>> ClusterAdmin::Explain(std::string subject) {
  proto::ExplainRequest request;
  request.set_subject(std::move(subject));
  return fs_->Ask<proto::ExplainResponse>(proto::EXPLAIN, request);
}

}  // namespace picket
