// Links of finite bandwidth: one in each direction between every node and its switch, and optionally a trunk between
// two switches. They are used only if Config::link_bytes_per_s is set.
//
// Each direction of a connection is a Flow, whose bytes cross the links in segments.
// 1. A link serves its flows in equal shares (start-time fair queueing), and each flow has a window. Together they give
//    the max-min fair rates that TCP approximates. There is no slow start and no loss from congestion.
// 2. A segment is delayed at least as long as it would be in a FIFO buffer that holds Config::link_queue of traffic,
//    so bulk transfers delay the small messages of other connections.
// 3. Packet headers take their share of a link. Acknowledgements take none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "common/env/env.h"

namespace picket::sim {

class Flow;
class Node;
class World;

// In bytes per second.
constexpr uint64_t Kbit(uint64_t per_s) { return per_s * 125; }
constexpr uint64_t Mbit(uint64_t per_s) { return Kbit(per_s * 1000); }

// Draws the one-way delay of an idle network.
Nanos Latency(World& world);

struct Segment {
  std::shared_ptr<Flow> flow;
  uint64_t bytes = 0;
  size_t hop = 0;      // index into the flow's path
  Nanos fifo_until{};  // when it would have left the FIFO buffers of its hops so far
};

// One direction of a cable.
class Link {
 public:
  Link(World& world, uint64_t bytes_per_s) : world_(world), bytes_per_s_(bytes_per_s) {}

  uint64_t bytes_per_s() const { return bytes_per_s_; }
  // Applies from the next segment. REQUIRES: not 0; World::Cut stops traffic.
  void SetRate(uint64_t bytes_per_s);
  // Without packet headers.
  uint64_t carried_bytes() const { return carried_bytes_; }
  Nanos QueueDelay() const;

 private:
  friend class Flow;
  // `finish_tag` is the flow's state at this link.
  void Enqueue(Segment segment, uint64_t* finish_tag);
  void Drop(const Flow& flow);
  void TransmitNext();
  Nanos TimeFor(uint64_t bytes) const;

  World& world_;
  uint64_t bytes_per_s_;
  std::multimap<uint64_t, Segment> queue_;  // by start tag; bounded by the windows of the flows
  uint64_t queued_bytes_ = 0;
  uint64_t virtual_time_ = 0;
  uint64_t carried_bytes_ = 0;
  bool busy_ = false;
};

// All links of a world. They outlive the crashes of their nodes.
class Links {
 public:
  explicit Links(World& world) : world_(world) {}

  // These three REQUIRE Config::link_bytes_per_s.
  Link& egress(const Node& node) { return PortOf(node).egress; }
  Link& ingress(const Node& node) { return PortOf(node).ingress; }
  void SetRate(const Node& node, uint64_t bytes_per_s);
  // Moves the nodes to a second switch, behind a trunk. Existing connections keep their path.
  void SetTrunk(const std::vector<Node*>& behind, uint64_t bytes_per_s);

  // Empty within one node, and if links are not used.
  std::vector<Link*> Path(const Node& from, const Node& to);
  Nanos QueueDelay(const Node& from, const Node& to);

 private:
  struct Port {
    Port(World& world, uint64_t bytes_per_s) : egress(world, bytes_per_s), ingress(world, bytes_per_s) {}
    Link egress;
    Link ingress;
  };
  Port& PortOf(const Node& node);

  World& world_;
  std::map<uint32_t, Port> ports_;  // by node index
  std::unique_ptr<Port> trunk_;     // as seen from the second switch
  std::set<uint32_t> behind_trunk_;
};

// Moves a byte stream along a path. It knows only offsets; the socket keeps the frames.
class Flow {
 public:
  // `owner` owns the flow, and is kept alive while segments travel. `on_arrival` is called for each of them.
  Flow(World& world, const std::vector<Link*>& path, std::weak_ptr<void> owner, std::function<void()> on_arrival);

  // The stream may be sent up to this offset.
  void SendUpTo(uint64_t end);
  // The receiver takes what has arrived, which opens the window. Returns the number of new bytes.
  uint64_t Acknowledge();
  // Drops the segments that wait at links. Nothing is sent afterwards.
  void Cancel();

  uint64_t acknowledged() const { return acknowledged_; }
  // Enough bytes to keep the slowest link busy when all buffers on the path are full.
  uint64_t Window() const;

 private:
  friend class Link;
  struct Hop {
    Link* link = nullptr;
    uint64_t finish_tag = 0;
  };
  uint64_t SlowestRate() const;
  void FillWindow();
  void Forward(Segment segment);

  World& world_;
  std::vector<Hop> path_;
  const std::weak_ptr<void> owner_;
  const std::function<void()> on_arrival_;
  uint64_t end_ = 0;
  uint64_t sent_ = 0;
  uint64_t arrived_ = 0;
  uint64_t acknowledged_ = 0;
  Nanos last_arrival_{};
  bool cancelled_ = false;
};

}  // namespace picket::sim
