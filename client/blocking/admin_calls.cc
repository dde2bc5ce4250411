#include "client/blocking/admin_calls.h"

#include "client/blocking/inspect.h"
#include "client/blocking/upkeep.h"
#include "common/base/number.h"
#include "proto/gateways.pb.h"

namespace picket::client {
namespace {

template <class Response>
auto Translated(const picket::Result<Response>& answer) -> Result<decltype(Public(*answer))> {
  if (!answer) return PublicFailure(answer.error());
  return Public(*answer);
}

picket::Result<uint64_t> ParseServer(std::string_view server) {
  PICKET_TRY(CheckText("server id", server, 256));
  if (const auto id = ParseNumber<uint64_t>(server, 16); id && server.size() == 16) return *id;
  return Fail(picket::Error(Code::kInvalidArgument, std::string(server) + ": not the id of a server")
                  .WithNextStep("16 hex digits, as in: picket admin report"));
}

}  // namespace

Result<ChunkInfo> AdminCalls::DescribeChunk(uint64_t id) {
  const auto call = [id](FileSystem& files) { return files.DescribeChunk(ChunkId(id)); };
  PICKET_ASSIGN(answer, Call<proto::DescribeChunkResponse>(call));
  return Public(answer.chunk(), answer.path());
}

Result<ClusterInfo> AdminCalls::Report() { return ReportBy(&FileSystem::Report); }

Result<ClusterInfo> AdminCalls::ReportServers() { return ReportBy(&FileSystem::ReportServers); }

Result<ClusterInfo> AdminCalls::ReportBy(decltype(&FileSystem::Report) ask) {
  PICKET_ASSIGN(answer, Call<proto::ClusterReportResponse>([ask](FileSystem& files) { return (files.*ask)(); }));
  return Public(answer, master_);
}

Result<std::vector<client::LeaseInfo>> AdminCalls::Leases(std::string_view under) {
  const auto call = [under = std::string(under)](FileSystem& files) { return files.ListLeases(under); };
  PICKET_ASSIGN(answer, Call<std::vector<proto::LeaseInfo>>(under, call));
  std::vector<client::LeaseInfo> leases;
  leases.reserve(answer.size());
  for (const auto& lease : answer) leases.push_back(Public(lease));
  return leases;
}

Result<LeaseState> AdminCalls::ShowLease(std::string_view path) {
  const auto call = [path = std::string(path)](FileSystem& files) { return files.ShowLease(path); };
  PICKET_ASSIGN(answer, Call<proto::ShowLeaseResponse>(path, call));
  return LeaseState{.open = answer.open(),
                    .lease = Public(answer.lease()),
                    .status = Public(answer.status(), std::string(path)),
                    .lock_delay_left_ms = answer.lock_delay_left_ms()};
}

Result<Recovered> AdminCalls::RecoverLease(std::string_view path, bool wait) {
  const auto call = [path = std::string(path), wait](FileSystem& files) { return files.RecoverLease(path, wait); };
  PICKET_ASSIGN(answer, Call<proto::RecoverLeaseResponse>(path, call));
  return Recovered{.closed = answer.closed(),
                   .generation = answer.generation(),
                   .status = Public(answer.status(), std::string(path))};
}

Result<SafeModeInfo> AdminCalls::SafeMode(SafeModeAction action) {
  static constexpr proto::SafeModeRequest::Action kActions[] = {
      proto::SafeModeRequest::GET, proto::SafeModeRequest::ENTER, proto::SafeModeRequest::LEAVE,
      proto::SafeModeRequest::FORCE_EXIT};
  proto::SafeModeRequest request;
  request.set_action(kActions[static_cast<size_t>(action)]);
  return Translated(
      Run<proto::SafeModeResponse>([request](FileSystem& files) { return files.admin().SafeMode(request); }));
}

Result<RepairInfo> AdminCalls::Repair() {
  return Translated(Run<proto::RepairStatusResponse>([](FileSystem& files) { return files.admin().RepairStatus(); }));
}

Result<std::vector<ServerDutyInfo>> AdminCalls::Duties(std::string_view server) {
  PICKET_TRY(Published(CheckText("server", server)));
  proto::ServerAdminRequest request;
  request.set_server(std::string(server));
  const auto call = [request](FileSystem& files) { return files.admin().ServerAdmin(request); };
  PICKET_ASSIGN(answer, Call<proto::ServerAdminResponse>(call));
  std::vector<ServerDutyInfo> servers;
  for (const auto& state : answer.servers()) servers.push_back(Public(state));
  return servers;
}

Result<ServerDutyInfo> AdminCalls::SetDuty(std::string_view server, ServerAction action, uint64_t maintenance_ms) {
  PICKET_TRY(Published(CheckText("server", server)));
  static constexpr proto::ServerAdminRequest::Action kActions[] = {
      proto::ServerAdminRequest::DECOMMISSION, proto::ServerAdminRequest::MAINTAIN,
      proto::ServerAdminRequest::RECOMMISSION, proto::ServerAdminRequest::FORGET};
  proto::ServerAdminRequest request;
  request.set_action(kActions[static_cast<size_t>(action)]);
  request.set_server(std::string(server));
  request.set_maintenance_ms(maintenance_ms);
  const auto call = [request](FileSystem& files) { return files.admin().ServerAdmin(request); };
  PICKET_ASSIGN(answer, Call<proto::ServerAdminResponse>(call));
  return answer.servers().empty() ? ServerDutyInfo() : Public(answer.servers(0));
}

Result<BalanceInfo> AdminCalls::Balance(BalanceAction action, double threshold, uint64_t bytes_per_second) {
  static constexpr proto::BalanceRequest::Action kActions[] = {proto::BalanceRequest::PLAN, proto::BalanceRequest::RUN,
                                                               proto::BalanceRequest::STOP};
  proto::BalanceRequest request;
  request.set_action(kActions[static_cast<size_t>(action)]);
  request.set_threshold(threshold);
  request.set_bytes_per_second(bytes_per_second);
  return Translated(
      Run<proto::BalanceResponse>([request](FileSystem& files) { return files.admin().Balance(request); }));
}

Result<std::vector<QuarantineEntry>> AdminCalls::ListQuarantine(std::string_view server) {
  return Quarantine(proto::QuarantineRequest::LIST, server, {}, false);
}

Result<std::vector<QuarantineEntry>> AdminCalls::RestoreQuarantine(std::string_view server,
                                                                   const std::vector<std::string>& names) {
  return Quarantine(proto::QuarantineRequest::RESTORE, server, names, false);
}

Result<std::vector<QuarantineEntry>> AdminCalls::PurgeQuarantine(std::string_view server,
                                                                 const std::vector<std::string>& names, bool force) {
  return Quarantine(proto::QuarantineRequest::PURGE, server, names, force);
}

Result<std::vector<ScrubInfo>> AdminCalls::Scrub(std::string_view server, bool now) {
  proto::ScrubRequest request;
  request.set_now(now);
  if (!server.empty()) {
    PICKET_ASSIGN(id, Published(ParseServer(server)));
    request.set_server(id);
  }
  return Translated(Run<proto::ScrubResponse>([request](FileSystem& files) { return files.admin().Scrub(request); }));
}

Result<std::vector<DiskInfo>> AdminCalls::Disks(std::string_view server, DiskAction action, std::string_view path,
                                                bool force) {
  using Action = DiskCommand::Action;
  static constexpr Action kActions[] = {Action::kList, Action::kAdd, Action::kRemove};
  PICKET_ASSIGN(id, Published(ParseServer(server)));
  const DiskCommand request{id, kActions[static_cast<size_t>(action)], std::string(path), force};
  return Translated(
      Run<proto::DisksResponse>(path, [request](FileSystem& files) { return files.admin().Disks(request); }));
}

Result<std::vector<GatewayInfo>> AdminCalls::Gateways() {
  PICKET_ASSIGN(answer, Call<proto::GatewaysResponse>([](FileSystem& files) { return files.Gateways(); }));
  std::vector<GatewayInfo> gateways;
  for (const proto::GatewayInfo& from : answer.gateways()) {
    const auto address = [&from](uint32_t port) {
      return Endpoint(from.host(), static_cast<uint16_t>(port)).ToString();
    };
    gateways.push_back({.rpc_address = address(from.rpc_port()),
                        .data_address = address(from.data_port()),
                        .http_address = address(from.http_port()),
                        .rack = from.rack(),
                        .tls = from.tls(),
                        .ip = from.ip(),
                        .simple = !from.hadoop_off(),
                        .tokens = from.sasl(),
                        .kerberos_principal = from.kerberos_principal()});
    if (from.s3_port() == 0) continue;
    GatewayInfo& gateway = gateways.back();
    gateway.s3_root = from.s3_root();
    gateway.s3_own_certificate = !from.s3_host().empty();
    gateway.s3_names.assign(from.s3_names().begin(), from.s3_names().end());
    const Endpoint s3(gateway.s3_own_certificate ? from.s3_host() : from.host(), static_cast<uint16_t>(from.s3_port()));
    gateway.s3_url = (from.tls() || gateway.s3_own_certificate ? "https://" : "http://") + s3.ToString();
  }
  return gateways;
}

Result<AdoptReport> AdminCalls::Adopt(bool discard, bool dry_run, const std::vector<uint64_t>& chunks) {
  proto::AdoptRequest request;
  request.set_discard(discard);
  request.set_dry_run(dry_run);
  for (const uint64_t chunk : chunks) request.add_chunks(chunk);
  return Translated(Run<proto::AdoptResponse>([request](FileSystem& files) { return files.admin().Adopt(request); }));
}

Result<FsckPage> AdminCalls::Fsck(std::string_view path, const FsckOptions& options, std::string_view cursor) {
  PICKET_ASSIGN(request, Published(client::ToProto(path, options)));
  request.set_cursor(std::string(cursor));
  return Translated(
      Run<proto::FsckResponse>(path, [request](FileSystem& files) { return files.admin().Fsck(request); }));
}

Result<SetAsideReplicas> AdminCalls::FindSetAside(const std::vector<uint64_t>& chunks) {
  proto::FsckRequest request;
  for (const uint64_t chunk : chunks) request.add_find(chunk);
  if (chunks.empty()) return SetAsideReplicas();
  const auto call = [request](FileSystem& files) { return files.admin().Fsck(request); };
  PICKET_ASSIGN(answer, Call<proto::FsckResponse>(call));
  return SetAsideOf(answer);
}

Result<std::string> AdminCalls::GiveUp(std::string_view path, uint64_t inode, uint64_t chunk,
                                       const std::vector<std::string>& gone) {
  PICKET_ASSIGN(request, Published(client::ToProto(path, FsckOptions{.gone = gone})));
  request.mutable_give_up()->set_inode(inode);
  request.mutable_give_up()->set_chunk(chunk);
  const auto call = [request](FileSystem& files) { return files.admin().Fsck(request); };
  PICKET_ASSIGN(answer, Call<proto::FsckResponse>(path, call));
  return answer.trash_path();
}

Result<Explanation> AdminCalls::Explain(std::string_view subject) {
  return Translated(Run<proto::ExplainResponse>(
      subject, [subject = std::string(subject)](FileSystem& files) { return files.admin().Explain(subject); }));
}

Result<std::vector<QuarantineEntry>> AdminCalls::Quarantine(proto::QuarantineRequest::Action action,
                                                            std::string_view server,
                                                            const std::vector<std::string>& names, bool force) {
  PICKET_ASSIGN(id, Published(ParseServer(server)));
  proto::QuarantineRequest request;
  request.set_server(id);
  request.set_action(action);
  for (const std::string& name : names) {
    PICKET_TRY(Published(CheckText("replica name", name)));
    request.add_entries(name);
  }
  request.set_force(force);
  return Translated(
      Run<proto::QuarantineResponse>([request](FileSystem& files) { return files.admin().Quarantine(request); }));
}

}  // namespace picket::client
