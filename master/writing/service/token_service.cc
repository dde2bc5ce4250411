#include "master/writing/service/token_service.h"

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/writing/files/held_locks.h"
#include "master/writing/files/session_access.h"

namespace picket {

void TokenService::Register(RpcServer* server) {
  server->Handle<proto::REFRESH_TOKEN>([this](auto request, Mono) { return Refresh(std::move(request)); });
  server->Handle<proto::CHECK_SEQUENCER>([this](auto request, Mono) { return CheckSequencer(std::move(request)); });
}

// ---- write tokens ----------------------------------------------------------------------------------

Task<Result<proto::RefreshTokenResponse>> TokenService::Refresh(proto::RefreshTokenRequest request) {
  auto token = Judge(request);
  proto::RefreshTokenResponse response;
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (!token) co_return Fail(std::move(token).error());
  *response.mutable_token() = std::move(*token);
  co_return response;
}

Result<proto::WriteToken> TokenService::Judge(const proto::RefreshTokenRequest& request) const {
  const ChunkWriter writer{ChunkId(request.chunk()), InodeId(request.inode()), Generation(request.generation()),
                           ClientId(request.holder()), VerifiedUser(request.caller())};
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  Status may = sessions_.CheckWriter(writer.inode, writer.generation, writer.holder);
  if (!may && !PICKET_MUTANT(refresh_writer)) return Fail(may.error());
  auto record = chunks_.Get(writer.chunk);
  if (!record) return Fail(record.error());
  if (!*record || (*record)->inode() != request.inode()) {
    return Fail(Code::kNotFound, "file " + ToString(writer.inode) + " has no chunk " + ToString(writer.chunk));
  }
  if ((*record)->current() != request.version() && !PICKET_MUTANT(refresh_version)) {
    return Fail(Error(Code::kStaleVersion, "chunk " + ToString(writer.chunk) + " is at version " +
                                               Version((*record)->current()).ToString() + ", the token at " +
                                               Version(request.version()).ToString())
                    .WithTokens(request.version(), (*record)->current())
                    .WithNextStep("ask the master for a grant"));
  }
  return giver_.ToToken(writer, **record);
}

// ---- sequencers ------------------------------------------------------------------------------------

Task<Result<proto::CheckSequencerResponse>> TokenService::CheckSequencer(proto::CheckSequencerRequest request) {
  auto judged = Judge(request.text());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return judged;
}

Result<proto::CheckSequencerResponse> TokenService::Judge(const std::string& text) const {
  using Response = proto::CheckSequencerResponse;
  Response response;
  auto sequencer = ParseSequencer(text);
  Status signed_here = sequencer ? keys_.Check(*sequencer) : Status(Fail(sequencer.error()));
  if (!signed_here) {
    const Error& e = signed_here.error();
    response.set_verdict(e.code == Code::kTokenExpired ? Response::EXPIRED : Response::FORGED);
    response.set_detail(e.message);
    if (e.code == Code::kTokenExpired) *response.mutable_sequencer() = std::move(*sequencer);
    return response;
  }
  const auto ended = WhyLockHasEnded(names_, sessions_, *sequencer);
  if (!ended) return Fail(ended.error());
  response.set_verdict(ended->empty() ? Response::VALID : Response::STALE);
  response.set_detail(*ended);
  *response.mutable_sequencer() = *sequencer;
  const InodeId inode(sequencer->inode());
  if (const auto file = names_.Get(inode)) response.set_newest_generation(file->inode.generation());
  const auto session = sessions_.Find(inode);
  if (session && !session->recovering) response.set_holder(ToString(session->holder()));
  return response;
}

}  // namespace picket
