#include "master/upkeep/coding/fragment_builder.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "common/base/erasure/code.h"
#include "master/chunks/fragments/build_request.h"
#include "master/chunks/state/coded_chunk.h"
#include "master/writing/leases/attempt.h"

namespace picket {
namespace {

Error BuilderFailed(ServerId server, Code code, std::string_view what) {
  Error error(code, fmt::format("chunkserver {} {}", ToString(server), what));
  error.server = server.value;
  return error;
}

}  // namespace

Task<Status> FragmentBuilder::Build(ChunkRow* chunk, std::map<uint32_t, ServerId> targets, StillWanted wanted) {
  const std::vector<ServerId> sources = view_.RedundancyOf(chunk->id, chunk->record).confirmed;
  auto round = std::make_shared<Round>(env_);
  for (const auto& [index, target] : targets) {
    std::vector<ServerId> preferred = {target};
    if (!sources.empty()) preferred.push_back(sources[index % sources.size()]);
    proto::BuildFragmentRequest request = BuildRequestFor(view_, servers_, chunk->id, chunk->record, preferred);
    SetFragmentOutput(&request, chunk->record, index);
    servers_.NoteCreation(target);
    servers_.NoteCopy(target, FragmentRecord(chunk->id, chunk->record, index).length());
    round->commands.push_back({.server = target, .request = std::move(request)});
  }
  PICKET_CO_TRY(co_await Run(round, std::move(wanted)));
  for (const Command& command : round->commands) PICKET_CO_TRY(Accept(command, chunk));
  co_return Status();
}

Status FragmentBuilder::Accept(const Command& command, ChunkRow* chunk) {
  const proto::CloneReplicaResponse& response = *command.response;
  const proto::ReplicaReport& report = response.replica();
  const record::Chunk expected = FragmentRecord(chunk->id, chunk->record, command.request.index());
  // The fragments of a chunk share their version and often their length, and a new one's digest is not known.
  if (report.chunk() != command.request.chunk()) {
    return Fail(BuilderFailed(command.server, Code::kInternal, "built another fragment than it was asked for"));
  }
  PICKET_ASSIGN(server, orders_.CheckCopy(command.server, response,
                                          {Version(expected.current()), expected.length(), std::nullopt}));
  const ChunkId id(command.request.chunk());
  const Replica built = FromReport(command.server, server->session, report);
  // A heartbeat may have said more of this replica since, for example that it is corrupt. What is known of another
  // instance is about the replica that it has replaced.
  if (const auto known = locations_.Find(id, command.server); !known || known->instance != built.instance) {
    locations_.Update(id, built);
  }
  for (proto::Coding::Fragment& fragment : *chunk->record.mutable_coding()->mutable_fragments()) {
    if (fragment.id() == id.value) fragment.set_digest(report.digest());
  }
  return {};
}

Result<Redundancy> FragmentBuilder::CheckAvailable(const ChunkRow& chunk) const {
  Redundancy redundancy = view_.RedundancyOf(chunk.id, chunk.record);
  if (redundancy.MeetsGoal(&Redundancy::confirmed)) return redundancy;
  return Fail(Code::kUnavailable, fmt::format("only {} of the {} fragments are available",
                                              redundancy.Count(&Redundancy::confirmed), redundancy.goal()));
}

Task<Status> FragmentBuilder::Verify(ChunkRow chunk, StillWanted wanted) {
  PICKET_CO_ASSIGN(redundancy, CheckAvailable(chunk));
  // A server with parity reads one of the inputs from its own disk.
  const size_t index = redundancy.code.data + (env_.Random() % redundancy.code.parity);
  const ServerId verifier = redundancy.fragments[index].confirmed.front();
  proto::BuildFragmentRequest request = BuildRequestFor(view_, servers_, chunk.id, chunk.record, {verifier});
  request.clear_replicas();
  request.set_output(proto::BuildFragmentRequest::NOTHING);
  request.set_chunk(chunk.id.value);
  auto round = std::make_shared<Round>(env_);
  round->commands.push_back({.server = verifier, .request = std::move(request)});
  co_return co_await Run(std::move(round), std::move(wanted));
}

Task<Status> FragmentBuilder::ComputeDigests(ChunkRow* chunk, StillWanted wanted) {
  const record::Chunk found = chunk->record;
  const auto stored = std::ranges::count_if(found.coding().fragments(), &proto::Coding::Fragment::has_digest);
  for (proto::Coding::Fragment& fragment : *chunk->record.mutable_coding()->mutable_fragments()) {
    if (fragment.has_digest() && std::cmp_equal(stored, CodeOf(found).data)) continue;
    proto::BuildFragmentRequest request = BuildRequestFor(view_, servers_, chunk->id, found, {});
    SetFragmentOutput(&request, found, fragment.index());
    request.set_output(proto::BuildFragmentRequest::DIGEST);
    request.clear_replicas();
    if (request.fragments().empty()) co_return Fail(Code::kUnavailable, "the servers of its fragments are down");
    const ServerId server(request.fragments(0).server().server());
    const auto round = std::make_shared<Round>(env_);
    round->commands.push_back({.server = server, .request = std::move(request)});
    PICKET_CO_TRY(co_await Run(round, wanted));
    fragment.set_digest(round->commands.front().response->replica().digest());
  }
  co_return Status();
}

Task<Status> FragmentBuilder::Run(std::shared_ptr<Round> round, StillWanted wanted) {
  for (size_t i = 0; i < round->commands.size(); ++i) {
    Command& command = round->commands[i];
    if (const Server* server = servers_.Find(command.server)) command.incarnation = server->incarnation;
    command.request.set_bytes_per_second(bytes_per_second_);
    env_.Spawn(Send(round, i));
  }
  Result<bool> done = IsDone(*round);
  while (done && !*done) {
    co_await round->changed.WaitFor(kPollInterval);
    const Status still = wanted();
    done = still ? IsDone(*round) : Fail(still.error());
  }
  round->over = true;
  if (done) co_return Status();
  for (const Command& command : round->commands) {
    const bool late = !command.response && command.response.error().code == Code::kDeadlineExceeded;
    if (command.ended && !late) continue;
    env_.Spawn(
        orders_.CancelCopy(command.server, command.incarnation, ChunkId(command.request.chunk()), command.attempt));
  }
  co_return Fail(done.error());
}

Result<bool> FragmentBuilder::IsDone(const Round& round) const {
  bool done = true;
  for (const Command& command : round.commands) {
    if (!command.response) return Fail(command.response.error());
    if (command.ended) continue;
    if (servers_.LivenessOf(command.server) != Liveness::kLive) {
      return Fail(BuilderFailed(command.server, Code::kUnavailable, "has stopped responding"));
    }
    done = false;
  }
  return done;
}

Task<> FragmentBuilder::Send(std::shared_ptr<Round> round, size_t index) {
  Command& command = round->commands[index];
  const Nanos timeout = Orders::TimeFor(command.request.of().length(), bytes_per_second_);  // from the last progress
  const Mono end = env_.Now() + timeout;  // of the wait for a busy server
  while (!round->over) {
    command.attempt = orders_.NewAttempt();
    auto answer = co_await orders_.Send<proto::CloneReplicaResponse>(
        proto::BUILD_FRAGMENT, command.server, command.incarnation, command.attempt, command.request, timeout);
    const Nanos pause = std::chrono::milliseconds(answer ? 0 : answer.error().retry_after_ms);
    if (pause == Nanos(0) || env_.Now() + pause >= end) {
      command.response = std::move(answer);
      command.ended = true;
      break;
    }
    co_await env_.Sleep(pause);
  }
  round->changed.NotifyAll();
}

void FragmentBuilder::TraceCommitted(const ChunkRow& chunk) const {
  for (const proto::Coding::Fragment& fragment : chunk.record.coding().fragments()) {
    record::Chunk traced = FragmentRecord(chunk.id, chunk.record, fragment.index());
    traced.set_length(fragment.index());
    TraceChunk(env_, ProtocolEvent::Kind::kFragmentCommitted, ChunkId(fragment.id()), traced, chunk.id.value);
  }
  const ErasureCode code = CodeOf(chunk.record);
  TraceChunk(env_, ProtocolEvent::Kind::kChunkCoded, chunk.id, chunk.record, uint64_t{code.data} << 32 | code.parity);
}

}  // namespace picket
