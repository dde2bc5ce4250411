#include "master/operations/status/writer_reports.h"

#include <fmt/format.h>

#include "proto/client_master.pb.h"

namespace picket {

void WriterReports::Note(const RpcRequest& request) {
  const auto host = [&request] { return request.peer.substr(0, request.peer.rfind(':')); };
  const auto note = [&](const auto& blamed) {
    for (int i = 0; i < std::min<int>(blamed.size(), kMaxServersPerHost); ++i) NoteBlamed(host(), ServerId(blamed[i]));
  };
  if (request.method == proto::GRANT) note(request.As<proto::GrantRequest>().failed_servers());
  if (request.method == proto::ADD_CHUNK) note(request.As<proto::AddChunkRequest>().exclude_servers());
  if (request.method == proto::COMMIT_SEAL && !hosts_.empty() && request.As<proto::CommitSealRequest>().length() > 0) {
    hosts_.erase(host());
  }
}

bool WriterReports::IsCurrent(ServerId id, const Blame& blame) const {
  const Server* server = servers_.Find(id);
  return server != nullptr && server->incarnation == blame.incarnation &&
         servers_.LivenessOf(*server) == Liveness::kLive && env_.Now() - blame.last < kMemory;
}

void WriterReports::NoteBlamed(const std::string& host, ServerId id) {
  if (servers_.LivenessOf(id) != Liveness::kLive) return;
  probe_.Suspect(id);
  const Mono now = env_.Now();
  if (now >= next_sweep_) {
    next_sweep_ = now + kMemory;
    for (auto& [name, blames] : hosts_) {
      std::erase_if(blames, [this](const auto& entry) { return !IsCurrent(entry.first, entry.second); });
    }
    std::erase_if(hosts_, [](const auto& entry) { return entry.second.empty(); });
  }
  if (hosts_.size() >= kMaxHosts && !hosts_.contains(host)) return;
  std::map<ServerId, Blame>& blames = hosts_[host];
  if (blames.size() >= kMaxServersPerHost && !blames.contains(id)) return;
  Blame& blame = blames[id];
  if (!IsCurrent(id, blame)) blame = {servers_.Find(id)->incarnation, now, now};
  blame.last = now;
  blame.persistent = now - blame.first >= kFailingFor && probe_.AnsweredSince(id, blame.first);
}

std::vector<std::string> WriterReports::Findings() const {
  std::vector<std::string> findings;
  for (const auto& [host, blames] : hosts_) {
    for (const auto& [id, blame] : blames) {
      if (!blame.persistent || !IsCurrent(id, blame)) continue;
      findings.push_back(fmt::format("writes from host {} keep failing at chunkserver {}, last {} s ago", host,
                                     servers_.Find(id)->endpoint.ToString(), (env_.Now() - blame.last) / 1s));
    }
  }
  return findings;
}

}  // namespace picket
