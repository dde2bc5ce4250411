// What the controller's calls share: finding a volume, and the pages of a listing.
#pragma once

#include <optional>
#include <string>

#include "client/csi/base/capability.h"
#include "picket/client.h"

namespace picket::csi {

// In any state.
Outcome<std::optional<client::Volume>> FindVolume(client::Client& picket, const std::string& id);
// NOT_FOUND also if it was removed, or is an incomplete clone.
Outcome<client::Volume> GetReadyVolume(client::Client& picket, const std::string& id);
// INVALID_ARGUMENT if the volume cannot be used in that way.
Outcome<> CheckFits(const client::Volume& volume, const Capability& capability);

// Entries come in the order of their IDs, and a token names the last one of its page.
struct Page {
  // ABORTED for a token that the driver has not made.
  static Outcome<Page> Parse(int32_t max_entries, const std::string& token);
  static std::string TokenAfter(const std::string& id);
  bool IsFull(int entries) const { return max_entries != 0 && entries >= max_entries; }

  int32_t max_entries = 0;
  std::string after;
};

}  // namespace picket::csi
