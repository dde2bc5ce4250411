// Which chunkservers answer now. The master calls one live for several heartbeats after it has failed, so each server
// that matters is asked once, through the master. A silent server does not delay the questions to others.
// Thread-safe.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "picket/client.h"

namespace picket::cli {

class LiveServers {
 public:
  // `options` are those of `client`.
  LiveServers(client::Client& client, client::Options options) : client_(client), options_(std::move(options)) {}

  // Whether a good replica of `chunk` is on a server that answers, or enough of its fragments are. An error is the
  // master's.
  client::Result<bool> HaveReplica(const client::ChunkInfo& chunk);

 private:
  enum class State : uint8_t { kDown, kNotAsked, kAsked, kAnswered };

  client::Result<> Connect();
  void Ask(const std::string& server);  // runs on a thread of its own

  std::mutex mutex_;
  std::condition_variable changed_;
  client::Client& client_;
  client::Options options_;
  std::unique_ptr<client::Client> probe_;        // has a short timeout; connects at the first question
  std::map<std::string, State> states_;          // by id
  std::map<std::string, client::Error> errors_;  // the master failed while this server was asked
  std::vector<std::jthread> threads_;            // last, so that they are joined first
};

}  // namespace picket::cli
