#include "client/cli/shell/given_fence.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <sstream>
#include <vector>

#include "client/blocking/settings.h"
#include "common/identity/sequencer_text.h"

namespace picket::cli {
namespace {

std::vector<std::string> GivenSequencers(const GlobalOptions& options) {
  std::istringstream words(options.fence.value_or(""));
  return {std::istream_iterator<std::string>(words), {}};
}

}  // namespace

std::string InheritGivenFence(const GlobalOptions& options) {
  if (!options.fence) return "";
  if (options.no_fence) return "--fence and --no-fence exclude each other";
  const std::vector<std::string> given = GivenSequencers(options);
  if (given.empty()) return "--fence is empty; give it the value that PICKET_FENCE has inside picket lock";
  std::vector<std::string> all = client::InheritedSequencers();
  for (const std::string& text : given) {
    if (const auto lock = ParseSequencer(text); !lock) return "--fence: " + lock.error().message;
    if (std::ranges::count(all, text) == 0) all.push_back(text);
  }
  if (std::ssize(all) > kMaxSequencers) return fmt::format("--fence: at most {} locks can be nested", kMaxSequencers);
  std::string value;
  for (const std::string& text : all) value += (value.empty() ? "" : " ") + text;
  return setenv("PICKET_FENCE", value.c_str(), 1) == 0 ? "" : "--fence: there is no memory for PICKET_FENCE";
}

client::Result<> CheckGivenFence(const GlobalOptions& options, client::Client& client) {
  for (const std::string& text : GivenSequencers(options)) {
    PICKET_TRY(client.UnderLock(text));
  }
  return {};
}

}  // namespace picket::cli
