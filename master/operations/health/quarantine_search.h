// Looks for chunks that nobody can read in the quarantine of every server that answers: a few at a time, and not for
// long. Runs on the master's executor.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"

namespace picket {

class QuarantineSearch {
 public:
  QuarantineSearch(Env& env, const ServerTable& servers, Orders& orders)
      : env_(env), servers_(servers), orders_(orders) {}

  struct Entry {
    ChunkId chunk;
    ServerId server;
    std::string name;  // in its quarantine
    Version version;
  };
  struct Found {
    std::vector<Entry> entries;
    size_t not_searched = 0;  // servers that are not dead, and were not searched completely
  };
  Task<Found> Find(std::set<ChunkId> wanted, Mono deadline);

  static constexpr size_t kAtOnce = 16;
  static constexpr uint32_t kPage = 5000;
  static constexpr Nanos kTimeout = 5s;   // of one page
  static constexpr Nanos kMaxTime = 20s;  // of all

 private:
  struct Search;
  static Task<> Ask(QuarantineSearch* self, std::shared_ptr<Search> search);

  Env& env_;
  const ServerTable& servers_;
  Orders& orders_;
};

}  // namespace picket
