#include "client/core/session/lock_session.h"

#include <algorithm>

#include "client/core/session/lock_wait.h"
#include "client/core/session/session_loss.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

bool Held(Code code) { return code == Code::kLeaseConflict || code == Code::kLockDelayed; }

proto::RenewRequest RenewalOf(const proto::OpenResponse& opened, ClientId holder) {
  proto::RenewRequest request;
  request.set_holder(holder.value);
  auto* session = request.add_sessions();
  session->set_inode(opened.status().inode());
  session->set_generation(opened.generation());
  return request;
}

}  // namespace

LockSession::LockSession(Env& env, std::shared_ptr<MasterClient> master, proto::OpenResponse opened, Mono asked)
    : env_(env), master_(std::move(master)), opened_(std::move(opened)), valid_until_(asked + Valid()), changed_(env) {}

Nanos LockSession::Valid() const {
  const Nanos soft = std::chrono::milliseconds(opened_.soft_limit_ms());
  return soft - soft * kMarginPercent / 100;
}

Task<Result<std::shared_ptr<LockSession>>> LockSession::Acquire(Env* env, std::shared_ptr<MasterClient> master,
                                                                proto::OpenRequest request, LockOptions options,
                                                                Nanos timeout) {
  Requester* const requester = co_await CurrentRequester();
  LockWait wait(*env, master, options.wait, timeout, [&] {
    return (requester == nullptr || !requester->HasLeft()) && (!options.keep_waiting || options.keep_waiting());
  });
  while (true) {
    wait.Prepare(&request);
    Mono asked = env->Now();
    auto opened = co_await master->Mutate<proto::OpenResponse>(proto::OPEN_FILE, request, asked + timeout);
    if (opened) {
      // The request may have waited for recoveries, which must not use up the lock's time.
      const Nanos third = std::chrono::milliseconds(opened->soft_limit_ms()) / 3;
      if (const Mono now = env->Now(); now - asked > third) {
        const auto renewed =
            co_await master->Read<proto::RenewResponse>(proto::RENEW, RenewalOf(*opened, master->client()), now + third);
        if (renewed && renewed->lost_inodes().empty()) asked = now;
      }
      std::shared_ptr<LockSession> lock(new LockSession(*env, master, std::move(*opened), asked));
      env->Spawn(Renew(lock, options.renew_period));
      co_return lock;
    }
    if (!Held(opened.error().code) || !request.will_wait()) co_return Fail(std::move(opened).error());
    PICKET_CO_TRY(co_await wait.AwaitTurn(std::move(opened).error()));
  }
}

Task<> LockSession::Renew(std::shared_ptr<LockSession> self, Nanos max_period) {
  const Nanos timeout = std::max<Nanos>(std::chrono::milliseconds(self->opened_.soft_limit_ms()) / 3, 10ms);
  const Nanos period = max_period > Nanos(0) ? std::min(max_period, timeout) : timeout;
  Mono sent = self->valid_until_ - self->Valid();
  while (!self->ended_) {
    self->LoseIfLate();
    if (self->ended_) co_return;
    if (self->env_.Now() < sent + period) {
      co_await self->changed_.WaitFor(sent + period - self->env_.Now());
      continue;
    }
    sent = self->env_.Now();
    const proto::RenewRequest request = RenewalOf(self->opened_, self->master_->client());
    auto answer = co_await self->master_->Read<proto::RenewResponse>(proto::RENEW, request,
                                                                     std::min(sent + timeout, self->valid_until_));
    // The master ends the sessions of a user whom it no longer admits, without waiting for their limits.
    if (!self->ended_ && !answer && answer.error().code == Code::kPermissionDenied && !PICKET_MUTANT(lock_refused)) {
      self->Lose(Error(Code::kStaleGeneration, self->sequencer().path() +
                                                   ": the lock is lost, because the master "
                                                   "refuses to renew it: " +
                                                   answer.error().message)
                     .WithNextStep("stop using what it protects"));
    }
    if (self->ended_ || !answer) continue;
    if (answer->lost_inodes_size() > 0) {
      const bool explained = answer->lost_reasons_size() > 0 && !answer->lost_reasons(0).empty();
      const std::string cause = explained ? "the lock is lost: " + answer->lost_reasons(0)
                                          : "the master gave the lock to another holder, or ended it";
      self->Lose(Error(Code::kStaleGeneration, self->sequencer().path() + ": " + cause)
                     .WithTokens(self->opened_.generation(), 0)
                     .WithNextStep("stop using what it protects, and acquire it again"));
      co_return;
    }
    self->valid_until_ = sent + self->Valid();
  }
}

Task<Status> LockSession::Release(std::shared_ptr<LockSession> self, Nanos timeout) {
  self->LoseIfLate();
  if (self->lost_) {
    // It was given up at once; now there is time to ask who has it. Only a master that answered is asked.
    const Error lost = *self->lost_;
    if (lost.token != 0 && lost.mark == 0) {
      self->lost_ = co_await ExplainLoss(&self->env_, self->master_, InodeId(self->opened_.status().inode()),
                                         Generation(self->opened_.generation()), lost,
                                         {self->sequencer().path() + ": the lock is lost", lost.next_step});
      // The master keeps the session of a lock whose file was moved, and it would keep others from that file.
      // This client may have joined a shared session again.
      const bool remains = self->lost_->holder == ToString(self->master_->client());
      if (remains && self->sequencer().mode() == proto::EXCLUSIVE) (void)co_await SendRelease(self, timeout);
    }
    co_return Fail(*self->lost_);
  }
  if (self->ended_) co_return Status();
  self->End();
  co_return co_await SendRelease(self, timeout);
}

Task<Status> LockSession::SendRelease(std::shared_ptr<LockSession> self, Nanos timeout) {
  proto::ReleaseRequest request;
  request.set_inode(self->opened_.status().inode());
  request.set_generation(self->opened_.generation());
  request.set_holder(self->master_->client().value);
  auto released = co_await self->master_->Mutate<proto::ReleaseResponse>(proto::RELEASE, std::move(request),
                                                                         self->env_.Now() + timeout);
  if (!released) co_return Fail(std::move(released).error());
  co_return Status();
}

void LockSession::LoseIfLate() {
  if (ended_ || env_.Now() < valid_until_ || PICKET_MUTANT(lock_local_end)) return;
  Lose(Error(Code::kStaleGeneration, sequencer().path() + ": the lock could not be renewed before it expired: the master "
                                                          "did not answer, or this process was paused")
           .WithNextStep("stop using what it protects, and acquire it again"));
}

void LockSession::Lose(Error error) {
  lost_ = std::move(error);
  End();
}

void LockSession::End() {
  ended_ = true;
  changed_.NotifyAll();
}

}  // namespace picket
