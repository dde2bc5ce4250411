// The source and the destination of cp, sync and mirror, which may be in two clusters. A picket: URI with an address
// names its cluster, and any other path is in the configured one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/arguments.h"
#include "client/cli/shell/context.h"

namespace picket::cli {

struct ClusterSide {
  client::Client* client = nullptr;
  client::Options options;  // for a further connection
  std::shared_ptr<client::Client> owned = {};
};

struct ClusterPair {
  bool apart() const { return source.client != target.client; }

  ClusterSide source;
  ClusterSide target;
};

struct PairCredentials {
  void AddTo(Arguments& arguments);

  std::string source;
  std::string target;
};

// Both are for the cluster of one path, as it was typed. The second reports a failure.
client::Options OptionsOfSide(Context& context, const std::string& path, const std::string& credentials);
std::optional<ClusterSide> ConnectSide(Context& context, const std::string& path, const std::string& credentials,
                                       bool for_writing);

// For the paths in context.remote_paths, of which the last is the destination. Reports a failure.
std::optional<ClusterPair> ConnectPair(Context& context, const PairCredentials& credentials, bool for_writing);

}  // namespace picket::cli
