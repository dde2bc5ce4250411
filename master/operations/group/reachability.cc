#include "master/operations/group/reachability.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "master/chunks/servers/server_table.h"

namespace picket {
namespace {

constexpr std::string_view kCannotBeReached = "it could not be reached by ";

}  // namespace

void Reachability::NoteAwaitActive(const RpcRequest& request) {
  const auto stranded = request.As<proto::AwaitActiveRequest>().stranded();
  if (stranded == proto::AwaitActiveRequest::CLIENT) stranded_client_ = env_.Now();
  const bool is_server = request.identity == nullptr || request.identity->role == Role::kChunkserver;
  if (stranded != proto::AwaitActiveRequest::CHUNKSERVER || !is_server) {
    stranded_servers_.erase(request.peer);
  } else if (stranded_servers_.size() <= ServerTable::kMaxServers) {
    stranded_servers_[request.peer] = env_.Now();
  }
}

proto::GroupMember::Callers Reachability::Callers(size_t reporters) {
  std::erase_if(stranded_servers_, [this](const auto& entry) { return env_.Now() - entry.second > kMemory; });
  proto::GroupMember::Callers callers;
  callers.set_chunkservers(static_cast<uint32_t>(std::max(reporters, stranded_servers_.size())));
  callers.set_stranded_chunkservers(static_cast<uint32_t>(stranded_servers_.size()));
  callers.set_stranded_client(stranded_client_ && env_.Now() - *stranded_client_ <= kMemory);
  return callers;
}

void Reachability::BeginTerm(const std::string& cause) {
  if (cause.starts_with(kCannotBeReached) && !PICKET_MUTANT(successor_keeps_seat)) replaced_unreachable_ = env_.Now();
}

bool Reachability::KeepsSeatFor(Nanos time) const {
  return replaced_unreachable_ && env_.Now() - *replaced_unreachable_ < time;
}

std::optional<Reachability::Resignation> Reachability::FindBetterMaster(const MemberRoster& roster,
                                                                        size_t live_servers) const {
  std::optional<Resignation> best;
  size_t most = live_servers;
  for (const auto& [address, member] : roster.others()) {
    const proto::GroupMember::Callers& callers = member.row.callers();
    if (!roster.IsFit(member) || callers.chunkservers() < most) continue;
    const bool for_servers = callers.stranded_chunkservers() >= std::max<size_t>(live_servers, 1) &&
                             callers.chunkservers() > live_servers && !KeepsSeatFor(kKeptFromServers);
    const bool for_clients = callers.stranded_client() && !client_was_served_ && !KeepsSeatFor(kKeptFromClients);
    if (!for_servers && !for_clients) continue;
    most = callers.chunkservers();
    best = {address,
            fmt::format("{}{} that reached {}", kCannotBeReached, for_servers ? "chunkservers" : "clients", address)};
  }
  return best;
}

// It counts periods and not time, so that a pause of this process is no evidence.
std::optional<Reachability::Resignation> Reachability::Judge(const MemberRoster& roster, size_t live_servers,
                                                             bool has_tenure) {
  const auto better = has_tenure ? FindBetterMaster(roster, live_servers) : std::nullopt;
  client_was_served_ = false;
  periods_ = better ? periods_ + 1 : 0;
  return periods_ >= kPatience ? better : std::nullopt;
}

}  // namespace picket
