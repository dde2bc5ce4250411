// Which chunkservers answer now. The master calls one live for several heartbeats after it has failed, so each server
// that matters is asked once, through the master. Thread-safe.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "picket/client.h"

namespace picket::cli {

class LiveServers {
 public:
  // `options` are those of `client`.
  LiveServers(client::Client& client, client::Options options) : client_(client), options_(std::move(options)) {}

  // Whether a good replica of `chunk` is on a server that answers. An error is the master's.
  client::Result<bool> HaveReplica(const client::ChunkInfo& chunk);

 private:
  enum class State : uint8_t { kDown, kNotAsked, kAnswered };

  client::Result<> Connect();
  client::Result<State> Ask(const std::string& server);

  std::mutex mutex_;
  client::Client& client_;
  client::Options options_;
  std::unique_ptr<client::Client> probe_;  // has a short timeout; connects at the first question
  std::map<std::string, State> states_;    // by id
};

}  // namespace picket::cli
