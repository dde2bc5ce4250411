// Jobs take turns with the lock of a guarded directory. Each adds an entry to a ledger there, with a plain read and an
// unconditional overwrite, so only the fence keeps updates from being lost. Some jobs stall between the two and go on
// after a successor has finished, with their old sequencer or with none.
#include <fmt/format.h>

#include <memory>
#include <tuple>
#include <utility>

#include "tests/fault/torture/worker/counter.h"
#include "tests/fault/torture/worker/steps.h"

namespace picket::torture {
namespace {

client::Result<> WriteAndFlush(client::Writer* writer, std::string_view text) {
  const auto written = writer->Write(text);
  return written ? writer->Flush() : written;
}

class GuardedJobs {
 public:
  explicit GuardedJobs(const Surroundings& in) : in_(in) {}
  void Run();

 private:
  struct Job {
    std::unique_ptr<client::Lock> lock;
    std::string sequencer;
    uint64_t generation = 0;
    std::unique_ptr<client::Client> files;
    std::unique_ptr<client::Writer> log;
    Counter ledger;  // as the job has read it
  };

  bool SetGuard();
  // Null after any failure.
  std::unique_ptr<Job> Begin();
  void Finish(Job* job);
  // In these, a null job is a client without the lock.
  void Publish(const Job* job, Counter ledger);
  void Meddle(const Job* job);
  template <class Call>
  bool Attempt(const Job* job, std::string_view kind, const Call& call);
  void NoteFailure(const Job* job, uint64_t operation, const client::Error& error);

  const Surroundings& in_;
  const std::string lock_ = in_.root + "/lock";
  const std::string directory_ = in_.root + "/out";
  const std::string ledger_ = directory_ + "/ledgers/ledger";
  const std::string log_ = directory_ + "/log";
};

void GuardedJobs::Run() {
  while (!SetGuard()) {
    if (!in_.pace.Rest(std::chrono::milliseconds(300))) return;
  }
  std::unique_ptr<Job> stalled;
  while (in_.pace.Rest(in_.dice.Millis(50, 400))) {
    std::unique_ptr<Job> job = Begin();
    if (!job) continue;
    if (!stalled && in_.dice.Percent(30)) {
      job->lock.reset();
      stalled = std::move(job);
      continue;
    }
    if (!in_.pace.stopping()) Meddle(nullptr);
    Finish(job.get());
    if (!stalled || in_.pace.stopping()) continue;
    Publish(nullptr, stalled->ledger);
    Meddle(stalled.get());
    Finish(stalled.get());
    stalled.reset();
  }
}

bool GuardedJobs::SetGuard() {
  std::ignore = in_.cluster.Mkdir(directory_, /*parents=*/true);
  const uint64_t operation = in_.history.Begin("set_guard", directory_);
  return EndedPlainly(in_.history, operation, in_.cluster.SetGuard(directory_, lock_));
}

std::unique_ptr<GuardedJobs::Job> GuardedJobs::Begin() {
  const uint64_t operation = in_.history.Begin("lock", lock_);
  auto lock = in_.cluster.TakeLock(lock_, {.wait_ms = 5000, .ttl_ms = 2000, .lock_delay_ms = 1});
  if (!lock) {
    in_.history.Failed(operation, lock.error());
    return nullptr;
  }
  auto job = std::make_unique<Job>();
  job->lock = std::move(*lock);
  job->sequencer = job->lock->sequencer();
  job->generation = job->lock->generation();
  in_.history.Succeeded(operation, {{"generation", job->generation}});
  auto files = in_.cluster.UnderLock(job->sequencer);
  if (!files) return nullptr;
  job->files = std::move(*files);
  const auto text = job->files->ReadFile(ledger_);
  if (!text && text.error().kind != client::ErrorKind::kNotFound) return nullptr;
  job->ledger = Counter::Parse(text.value_or(""));
  const bool opened = Attempt(job.get(), "open", [&]() -> client::Result<> {
    auto log = job->files->Append(log_, {.create = true});
    if (!log) return std::unexpected(log.error());
    job->log = std::move(*log);
    return WriteAndFlush(job->log.get(), "begin\n");
  });
  return opened ? std::move(job) : nullptr;
}

void GuardedJobs::Finish(Job* job) {
  Publish(job, job->ledger);
  Attempt(job, "write", [job] { return WriteAndFlush(job->log.get(), "end\n"); });
  std::ignore = job->log->Close();
  if (job->lock) std::ignore = job->lock->Release();
}

void GuardedJobs::Publish(const Job* job, Counter ledger) {
  const uint64_t operation = in_.history.Begin("update", ledger_, {{"under", job != nullptr ? job->generation : 0}});
  ledger.Add(fmt::format("{}.{}.{}", in_.history.worker(), in_.history.incarnation(), operation));
  client::Client& files = job != nullptr ? *job->files : in_.cluster;
  const auto written = files.WriteFile(ledger_, ledger.Text(), {.overwrite = true, .parents = true});
  if (!written) return NoteFailure(job, operation, written.error());
  in_.history.Succeeded(operation, ledger.Told());
}

void GuardedJobs::Meddle(const Job* job) {
  client::Client& files = job != nullptr ? *job->files : in_.cluster;
  switch (in_.dice.Below(6)) {
    case 0:
      Attempt(job, "delete", [&] { return files.Remove(ledger_, /*recursive=*/false); });
      break;
    case 1:
      Attempt(job, "truncate", [&] { return files.Truncate(ledger_, 0); });
      break;
    case 2:
      Attempt(job, "link", [&] { return files.Link(ledger_, in_.root + "/link"); });
      break;
    case 3:
      Attempt(job, "recover", [&] { return files.RecoverLease(log_, /*wait=*/false); });
      break;
    case 4:
      Attempt(job, "delete the lock", [&] { return files.Remove(lock_, /*recursive=*/false); });
      break;
    default:
      Attempt(job, "rename the parent", [&] { return files.Rename(in_.root, in_.root + "-old"); });
  }
}

template <class Call>
bool GuardedJobs::Attempt(const Job* job, std::string_view kind, const Call& call) {
  const uint64_t operation = in_.history.Begin("guarded_change", directory_,
                                               {{"kind", kind}, {"under", job != nullptr ? job->generation : 0}});
  const auto done = call();
  if (done) {
    in_.history.Succeeded(operation);
  } else {
    NoteFailure(job, operation, done.error());
  }
  return done.has_value();
}

// A lock that is held after the failure was held during the whole call.
void GuardedJobs::NoteFailure(const Job* job, uint64_t operation, const client::Error& error) {
  bool held = false;
  if (job != nullptr && error.kind == client::ErrorKind::kFenced) {
    const auto state = in_.cluster.CheckSequencer(job->sequencer);
    held = state && state->verdict == client::Verdict::kValid;
  }
  in_.history.Failed(operation, error, {{"held", held}});
}

}  // namespace

void RunGuarded(const Surroundings& in) { GuardedJobs(in).Run(); }

}  // namespace picket::torture
