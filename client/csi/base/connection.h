// The controller's client of Picket. It connects at its first use, so the driver can start before the cluster.
#pragma once

#include <memory>
#include <mutex>
#include <utility>

#include "picket/client.h"

namespace picket::csi {

class Connection {
 public:
  explicit Connection(client::Options options) : options_(std::move(options)) {}

  // The client lives as long as this object. Every error is kUnavailable, so none reads as one about a volume.
  client::Result<client::Client*> Get() {
    if (const std::lock_guard lock(mutex_); client_) return client_.get();
    auto connected = client::Client::Connect(options_);
    if (!connected) {
      connected.error().kind = client::ErrorKind::kUnavailable;
      return std::unexpected(connected.error());
    }
    const std::lock_guard lock(mutex_);
    if (!client_) client_ = std::move(*connected);
    return client_.get();
  }

 private:
  const client::Options options_;
  std::mutex mutex_;
  std::unique_ptr<client::Client> client_;
};

}  // namespace picket::csi
