#include "tests/sim/world/links.h"

#include <algorithm>

#include "tests/sim/world/node.h"

namespace picket::sim {
namespace {

// TCP with timestamps over IPv4 and Ethernet.
constexpr uint64_t kPacketPayloadBytes = 1448;
constexpr uint64_t kPacketHeaderBytes = 66;
// Smaller segments make progress smoother, and cost more events.
constexpr uint64_t kSegmentsPerSecond = 250;
constexpr uint64_t kMaxPacketsPerSegment = 180;

uint64_t WithHeaders(uint64_t bytes) {
  return bytes + (bytes + kPacketPayloadBytes - 1) / kPacketPayloadBytes * kPacketHeaderBytes;
}

uint64_t SegmentBytes(uint64_t bytes_per_s) {
  const uint64_t packets = bytes_per_s / kSegmentsPerSecond / kPacketPayloadBytes;
  return std::clamp<uint64_t>(packets, 1, kMaxPacketsPerSegment) * kPacketPayloadBytes;
}

}  // namespace

Nanos Latency(World& world) {
  const Config& c = world.config();
  Rng& rng = world.net_rng();
  Nanos t(rng.Range(c.latency_min.count(), c.latency_max.count()));
  if (rng.Chance(c.tail_chance)) t += Nanos(rng.Range(0, c.tail_max.count()));
  if (c.loss > 0) {
    for (Nanos rto = c.retransmit_min; rng.Chance(c.loss); rto *= 2) t += rto;
  }
  return t;
}

void Link::SetRate(uint64_t bytes_per_s) {
  PICKET_CHECK(bytes_per_s > 0);
  bytes_per_s_ = bytes_per_s;
}

Nanos Link::TimeFor(uint64_t bytes) const {
  return Nanos(static_cast<int64_t>(WithHeaders(bytes) * 1'000'000'000 / bytes_per_s_));
}

Nanos Link::QueueDelay() const { return std::min(TimeFor(queued_bytes_), world_.config().link_queue); }

void Link::Enqueue(Segment segment, uint64_t* finish_tag) {
  segment.fifo_until = std::max(segment.fifo_until, world_.now()) + QueueDelay();
  const uint64_t start_tag = std::max(virtual_time_, *finish_tag);
  *finish_tag = start_tag + WithHeaders(segment.bytes);
  queued_bytes_ += segment.bytes;
  queue_.emplace(start_tag, std::move(segment));
  if (!busy_) TransmitNext();
}

void Link::Drop(const Flow& flow) {
  std::erase_if(queue_, [&](const auto& entry) {
    if (entry.second.flow.get() != &flow) return false;
    queued_bytes_ -= entry.second.bytes;
    return true;
  });
}

void Link::TransmitNext() {
  busy_ = !queue_.empty();
  if (!busy_) return;
  const auto first = queue_.begin();
  virtual_time_ = first->first;
  const uint64_t bytes = first->second.bytes;
  queued_bytes_ -= bytes;
  world_.After(TimeFor(bytes), [this, segment = std::move(first->second)]() mutable {
    carried_bytes_ += segment.bytes;
    ++segment.hop;
    segment.flow->Forward(segment);
    TransmitNext();
  });
  queue_.erase(first);
}

Links::Port& Links::PortOf(const Node& node) {
  const uint64_t rate = world_.config().link_bytes_per_s;
  PICKET_CHECK(rate > 0);
  return ports_.try_emplace(node.index(), world_, rate).first->second;
}

void Links::SetRate(const Node& node, uint64_t bytes_per_s) {
  egress(node).SetRate(bytes_per_s);
  ingress(node).SetRate(bytes_per_s);
}

void Links::SetTrunk(const std::vector<Node*>& behind, uint64_t bytes_per_s) {
  if (!trunk_) trunk_ = std::make_unique<Port>(world_, bytes_per_s);
  trunk_->egress.SetRate(bytes_per_s);
  trunk_->ingress.SetRate(bytes_per_s);
  for (const Node* node : behind) behind_trunk_.insert(node->index());
}

std::vector<Link*> Links::Path(const Node& from, const Node& to) {
  if (world_.config().link_bytes_per_s == 0 || &from == &to) return {};
  const bool from_behind = behind_trunk_.contains(from.index());
  if (from_behind == behind_trunk_.contains(to.index())) return {&egress(from), &ingress(to)};
  return {&egress(from), from_behind ? &trunk_->egress : &trunk_->ingress, &ingress(to)};
}

Nanos Links::QueueDelay(const Node& from, const Node& to) {
  Nanos delay{};
  for (const Link* link : Path(from, to)) delay += link->QueueDelay();
  return delay;
}

Flow::Flow(World& world, const std::vector<Link*>& path, std::weak_ptr<void> owner, std::function<void()> on_arrival)
    : world_(world), owner_(std::move(owner)), on_arrival_(std::move(on_arrival)) {
  for (Link* link : path) path_.push_back({.link = link});
}

void Flow::SendUpTo(uint64_t end) {
  end_ = end;
  FillWindow();
}

uint64_t Flow::Acknowledge() {
  const uint64_t bytes = arrived_ - acknowledged_;
  acknowledged_ = arrived_;
  FillWindow();
  return bytes;
}

void Flow::Cancel() {
  cancelled_ = true;
  for (const Hop& hop : path_) hop.link->Drop(*this);
}

uint64_t Flow::SlowestRate() const {
  uint64_t rate = UINT64_MAX;
  for (const Hop& hop : path_) rate = std::min(rate, hop.link->bytes_per_s());
  return rate;
}

uint64_t Flow::Window() const {
  const Config& config = world_.config();
  const uint64_t rate = SlowestRate();
  const Nanos delay = config.latency_max + config.link_queue * static_cast<int64_t>(path_.size());
  return rate * static_cast<uint64_t>(delay.count() / 1000) / 1'000'000 + (path_.size() + 2) * SegmentBytes(rate);
}

void Flow::FillWindow() {
  if (cancelled_ || sent_ >= end_) return;
  const uint64_t limit = std::min(end_, acknowledged_ + Window());
  const uint64_t segment_bytes = SegmentBytes(SlowestRate());
  while (sent_ < limit) {
    const uint64_t bytes = std::min(segment_bytes, end_ - sent_);
    sent_ += bytes;
    Forward({.flow = std::shared_ptr<Flow>(owner_.lock(), this), .bytes = bytes});
  }
}

void Flow::Forward(Segment segment) {
  if (cancelled_) return;
  if (segment.hop < path_.size()) {
    Hop& hop = path_[segment.hop];
    hop.link->Enqueue(std::move(segment), &hop.finish_tag);
    return;
  }
  last_arrival_ = std::max(last_arrival_, std::max(world_.now(), segment.fifo_until) + Latency(world_));
  world_.At(last_arrival_, [self = std::move(segment.flow), bytes = segment.bytes] {
    self->arrived_ += bytes;
    self->on_arrival_();
  });
}

}  // namespace picket::sim
