// What users do to a master meanwhile: looks at files at a steady rate, and new files with a first chunk that stay open.
#pragma once

#include <string>
#include <vector>

#include "bench/fleet/metadata.h"
#include "common/env/env.h"
#include "common/rpc/master_channel.h"
#include "proto/client_master.pb.h"

namespace picket::bench {

class Clients {
 public:
  Clients(Env& env, Shape shape, const MasterList& masters, std::string user);

  // A STAT of one of the first so many files at that interval, until Stop.
  static Task<> Look(Clients* self, uint64_t among_files, Nanos every);
  // So many new directories a second, likewise.
  static Task<> Change(Clients* self, uint64_t per_second);
  uint64_t changes() const { return changes_; }
  std::vector<double> TakeStats() { return std::exchange(stats_us_, {}); }

  // Creates files and adds a chunk to each, several at once; how long each file took, in microseconds.
  Task<Result<std::vector<double>>> OpenFiles(uint64_t count);
  // One renewal of all of them, as their writer sends it; microseconds.
  Task<Result<double>> Renew();
  void Stop() { stopped_ = true; }
  // Returns when a master is active.
  Task<Status> AwaitActive(Mono deadline);
  // Returns when safe mode is over.
  Task<Status> AwaitStart(Mono deadline);

  static constexpr Nanos kStatEvery = 10ms;
  static constexpr uint64_t kAtOnce = 16;
  static constexpr Nanos kTimeout = 60s;

 private:
  static Task<Status> OpenSome(Clients* self, uint64_t first, uint64_t count);
  static Task<> MakeDirectory(Clients* self, uint64_t number);
  Task<Status> OpenOne(uint64_t number);
  template <class Request>
  Request Signed();

  Env& env_;
  const Shape shape_;
  MasterChannel master_;
  const std::string user_;
  uint64_t sequence_ = 0;
  uint64_t changes_ = 0;
  bool stopped_ = false;
  std::vector<double> stats_us_;
  std::vector<double> opened_us_;
  proto::RenewRequest sessions_;
};

}  // namespace picket::bench
