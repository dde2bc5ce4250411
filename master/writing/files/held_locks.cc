#include "master/writing/files/held_locks.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "common/identity/sequencer_text.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

std::unexpected<Error> StaleLock(const proto::Sequencer& lock, std::string_view reason, uint64_t newest_generation) {
  return Fail(
      Error(Code::kStaleLock, fmt::format("the lock of {} is no longer held: {}", Quoted(lock.path()), reason))
          .WithTokens(lock.generation(), newest_generation)
          .WithNextStep("take the lock again and start over; for work that needs no lock, use 'picket --no-fence'"));
}

}  // namespace

Result<std::string> WhyLockHasEnded(const Namespace& names, const SessionTable& sessions,
                                    const proto::Sequencer& lock) {
  const InodeId inode(lock.inode());
  PICKET_ASSIGN(file, names.Find(inode));
  if (!file) return "the file is gone";
  if (file->inode.generation() != lock.generation() && !PICKET_MUTANT(sequencer_generation)) {
    return "a newer generation fenced it";
  }
  // Whoever is shown a sequencer goes by its path, which another client may have locked by now.
  PICKET_ASSIGN(path, names.PathOf(inode));
  const auto locked = names.Resolve(nullptr, lock.path(), Purpose::kId);
  if (!path || Trash::Contains(*path) || !locked || locked->id != inode) return "its file was moved or deleted";
  const auto session = sessions.Find(inode);
  if (!session) return "it was released, and nobody has taken the file since";
  const bool holds = !session->recovering && session->mode == lock.mode() && session->Holds(ClientId(lock.holder()));
  return holds ? "" : "its holder has left";
}

HeldLocks::HeldLocks(const Namespace& names, AnswerTable& answers, SessionTable& sessions, std::string cluster,
                     Verify verify)
    : names_(names), sessions_(sessions), cluster_(std::move(cluster)), verify_(std::move(verify)) {
  answers.SetLocks(this);
  sessions.SetLocks(this);
}

// A lock can outlast the key that signed its sequencer, so the holder's row remembers what was issued.
Status HeldLocks::CheckIssued(const proto::Sequencer& lock) const {
  const SessionTable::Holder* const holder = sessions_.FindHolder(InodeId(lock.inode()), ClientId(lock.holder()));
  const bool remembered = holder != nullptr && holder->sequencer && !PICKET_MUTANT(lock_outlasts_key);
  if (remembered && holder->sequencer->SerializeAsString() == lock.SerializeAsString()) return {};
  Status verified = PICKET_MUTANT(lock_signature) ? Status() : verify_(lock);
  if (verified || verified.error().code != Code::kTokenExpired) return verified;
  if (holder != nullptr && !holder->sequencer && holder->locked_path == lock.path()) return {};  // before format 7
  return StaleLock(lock, "it has ended, and the key of its sequencer is retired", 0);
}

Status HeldLocks::CheckHeld(const proto::Sequencer& lock) const {
  PICKET_ASSIGN(reason, WhyLockHasEnded(names_, sessions_, lock));
  if (reason.empty()) return {};
  const auto file = names_.Get(InodeId(lock.inode()));
  const bool newer = file && file->inode.generation() > lock.generation();
  return StaleLock(lock, reason, newer ? file->inode.generation() : 0);
}

Status HeldLocks::Check(const proto::Caller& caller) const {
  if (caller.sequencers_size() > kMaxSequencers) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("the change is made under {} locks; the limit is {}",
                                                          caller.sequencers_size(), kMaxSequencers))
                    .WithNextStep("nest fewer locks"));
  }
  for (const std::string& text : caller.sequencers()) {
    PICKET_ASSIGN(lock, ParseSequencer(text));
    if (lock.cluster() != cluster_) continue;
    PICKET_TRY(CheckIssued(lock));
    Status held = PICKET_MUTANT(lock_checked) ? Status() : CheckHeld(lock);
    if (held) continue;
    sessions_.Record({.kind = FencingEvent::Kind::kRefusal,
                      .token = lock.generation(),
                      .mark = held.error().mark,
                      .holder = ClientId(lock.holder()),
                      .inode = InodeId(lock.inode()),
                      .detail = std::string(CodeName(held.error().code))});
    return held;
  }
  return {};
}

std::vector<proto::Sequencer> HeldLocks::LocksOf(const proto::Caller& caller) const {
  std::vector<proto::Sequencer> locks;
  for (const std::string& text : caller.sequencers()) {
    auto lock = ParseSequencer(text);
    if (!lock || lock->cluster() != cluster_) continue;
    const auto path = Path::Parse(lock->path());
    if (path && !lock->path().starts_with(kAtPathPrefix)) lock->set_path(path->ToString());
    lock->clear_cluster();
    lock->clear_key();
    lock->clear_signature();
    locks.push_back(std::move(*lock));
  }
  return locks;
}

}  // namespace picket
