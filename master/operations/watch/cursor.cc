#include "master/operations/watch/cursor.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/number.h"
#include "master/metadata/namespace/path.h"

namespace picket {
namespace {

constexpr size_t kNonceDigits = 16;

// The numbers of a cursor; none if it is malformed.
std::vector<uint64_t> CursorFields(std::string_view text) {
  std::vector<uint64_t> fields;
  while (fields.size() < 4) {
    const std::string_view field = text.substr(0, text.find('-'));
    const bool nonce = fields.size() == 1;
    const auto number = ParseNumber<uint64_t>(field, nonce ? 16 : 10);
    if (!number || (nonce && field.size() != kNonceDigits)) break;
    fields.push_back(*number);
    if (field.size() == text.size()) return nonce ? std::vector<uint64_t>() : fields;
    text.remove_prefix(field.size() + 1);
  }
  return {};
}

}  // namespace

std::string FormatCursor(const std::vector<record::Activation>& activations, WatchPosition position) {
  const uint64_t seen = position.revision + (position.events > 0 ? 1 : 0);
  auto epoch = std::ranges::upper_bound(activations, seen, {}, &record::Activation::first_revision);
  if (epoch != activations.begin()) --epoch;
  std::string cursor = fmt::format("{}-{:016x}-{}", epoch->epoch(), epoch->nonce(), position.revision);
  if (position.events > 0) cursor += fmt::format("-{}", position.events);
  return cursor;
}

Result<WatchPosition> ResolveCursor(const std::vector<record::Activation>& activations, uint64_t newest_revision,
                                    std::string_view cursor) {
  const std::vector<uint64_t> fields = CursorFields(cursor);
  if (fields.empty()) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} is not a watch cursor", Quoted(cursor)))
                    .WithNextStep("give a cursor exactly as a watch returned it, or a revision"));
  }
  const auto lost = [cursor](const std::string& why) {
    return Fail(Error(Code::kHistoryLost, fmt::format("cursor {} is not part of this cluster's history: {}; it is from "
                                                      "another cluster, or the metadata was restored from a backup",
                                                      Quoted(cursor), why))
                    .WithNextStep(std::string(kStartWatchAgain)));
  };
  WatchPosition position{.revision = fields[0]};
  uint64_t end = newest_revision;
  if (fields.size() > 1) {
    position = {.revision = fields[2], .events = fields.size() > 3 ? fields[3] : 0};
    const auto epoch = std::ranges::find(activations, fields[0], &record::Activation::epoch);
    if (PICKET_MUTANT(watch_history)) return position;
    if (epoch == activations.end() || epoch->nonce() != fields[1]) return lost("its epoch is unknown");
    if (epoch + 1 != activations.end()) end = (epoch + 1)->first_revision() - 1;
  }
  if (position.revision > end || (position.revision == end && position.events > 0)) {
    return lost(fmt::format("it is beyond revision {}", end));
  }
  return position;
}

}  // namespace picket
