// What the chunkservers tell a restore: where the archive is, what they have seen, and whether they have a master.
// It changes nothing on them.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "common/rpc/hop.h"
#include "master/operations/archive/archive_reader.h"

namespace picket {

struct SurveyedServer {
  std::unique_ptr<Channel> channel;
  proto::HelloResponse hello;
  ArchiveListing files;
  proto::ArchiveDirectory directory;
  uint64_t seen_revision = 0;
  uint64_t settled_revision = 0;
};

class ChunkserverSurvey {
 public:
  ChunkserverSurvey(Env& env, const ClusterSecret& secret) : env_(env), secret_(secret) {}

  // Asks those that it has not asked yet, and the archive servers that they name.
  Task<> Ask(std::vector<Endpoint> servers);
  Task<> AskOne(Endpoint at);
  // kUnsupported if one of those that were asked has a release that does not work with this one.
  Status CheckReleases() const;
  // kConflict if one of `masters` runs, or a master with which a chunkserver is registered. It waits a while for
  // chunkservers to notice that theirs is gone.
  Task<Status> CheckNoMaster(std::set<Endpoint> masters);

  const std::map<Endpoint, SurveyedServer>& answered() const { return answered_; }
  const std::map<Endpoint, Error>& failed() const { return failed_; }
  // The newest one that any server has.
  proto::ArchiveDirectory Directory() const;

 private:
  Task<Status> Describe(Endpoint at, SurveyedServer* server);
  Task<Status> CheckStopped(Endpoint master);

  Env& env_;
  const ClusterSecret& secret_;
  std::map<Endpoint, SurveyedServer> answered_;
  std::map<Endpoint, Error> failed_;
};

}  // namespace picket
