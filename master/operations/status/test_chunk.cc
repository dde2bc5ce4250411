#include "master/operations/status/test_chunk.h"

#include <fmt/format.h>

#include <tuple>

#include "common/base/probe_chunk.h"
#include "common/rpc/hop.h"

namespace picket {
namespace {

using ProbeStep = proto::ProbeWriteRequest;

constexpr Nanos kTestCreateTimeout = 5s;
constexpr Nanos kTestPacketTimeout = 15s;
constexpr Nanos kTestSyncTimeout = 40s;

}  // namespace

TestChunk::TestChunk(Env& env, Orders& orders, const TokenKeys& keys) : env_(env), orders_(orders) {
  proto::WriteToken* const token = request_.mutable_token();
  token->set_chunk(ProbeChunk(static_cast<uint32_t>(env.Random())).value);
  token->set_version(1);
  token->set_generation(1);
  token->set_mode(proto::EXCLUSIVE);
  token->set_account(kProbeAccount);
  keys.Sign(token);
}

Task<Status> TestChunk::Try(proto::Hop primary, std::optional<proto::Hop> second) {
  const Mono begun = env_.Now();
  Status tried = co_await WriteAndRead(primary, second);
  if (!tried && env_.Now() - begun >= kProbeChunkLifetime) tried.error().server = 0;
  std::ignore = co_await Send(primary, ProbeStep::DISCARD, kTestPacketTimeout);
  if (second) std::ignore = co_await Send(*second, ProbeStep::DISCARD, kTestPacketTimeout);
  if (!tried) co_return tried;
  co_return co_await Send(primary, ProbeStep::DIRECTORIES, kTestSyncTimeout, "write to a data directory");
}

Task<Status> TestChunk::WriteAndRead(const proto::Hop& primary, const std::optional<proto::Hop>& second) {
  PICKET_CO_TRY(co_await Send(primary, ProbeStep::CREATE, kTestCreateTimeout, "create a replica"));
  *request_.add_members() = primary;
  std::string writing = "write to a replica";
  if (second && co_await Send(*second, ProbeStep::CREATE, kTestCreateTimeout)) {
    *request_.add_members() = *second;
    writing = "write through a pipeline to chunkserver " + EndpointOf(*second).ToString();
  }
  PICKET_CO_TRY(co_await Send(primary, ProbeStep::WRITE, kTestPacketTimeout, std::move(writing)));
  co_return co_await Send(primary, ProbeStep::READ_BACK, kTestSyncTimeout, "seal and read a replica");
}

Task<Status> TestChunk::Send(const proto::Hop& to, ProbeStep::Step step, Nanos timeout, std::string what) {
  request_.set_step(step);
  auto done = co_await orders_.Send<proto::ProbeWriteResponse>(
      proto::PROBE_WRITE, ServerId(to.server()), Incarnation(to.incarnation()), AttemptId(), request_, timeout);
  if (done) co_return Status();
  Error error = std::move(done).error();
  const bool late = error.code == Code::kDeadlineExceeded && error.server == to.server();
  error.message = fmt::format("{}{}: {}", what, late ? " in time, so its disk may be too slow" : "", error.message);
  co_return Fail(std::move(error));
}

}  // namespace picket
