#include "client/cli/admin/server_id.h"

#include <utility>

namespace picket::cli {

client::Result<std::string> FindServerId(client::Client& client, const std::string& name) {
  const auto cluster = client.ReportServers();
  if (!cluster) return std::unexpected(cluster.error());
  const client::ServerInfo* found = nullptr;
  for (const client::ServerInfo& server : cluster->servers) {
    if (server.id == name) return server.id;
    const bool here = server.address == name;
    if (here && (found == nullptr || server.last_heartbeat_ms_ago < found->last_heartbeat_ms_ago)) found = &server;
  }
  if (found != nullptr) return found->id;
  client::Error error;
  error.kind = client::ErrorKind::kNotFound;
  error.code = "NOT_FOUND";
  error.message = "no chunkserver has that id or address";
  error.next_step = "see them all with: picket admin report";
  for (const client::ServerInfo& server : cluster->servers) {
    if (server.address.starts_with(name + ":")) error.next_step = "add the port, as in " + server.address;
  }
  return std::unexpected(std::move(error));
}

}  // namespace picket::cli
