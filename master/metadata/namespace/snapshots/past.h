// The rows of the metadata as they were at the revision of a snapshot.
//
// What a snapshot shows leaves an image when it changes (snapshots.h), under the revision of the change. So the first
// image above a revision is how the row was then, and a row without one has not changed since. That is true of what
// the snapshot shows and of nothing else.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

inline constexpr uint64_t kNow = 0;  // in place of a revision: as it is
inline constexpr uint64_t kNoEnd = std::numeric_limits<uint64_t>::max();

struct PastRow {
  std::optional<std::string> value;  // nothing: there was none
  uint64_t until = kNoEnd;           // the same answer is given for every revision from the one asked for to below this
};
Result<PastRow> GetAt(MetaStore& store, std::string_view key, uint64_t at);

// False: there was no such row.
Result<bool> ParseAt(MetaStore& store, std::string_view key, uint64_t at, google::protobuf::MessageLite* into);

template <class Message>
Result<std::optional<Message>> GetAs(MetaStore& store, std::string_view key, uint64_t at) {
  Message message;
  const auto found = ParseAt(store, key, at, &message);
  if (!found) return Fail(found.error());
  return *found ? std::optional<Message>(std::move(message)) : std::nullopt;
}

struct PastPage {
  std::vector<MetaRow> rows;  // may be few or none although more follow: rows that are newer are passed over
  std::string last;           // the key to go on after; empty at the end
  size_t looked = 0;          // present rows or images, whichever were more
};
// One bounded piece of a scan. It looks at up to `limit` present rows and as many images. REQUIRES: `limit` > 0.
Result<PastPage> ScanPageAt(MetaStore& store, std::string_view prefix, std::string_view start_after, size_t limit,
                            uint64_t at);

// As MetaStore::Scan. It passes over any number of newer rows, except beyond the end that a file had then.
Result<std::vector<MetaRow>> ScanAt(MetaStore& store, std::string_view prefix, std::string_view start_after,
                                    size_t limit, uint64_t at);

}  // namespace picket
