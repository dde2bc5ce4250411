#include "master/chunks/servers/known_servers.h"

#include <utility>
#include <vector>

#include "common/base/release.h"
#include "common/obs/log.h"
#include "common/rpc/previous_release.h"
#include "master/chunks/servers/upgrade_order.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kLoadPage = 1000;
constexpr char kNotExpectedState[] = "dead";

proto::ServerReport RowOf(const Server& server) {
  proto::ServerReport row;
  *row.mutable_hop() = server.Address();
  row.set_rack(server.rack);
  row.set_software(server.software);
  previous_release::CompleteKnownServer(&row);
  return row;
}

}  // namespace

bool IsExpectedServer(const proto::ServerReport& row) { return row.state() != kNotExpectedState; }

KnownServers::KnownServers(Env& env, MetaStore& store, ServerTable& servers)
    : env_(env), store_(store), servers_(servers) {
  // What was staged and is dropped has not happened.
  store_.OnFailure([this] {
    if (auto loaded = Load(); !loaded) PICKET_LOG(env_, kError, "known servers: {}", loaded.error().ToString());
  });
}

Status KnownServers::Load() {
  release_noted_ = false;
  known_.clear();
  recorded_.clear();
  servers_.recorded_sites().clear();
  std::string after;
  for (;;) {
    auto rows = store_.Scan(keys::kKnownServers, after, kLoadPage);
    if (!rows) return Fail(rows.error());
    for (const MetaRow& row : *rows) {
      proto::ServerReport server;
      if (!server.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the row of a known server does not parse");
      Remember(ServerId(keys::LastNumber(row.key)), std::move(server));
    }
    if (rows->size() < kLoadPage) return {};
    after = rows->back().key;
  }
}

void KnownServers::Forget(Batch* batch, ServerId server) {
  batch->Remove(keys::KnownServer(server));
  known_.erase(server);
  recorded_.erase(server);
  servers_.recorded_sites().erase(server);
}

void KnownServers::Remember(ServerId id, proto::ServerReport row) {
  if (!IsExpectedServer(row)) {
    known_.erase(id);
  } else {
    known_[id] = row;
  }
  servers_.recorded_sites()[id] = {.host = row.hop().host(), .rack = row.rack()};
  recorded_[id] = std::move(row);
}

void KnownServers::Note(Batch* batch) {
  std::vector<ServerId> away;
  for (const auto& [id, row] : recorded_) {
    if (servers_.Find(id) != nullptr) continue;
    away.push_back(id);
    if (!release_noted_ && IsExpectedServer(row) && IsOfEarlierRelease(row.software())) {
      release_noted_ = true;
      batch->Put(keys::Counter(keys::kServedRelease), keys::EncodeU64(kRelease));
    }
  }
  if (std::exchange(stop_expecting_, false)) {
    for (ServerId id : away) {
      if (servers_.DutyOf(id) == Duty::kLetGo) Forget(batch, id);
      if (!known_.contains(id)) continue;
      proto::ServerReport row = known_.at(id);
      row.set_state(kNotExpectedState);
      batch->Put(keys::KnownServer(id), row);
      Remember(id, std::move(row));
    }
    std::erase_if(away, [this](ServerId id) { return !recorded_.contains(id); });
  }
  for (const auto& [id, server] : servers_.all()) {
    if (server.forgotten) continue;
    proto::ServerReport row = RowOf(server);
    std::string bytes = row.SerializeAsString();
    const auto known = known_.find(id);
    if (known != known_.end() && known->second.SerializeAsString() == bytes) continue;
    if (!recorded_.contains(id) && recorded_.size() >= kMax) {
      if (away.empty()) return;
      Forget(batch, away.back());
      away.pop_back();
    }
    batch->Put(keys::KnownServer(id), std::move(bytes));
    Remember(id, std::move(row));
  }
}

void KnownServers::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the recording of chunkservers",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kServerRecords,
              .signal = &servers_.changed(),
              .starts_at_once = true,
              .retry = 1s,
              .step = std::bind_front(&KnownServers::Step, this)});
}

StepResult KnownServers::Step(const TaskContext& task) {
  Batch batch;
  Note(&batch);
  if (batch.empty()) co_return NextStep::Idle();
  PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
  co_return NextStep::More();  // somebody may have registered meanwhile
}

}  // namespace picket
