#include "client/cli/mirror/object_steps.h"

#include <utility>

#include "client/cli/shell/remote_path.h"

namespace picket::cli {

void AddObjectSteps(client::Client& from, client::Client& to, const std::string& source, const std::string& target,
                    PlanSteps* steps) {
  for (const auto& state : {from.GetObjectState(source), to.GetObjectState(target)}) {
    if (!state && state.error().kind == client::ErrorKind::kUnsupported) return;
  }
  // It comes last, because any other change turns a prefix into a directory.
  for (auto* step : {&steps->finish_file, &steps->finish_directory}) {
    *step = [&from, &to, source, target, rest = std::move(*step)](const PlannedItem& item) -> client::Result<> {
      auto finished = rest(item);
      if (!finished || IsSpecial(item.special) || item.source == source || !IsWithin(item.source, source))
        return finished;
      const auto state = from.GetObjectState(item.source);
      if (!state) return std::unexpected(state.error());
      if (state->empty() && !item.present) return {};
      // A directory that was made under a temporary name has its own by now.
      return to.SetObjectState(item.directory ? target + item.source.substr(source.size()) : item.target, *state);
    };
  }
}

}  // namespace picket::cli
