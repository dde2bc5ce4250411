#include "master/chunks/servers/server_duties.h"

#include <string>
#include <utility>

#include "common/obs/log.h"
#include "master/metadata/store/keys.h"

namespace picket {

Duty DutyOf(const proto::ServerDuty& row) {
  switch (row.kind()) {
    case proto::ServerDuty::DECOMMISSIONING: return Duty::kLeaving;
    case proto::ServerDuty::DECOMMISSIONED: return Duty::kLetGo;
    case proto::ServerDuty::MAINTENANCE: return Duty::kMaintenance;
    default: return Duty::kInService;
  }
}

ServerDuties::ServerDuties(Env& env, MetaStore& store, ServerTable& servers)
    : env_(env), store_(store), servers_(servers) {
  // What was staged and is dropped has not happened.
  store_.OnFailure([this] {
    if (auto loaded = Load(); !loaded) PICKET_LOG(env_, kError, "duties of servers: {}", loaded.error().ToString());
  });
}

Status ServerDuties::Load() {
  auto rows = store_.Scan(keys::kServerDuties, "", kMax);
  if (!rows) return Fail(rows.error());
  duties_.clear();
  for (const MetaRow& row : *rows) {
    proto::ServerDuty duty;
    if (!duty.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the row of a server's duty does not parse");
    duties_[ServerId(keys::LastNumber(row.key))] = std::move(duty);
  }
  Tell();
  return {};
}

void ServerDuties::Tell() {
  std::map<ServerId, Duty> duties;
  for (const auto& [server, duty] : duties_) duties[server] = DutyOf(duty);
  servers_.SetDuties(std::move(duties));
}

Status ServerDuties::Set(Batch* batch, ServerId server, proto::ServerDuty::Kind kind, int64_t until_ns) {
  if (kind == proto::ServerDuty::IN_SERVICE) {
    batch->Remove(keys::ServerDuty(server));
    duties_.erase(server);
  } else {
    if (duties_.size() >= kMax && !duties_.contains(server)) {
      const std::string why = std::to_string(kMax) + " chunkservers are out of service, which is the limit";
      return Fail(Error(Code::kUnavailable, why)
                      .WithNextStep("take some in again that are gone for good: picket server recommission NAME"));
    }
    proto::ServerDuty duty;
    duty.set_kind(kind);
    duty.set_since_ns(env_.WallNanos());
    duty.set_until_ns(until_ns);
    batch->Put(keys::ServerDuty(server), duty);
    duties_[server] = std::move(duty);
  }
  Tell();
  return {};
}

proto::ServerDuty ServerDuties::Of(ServerId server) const {
  const auto it = duties_.find(server);
  return it == duties_.end() ? proto::ServerDuty() : it->second;
}

bool ServerDuties::IsOver(const proto::ServerDuty& duty) const {
  return duty.kind() == proto::ServerDuty::MAINTENANCE && env_.WallNanos() >= duty.until_ns();
}

}  // namespace picket
