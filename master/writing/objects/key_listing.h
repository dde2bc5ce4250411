// One page of LIST_KEYS (objects.proto, I573). Only a position is kept between its steps, so each step resolves and
// checks its directories again. Runs on the master's executor.
#pragma once

#include <string>

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"
#include "master/writing/objects/listing_cursor.h"
#include "proto/objects.pb.h"

namespace picket {

class KeyListing {
 public:
  static constexpr size_t kNamesPerStep = 512;
  static constexpr size_t kNamesPerSlowStep = 128;  // it is repeated for each directory that has to be loaded

  KeyListing(MetaStore& store, const Namespace& names, const SessionTable& sessions,
             const proto::ListKeysRequest& request)
      : store_(store), names_(names), sessions_(sessions), request_(request), cursor_(&request) {}

  // Returns whether the response is complete.
  Result<bool> Step();
  proto::ListKeysResponse& response() { return response_; }
  ListingCursor& cursor() { return cursor_; }

 private:
  // `key` is the directory's, with its slash. These two return whether the directory is done.
  Result<bool> Visit(const Entry& directory, const std::string& key);
  Result<bool> VisitEntries(const Entry& directory, const std::string& key);
  Status Add(const Entry& entry, const std::string& key);
  void Describe(const Entry& entry, proto::FileStatus* status) const;

  MetaStore& store_;
  const Namespace& names_;
  const SessionTable& sessions_;
  const proto::ListKeysRequest& request_;
  ListingCursor cursor_;
  proto::ListKeysResponse response_;
  size_t step_size_ = kNamesPerStep;
  size_t cost_limit_ = 0;
  size_t cost_ = 0;         // of this step
  std::string step_began_;  // its position then
};

}  // namespace picket
