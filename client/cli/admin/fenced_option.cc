#include "client/cli/admin/fenced_option.h"

#include "client/blocking/error_map.h"
#include "client/blocking/settings.h"

namespace picket::cli {
namespace {

// False for a lock of another cluster.
client::Result<bool> IsHeldInCluster(client::Client& cluster, const std::string& sequencer) {
  if (const auto view = cluster.UnderLock(sequencer); !view) {
    if (view.error().code == "WRONG_CLUSTER") return false;
    return std::unexpected(view.error());
  }
  PICKET_ASSIGN(state, cluster.CheckSequencer(sequencer));
  if (state.verdict != client::Verdict::kStale) return true;  // the master judges the other cases at each change
  const std::string path = state.sequencer.value_or(client::Sequencer()).path;
  return client::PublicFailure(Code::kStaleLock, "the lock of '" + path + "' is no longer held",
                               "take the lock again and start over");
}

}  // namespace

std::vector<std::string> SequencersForCredential(Context& context) {
  client::Client* const cluster = context.Connect();
  if (cluster == nullptr) return {};
  std::vector<std::string> held;
  for (const std::string& sequencer : client::InheritedSequencers()) {
    if (context.options.no_fence) break;
    const auto here = IsHeldInCluster(*cluster, sequencer);
    if (!here) {
      context.Fail("", here.error());
      return {};
    }
    if (*here) held.push_back(sequencer);
  }
  if (held.empty()) {
    context.Fail(
        "", kExitUsage,
        "--fenced needs a lock of this cluster; run this inside 'picket lock LOCK -- COMMAND', or give --fence");
  }
  return held;
}

std::string LockPathsText(Context& context, const std::vector<std::string>& paths) {
  std::string text;
  for (const std::string& path : paths) text += (text.empty() ? "" : ",") + context.out.Name(path);
  return text.empty() ? "-" : text;
}

}  // namespace picket::cli
