// One change through the C++ library, under the locks of its environment: "put PATH TEXT" or "remove PATH".
#include <iostream>
#include <string>
#include <vector>

#include "picket/client.h"

namespace {

picket::client::Result<> Change(const std::vector<std::string>& words) {
  const auto client = picket::client::Client::Connect();
  if (!client) return std::unexpected(client.error());
  if (words[0] == "remove") {
    if (const auto removed = (*client)->Remove(words[1], false); !removed) return std::unexpected(removed.error());
  } else if (const auto put = (*client)->WriteFile(words[1], words.back(), {.overwrite = true}); !put) {
    return std::unexpected(put.error());
  }
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const auto changed = Change({argv + 1, argv + argc});
  if (!changed) std::cerr << picket::client::ErrorKindName(changed.error().kind) << ": " << changed.error().ToString();
  return changed ? 0 : 1;
}
