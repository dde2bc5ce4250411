#include "tests/sim/cluster/master_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "common/base/printable.h"
#include "master/metadata/database/meta_database.h"

namespace picket::sim {
namespace {

constexpr Nanos kCatchUpLimit = 2min;

using MemberRows = std::map<std::string, std::string>;

// Blocks.
Status ReadMemberRows(Env* env, const std::string& dir, MemberRows* rows) {
  const auto database = MetaDatabase::Prepare(env, {dir, 1 << 20});
  if (!database) return Fail(database.error());
  MetaDatabase::Cursor it = (*database)->Read(true);
  for (it.SeekToFirst(); it.valid(); it.Next()) rows->emplace(it.key(), it.value());
  return it.status();
}

EtcdConfig EtcdLatencies(const Config& config) {
  EtcdConfig etcd;
  etcd.latency_max = std::max(etcd.latency_max, config.latency_max);
  return etcd;
}

void SetEtcdFaultRate(EtcdConfig* config, double rate) {
  config->lost_request = config->lost_response = config->late = rate / 5;
  config->applied_but_failed = config->failed_then_late = rate / 5;
}

}  // namespace

MasterGroup::MasterGroup(World& world, std::vector<Node*> masters, std::function<void()> on_takeover)
    : world_(world), masters_(std::move(masters)), etcd_(world, EtcdLatencies(world.config())), checker_(world) {
  etcd_.AddObserver(
      [this, on_takeover = std::move(on_takeover)](Node& from, const KvTxn& txn, const KvTxnResult& result) {
        if (checker_.OnTxn(from, txn, result)) on_takeover();
      });
  world_.AddDeathObserver([this](Node& node, bool) { checker_.OnDeath(node); });
  world_.AddSendObserver(
      [this](Node& from, Node& to, uint64_t connection, const Frame& frame) { OnSend(from, to, connection, frame); });
}

void MasterGroup::OnSend(Node& from, Node& to, uint64_t connection, const Frame& frame) {
  const bool from_master = std::ranges::count(masters_, &from) > 0;
  const bool to_master = std::ranges::count(masters_, &to) > 0;
  proto::RpcHeader header;
  if ((!from_master && !to_master) || !header.ParseFromString(frame.header)) return;
  if (to_master && !header.response()) checker_.OnRequest(connection, header);
  if (from_master && header.response()) checker_.OnResponse(from, connection, header);
}

GroupOptions MasterGroup::Options(GroupOptions times) {
  times.etcd = SimEtcd::endpoints();
  times.connect = etcd_.factory();
  return times;
}

Node& MasterGroup::standby(size_t i) const {
  const auto first = static_cast<size_t>(std::ranges::find(masters_, &holder()) - masters_.begin());
  return *masters_[(first + 1 + i % (masters_.size() - 1)) % masters_.size()];
}

Fn MasterGroup::Apply(const Fault& fault, Node& node) {
  const auto endpoint = static_cast<size_t>(fault.argument);
  switch (fault.kind) {
    case FaultKind::kEtcdCut:
      endpoint < SimEtcd::kEndpoints ? etcd_.Cut(node, endpoint) : etcd_.Cut(node);
      return [this, &node] { etcd_.Heal(node); };
    case FaultKind::kEtcdDown:
      etcd_.SetDown(endpoint % SimEtcd::kEndpoints, true);
      return [this, endpoint] { etcd_.SetDown(endpoint % SimEtcd::kEndpoints, false); };
    case FaultKind::kEtcdFlaky:
      SetEtcdFaultRate(&etcd_.config(), static_cast<double>(fault.argument) / 100);
      return [this] { SetEtcdFaultRate(&etcd_.config(), 0); };
    case FaultKind::kEtcdQuota:
      etcd_.store().set_alarm(true);
      return [this] { etcd_.store().set_alarm(false); };
    default:
      PICKET_CHECK(fault.kind == FaultKind::kEtcdElection);
      etcd_.LoseLeader(fault.lasts);
      return [] {};
  }
}

void MasterGroup::Restore(EtcdStore contents) {
  etcd_.Restore(std::move(contents));
  checker_.Resynchronize(etcd_.store());
}

bool MasterGroup::AllApplied() const {
  return std::ranges::all_of(masters_, [this](const Node* master) {
    return master->alive() && checker_.applied(*master) == checker_.head().revision();
  });
}

void MasterGroup::CheckMembersEqual(const std::string& dir) {
  if (!world_.RunUntil([this] { return AllApplied(); }, kCatchUpLimit)) {
    std::string positions;
    for (const Node* master : masters_)
      positions += fmt::format(", {} at {}", master->name(), checker_.applied(*master));
    return world_.Fail("member-lags", fmt::format("the journal ends at {}{}", checker_.head().revision(), positions));
  }
  for (Node* master : masters_) {
    master->Crash(Node::Death::kPower);
    master->Start();
  }
  std::vector<MemberRows> rows(masters_.size());
  for (size_t i = 0; i < masters_.size(); ++i) {
    Node& master = *masters_[i];
    Status read = Fail(Code::kDeadlineExceeded, "its database does not open");
    RunTask(world_, master, master.Offload([&] { read = ReadMemberRows(&master, dir, &rows[i]); }));
    if (!read) return world_.Fail("members-differ", master.name() + ": " + read.error().ToString());
    const auto [first, other] = std::ranges::mismatch(rows.front(), rows[i]);
    if (first == rows.front().end() && other == rows[i].end()) continue;
    const bool extra = first == rows.front().end() || (other != rows[i].end() && other->first < first->first);
    return world_.Fail("members-differ", fmt::format("{} and {} differ in the row {}", masters_.front()->name(),
                                                     master.name(), Printable((extra ? other : first)->first)));
  }
}

}  // namespace picket::sim
