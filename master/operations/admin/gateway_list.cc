#include "master/operations/admin/gateway_list.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/rpc/user_load.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// Clients put these into URLs and configuration files.
bool IsGatewayHost(const std::string& host) {
  constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:";
  return !host.empty() && host.size() <= GatewayList::kMaxHostBytes && host.find_first_not_of(kAllowed) == host.npos;
}

bool IsGatewayPort(uint32_t port) { return port > 0 && port <= UINT16_MAX; }

std::string GatewayKey(const Endpoint& address) { return std::string(keys::kGateways) + address.ToString(); }

bool IsGatewayDown(const GatewayList::Known& gateway) { return gateway.row.state() != proto::KnownGateway::RUNNING; }

}  // namespace

GatewayList::GatewayList(Env& env, MetaStore& store, DutyHandle duty, Changes changes, const Serving& serving,
                         const Namespace& names, const ServerTable& servers, FileLayout defaults)
    : env_(env),
      store_(store),
      duty_(duty),
      changes_(changes),
      serving_(serving),
      names_(names),
      servers_(servers),
      defaults_(defaults) {
  // Staged rows and removals have been dropped.
  store_.OnFailure([this] {
    for (const auto& [address, gateway] : gateways_) unsaved_.insert(address);
    if (const Status loaded = Load(); !loaded)
      PICKET_LOG(env_, kError, "known gateways: {}", loaded.error().ToString());
  });
}

Status GatewayList::Load() {
  PICKET_ASSIGN(rows, store_.Scan(keys::kGateways, "", kMaxGateways));
  for (const MetaRow& stored : rows) {
    proto::KnownGateway row;
    if (!row.ParseFromString(stored.value)) return Fail(Code::kCorrupt, "the row of a known gateway does not parse");
    gateways_.try_emplace(GatewayAddress(row.info()), Known{.row = row, .heard = env_.Now()});
  }
  return {};
}

void GatewayList::Register(RpcServer* server) {
  server->Handle<proto::GATEWAYS>([this](auto request, Mono) { return Answer(std::move(request)); });
  changes_.Register<proto::FORGET_GATEWAY, &GatewayList::Forget>(server, this);
}

Status GatewayList::Announce(const proto::GatewaysRequest& request) {
  if (!IsSuperuser(names_.superusers(), request.caller())) {
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("user {} may not announce a gateway, to which other users' data would be sent",
                                  Quoted(request.caller().user())))
                    .WithNextStep("run the gateway as the master's user, or as a member of its supergroup"));
  }
  proto::GatewayInfo info = request.self();
  if (!IsGatewayHost(info.host()) || !IsGatewayHost(info.ip()) || !IsGatewayPort(info.rpc_port()) ||
      !IsGatewayPort(info.data_port()) || !IsGatewayPort(info.http_port()) || info.s3_port() > UINT16_MAX ||
      (!info.s3_host().empty() && !IsGatewayHost(info.s3_host()))) {
    return Fail(
        Error(Code::kInvalidArgument, fmt::format("gateway {} has no valid host and ports", Quoted(info.host())))
            .WithNextStep("set its `advertise` to a host name or an IP address"));
  }
  const Endpoint key = GatewayAddress(info);
  if (request.leaving()) {
    if (gateways_.contains(key)) MarkDown(&gateways_.at(key), proto::KnownGateway::STOPPED, 0ns);
    return {};
  }
  if (!gateways_.contains(key)) PICKET_TRY(MakeRoom());
  info.clear_s3_names();
  for (const std::string& name : request.self().s3_names()) {
    constexpr int kMaxS3Names = 100;
    if (info.s3_names_size() < kMaxS3Names && IsGatewayHost(name.substr(name.starts_with("*.") ? 2 : 0)))
      info.add_s3_names(name);
  }
  info.clear_rack();
  for (const auto& [id, server] : servers_.all()) {
    if (server.endpoint.host != info.host() && server.endpoint.host != info.ip()) continue;
    info.set_rack(server.rack);
    break;
  }
  Known& known = gateways_[key];
  proto::KnownGateway row;
  *row.mutable_info() = std::move(info);
  row.set_software(Abbreviated(request.software(), kMaxSoftwareBytes));
  row.set_since_ns(!known.row.has_info() || IsGatewayDown(known) ? env_.WallNanos() : known.row.since_ns());
  const bool changed = known.row.SerializeAsString() != row.SerializeAsString();
  if (changed) unsaved_.insert(key);
  if (changed || !known.listed) version_ = 0;
  const bool was_cut_off = known.cut_off;
  known = {.row = std::move(row), .heard = env_.Now(), .listed = true, .clock_offset_ms = request.clock_offset_ms()};
  if (request.load().size() <= kMaxLoadBytes) known.load = request.load();
  TakeReports(request, &known);
  if (known.cut_off != was_cut_off) version_ = 0;
  if (request.has_s3_certificate()) {
    constexpr size_t kMaxProblemBytes = 512;
    known.s3_certificate = request.s3_certificate();
    known.s3_certificate->set_problem(AbbreviatedMessage(request.s3_certificate().problem(), kMaxProblemBytes));
  }
  return {};
}

void GatewayList::TakeReports(const proto::GatewaysRequest& request, Known* gateway) {
  constexpr int kMaxDirectories = 8;
  for (const proto::DirectoryEncryption& directory : request.encryption()) {
    if (gateway->encryption.size() == kMaxDirectories) break;
    proto::DirectoryEncryption* const kept = gateway->encryption.Add();
    kept->set_purpose(Abbreviated(directory.purpose()));
    kept->set_path(Abbreviated(directory.path()));
    kept->set_kind(directory.kind());
    kept->set_locked(directory.locked());
  }
  if (!request.has_reach()) return;
  const GatewayReach& reach = gateway->reach.emplace(GatewayReach::From(request.reach(), servers_));
  if (reach.failures.empty()) return;
  gateway->cut_off = reach.IsCutOff(!reach.ReachesMost() && std::ranges::any_of(gateways_, [](const auto& other) {
    return other.second.listed && other.second.reach && other.second.reach->ReachesMost();
  }));
}

