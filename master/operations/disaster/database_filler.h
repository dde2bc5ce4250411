// Makes a new metadata database from the rows of a backup, and from log entries that follow them. Each step runs off
// the executor. After an error the database is of no use.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/metadata/store/commit_group.h"

namespace picket {

class DatabaseFiller {
 public:
  DatabaseFiller(Env& env, std::string dir);

  Task<Status> Open();
  // A page of a backup.
  Task<Status> AddRows(std::string rows);
  // Makes everything durable, and checks the log. kCorrupt unless it ends at that revision.
  Task<Status> Checkpoint(uint64_t revision);
  // These two add to the log. REQUIRES: a Checkpoint after the last AddRows.
  Task<Status> Follow(std::vector<std::string> entries);
  Task<Status> Commit(CommitGroup::Rows rows, uint32_t epoch);
  Task<Status> BeginNewTimeline();
  Task<> Close();

 private:
  struct State;
  Task<Status> Run(std::function<Status(State&)> step);

  Env& env_;
  const std::shared_ptr<State> state_;
};

}  // namespace picket
