// The part of FileService that answers RENEW.
#include <string>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "master/writing/files/session_access.h"
#include "master/writing/service/file_service.h"

namespace picket {
namespace {

// A lock whose file has left its path keeps nobody out any more: its holder has to hear of that. "": it is in place.
std::string WhyLockIsVoid(const Namespace& names, const SessionTable& sessions, InodeId inode, ClientId client) {
  const auto session = sessions.Find(inode);
  if (!session || !session->lock) return "";
  const auto path = names.PathOf(inode);
  if (!path) return "";
  if (!*path || Trash::Contains(**path)) return "its file was deleted";
  const SessionTable::Holder* holder = sessions.FindHolder(inode, client);
  if (holder == nullptr || holder->locked_path.empty() || PICKET_MUTANT(lock_renamed)) return "";
  if (holder->locked_path == (*path)->ToString()) return "";
  // It may be another name of the file, or relative to an inode.
  const auto locked = names.Resolve(nullptr, holder->locked_path, Purpose::kId);
  return locked && locked->id == inode ? "" : "its file, or a directory above it, was renamed";
}

}  // namespace

Result<std::string> FileService::Renew(const proto::RenewRequest& request) {
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  const ClientId holder(request.holder());
  proto::RenewResponse response;
  for (const auto& session : request.sessions()) {
    const InodeId inode(session.inode());
    const Generation generation(session.generation());
    if (request.caller().verified() && !CheckSessionUser(names_, sessions_, inode, holder, &request.caller())) {
      response.add_lost_inodes(inode.value);
      response.add_lost_reasons("");
      continue;
    }
    const std::string void_lock = WhyLockIsVoid(names_, sessions_, inode, holder);
    if (void_lock.empty() && sessions_.Renew(inode, generation, holder)) continue;
    response.add_lost_inodes(inode.value);
    response.add_lost_reasons(void_lock.empty() ? sessions_.ends().OfSession(inode, generation) : void_lock);
  }
  response.set_revision(store_.revision());
  return response.SerializeAsString();
}

Task<> FileService::RenewInSteps(proto::RenewRequest request, Responder responder) {
  const auto all = std::exchange(*request.mutable_sessions(), {});
  std::string answer;
  StepPacer pacer(env_);
  for (auto next = all.begin(); next != all.end();) {
    co_await pacer.Pace(kRenewalStep);
    request.clear_sessions();
    while (next != all.end() && request.sessions_size() < kRenewalStep) *request.add_sessions() = *next++;
    auto part = Renew(request);
    if (!part) co_return AnswerRead(std::move(part), std::move(responder));
    answer += *part;  // messages in a row are one
  }
  AnswerRead(std::move(answer), std::move(responder));
}

}  // namespace picket
