#include "client/blocking/security/delegation_calls.h"

#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "client/core/delegation.h"

namespace picket::client {
namespace {

using DelegationResult = picket::Result<proto::DelegationResponse>;

Task<DelegationResult> CallUnderLocks(FileSystem own, proto::DelegationRequest request,
                                      std::vector<std::string> sequencers) {
  auto files = std::make_unique<FileSystem>(own);
  for (const std::string& sequencer : sequencers) {
    PICKET_CO_ASSIGN(fenced, co_await files->UnderLock(sequencer));
    files = std::move(fenced);
  }
  co_return co_await CallDelegation(files.get(), std::move(request));
}

DelegationResult RunDelegation(LoopThread* loop, const proto::DelegationRequest& request,
                               const std::vector<std::string>& sequencers = {}) {
  PICKET_TRY(CheckText("user", request.user(), kMaxPrincipalBytes));
  PICKET_TRY(CheckText("comment", request.comment(), kMaxPrincipalBytes));
  return RunOrStop<DelegationResult>(*loop,
                                     [&](FileSystem& files) { return CallUnderLocks(files, request, sequencers); });
}

}  // namespace

DelegationResult SendDelegation(const Options& options, const proto::DelegationRequest& request,
                                const std::vector<std::string>& sequencers) {
  PICKET_ASSIGN(loop, StartClient(options, Contact::kMaster));
  return RunDelegation(loop.get(), request, sequencers);
}

picket::Result<std::vector<proto::DelegationToken>> ListDelegations(const Options& options,
                                                                    proto::DelegationRequest::Action action,
                                                                    std::string_view user) {
  PICKET_ASSIGN(loop, StartClient(options, Contact::kMaster));
  proto::DelegationRequest request;
  request.set_action(action);
  request.set_all_users(user == "*");
  if (!request.all_users()) request.set_user(std::string(user));
  std::vector<proto::DelegationToken> rows;
  do {
    PICKET_ASSIGN(page, RunDelegation(loop.get(), request));
    rows.insert(rows.end(), page.tokens().begin(), page.tokens().end());
    request.set_cursor(page.cursor());
  } while (!request.cursor().empty());
  return rows;
}

}  // namespace picket::client
