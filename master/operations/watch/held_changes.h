// Changes of names that are committed, but of which nobody may learn while a mount can still use the old name (I1022).
//
// A hold belongs to requests and not to handlers, so no handler can forget it: the response of a request waits if the
// request has staged the batch, or has read one of its directory entries or its stored answer. Other responses do not.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/durations.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class HeldChanges {
 public:
  using Id = uint64_t;

  HeldChanges(Env& env, MetaStore& store) : env_(env), store_(store) {}
  ~HeldChanges() { store_.ObserveReads({}); }
  HeldChanges(const HeldChanges&) = delete;

  // From a hook of the batch. It is held until Release has been called `holders` times, with the ID that was next.
  void Hold(const Batch& batch, size_t holders);
  Id next_id() const { return last_id_ + 1; }
  void Release(Id id);
  // The running request is about to tell of that revision.
  void NoteTold(uint64_t revision);

  const Durations& waits() const { return waits_; }

 private:
  using ByKey = std::multimap<std::string, Id, std::less<>>;
  struct Change {
    uint64_t revision = 0;
    size_t holders = 0;
    Mono since;
    std::shared_ptr<HeldResponses> responses = std::make_shared<HeldResponses>();
    std::vector<ByKey::iterator> keys = {};
  };

  static void HoldResponse(WorkOwner* request, const Change& change);
  void NoteRead(std::string_view key, bool is_prefix);

  Env& env_;
  MetaStore& store_;
  Id last_id_ = 0;
  std::map<Id, Change> changes_;  // at most those of one lease's time
  ByKey by_key_;
  Durations waits_;
};

}  // namespace picket
