#include "master/writing/leases/standing_grant.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

Task<Result<FifoLock::Ticket>> StandingGrants::Turn(InodeId inode, Mono deadline) {
  std::erase_if(turns_, [](const auto& line) { return line.second.waiting() == 0; });
  FifoLock::Ticket ticket = turns_.try_emplace(inode, env_).first->second.Enqueue();
  co_await ticket.Wait();
  if (env_.Now() >= deadline) {
    co_return Fail(Code::kDeadlineExceeded,
                   "timed out behind the requests of other writers of file " + ToString(inode));
  }
  co_return std::move(ticket);
}

std::optional<proto::WriteGrant> StandingGrants::Find(const ChunkWriter& writer, Version held,
                                                      const std::vector<ServerId>& failed) const {
  auto record = attempts_.Admit(writer);
  if (!record || record->sealed() || record->minted() != record->current()) return std::nullopt;
  if (held.value >= record->current() || record->members().empty() || PICKET_MUTANT(shared_grant_reused)) {
    return std::nullopt;
  }
  const auto lease = leases_.Find(writer.chunk);
  if (!lease || lease->version.value != record->current()) return std::nullopt;
  for (const record::Member& member : record->members()) {
    if (std::ranges::find(failed, ServerId(member.server())) != failed.end()) return std::nullopt;
  }
  // Never what a replica reports: its last bytes may not be acknowledged, and be cut by the next attempt.
  return giver_.ToGrant(writer, *record, std::max(record->length(), lease->length));
}

void StandingGrants::NoteResuming(InodeId inode, Nanos time) {
  const Mono now = env_.Now();
  std::erase_if(resuming_until_, [now](const auto& entry) { return entry.second <= now; });
  resuming_until_[inode] = now + time;
}

bool StandingGrants::IsResuming(InodeId inode) const {
  const auto found = resuming_until_.find(inode);
  return found != resuming_until_.end() && env_.Now() < found->second && !PICKET_MUTANT(snapshot_lets_writer_resume);
}

Result<proto::WriteGrant> StandingGrants::Repeat(proto::WriteGrant grant) const {
  const ChunkId chunk(grant.token().chunk());
  auto record = chunks_.Get(chunk);
  if (!record) return Fail(record.error());
  const uint64_t version = grant.token().version();
  const bool newest = *record && (*record)->inode() == grant.token().inode() && (*record)->current() == version &&
                      (*record)->minted() == version;
  if (!newest && !PICKET_MUTANT(kept_answer_current)) {
    env_.Reached("kept_grant_overtaken");
    return Fail(Error(Code::kSuperseded, "chunk " + ToString(chunk) +
                                             ": the write pipeline has changed since this request was first answered")
                    .WithTokens(version, *record ? (*record)->minted() : 0)
                    .WithNextStep("send a new request"));
  }
  return grant;
}

}  // namespace picket
