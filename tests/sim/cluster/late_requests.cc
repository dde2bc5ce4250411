#include "tests/sim/cluster/late_requests.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/rpc/client.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::sim {
namespace {

constexpr Nanos kSoonest = 1ms;
constexpr int kDoublings = 14;  // from kSoonest on: up to 16 s
constexpr Nanos kPatience = 10s;

// Soon often, late seldom.
Nanos Delay(Rng& rng) {
  const int64_t scale = int64_t{1} << rng.Below(kDoublings);
  return Nanos(rng.Range(kSoonest.count() * scale, kSoonest.count() * scale * 2));
}

// Of the requests to a master.
bool IsOfClient(proto::Method method) { return method < proto::REGISTER_BEGIN || method > proto::HELLO; }

}  // namespace

LateRequests::LateRequests(World& world, Parties parties)
    : world_(world), parties_(std::move(parties)), sender_(world.AddNode("late")), rng_(world.Stream("late")) {
  sender_.Start();
  world_.AddFrameObserver([this](Node& from, Node& to, const Frame& frame) { OnFrame(from, to, frame); });
  world_.AddObserver([this](Node& node, const ProtocolEvent& event) { OnEvent(node, event); });
}

void LateRequests::Begin(double chance) { chance_ = chance; }

void LateRequests::OnFrame(Node& from, Node& to, const Frame& frame) {
  const auto receiver = parties_.receivers.find(to.index());
  if (receiver == parties_.receivers.end() || &from == &sender_) return;
  proto::RpcHeader header;
  if (!header.ParseFromString(frame.header) || header.response() || !ChangesSomething(header.method())) return;
  if (header.method() == proto::REGISTER_COMPLETE) {
    proto::RegisterCompleteRequest r;
    if (r.ParseFromString(header.body())) fence_.OnBoot(ServerId(r.server()), Incarnation(r.incarnation()));
  }
  Copy copy;
  copy.method = header.method();
  copy.payload = frame.payload;
  if (receiver->second.server) copy.facts = FactsOf(header.method(), header.body());
  copy.body = std::move(*header.mutable_body());
  if (copy.facts) fence_.OnRequest(*receiver->second.server, *copy.facts);
  const Place place(to.index(), copy.facts ? copy.facts->chunk : ChunkId());
  Remember(place, std::move(copy));
}

void LateRequests::Remember(const Place& place, Copy copy) {
  auto [it, fresh] = copies_.try_emplace(place);
  if (fresh) by_age_.push_back(place);
  std::vector<Copy>& kind = it->second[copy.method];
  bytes_ += copy.bytes();
  if (kind.size() < kMaxPerKind) {
    kind.push_back(std::move(copy));
  } else {
    // A few of any age: some recent, some from long ago.
    Copy& old = kind[rng_.Below(kMaxPerKind)];
    bytes_ -= old.bytes();
    old = std::move(copy);
  }
  while (bytes_ > kMaxBytes && by_age_.size() > 1) {
    const auto oldest = copies_.find(by_age_.front());
    by_age_.pop_front();
    for (const auto& [method, list] : oldest->second) {
      for (const Copy& c : list) bytes_ -= c.bytes();
    }
    copies_.erase(oldest);
  }
}

void LateRequests::OnEvent(Node& node, const ProtocolEvent& e) {
  using Kind = ProtocolEvent::Kind;
  fence_.OnEvent(e);
  if (e.kind == Kind::kEpochActivated) ForgetClients(node.index());
  if (chance_ == 0 || !rng_.Chance(chance_)) return;
  switch (e.kind) {
    case Kind::kMarkRaised:
    case Kind::kReplicaCreated:
    case Kind::kReplicaDeleted:
    case Kind::kReplicaTruncated:
    case Kind::kReplicaSealed:
      return Stir(node.index(), e.chunk);
    case Kind::kVersionCommitted:
    case Kind::kChunkSealed:
    case Kind::kChunkCoded:
    case Kind::kChunkTruncated:
      Stir(node.index(), ChunkId());
      for (const auto& [index, receiver] : parties_.receivers) Stir(index, e.chunk);
      return;
    case Kind::kGenerationMinted:
    case Kind::kRecoveryBegun:
      return Stir(node.index(), ChunkId());
    case Kind::kAcknowledged:
    case Kind::kRecordAcknowledged:
      for (const auto& [index, receiver] : parties_.receivers) {
        if (rng_.Chance(0.1)) Stir(index, e.chunk);
      }
      return;
    case Kind::kEpochActivated:
      for (const auto& [index, receiver] : parties_.receivers) StirAny(index);
      return;
    default:
      return;
  }
}

