// The library's calls for guards and the marks of locks.
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/name_calls.h"

namespace picket::client {
namespace {

Guard PublicGuard(const proto::GuardInfo& guard) {
  return {.path = guard.path(),
          .lock = guard.lock(),
          .arming = guard.arming(),
          .set_by = guard.set_by(),
          .set_at_ns = guard.set_at_ns(),
          .held = guard.held(),
          .holder = guard.holder(),
          .times_locked = guard.times_locked(),
          .suspended = guard.mark_suspended()};
}

LockMark PublicMark(const proto::LockMarkInfo& mark) { return {mark.path(), mark.token(), mark.suspended()}; }

Result<Guard> OnlyGuard(const Result<proto::GuardResponse>& response) {
  if (!response) return std::unexpected(response.error());
  if (response->guards().empty()) return PublicFailure(Code::kInternal, "the master returned no guard");
  return PublicGuard(response->guards(0));
}

}  // namespace

Result<proto::GuardResponse> NameCalls::CallGuard(proto::GuardRequest::Action action, std::string_view path,
                                                  proto::GuardRequest request) {
  request.set_action(action);
  request.set_path(std::string(path));
  return Call<proto::GuardResponse>(path, [&](FileSystem& files) { return files.Guard(request); });
}

Result<Guard> NameCalls::SetGuard(std::string_view directory, std::string_view lock, bool force) {
  PICKET_TRY(Published(CheckText("lock", lock)));
  proto::GuardRequest request;
  request.set_lock(std::string(lock));
  request.set_force(force);
  return OnlyGuard(CallGuard(proto::GuardRequest::SET, directory, std::move(request)));
}

Result<Guard> NameCalls::ClearGuard(std::string_view directory) {
  return OnlyGuard(CallGuard(proto::GuardRequest::CLEAR, directory));
}

Result<std::optional<Guard>> NameCalls::GetGuard(std::string_view path) {
  PICKET_ASSIGN(response, CallGuard(proto::GuardRequest::GET, path));
  if (response.guards().empty()) return std::nullopt;
  return PublicGuard(response.guards(0));
}

Result<GuardPage> NameCalls::ListGuards(std::string_view path, uint64_t cursor) {
  proto::GuardRequest request;
  request.set_start_after(cursor);
  PICKET_ASSIGN(response, CallGuard(proto::GuardRequest::LIST, path, std::move(request)));
  GuardPage page{.guards = {}, .next = response.next()};
  for (const proto::GuardInfo& guard : response.guards()) page.guards.push_back(PublicGuard(guard));
  return page;
}

Result<LockMarkPage> NameCalls::ListLockMarks(std::string_view path, std::string_view cursor) {
  PICKET_TRY(Published(CheckText("cursor", cursor)));
  proto::GuardRequest request;
  request.set_after_path(std::string(cursor));
  PICKET_ASSIGN(response, CallGuard(proto::GuardRequest::LIST_MARKS, path, std::move(request)));
  LockMarkPage page{.marks = {}, .next = response.next_path()};
  for (const proto::LockMarkInfo& mark : response.marks()) page.marks.push_back(PublicMark(mark));
  return page;
}

Result<> NameCalls::ResumeLocks() {
  proto::GuardRequest request;
  request.set_action(proto::GuardRequest::RESUME);
  return OutcomeOf(Call<proto::GuardResponse>([request](FileSystem& files) { return files.Guard(request); }));
}

Result<std::optional<LockMark>> NameCalls::ResetLockMark(std::string_view lock, std::optional<uint64_t> token) {
  proto::GuardRequest request;
  if (token) request.set_mark(*token);
  PICKET_ASSIGN(response, CallGuard(proto::GuardRequest::RESET, lock, std::move(request)));
  if (response.marks().empty()) return std::nullopt;
  return PublicMark(response.marks(0));
}

}  // namespace picket::client