void GatewayList::AnswerReports(const proto::GatewaysRequest& request, proto::GatewaysResponse* response) const {
  const auto found = gateways_.find(GatewayAddress(request.self()));
  if (found == gateways_.end()) return;
  if (const Known& known = found->second; known.cut_off && known.reach) response->set_cut_off(known.reach->Describe());
  if (request.has_test_servers_after()) {
    ListTestServers(servers_, ServerId(request.test_servers_after()), env_.Now(), response);
  }
}

Status GatewayList::MakeRoom() {
  if (gateways_.size() < kMaxGateways) return {};
  const auto down = std::ranges::find_if(gateways_, [](const auto& entry) { return IsGatewayDown(entry.second); });
  if (down == gateways_.end()) {
    return Fail(Code::kInvalidArgument, fmt::format("a cluster has at most {} gateways", kMaxGateways));
  }
  unsaved_.insert(down->first);
  gateways_.erase(down);
  return {};
}

void GatewayList::MarkDown(Known* gateway, proto::KnownGateway::State state, Nanos ago) {
  gateway->row.set_state(state);
  gateway->row.set_since_ns(env_.WallNanos() - ago.count());
  if (std::exchange(gateway->listed, false)) version_ = 0;
  unsaved_.insert(GatewayAddress(gateway->row.info()));
}

void GatewayList::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the monitoring of gateways",
              .effect = TaskEffect::kObserves,
              .interval = 1s,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult GatewayList::Step() {
  for (auto& [address, gateway] : gateways_) {
    if (IsGatewayDown(gateway)) continue;
    if (!store_.CheckTenure()) gateway.heard = env_.Now();  // announcements are refused meanwhile
    const Nanos silence = env_.Now() - gateway.heard;
    if (silence >= kDeadAfter) MarkDown(&gateway, proto::KnownGateway::DEAD, silence);
  }
  Save();
  co_return NextStep::Idle();
}

void GatewayList::Save() {
  if (unsaved_.empty() || !JudgeTask(store_, serving_, TaskEffect::kChangesMetadata).runs()) return;
  Batch batch;
  for (const Endpoint& address : unsaved_) {
    if (const auto known = gateways_.find(address); known != gateways_.end()) {
      batch.Put(GatewayKey(address), known->second.row.SerializeAsString());
    } else {
      batch.Remove(GatewayKey(address));
    }
  }
  if (duty_.Stage(std::move(batch))) unsaved_.clear();
}

Result<Endpoint> GatewayList::FindNamed(const std::string& name) const {
  std::vector<Endpoint> found;
  for (const auto& [address, gateway] : gateways_) {
    if (address.ToString() == name || address.host == name) found.push_back(address);
  }
  if (found.size() == 1) return found.front();
  if (found.empty()) {
    return Fail(Error(Code::kNotFound, fmt::format("the master knows no gateway {}", Quoted(name)))
                    .WithNextStep("use the address that 'picket cluster status' shows"));
  }
  return Fail(Error(Code::kInvalidArgument, fmt::format("host {} has {} gateways", Quoted(name), found.size()))
                  .WithNextStep("add the port, as in " + found.front().ToString()));
}

Result<proto::ForgetGatewayResponse> GatewayList::Forget(const proto::ForgetGatewayRequest& request, Batch* batch) {
  if (!IsSuperuser(names_.superusers(), request.caller())) {
    return Fail(
        Error(Code::kPermissionDenied, fmt::format("user {} may not forget a gateway", Quoted(request.caller().user())))
            .WithNextStep("ask a superuser"));
  }
  PICKET_ASSIGN(address, FindNamed(request.address()));
  if (gateways_.at(address).listed) {
    return Fail(Error(Code::kConflict, fmt::format("gateway {} is running", address.ToString()))
                    .WithNextStep(fmt::format("stop it first; after a crash, wait {} s", kDeadAfter / 1s)));
  }
  PICKET_TRY(store_.CheckWritable());
  gateways_.erase(address);
  batch->Remove(GatewayKey(address));
  proto::ForgetGatewayResponse response;
  response.set_address(address.ToString());
  return response;
}

Task<Result<proto::GatewaysResponse>> GatewayList::Answer(proto::GatewaysRequest request) {
  if (request.has_self()) PICKET_CO_TRY(Announce(request));
  Save();
  while (version_ == 0) version_ = env_.Random();
  proto::GatewaysResponse response;
  response.set_version(version_);
  if (request.has_self()) serving_.SendUserLimits(request, &response);
  if (request.has_self()) AnswerReports(request, &response);
  response.set_wall_ns(env_.WallNanos());
  response.set_revision(store_.durable_revision());
  response.set_ticket(changes_.IssueTicket());
  response.set_default_replication(defaults_.replication);
  response.set_default_chunk_size(defaults_.chunk_size);
  response.set_superuser(IsSuperuser(names_.superusers(), request.caller()));
  *response.mutable_groups() = request.caller().groups();
  if (request.defaults_only() || request.known_version() == version_) co_return response;
  for (const auto& [key, known] : gateways_) {
    // The other gateways would offer it to their clients as a DataNode.
    const bool hidden = known.cut_off && request.has_self() && key != GatewayAddress(request.self()) &&
                        !PICKET_MUTANT(cut_off_not_offered);
    if (known.listed && !hidden) *response.add_gateways() = known.row.info();
  }
  co_return response;
}

}  // namespace picket
