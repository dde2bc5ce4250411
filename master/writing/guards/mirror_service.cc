#include "master/writing/guards/mirror_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/trash.h"
#include "master/writing/guards/guard_plan.h"

namespace picket {
namespace {

using proto::MirrorRequest;

// A refused attempt neither leaves a record behind, nor counts against the mirror from another source.
bool IsRecorded(const MirrorRequest& request, const proto::MirrorEnd* present) {
  if (request.action() == MirrorRequest::PROMOTE || request.action() == MirrorRequest::DEMOTE) return true;
  if (present != nullptr && present->promoted()) return false;
  if (request.action() != MirrorRequest::FAIL) return true;
  const proto::MirrorEnd& given = request.end();
  if (present == nullptr) return given.is_source() && given.max_lag_ms() != 0;
  return given.peer().empty() || given.peer() == present->peer();
}

std::string KeyOfMirrorEnd(InodeId directory, const proto::MirrorEnd& end) {
  return keys::Mirror(directory) + (end.is_source() ? ">" + end.peer() : "");
}

void UpdateMirrorEnd(const MirrorRequest& request, int64_t now_ns, proto::MirrorEnd* end) {
  const proto::MirrorEnd& given = request.end();
  end->set_is_source(given.is_source());
  if (!given.peer().empty()) end->set_peer(given.peer());
  if (!given.pair().empty()) end->set_pair(given.pair());
  if (!given.lock().empty()) end->set_lock(given.lock());
  if (given.max_lag_ms() != 0) end->set_max_lag_ms(given.max_lag_ms());
  if (request.action() != MirrorRequest::BEGIN) end->set_failure(given.failure());
  if (request.action() == MirrorRequest::SUCCEED) end->set_as_of_ns(now_ns - Nanos(request.round_ms() * 1ms).count());
  if (request.action() == MirrorRequest::DEMOTE) end->set_since_ns(now_ns);
  end->set_promoted(request.action() == MirrorRequest::PROMOTE);
}

}  // namespace

void MirrorService::Register(RpcServer* server) {
  server->Handle<proto::MIRROR>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Result<std::vector<MirrorService::Row>> MirrorService::Load(std::string_view prefix, std::string_view after,
                                                            size_t limit) const {
  PICKET_ASSIGN(stored, names_.store().Scan(prefix, after, limit));
  const size_t directory_end = keys::Mirror(kRootInode).size();
  std::vector<Row> rows;
  for (const MetaRow& one : stored) {
    Row& row =
        rows.emplace_back(one.key, InodeId(keys::LastNumber(one.key.substr(0, directory_end))), proto::MirrorEnd());
    if (!row.end.ParseFromString(one.value)) return Fail(Code::kCorrupt, "the record of a mirror does not parse");
  }
  return rows;
}

Result<std::optional<Path>> MirrorService::PathOf(const Row& row) const {
  auto path = names_.PathOf(row.directory);
  if (path ? *path && Trash::Contains(**path) : path.error().code == Code::kNotFound) return std::nullopt;
  return path;
}

bool MirrorService::IsLate(const proto::MirrorEnd& end) const {
  const Nanos lag(env_.WallNanos() - std::max(end.as_of_ns(), end.since_ns()));
  return !end.promoted() && end.max_lag_ms() != 0 && lag > end.max_lag_ms() * 1ms;
}

Task<Status> MirrorService::Walk(std::string after, Visitor visit) const {
  for (StepPacer pacer(env_);; co_await pacer.Pace()) {
    Result<std::vector<Row>> next;
    Result<std::optional<Path>> path;
    co_await names_.store().ReadWithoutWaiting([&] {
      next = Load(keys::kMirrors, after, 1);
      if (next && !next->empty()) path = PathOf(next->front());
    });
    if (!next) co_return Fail(next.error());
    if (next->empty()) co_return Status();
    if (!path) co_return Fail(path.error());
    after = next->front().key;
    if (!visit(next->front(), *path)) co_return Status();
  }
}

Task<MirrorService::Behind> MirrorService::CountBehind() const {
  // Sets, because both ends of a mirror can be in this cluster.
  Keys of_superusers;
  Keys of_users;
  // Another check reports a store that cannot be read.
  std::ignore = co_await Walk("", [&](const Row& row, const std::optional<Path>& path) {
    if (path && (!row.end.failure().empty() || IsLate(row.end))) {
      (row.end.of_superuser() ? of_superusers : of_users).insert(row.end.pair().empty() ? row.key : row.end.pair());
    }
    return true;
  });
  co_return Behind{of_superusers.size(), of_users.size()};
}

Task<Result<MirrorService::Keys>> MirrorService::FindObsolete(MirrorRequest request) const {
  bool adds = false;
  co_await names_.store().ReadWithoutWaiting([&] {
    const auto at = names_.Resolve(&request.caller(), request.path(), Purpose::kExempt);
    adds = at && !names_.store().Get(KeyOfMirrorEnd(at->id, request.end())).value_or(std::nullopt);
  });
  Keys obsolete;
  if (!adds) co_return obsolete;
  const Status walked = co_await Walk("", [&obsolete](const Row& row, const std::optional<Path>& path) {
    if (!path) obsolete.insert(row.key);
    return true;
  });
  if (!walked) co_return Fail(walked.error());
  co_return obsolete;
}

Task<Result<proto::MirrorResponse>> MirrorService::Serve(MirrorRequest request) {
  if (!MirrorRequest::Action_IsValid(request.action())) {
    co_return Fail(Code::kUnsupported, "this master does not know that action on a mirror");
  }
  if (request.action() >= MirrorRequest::LIST_SETTINGS) co_return co_await settings_(std::move(request));
  if (request.action() != MirrorRequest::LIST) {
    PICKET_CO_ASSIGN(obsolete, co_await FindObsolete(request));
    co_return co_await changes_.Run<MirrorRequest, proto::MirrorResponse>(
        std::move(request), proto::MIRROR, std::bind_front(&MirrorService::Change, this, std::move(obsolete)));
  }
  auto response = co_await List(std::move(request));
  if (response) response->set_revision(names_.store().revision());
  PICKET_CO_TRY(co_await names_.store().ReadBarrier());
  co_return response;
}

Task<Result<proto::MirrorResponse>> MirrorService::List(MirrorRequest request) const {
  PICKET_CO_ASSIGN(at, names_.Resolve(&request.caller(), request.path(), Purpose::kRead));
  PICKET_CO_TRY(at.CheckExists());
  const bool superuser = IsSuperuser(names_.superusers(), request.caller());
  proto::MirrorResponse response;
  size_t bytes = 0;
  const auto add = [&](Row& row, const std::optional<Path>& path) {
    if (!path || !path->IsWithin(at.path) || !IsVisible(names_, request.caller(), *path, at.path)) return true;
    row.end.set_path(path->Absolute());
    row.end.set_late(IsLate(row.end));
    // A failure can name any file of the tree.
    if (!row.end.failure().empty() && !superuser &&
        (row.end.of_superuser() || row.end.user() != request.caller().user())) {
      row.end.set_failure(std::string(kHiddenPath));
    }
    bytes += row.end.ByteSizeLong();
    *response.add_ends() = std::move(row.end);
    if (bytes > kMaxListedBytes) response.set_cursor(row.key.substr(keys::kMirrors.size()));
    return response.cursor().empty();
  };
  PICKET_CO_TRY(co_await Walk(std::string(keys::kMirrors) + request.cursor(), add));
  co_return response;
}

Result<proto::MirrorResponse> MirrorService::Change(const Keys& obsolete, const MirrorRequest& request, Batch* batch) {
  const proto::Caller& caller = request.caller();
  PICKET_ASSIGN(at, names_.Resolve(&caller, request.path(), Purpose::kExempt));
  PICKET_TRY(CheckOwnsDirectory(names_, caller, at, "manage its mirrors"));
  const Entry& directory = *at.target_or_null();
  PICKET_ASSIGN(rows, Load(keys::Mirror(directory.id)));
  PICKET_TRY(FollowRole(request, at, batch));
  if (request.action() == MirrorRequest::FORGET) {
    for (const Row& row : rows) batch->Remove(row.key);
  } else {
    PICKET_TRY(Record(request, directory.id, rows, obsolete, batch));
  }
  return proto::MirrorResponse();
}

Status MirrorService::FollowRole(const MirrorRequest& request, const Resolved& at, Batch* batch) const {
  Entry copy = *at.target_or_null();
  if (!copy.inode.has_dormancy()) return {};
  const proto::DormantVersion version = DormantVersionOf(names_, copy);
  record::Dormancy& state = *copy.inode.mutable_dormancy();
  if (request.action() == MirrorRequest::SUCCEED && state.has_next()) {
    // From now on they outlast their snapshot.
    if (version.round() != state.next().round()) return {};
    *state.mutable_current() = version;
    state.clear_next();
  } else if (request.action() == MirrorRequest::PROMOTE && !request.wakes()) {
    if (version.settings() > 0 && !PICKET_MUTANT(promotion_wakes)) {
      return Fail(WouldDropSettings(at.path, "a promotion by this client"));
    }
    EndDormancy(batch, &copy);
  } else if (request.action() == MirrorRequest::FORGET && version.settings() == 0 &&
             (version.own() || !state.has_public_objects())) {
    EndDormancy(batch, &copy);
  } else {
    return {};
  }
  names_.PutUnchanged(batch, copy);
  return {};
}

Status MirrorService::Record(const MirrorRequest& request, InodeId directory, const std::vector<Row>& rows,
                             const Keys& obsolete, Batch* batch) {
  const proto::MirrorEnd& given = request.end();
  const std::string key = KeyOfMirrorEnd(directory, given);
  const auto present = std::ranges::find(rows, key, &Row::key);
  const bool is_new = present == rows.end();
  if (!IsRecorded(request, is_new ? nullptr : &present->end)) return {};
  proto::MirrorEnd end = is_new ? proto::MirrorEnd() : present->end;
  UpdateMirrorEnd(request, env_.WallNanos(), &end);
  if (end.ByteSizeLong() > kMaxEndBytes) {
    return Fail(Code::kInvalidArgument, fmt::format("the record of a mirror is limited to {} bytes", kMaxEndBytes));
  }
  if (is_new) {
    PICKET_TRY(MakeRoom(request.caller(), obsolete, batch));
    end.set_since_ns(env_.WallNanos());
    end.set_user(request.caller().user());
  }
  if (IsSuperuser(names_.superusers(), request.caller())) end.set_of_superuser(true);
  // These are of the same mirror under another address, or from before its direction was reversed.
  for (const Row& row : rows) {
    if (row.key == key || !row.end.is_source() || given.pair().empty() || row.end.pair() != given.pair()) continue;
    if (end.is_source() && end.max_lag_ms() == 0) end.set_max_lag_ms(row.end.max_lag_ms());
    batch->Remove(row.key);
  }
  batch->Put(key, end);
  return {};
}

Status MirrorService::MakeRoom(const proto::Caller& caller, const Keys& obsolete, Batch* batch) const {
  PICKET_ASSIGN(rows, Load(keys::kMirrors));
  std::vector<std::string> gone;
  size_t own = 0;
  for (const Row& row : rows) {
    if (obsolete.contains(row.key)) {
      gone.push_back(row.key);
    } else if (row.end.user() == caller.user()) {
      ++own;
    }
  }
  const size_t all = rows.size() - gone.size();
  if (IsSuperuser(names_.superusers(), caller) ? all >= kMaxEnds : all >= kMaxEndsOfAllUsers || own >= kMaxEndsOfUser) {
    return Fail(Error(Code::kQuotaExceeded,
                      fmt::format("the cluster watches {} mirrors, {} of them for user {}, which is the limit", all,
                                  own, Quoted(caller.user())))
                    .WithNextStep("remove those that have ended with 'picket mirror forget DIR'"));
  }
  for (const std::string& key : gone) batch->Remove(key);
  return {};
}

}  // namespace picket
