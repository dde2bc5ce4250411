// The gateways of the cluster, as the master lists them, and which of them a client is sent to. Runs on one executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/core/session/master_client.h"
#include "client/gateway/base/options.h"
#include "client/gateway/base/server_probe.h"
#include "client/gateway/base/stream_pool.h"
#include "common/identity/encryption_watch.h"
#include "proto/gateways.pb.h"

namespace picket::gateway {

// A gateway in the role of a DataNode. One gateway can appear several times, under different aliases.
struct DataNode {
  const proto::GatewayInfo* gateway = nullptr;  // valid until the next wait
  size_t alias = 0;
  std::string Uuid() const;
};

class Roster {
 public:
  static constexpr Nanos kAnnounceEvery = 1s;

  // Announcements report the accounts of `streams`, and fetch its limits.
  Roster(Env& env, const Options& options, StreamPool* streams);

  // Announces `self`, and goes on doing so. What it learns goes to `followers` too, the rosters of the other loops.
  void Start(const proto::GatewayInfo& self, std::vector<Roster*> followers = {});
  // Withdraws this gateway. New blocks then go to the others, if there are any.
  Task<> Leave();
  // Whether the master answered the last announcement.
  const Status& state() const { return state_; }
  // Whether it reaches enough chunkservers to be worth a load balancer's requests, as the master last judged.
  // If not, clients are sent to the other gateways, if there are any.
  const Status& reach() const { return reach_; }
  // Fails if the master has never answered, or not within operation_timeout: a request need not wait for it again.
  // Before it fails, it tries to reach the master for up to a second. Otherwise it does not suspend.
  Task<Status> CheckMasterAround();

  // It goes with each announcement.
  const std::optional<proto::S3Certificate>& s3_certificate() const { return s3_certificate_; }
  void set_s3_certificate(proto::S3Certificate report) { s3_certificate_ = std::move(report); }
  // Likewise, how it is encrypted.
  void WatchDirectory(WrittenDirectory directory) { encryption_.Add(std::move(directory)); }

  const proto::GatewayInfo& self() const { return self_; }
  size_t size() const { return all_.size(); }
  // By the UUID of its first alias; null if it is not listed. Valid until the next wait.
  const proto::GatewayInfo* Find(const std::string& uuid) const;

  // `count` nodes for a write pipeline, without the UUIDs in `existing` and `excluded`. A gateway on the client's host
  // comes first, and gateways with an excluded alias are used only if there is no other.
  std::vector<DataNode> ForWrite(const std::string& client_ip, size_t count, const std::set<std::string>& existing,
                                 const std::set<std::string>& excluded) const;
  // One node for each readable replica of the chunk, because clients count them: a gateway on its host, or any other.
  // The client's own comes first. `if_unknown`: how many there are for a hole.
  std::vector<DataNode> ForRead(const std::string& client_ip, const proto::ChunkLocation* chunk,
                                size_t if_unknown = 3) const;

 private:
  Task<> AnnounceLoop();
  proto::GatewaysRequest Reports() const;
  void NoteReach(const std::string& cut_off);
  void Update(const proto::GatewaysResponse& response);
  void TellFollowers(bool list_changed);
  // The gateways in a random rotation, with this one first if it is on the client's host.
  std::vector<const proto::GatewayInfo*> Nearest(const std::string& client_ip) const;

  Env& env_;
  const Nanos patience_;
  StreamPool* const streams_;
  MasterClient master_;
  EncryptionWatch encryption_;
  ServerProbe probe_{env_};
  std::vector<Roster*> followers_;
  proto::GatewayInfo self_;
  std::optional<proto::S3Certificate> s3_certificate_;
  std::vector<proto::GatewayInfo> all_;  // this one first
  std::multimap<std::string, size_t> by_host_;
  uint64_t version_ = 0;
  uint64_t limits_digest_ = 0;
  int64_t clock_offset_ms_ = 0;  // from the master, at the last announcement
  Status state_ = Fail(Code::kUnavailable, "starting");
  Status reach_;
  Mono expected_until_;  // the master may just be restarting
  bool leaving_ = false;
};

}  // namespace picket::gateway
