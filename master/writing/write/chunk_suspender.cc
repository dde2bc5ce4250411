#include "master/writing/write/chunk_suspender.h"

#include <utility>

#include "common/base/mutation.h"
#include "proto/data.pb.h"

namespace picket {
namespace {

constexpr Nanos kSuspendRetryPause = 200ms;
constexpr Nanos kSuspendSealTimeout = 4s;  // the grant has synced the data already

}  // namespace

std::optional<uint64_t> ChunkSuspender::IndexIfEmpty(ChunkId chunk) const {
  const auto known = empty_.find(chunk);
  if (known == empty_.end()) return std::nullopt;
  const auto record = chunks_.Get(chunk);
  if (!record || !*record || (*record)->inode() == 0) return std::nullopt;
  if ((*record)->minted() != known->second.value && !PICKET_MUTANT(suspend_newest)) return std::nullopt;
  return (*record)->index();
}

Task<Status> ChunkSuspender::Suspend(InodeId file, Mono deadline) {
  if (empty_.size() > 2 * sessions_.open_count()) {
    std::erase_if(empty_, [this](const auto& entry) { return !IndexIfEmpty(entry.first); });
  }
  // In the background, because a grant that fills a new replica can outlast its deadline.
  const auto job = std::make_shared<Job>(env_);
  job->file = file;
  job->deadline = deadline;
  env_.Spawn(Run(job));
  while (!job->done && env_.Now() < deadline) co_await job->ended.WaitFor(deadline - env_.Now());
  co_return job->result;
}

Task<Status> ChunkSuspender::SuspendInTurn(InodeId file, ChunkId chunk, Mono deadline) {
  const auto job = std::make_shared<Job>(env_);
  job->file = file;
  job->deadline = deadline;
  job->reason = "a record appender needs the next chunk";
  return SuspendChunk(job, chunk);
}

Task<> ChunkSuspender::Run(std::shared_ptr<Job> job) {
  // Keeps out other snapshots, and record appenders, who would be given the master's grant.
  if (const auto turn = co_await standing_.Turn(job->file, job->deadline)) {
    std::vector<Task<Status>> chunks;
    if (const auto session = sessions_.Find(job->file)) {
      for (const ChunkId chunk : session->open_chunks) chunks.push_back(SuspendChunk(job, chunk));
    }
    job->result = co_await AllSucceed(&env_, std::move(chunks));
  }
  job->done = true;
  job->ended.NotifyAll();
}

Task<Status> ChunkSuspender::SuspendChunk(std::shared_ptr<Job> job, ChunkId chunk) {
  Granter::Ask ask;
  ask.reason = job->reason;
  ask.deadline = job->deadline - 500ms;  // so that Suspend can still return the reason for a failure
  ask.for_snapshot = true;
  while (env_.Now() < job->deadline) {
    const auto session = sessions_.Find(job->file);
    if (!session || session->recovering || !session->HasOpen(chunk) || IndexIfEmpty(chunk)) co_return Status();
    ask.writer = ChunkWriter{chunk, job->file, session->generation, session->holder()};
    if (const auto record = chunks_.Get(chunk); record && *record) {
      sessions_.ExpectRefusals(*session, chunk, (*record)->minted());
    }
    const Status sealed = co_await GrantAndSeal(ask);
    if (sealed || NeedsRecovery(sealed.error())) co_return sealed;
    job->result = sealed;
    const Error& error = sealed.error();
    ask.failed.clear();
    if (error.server != 0 && (error.code == Code::kDeadlineExceeded || IsDiskFailure(error.code))) {
      ask.failed.emplace_back(error.server);
    }
    co_await env_.Sleep(kSuspendRetryPause);
  }
  co_return job->result;
}

Task<Status> ChunkSuspender::GrantAndSeal(Granter::Ask ask) {
  const ChunkWriter writer = ask.writer;
  PICKET_CO_ASSIGN(grant, co_await granter_.Grant(std::move(ask)));
  // StandingGrants hands out only a grant that has a lease.
  if (!PICKET_MUTANT(suspend_private)) leases_.Void(writer.chunk);
  if (grant.length() == 0) {
    empty_[writer.chunk] = Version(grant.token().version());
    co_return Status();
  }

  const proto::Hop& primary = grant.chain(0);
  proto::SealRequest seal;
  *seal.mutable_token() = grant.token();
  seal.set_length(grant.length());
  seal.set_sync(true);
  seal.set_target_incarnation(primary.incarnation());
  const auto channel = channels_.Get(Endpoint(primary.host(), static_cast<uint16_t>(primary.port())));
  PICKET_CO_ASSIGN(sealed, co_await channel->Call<proto::SealResponse>(proto::SEAL, seal, kSuspendSealTimeout));

  proto::CommitSealRequest commit;
  commit.set_inode(writer.inode.value);
  commit.set_chunk(writer.chunk.value);
  commit.set_version(grant.token().version());
  commit.set_generation(writer.generation.value);
  commit.set_holder(writer.holder.value);
  commit.set_length(grant.length());
  commit.set_digest(sealed.digest());
  *commit.mutable_sealed_servers() = sealed.sealed_servers();
  commit.set_durable(true);
  co_return co_await seals_.Suspend(duty_, std::move(commit));
}

}  // namespace picket
