#include "master/operations/disaster/database_filler.h"

#include <fmt/format.h>

#include <utility>

#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/backup_format.h"
#include "master/metadata/store/meta_log.h"
#include "master/metadata/store/timeline.h"

namespace picket {

struct DatabaseFiller::State {
  Status Open() {
    constexpr size_t kCacheBytes = size_t{8} << 20;
    database.reset();
    PICKET_ASSIGN(opened, MetaDatabase::Open(env, {dir, kCacheBytes}));
    database = std::move(opened);
    return {};
  }

  Env* env;
  std::string dir;
  std::shared_ptr<MetaDatabase> database = {};
  MetaLog log = {};
  Status status = {};
};

DatabaseFiller::DatabaseFiller(Env& env, std::string dir)
    : env_(env), state_(std::make_shared<State>(&env, std::move(dir))) {}

Task<Status> DatabaseFiller::Run(std::function<Status(State&)> step) {
  Fn run = [state = state_, step = std::move(step)] { state->status = step(*state); };
  co_await env_.Offload(std::move(run));
  co_return state_->status;
}

Task<Status> DatabaseFiller::Open() { return Run(&State::Open); }

Task<Status> DatabaseFiller::AddRows(std::string rows) {
  return Run([rows = std::move(rows)](State& state) -> Status {
    MetaDatabase::Write write;
    std::string_view left = rows;
    for (std::string_view key, value; !left.empty();) {
      PICKET_TRY(BackupPages::TakeRow(&left, &key, &value));
      write.Put(key, value);
    }
    return state.database->Commit(write, /*sync=*/false);
  });
}

Task<Status> DatabaseFiller::Checkpoint(uint64_t revision) {
  return Run([revision](State& state) -> Status {
    PICKET_TRY(state.Open());  // LevelDB then moves its logs into tables
    PICKET_ASSIGN(log, MetaLog::Verify(*state.database));
    if (log.revision() != revision) {
      return Fail(Code::kCorrupt,
                  fmt::format("the backup ends at revision {}, its manifest says {}", log.revision(), revision));
    }
    state.log = std::move(log);
    return state.database->RecordAcknowledged(revision, /*sync=*/true);
  });
}

Task<Status> DatabaseFiller::Follow(std::vector<std::string> entries) {
  return Run([entries = std::move(entries)](State& state) -> Status {
    MetaDatabase::Write write;
    PICKET_TRY(state.log.Follow(entries, &write));
    return state.database->Commit(write, /*sync=*/false);
  });
}

Task<Status> DatabaseFiller::Commit(CommitGroup::Rows rows, uint32_t epoch) {
  return Run([rows = std::move(rows), epoch](State& state) {
    const uint64_t revision = state.log.revision() + 1;
    MetaDatabase::Write write;
    state.log.Append({.first_revision = revision, .last_revision = revision, .rows = rows}, epoch, &write);
    return state.database->Commit(write, /*sync=*/false);
  });
}

Task<Status> DatabaseFiller::BeginNewTimeline() {
  return Run([now = env_.WallNanos()](State& state) -> Status {
    PICKET_TRY(BeginTimeline(state.database.get(), now));
    return {};
  });
}

Task<> DatabaseFiller::Close() {
  (void)co_await Run([](State& state) {
    state.database.reset();
    return Status();
  });
}

}  // namespace picket
