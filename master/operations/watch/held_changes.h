// Delays the responses that would reveal a change of names, while a mount may still use the old name (I1022).
//
// A rename, for example, is committed at once. But its response waits until every mount that has cached the name has
// dropped it. So does the response to any request that has read one of the changed directory entries, and to a retry of
// the rename. Other responses are not delayed. The store reports these reads, so handlers need not know of this.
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

  // Call it from a hook of the batch. The change gets the ID that next_id() returned before, and is held until Release
  // has been called with that ID once for each of the `holders` mounts.
  void Hold(const Batch& batch, size_t holders);
  Id next_id() const { return last_id_ + 1; }
  void Release(Id id);
  // The running request is a watch whose response has an event of that revision, and so must wait for it too.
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
