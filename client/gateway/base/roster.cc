#include "client/gateway/base/roster.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/announce_gateway.h"
#include "client/core/caller.h"
#include "common/base/clock_offset.h"
#include "common/obs/log.h"
#include "common/rpc/user_load.h"

namespace picket::gateway {
namespace {

constexpr Nanos kStartPatience = 4s;
constexpr Nanos kProbeTimeout = 1s;

bool HasAliasIn(const proto::GatewayInfo* gateway, const std::set<std::string>& uuids) {
  std::string prefix = DataNode{gateway}.Uuid();
  prefix.pop_back();  // the alias
  const auto first = uuids.lower_bound(prefix);
  return first != uuids.end() && first->starts_with(prefix);
}

proto::Caller AnnouncingUser(const Options& options) {
  if (options.secure()) return {};  // it speaks for itself, as a host
  return CallerOf({.user = options.user, .groups = options.groups});
}

}  // namespace

std::string DataNode::Uuid() const { return fmt::format("{}:{}-{}", gateway->host(), gateway->data_port(), alias); }

Roster::Roster(Env& env, const Options& options, StreamPool* streams)
    : env_(env),
      patience_(options.operation_timeout),
      streams_(streams),
      master_(env, options.master, ClientId(env.Random() | 2), kAnnounceEvery, AnnouncingUser(options)),
      encryption_(env, options.self_encrypting) {}

void Roster::Start(const proto::GatewayInfo& self, std::vector<Roster*> followers) {
  followers_ = std::move(followers);
  self_ = self;
  expected_until_ = env_.Now() + kStartPatience;
  Update({});
  TellFollowers(/*list_changed=*/true);
  env_.Spawn(AnnounceLoop());
}

void Roster::TellFollowers(bool list_changed) {
  for (Roster* follower : followers_) {
    if (list_changed) {
      follower->env_.Post([follower, self = self_, all = all_, by_host = by_host_]() mutable {
        follower->self_ = std::move(self);
        follower->all_ = std::move(all);
        follower->by_host_ = std::move(by_host);
      });
    }
    follower->env_.Post([follower, state = state_, reach = reach_, expected_until = expected_until_] {
      follower->state_ = state;
      follower->reach_ = reach;
      follower->expected_until_ = expected_until;
    });
  }
}

void Roster::Update(const proto::GatewaysResponse& response) {
  version_ = response.version();
  all_.assign(1, self_);
  for (const proto::GatewayInfo& gateway : response.gateways()) {
    if (gateway.host() == self_.host() && gateway.rpc_port() == self_.rpc_port()) {
      all_.front() = gateway;
    } else if (gateway.tls() == self_.tls() && gateway.hadoop_off() == self_.hadoop_off()) {
      all_.push_back(gateway);  // any other might refuse this one's clients
    }
  }
  by_host_.clear();
  for (size_t i = reach_ ? 0 : 1; i < all_.size(); ++i) {
    by_host_.emplace(all_[i].host(), i);
    if (all_[i].ip() != all_[i].host()) by_host_.emplace(all_[i].ip(), i);
  }
}

proto::GatewaysRequest Roster::Reports() const {
  proto::GatewaysRequest reports;
  if (s3_certificate_) *reports.mutable_s3_certificate() = *s3_certificate_;
  *reports.mutable_encryption() = encryption_.Report();
  probe_.Fill(&reports);
  return reports;
}

void Roster::NoteReach(const std::string& cut_off) {
  if (reach_ && !cut_off.empty()) PICKET_LOG(env_, kError, "this gateway is not ready: it {}", cut_off);
  if (!reach_ && cut_off.empty()) PICKET_LOG(env_, kInfo, "this gateway is ready again");
  reach_ = cut_off.empty() ? Status() : Fail(Code::kUnavailable, "this gateway " + cut_off);
}

Task<> Roster::AnnounceLoop() {
  for (bool first = true; !leaving_; first = false) {
    const Mono sent = env_.Now();
    const proto::GatewaysRequest reports = Reports();
    const auto response = co_await AnnounceGateway(master_, self_, version_, clock_offset_ms_, /*leaving=*/false,
                                                   env_.Now() + 2 * kAnnounceEvery, EncodeLoad(streams_->Usage()),
                                                   limits_digest_, reports);
    if (response && reports.has_test_servers_after()) probe_.Begin(*response, sent);
    if (response) NoteReach(response->cut_off());
    if (response && response->has_user_limits()) {
      limits_digest_ = DigestOfLimits(response->user_limits());
      streams_->SetLimits(DecodeLimits(response->user_limits(), FairResource::kGateway));
    }
    if (response) clock_offset_ms_ = ClockOffsetMs(env_.WallNanos(), env_.Now() - sent, response->wall_ns());
    const bool list_changed = response && response->version() != version_;
    if (list_changed) Update(*response);
    if (response && !state_)
      PICKET_LOG(env_, kInfo, "the master at {} lists this gateway", master_.endpoint().ToString());
    if (!response && (state_ || first)) {
      PICKET_LOG(env_, kWarning, "this gateway cannot announce itself: {}", response.error().ToString());
    }
    if (response || !IsRetryable(response.error().code)) expected_until_ = env_.Now() + patience_;
    state_ = response ? Status() : Fail(response.error());
    TellFollowers(list_changed);
    co_await env_.Sleep(kAnnounceEvery);
  }
}

Task<Status> Roster::CheckMasterAround() {
  if (state_ || env_.Now() < expected_until_) co_return Status();
  // The master may have returned since the last announcement, or that failed only because this process was paused.
  proto::GatewaysRequest request;
  request.set_defaults_only(true);
  const auto response =
      co_await master_.Read<proto::GatewaysResponse>(proto::GATEWAYS, request, env_.Now() + kProbeTimeout);
  if (response || !IsRetryable(response.error().code)) co_return Status();
  co_return state_;
}

Task<> Roster::Leave() {
  leaving_ = true;
  std::erase_if(by_host_, [](const auto& entry) { return entry.second == 0; });  // this gateway
  if (!state_) co_return;
  // If this fails, the master takes the gateway for dead a little later.
  [[maybe_unused]] const auto left = co_await AnnounceGateway(master_, self_, version_, clock_offset_ms_,
                                                              /*leaving=*/true, env_.Now() + kAnnounceEvery);
}

const proto::GatewayInfo* Roster::Find(const std::string& uuid) const {
  const auto found = std::ranges::find(all_, uuid, [](const auto& gateway) { return DataNode{&gateway}.Uuid(); });
  return found == all_.end() ? nullptr : &*found;
}

std::vector<const proto::GatewayInfo*> Roster::Nearest(const std::string& client_ip) const {
  std::vector<const proto::GatewayInfo*> order;
  order.reserve(all_.size());
  const size_t first = all_.size() > 1 ? env_.Random() % all_.size() : 0;
  for (size_t i = 0; i < all_.size(); ++i) order.push_back(&all_[(first + i) % all_.size()]);
  if ((leaving_ || !reach_) && order.size() > 1) std::erase(order, &all_.front());
  const bool on_this_host = client_ip == self_.ip() || client_ip.starts_with("127.") || client_ip == "::1";
  const auto local = std::ranges::find_if(order, [&](const proto::GatewayInfo* gateway) {
    return on_this_host ? gateway == &all_.front() : gateway->ip() == client_ip;
  });
  if (local != order.end()) std::rotate(order.begin(), local, local + 1);
  return order;
}

std::vector<DataNode> Roster::ForWrite(const std::string& client_ip, size_t count,
                                       const std::set<std::string>& existing,
                                       const std::set<std::string>& excluded) const {
  std::vector<const proto::GatewayInfo*> order = Nearest(client_ip);
  if (!excluded.empty()) std::erase_if(order, [&](const auto* gateway) { return HasAliasIn(gateway, excluded); });
  if (order.empty()) order.push_back(&all_.front());  // it is answering, whatever the client has seen of it before
  std::vector<DataNode> nodes;
  for (size_t i = 0; nodes.size() < count; ++i) {
    const DataNode node{order[i % order.size()], i / order.size()};
    const std::string uuid = node.Uuid();
    if (!existing.contains(uuid) && !excluded.contains(uuid)) nodes.push_back(node);
  }
  return nodes;
}

std::vector<DataNode> Roster::ForRead(const std::string& client_ip, const proto::ChunkLocation* chunk,
                                      size_t if_unknown) const {
  std::vector<DataNode> nodes;
  const auto uses = [&](const proto::GatewayInfo* gateway) {
    return static_cast<size_t>(std::ranges::count(nodes, gateway, &DataNode::gateway));
  };
  size_t count = chunk == nullptr ? if_unknown : 0;
  for (const auto& replica : (chunk != nullptr ? *chunk : proto::ChunkLocation::default_instance()).replicas()) {
    if (!replica.readable()) continue;
    ++count;
    const auto [begin, end] = by_host_.equal_range(replica.hop().host());
    const auto least_used =
        std::ranges::min_element(begin, end, {}, [&](const auto& at) { return uses(&all_[at.second]); });
    if (least_used != end) nodes.push_back({&all_[least_used->second], uses(&all_[least_used->second])});
  }
  const auto local = std::ranges::find(nodes, client_ip, [](const DataNode& node) { return node.gateway->ip(); });
  if (local != nodes.end()) std::rotate(nodes.begin(), local, local + 1);
  // Java tries every entry before it gives up, and all of them read the same fragments.
  constexpr size_t kGatewaysForCodedChunk = 3;
  if (chunk != nullptr && chunk->has_coding()) {
    count = kGatewaysForCodedChunk;
    if (nodes.size() > count) nodes.erase(nodes.begin() + kGatewaysForCodedChunk, nodes.end());
  }
  count = std::max<size_t>(count, 1);
  if (nodes.size() == count) return nodes;
  const std::vector<const proto::GatewayInfo*> others = Nearest(client_ip);
  while (nodes.size() < count) {
    const proto::GatewayInfo* gateway = std::ranges::min(others, {}, uses);
    nodes.push_back({gateway, uses(gateway)});
  }
  return nodes;
}

}  // namespace picket::gateway
