// The library's calls for mirrors.
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/mirror_calls.h"
#include "client/blocking/name_calls.h"
#include "client/core/coding_calls.h"
#include "proto/quota.pb.h"

namespace picket::client {
namespace {

static_assert(static_cast<int>(MirrorEvent::kBegun) == proto::MirrorRequest::BEGIN &&
              static_cast<int>(MirrorEvent::kForgotten) == proto::MirrorRequest::FORGET);

Task<picket::Result<proto::MirrorResponse>> CallMirror(FileSystem* files, proto::MirrorRequest request) {
  const bool changes = request.action() != proto::MirrorRequest::LIST &&
                       request.action() != proto::MirrorRequest::LIST_SETTINGS &&
                       request.action() != proto::MirrorRequest::GET_DORMANT;
  co_return co_await files->ChangeIf<proto::MirrorResponse>(changes, proto::MIRROR, request);
}

template <class Response, class Make>
Result<Response> RunOnLoopOf(Client& client, const std::string& path, Make make) {
  PICKET_TRY(Published(CheckText("path", path)));
  return Published(dynamic_cast<NameCalls&>(client).client_loop().Run<picket::Result<Response>>(std::move(make)));
}

}  // namespace

Result<proto::MirrorResponse> CallMaster(Client& client, const proto::MirrorRequest& request) {
  return RunOnLoopOf<proto::MirrorResponse>(client, request.path(),
                                            [&](FileSystem& files) { return CallMirror(&files, request); });
}

Result<proto::XattrResponse> CallMaster(Client& client, const proto::XattrRequest& request) {
  return RunOnLoopOf<proto::XattrResponse>(client, request.path(),
                                           [&](FileSystem& files) { return files.Xattr(request); });
}

Result<proto::GuardResponse> CallMaster(Client& client, const proto::GuardRequest& request) {
  return RunOnLoopOf<proto::GuardResponse>(client, request.path(),
                                           [&](FileSystem& files) { return files.Guard(request); });
}

Result<proto::SummaryResponse> CallMaster(Client& client, const proto::SummaryRequest& request) {
  const auto ask = [&](FileSystem& files) { return files.Ask<proto::SummaryResponse>(proto::SUMMARY, request); };
  return RunOnLoopOf<proto::SummaryResponse>(client, request.path(), ask);
}

Result<> SetWireAcl(Client& client, const std::string& path, const proto::Acl& acl) {
  return OutcomeOf(client.ChangeAcl(path, AclChange::kSet, PublicAcl(acl)));
}

Result<> SetWireCoding(Client& client, const std::string& path, const std::optional<proto::CodingPolicy>& policy) {
  const auto set = [&](FileSystem& files) { return SetCodingPolicy(&files, path, policy); };
  return OutcomeOf(RunOnLoopOf<proto::CodingResponse>(client, path, set));
}

Result<uint32_t> DefaultReplication(Client& client, const std::string& path) {
  proto::QuotaRequest request;
  request.set_path(path);
  const auto list = [&](FileSystem& files) {
    return files.ChangeIf<proto::QuotaResponse>(false, proto::QUOTA, request);
  };
  PICKET_ASSIGN(response, RunOnLoopOf<proto::QuotaResponse>(client, path, list));
  return response.default_replication();
}

Result<std::vector<MirrorEnd>> NameCalls::ListMirrors(std::string_view path) {
  proto::MirrorRequest request;
  request.set_path(std::string(path));
  std::vector<MirrorEnd> ends;
  do {
    const auto call = [&](FileSystem& files) { return CallMirror(&files, request); };
    PICKET_ASSIGN(page, Call<proto::MirrorResponse>(path, call));
    for (const proto::MirrorEnd& end : page.ends()) {
      ends.push_back({.path = end.path(),
                      .is_source = end.is_source(),
                      .peer = end.peer(),
                      .pair = end.pair(),
                      .lock = end.lock(),
                      .max_lag_ms = end.max_lag_ms(),
                      .failure = end.failure(),
                      .as_of_ns = end.as_of_ns(),
                      .promoted = end.promoted(),
                      .late = end.late()});
    }
    request.set_cursor(page.cursor());
  } while (!request.cursor().empty());
  return ends;
}

Result<> NameCalls::ReportMirror(MirrorEvent event, const MirrorEnd& end, uint32_t round_ms) {
  for (const picket::Status& valid : {CheckText("peer", end.peer), CheckText("pair", end.pair),
                                      CheckText("lock", end.lock), CheckText("failure", end.failure)}) {
    if (!valid) return PublicFailure(valid.error());
  }
  proto::MirrorRequest request;
  request.set_action(static_cast<proto::MirrorRequest::Action>(event));
  request.set_path(end.path);
  request.set_round_ms(round_ms);
  proto::MirrorEnd& given = *request.mutable_end();
  given.set_is_source(end.is_source);
  given.set_peer(end.peer);
  given.set_pair(end.pair);
  given.set_lock(end.lock);
  given.set_max_lag_ms(end.max_lag_ms);
  given.set_failure(end.failure);
  return OutcomeOf(
      Call<proto::MirrorResponse>(end.path, [&](FileSystem& files) { return CallMirror(&files, request); }));
}

Result<std::string> NameCalls::GetObjectState(std::string_view path) {
  proto::XattrRequest request;
  request.set_path(std::string(path));
  request.mutable_object();
  PICKET_ASSIGN(response, Call<proto::XattrResponse>(path, [&](FileSystem& files) { return files.Xattr(request); }));
  return response.object().SerializeAsString();
}

Result<> NameCalls::SetObjectState(std::string_view path, const std::string& state) {
  proto::XattrRequest request;
  request.set_action(proto::XattrRequest::SET_OBJECT);
  if (!request.mutable_object()->ParseFromString(state)) {
    return PublicFailure(Code::kInvalidArgument, "this is not a result of GetObjectState");
  }
  return OutcomeOf(CallXattr(path, std::move(request)));
}

}  // namespace picket::client
