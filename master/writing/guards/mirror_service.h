// The RPC MIRROR: a record for each end of a mirror in this cluster. The master judges the lag by its own clock, so it
// also notices a mirror that has stopped. The records protect nothing; guards and the marks of locks do.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "proto/mirrors.pb.h"

namespace picket {

class MirrorService {
 public:
  static constexpr size_t kMaxEnds = 1024;
  static constexpr size_t kMaxEndsOfUser = 64;  // superusers are exempt from these two
  static constexpr size_t kMaxEndsOfAllUsers = 768;
  static constexpr size_t kMaxEndBytes = 10 << 10;
  static constexpr size_t kMaxListedBytes = 400 << 10;

  MirrorService(Env& env, Changes changes, Namespace& names) : env_(env), changes_(changes), names_(names) {}
  void Register(RpcServer* server);
  // For the actions from LIST_SETTINGS on.
  using Handler = std::function<Task<Result<proto::MirrorResponse>>(proto::MirrorRequest)>;
  void ServeSettingsWith(Handler handler) { settings_ = std::move(handler); }

  // The mirrors that are late, or whose last round has failed.
  struct Behind {
    size_t of_superusers = 0;
    size_t of_users = 0;
  };
  Task<Behind> CountBehind() const;

 private:
  struct Row {
    std::string key;
    InodeId directory;
    proto::MirrorEnd end;
  };

  using Keys = std::set<std::string>;
  // Gets a record and the result of PathOf. Returns whether to go on.
  using Visitor = std::function<bool(Row&, const std::optional<Path>&)>;

  Result<std::vector<Row>> Load(std::string_view prefix, std::string_view after = "", size_t limit = kMaxEnds) const;
  // Visits the records after that key, in paced steps.
  Task<Status> Walk(std::string after, Visitor visit) const;
  // Nothing if the directory has been deleted.
  Result<std::optional<Path>> PathOf(const Row& row) const;
  bool IsLate(const proto::MirrorEnd& end) const;
  Task<Result<proto::MirrorResponse>> Serve(proto::MirrorRequest request);
  Task<Result<proto::MirrorResponse>> List(proto::MirrorRequest request) const;
  // The records of deleted directories, if the request would add a record.
  Task<Result<Keys>> FindObsolete(proto::MirrorRequest request) const;
  Result<proto::MirrorResponse> Change(const Keys& obsolete, const proto::MirrorRequest& request, Batch* batch);
  // Keeps the dormant settings in step with the record.
  Status FollowRole(const proto::MirrorRequest& request, const Resolved& at, Batch* batch) const;
  Status Record(const proto::MirrorRequest& request, InodeId directory, const std::vector<Row>& rows,
                const Keys& obsolete, Batch* batch);
  // Removes the obsolete records. kQuotaExceeded.
  Status MakeRoom(const proto::Caller& caller, const Keys& obsolete, Batch* batch) const;

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  Handler settings_;
};

}  // namespace picket
