// Syncs of one directory, shared: who asks while one is under way waits for the next, with all others who do.
//
// A sync covers what was done in the directory before it began. One that fails fails everybody whom it was for: what
// they did may be lost although it is shown, and another sync would not say so.
// Runs on the chunkserver's executor.
#pragma once

#include <memory>
#include <string>

#include "common/env/sync.h"

namespace picket::cs {

class DirSync {
 public:
  DirSync(Env& env, std::string dir) : env_(env), dir_(std::move(dir)), turns_(env) {}

  const std::string& dir() const { return dir_; }
  // Names made, moved or removed before the call are durable on return.
  static Task<Status> Run(std::shared_ptr<DirSync> self);

 private:
  Env& env_;
  const std::string dir_;
  FifoLock turns_;
  uint64_t asked_ = 0;
  uint64_t covered_ = 0;  // so many of those who asked have their answer, which is last_ for whoever has his turn
  Status last_;
};

}  // namespace picket::cs