void LateRequests::ForgetClients(uint32_t master) {
  ++activations_;
  const auto found = copies_.find(Place(master, ChunkId()));
  if (found == copies_.end()) return;
  std::erase_if(found->second, [this](const auto& kind) {
    if (!IsOfClient(kind.first)) return false;
    for (const Copy& c : kind.second) bytes_ -= c.bytes();
    return true;
  });
  if (!found->second.empty()) return;
  std::erase(by_age_, found->first);
  copies_.erase(found);
}

void LateRequests::StirAny(uint32_t node) {
  const auto first = copies_.lower_bound(Place(node, ChunkId()));
  const auto last = copies_.upper_bound(Place(node, ChunkId(UINT64_MAX)));
  const auto known = static_cast<uint64_t>(std::distance(first, last));
  for (uint64_t i = 0; known > 0 && i < 3; ++i) Stir(node, std::next(first, static_cast<ptrdiff_t>(rng_.Below(known)))->first.second);
}

void LateRequests::Stir(uint32_t node, ChunkId chunk) {
  const Place place(node, chunk);
  if (!copies_.contains(place)) return;
  for (uint64_t n = 1 + rng_.Below(3); n > 0; --n) {
    world_.After(Delay(rng_), [this, place] { Deliver(place); });
  }
}

void LateRequests::Deliver(const Place& place) {
  const auto found = copies_.find(place);
  if (chance_ == 0 || under_way_ >= kMaxUnderWay || found == copies_.end()) return;
  const auto& kinds = found->second;
  const auto& [method, list] = *std::next(kinds.begin(), static_cast<ptrdiff_t>(rng_.Below(kinds.size())));
  const Copy& copy = list[rng_.Below(list.size())];
  world_.Note(nullptr, LogLevel::kInfo,
              fmt::format("LATE {} to {}, chunk {}", proto::Method_Name(method), world_.node(place.first).name(),
                          ToString(place.second)));
  ++under_way_;
  ++delivered_;
  sender_.Spawn(Send(this, place.first, copy));
}

Task<> LateRequests::Send(LateRequests* self, uint32_t node, Copy copy) {
  const Receiver& receiver = self->parties_.receivers.at(node);
  std::optional<std::string> refuse;
  if (copy.facts) refuse = self->fence_.MustRefuse(*receiver.server, *copy.facts);
  Channel channel(self->sender_, receiver.at);
  if (!receiver.server && IsOfClient(copy.method)) {
    // A machine without power answers when it is back, with another master.
    const uint64_t activations = self->activations_;
    const Status connected = co_await channel.Connect(kPatience);
    if (!connected || activations != self->activations_) {
      --self->under_way_;
      ++self->refused_;
      co_return;
    }
  }
  auto reply = co_await channel.Call(copy.method, std::move(copy.body), std::move(copy.payload), kPatience);
  channel.Disconnect();
  --self->under_way_;
  if (!reply) ++self->refused_;
  // That refusal is right, even if another order has raised the mark to the same version before the answer is here.
  if (refuse && !reply) co_return;
  // What had to be refused when it left may have become a repeat on its way: the mark is its own by now.
  if (refuse) refuse = self->fence_.MustRefuse(*receiver.server, *copy.facts);
  if (copy.facts) self->Judge(*receiver.server, *copy.facts, refuse, reply ? nullptr : &reply.error());
}

void LateRequests::Judge(ServerId server, const RequestFacts& facts, const std::optional<std::string>& refuse,
                         const Error* error) {
  if (!parties_.trusted(server)) return;
  const std::string what = fmt::format("{} of chunk {} came late to server {}", proto::Method_Name(facts.method),
                                       ToString(facts.chunk), ToString(server));
  if (error == nullptr) {
    if (refuse) world_.Fail("late-accepted", fmt::format("{} and was obeyed: {}", what, *refuse));
    return;
  }
  if (auto why = fence_.FalseRefusal(server, facts, *error)) {
    world_.Fail("repeat-refused", fmt::format("{}: {}; {}", what, error->ToString(), *why));
  }
}

}  // namespace picket::sim
