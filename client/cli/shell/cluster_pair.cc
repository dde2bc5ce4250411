#include "client/cli/shell/cluster_pair.h"

#include <algorithm>
#include <utility>

#include "client/cli/shell/uri.h"

namespace picket::cli {
namespace {

// Empty for the configured cluster.
std::string MasterNamedIn(const std::string& path) {
  const auto uri = ParseUri(path);
  return uri && uri->is_picket() ? std::string(uri->authority) : "";
}

}  // namespace

client::Options OptionsOfSide(Context& context, const std::string& path, const std::string& credentials) {
  client::Options options = context.ClientOptions();
  const std::string master = MasterNamedIn(path);
  if (!master.empty()) options.master = master;
  if (!master.empty() || !credentials.empty()) options.credentials = credentials;
  return options;
}

std::optional<ClusterSide> ConnectSide(Context& context, const std::string& path, const std::string& credentials,
                                       bool for_writing) {
  const std::string master = MasterNamedIn(path);
  if (master.empty() && credentials.empty()) {
    client::Client* client = for_writing ? context.ConnectForWriting() : context.Connect(/*only_source=*/!path.empty());
    if (client == nullptr) return std::nullopt;
    return ClusterSide{client, context.ClientOptions()};
  }
  client::Options options = OptionsOfSide(context, path, credentials);
  auto client = client::Client::Connect(options);
  if (!client) {
    context.Fail(path, client.error());
    return std::nullopt;
  }
  if (!context.HonoursUser(**client)) return std::nullopt;
  std::shared_ptr<client::Client> owned = std::move(*client);
  return ClusterSide{owned.get(), std::move(options), owned};
}

void PairCredentials::AddTo(Arguments& arguments) {
  arguments.Text("--source-credentials", source, "DIR", "For the source's cluster (default: those of picket login)")
      .Text("--target-credentials", target, "DIR", "For the destination's cluster (default: those of picket login)");
}

std::optional<ClusterPair> ConnectPair(Context& context, const PairCredentials& credentials, bool for_writing) {
  const std::vector<std::string> paths = context.remote_paths;
  const auto like_first = [&paths](const std::string& path) { return MasterNamedIn(path) == MasterNamedIn(paths[0]); };
  const bool one_source = paths.size() > 1 && std::all_of(paths.begin(), paths.end() - 1, like_first);
  if (!one_source || (like_first(paths.back()) && (credentials.source + credentials.target).empty())) {
    const auto side = ConnectSide(context, "", "", for_writing);
    if (!side) return std::nullopt;
    return ClusterPair{*side, *side};
  }
  std::erase_if(context.remote_paths, [](const std::string& path) { return !MasterNamedIn(path).empty(); });
  auto source = ConnectSide(context, paths.front(), credentials.source, /*for_writing=*/false);
  if (!source) return std::nullopt;
  auto target = ConnectSide(context, paths.back(), credentials.target, for_writing);
  if (!target || !context.HonoursFence(*target->client)) return std::nullopt;
  const auto same = AreSameCluster(*source->client, *target->client);
  if (!same) {
    context.Fail("", same.error());
    return std::nullopt;
  }
  return ClusterPair{*same ? *target : *source, *target};
}

}  // namespace picket::cli
