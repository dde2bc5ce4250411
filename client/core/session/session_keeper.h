// Keeps this client's write sessions alive: one RENEW for each user at a third of the shortest soft
// limit. A session that the master no longer knows is told so, once. While the master is silent it goes
// on asking, also beyond the limit: only an answer ends a session (HDFS-4495). What the sessions share beside that are
// connections to primaries.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "client/core/session/channel_lender.h"
#include "client/core/session/master_client.h"
#include "client/core/session/spare_channels.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"

namespace picket {

class SessionKeeper : public std::enable_shared_from_this<SessionKeeper> {
 public:
  explicit SessionKeeper(Env& env) : env_(env), changed_(env) {}

  // Renews until Remove. `lost` runs at most once, on the executor.
  void Add(const std::shared_ptr<MasterClient>& user, InodeId inode, Generation generation, Nanos soft_limit,
           std::function<void()> lost);
  // Of a session that was opened again under another generation, only the new one is renewed: removing the
  // old one leaves it alone.
  void Remove(const MasterClient& user, InodeId inode, Generation generation);

  const std::shared_ptr<SpareChannels>& channels() const { return channels_; }
  const std::shared_ptr<ChannelLender>& lender() const { return lender_; }
  // How many chunks those that write at offsets have open, all together.
  size_t& random_chunks() { return random_chunks_; }
  // The last acknowledgement of any sequential writer reported congestion, or there was none yet.
  bool& congested() { return congested_; }

 private:
  struct Session {
    std::shared_ptr<MasterClient> user;
    Generation generation;
    Nanos soft_limit{};
    std::function<void()> lost;
  };
  static Task<> Run(std::shared_ptr<SessionKeeper> self);
  Task<Status> Renew(std::shared_ptr<MasterClient> user, Mono deadline);
  Nanos Period() const;

  Env& env_;
  const std::shared_ptr<SpareChannels> channels_ = std::make_shared<SpareChannels>();
  const std::shared_ptr<ChannelLender> lender_ = std::make_shared<ChannelLender>(env_, channels_);
  std::map<std::pair<ClientId, InodeId>, Session> sessions_;
  Signal changed_;
  bool running_ = false;
  size_t random_chunks_ = 0;
  bool congested_ = true;
};

}  // namespace picket
