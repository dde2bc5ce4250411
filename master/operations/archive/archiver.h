// Chooses the chunkservers that keep the metadata archive, runs a stream to each, and tells all chunkservers which
// they are (docs/protocol/group.md).
//
// 1. Servers that have the archive already come first. A master that has just started gives them time to register.
// 2. An archive server is replaced if it is dead, is leaving, keeps failing, or shares a host or rack with another one
//    or a host with a master, while a better server exists.
// 3. Commits never wait for the archive. Only the purge of the quarantine and a clean stop do (I452).
// 4. They do not wait while no server has room for the archive, because only a purge could make that room (I1042).
// Runs on the master's executor.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/obs/metrics.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/operations/archive/archive_status.h"
#include "master/operations/archive/archive_stream.h"

namespace picket {

class Archiver {
 public:
  static constexpr Nanos kTick = 1s;
  static constexpr Nanos kSurveyPeriod = 1min;
  static constexpr size_t kSurveyedAtOnce = 32;
  static constexpr Nanos kFailingFor = 10s;  // then a server is replaced, if there is another
  static constexpr Nanos kAvoidedFor = 10min;
  static constexpr Nanos kMaxLag = 10s;  // a copy that is further behind does not count in the status

  // `copies` 0: there is no archive.
  Archiver(ArchiveSource source, const Serving& serving, size_t copies);

  bool enabled() const { return copies_ > 0; }
  void AddTasks(TaskRunner* tasks);
  // Whether every working archive server, and at least one, has all that is durable now, within `patience`. Also true
  // if there cannot be an archive, or there is no room for it.
  Task<bool> AwaitArchived(Nanos patience);
  // Writes that server's copy anew, if it has one. A chunkserver cannot verify the encrypted files.
  void Renew(ServerId server);
  ArchiveStatus Describe() const;
  void Measure(MetricsPage* page) const;

 private:
  struct Surveyed {
    uint64_t session = 0;
    uint64_t directory = 0;  // the version that it was told
    Mono due;
    bool asking = false;
    bool answered = false;
    bool has_base = false;
    Mono avoided_until;
  };
  struct Crowding {
    size_t on_host = 0;  // other archive servers
    size_t in_rack = 0;
    bool beside_master = false;
    auto operator<=>(const Crowding&) const = default;
  };

  void Survey();
  // `routine`: it has been asked before, in this session and about this directory.
  Task<> Tell(ServerId id, bool routine);
  void Choose();
  bool MayKeep(ServerId id) const;
  // `instead_of`: an archive server that does not count.
  std::optional<ServerId> BestOther(ServerId instead_of) const;
  Crowding CrowdingOf(ServerId id, ServerId instead_of) const;
  bool AwaitsFormerServers() const;
  void Add(ServerId id);
  void Drop(ServerId id, std::string_view why);
  bool IsCurrent(const ArchiveStream& stream) const;
  size_t CurrentCopies() const;
  size_t WantedCopies() const;
  bool HasNoRoom() const;
  StepResult FollowProgress();
  StepResult Step();
  Task<> DropAll();

  const ArchiveSource in_;
  const Serving& serving_;
  const size_t copies_;
  RecentEntries recent_;
  Signal progressed_;
  std::map<ServerId, std::shared_ptr<ArchiveStream>> streams_;
  std::map<ServerId, Surveyed> surveyed_;
  size_t asking_ = 0;
  std::set<ServerId> former_;  // the archive servers of earlier masters
  std::set<std::string> master_hosts_;
  uint64_t directory_version_ = 0;
  bool complete_ = false;  // as the servers are told
  Mono complete_at_;       // when all wanted copies were last current
};

}  // namespace picket
