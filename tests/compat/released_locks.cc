// The released program's use of locks and guards.
#include <picket/cancellation.h>
#include <picket/client.h>
#include <picket/guards.h>

#include "tests/compat/released_program.h"

using namespace picket::client;

namespace {

void Fencing(Client& client, Client& rival) {
  const LockOptions options{.shared = false, .wait_ms = 0, .writer_id = "", .ttl_ms = 60'000, .lock_delay_ms = 1000};
  const std::unique_ptr<Lock> lock = Ok(client.TakeLock("/d/lock", options));
  const std::string sequencer = lock->sequencer();
  Expect(lock->path() == "/d/lock" && lock->left_ms() > 0 && !lock->lost());
  Expect(Ok(ReadSequencer(sequencer)).generation == lock->generation());
  Expect(Ok(rival.CheckSequencer(sequencer)).verdict == Verdict::kValid);
  Fails(rival.TakeLock("/d/lock"), ErrorKind::kLeaseHeld);
  Ok(lock->Release());
  Expect(VerdictName(Ok(rival.CheckSequencer(sequencer, "")).verdict) == "stale");

  const auto stalled = Ok(client.Append("/d/file"));
  Ok(stalled->Write("?"));
  Ok(stalled->Flush());
  Expect(Ok(rival.RecoverLease("/d/file", true)).closed);
  const Result<> late = stalled->Write("late");
  Fails(late ? stalled->Flush() : late, ErrorKind::kFenced);
  Expect(Ok(rival.ReadFile("/d/file")) == "Hello Wo!?");
}

void Views(Client& client) {
  const auto lock = Ok(client.TakeLock("/result.lock", {}));
  const auto view = Ok(client.UnderLock(lock->sequencer()));
  Ok(view->WriteFile("/result", "in time"));
  Ok(lock->Release());
  Fails(view->WriteFile("/result", "late", {.overwrite = true}), ErrorKind::kFenced);
  Expect(Ok(view->ReadFile("/result")) == "in time");
}

void Guards(Client& client) {
  Ok(client.Mkdir("/guarded", false));
  Expect(Ok(client.SetGuard("/guarded", "/lock", true)).path == "/guarded");
  const auto refused = client.WriteFile("/guarded/result", "without the lock");
  Fails(refused, ErrorKind::kFenced);
  Expect(refused.error().guarded && WithGuardAdvice(refused.error(), "ask Ann").next_step.contains("ask Ann"));

  const auto lock = Ok(client.TakeLock("/lock", {.token = 7, .keep_waiting = [] { return true; }}));
  const auto view = Ok(client.UnderLock(lock->sequencer()));
  Expect(view->IsUnderLock() && !client.IsUnderLock());
  Ok(view->WriteFile("/guarded/result", "in time"));
  const Guard guard = Ok(client.GetGuard("/guarded/none")).value_or(Guard());
  Expect(guard.lock == "/lock" && guard.held && guard.times_locked == 1);
  Ok(lock->Release());

  Fails(client.TakeLock("/lock", {.token = 6}), ErrorKind::kFenced);
  Expect(Ok(client.ListLockMarks("/", "")).marks.at(0).lock == "/lock");
  Expect(Ok(client.ResetLockMark("/lock", std::nullopt)).value_or(LockMark()).token == 7);
  Ok(client.ResumeLocks());
  Expect(Ok(client.ListGuards("/", 0)).guards.size() == 1);
  Ok(client.ClearGuard("/guarded"));
  Expect(!Ok(client.GetGuard("/guarded")));
}

void Cancelling(Client& client, const Options& options) {
  const auto other = Ok(Client::Connect(options));
  const auto lock = Ok(client.TakeLock("/lock", {}));
  {
    const Cancellation impatient([] { return false; });
    const Cancellation::Scope scope(impatient);
    Fails(other->TakeLock("/lock", {.wait_ms = 3'600'000}), ErrorKind::kTimeout);
  }
  {
    Cancellation cancelled;
    cancelled.Cancel();
    const Cancellation::Scope scope(cancelled);
    Fails(other->TakeLock("/lock", {.wait_ms = 3'600'000}), ErrorKind::kTimeout);
  }
  other->Stop();
  Fails(other->Stat("/"), ErrorKind::kUnavailable);
  Ok(lock->Release());
}

}  // namespace

void UseLocks(Client& client, const Options& options) {
  Fencing(client, *Ok(Client::Connect()));
  Views(client);
  Guards(client);
  Cancelling(client, options);
}
