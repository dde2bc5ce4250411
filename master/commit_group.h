// Batches that become durable by one write: what they leave of each row that they change.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace picket {

struct CommitGroup {
  using Rows = std::map<std::string, std::optional<std::string>, std::less<>>;  // by key; nothing: it is removed

  uint64_t first_revision = 0;
  uint64_t last_revision = 0;
  Rows rows;
  size_t bytes = 0;     // of the batches' keys and values
  bool closed = false;  // it is being written: later batches begin another one
};

}  // namespace picket
