// One endpoint of etcd, as a group of masters uses it. Each call is one attempt; retries are the caller's.
// Production: master/operations/etcd. Simulator: tests/sim.
//
// After an error other than kInvalidArgument, a transaction may have been applied, or may still be applied later.
// kNoSpace: etcd is at its quota, and accepts only reads and deletes. Other failures are kUnavailable,
// kDeadlineExceeded or kConnectionLost. Messages do not name the endpoint.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"

namespace picket {

struct KvRow {
  std::string key;
  std::string value;
  int64_t mod_revision = 0;
};

// The keys from `key` up to but excluding `end`; with an empty `end`, only `key`.
struct KvRange {
  std::string key;
  std::string end = {};
  int64_t limit = 0;  // for reads; 0: none
};

// If every comparison holds, `puts`, `removes` and `reads` run in this order as one atomic, linearizable step, and all
// that it changes gets one revision. Otherwise only `reads_otherwise` run.
struct KvTxn {
  struct Compare {
    std::string key;
    int64_t mod_revision = 0;               // 0 matches an absent key
    std::optional<std::string> value = {};  // compared instead, if set; never matches an absent key
  };
  struct Put {
    std::string key;
    std::string value;
  };
  std::vector<Compare> compares = {};
  std::vector<Put> puts = {};
  std::vector<KvRange> removes = {};
  std::vector<KvRange> reads = {};
  std::vector<KvRange> reads_otherwise = {};
};

struct KvTxnResult {
  bool succeeded = false;
  int64_t revision = 0;                  // of the store, after the transaction
  std::vector<std::vector<KvRow>> rows;  // for each read that ran, in key order
  uint64_t cluster_id = 0;               // of the etcd cluster that answered
  uint64_t raft_term = 0;                // rises with every election in that cluster
};

// Calls may overlap, and are then applied in any order. A call may outlive this object, and then fails.
class Kv {
 public:
  virtual ~Kv() = default;
  // Implementations copy what they need of `txn` before they return the task.
  virtual Task<Result<KvTxnResult>> Txn(const KvTxn& txn, Nanos timeout) = 0;
  // Discards the history before `revision`. Succeeds too if that has been done already.
  virtual Task<Status> Compact(int64_t revision, Nanos timeout) = 0;
  // The bytes of this endpoint's database that are in use.
  virtual Task<Result<uint64_t>> UsedBytes(Nanos timeout) = 0;
  // The number of members in this endpoint's cluster; 0 if it does not tell this client.
  virtual Task<Result<uint64_t>> MemberCount(Nanos timeout) = 0;
};

// Connects when it is first used, and again after a failure.
using KvFactory = std::function<std::unique_ptr<Kv>(Env&, const Endpoint&)>;

}  // namespace picket
