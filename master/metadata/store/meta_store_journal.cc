// A MetaStore in a group of masters: it follows the journal as a standby, and commits through it in its own term.
#include <fmt/format.h>

#include "common/base/mutation.h"
#include "master/metadata/store/meta_store_impl.h"

namespace picket {
namespace {

// Nobody waits for the local sync, so it covers many entries and leaves the disk to etcd in between.
constexpr Nanos kApplyPause = 20ms;
// Beyond either limit the disk counts as hung.
constexpr uint64_t kMaxUnappliedBytes = 64 << 20;
constexpr Nanos kMaxApplyTime = 30s;
// One write is encoded in one step, and its rows are freed in another. It ends with the entry that reaches this size.
constexpr uint64_t kBytesPerApply = 2 << 20;

}  // namespace

Task<Status> MetaStore::Follow(std::vector<std::string> entries) {
  Impl& m = *impl_;
  PICKET_CHECK(m.pending.empty() && m.journal == nullptr);
  PICKET_CO_TRY(CheckReadable());
  for (std::span<const std::string> left = entries; !left.empty();) {
    size_t count = 0;
    for (size_t bytes = 0; count < left.size() && bytes < kBytesPerApply; ++count) bytes += left[count].size();
    auto writing = std::make_shared<Impl::Writing>();
    PICKET_CO_TRY(m.log.Follow(left.first(count), &writing->write));
    PICKET_CO_TRY(co_await m.Write(writing, m.log.revision()));
    m.staged = m.durable = m.log.revision();
    left = left.subspan(count);
  }
  co_return Status();
}

Result<MetaStore::Candidacy> MetaStore::Stand() {
  Impl& m = *impl_;
  PICKET_TRY(CheckReadable());
  Batch batch;
  PICKET_ASSIGN(activation, m.NextActivation(&batch));
  CommitGroup group{.first_revision = next_revision(), .last_revision = next_revision()};
  for (auto& [key, value] : std::move(batch).TakeRows()) group.rows.emplace(std::move(key), std::move(value));
  return Candidacy{Epoch{activation.epoch(), activation.nonce()},
                   MetaLog::Encode(group, activation.epoch(), m.applied)};
}

Status MetaStore::BeginTerm(Journal* journal) {
  Impl& m = *impl_;
  PICKET_TRY(m.LoadActivations());
  m.epoch = Epoch{m.activations.back().epoch(), m.activations.back().nonce()};
  m.rows.Clear();
  m.passing.Clear();
  PICKET_TRY(m.WatchYoungKeys());
  m.journal = journal;
  m.Activated();
  return {};
}

LogPosition MetaStore::applied() const { return impl_->applied; }
uint64_t MetaStore::unapplied_bytes() const { return impl_->unapplied_bytes; }
Status MetaStore::CheckTenure() const { return impl_->journal != nullptr ? impl_->journal->CheckTenure() : Status(); }

Task<Status> MetaStore::AwaitApplied(Nanos timeout) {
  Impl& m = *impl_;
  const Mono end = m.env.Now() + timeout;
  for (const uint64_t wanted = m.durable; m.journal != nullptr && m.applied.revision < wanted;) {
    if (!m.applying || m.env.Now() >= end) {
      co_return Fail(Code::kUnavailable, fmt::format("revision {} is not yet written to {}", wanted, m.options.dir));
    }
    m.apply_now = true;
    m.apply_wanted.NotifyAll();
    (void)co_await m.apply_done.WaitFor(end - m.env.Now());
  }
  co_return Status();
}

// Appends what is staged, a group at a time, until nothing is left. One runs at most.
Task<> MetaStore::Impl::JournalLoop() {
  while (durable_groups < pending.size()) {
    pending[durable_groups].closed = true;
    const LogPosition after = unapplied.empty() ? log.position() : unapplied.back().entries.back().end;
    JournalEntry entry = MetaLog::Encode(pending[durable_groups], epoch.number, after);
    Status appended = co_await journal->Append(&entry);
    if (appended || PICKET_MUTANT(apply_after_commit)) {
      Journalled(std::move(entry));
      continue;
    }
    // The term is over, so nothing will be answered from the staged rows. What is durable is still applied.
    cause = appended.error().message;
    failure = std::move(appended).error();
    for (auto& [revision, waiter] : std::exchange(waiting, {})) waiter->Set(Fail(*failure));
    break;
  }
  committing = false;
}

void MetaStore::Impl::Journalled(JournalEntry entry) {
  durable = entry.end.revision;
  if (unapplied.empty() || unapplied.back().bytes >= kBytesPerApply) {
    ++durable_groups;
    unapplied.emplace_back();
  } else {  // reads search every pending group, so the waiting ones are merged
    const auto newest = pending.begin() + static_cast<ptrdiff_t>(durable_groups);
    CommitGroup& older = *std::prev(newest);
    older.rows.merge(newest->rows);  // leaves the rows that both have
    for (auto& [key, value] : newest->rows) older.rows.find(key)->second = std::move(value);
    older.last_revision = durable;
    pending.erase(newest);
  }
  unapplied_bytes += entry.bytes.size();
  unapplied.back().bytes += entry.bytes.size();
  if (on_durable) on_durable(entry);
  unapplied.back().entries.push_back(std::move(entry));
  WakeDurable();
  if (unapplied_bytes > kMaxUnappliedBytes) {
    journal->LocalFailure(Error(Code::kIoError, fmt::format("the disk of {} is {} MiB behind the journal", options.dir,
                                                            unapplied_bytes >> 20)));
  }
  if (!std::exchange(applying, true)) env.Spawn(ApplyLoop());
}

// Writes what is durable to LevelDB. One runs at most; after a failure, none runs again.
Task<> MetaStore::Impl::ApplyLoop() {
  auto writing = std::make_shared<Writing>();
  while (!unapplied.empty()) {
    if (!apply_now && unapplied.size() == 1) (void)co_await apply_wanted.WaitFor(kApplyPause);
    apply_now = false;
    writing->write.Clear();
    log.Record(pending.front(), unapplied.front().entries, &writing->write);
    const uint64_t bytes = unapplied.front().bytes;
    unapplied.pop_front();
    const ScopedTimer hung(env, kMaxApplyTime, [this] {
      journal->LocalFailure(Error(
          Code::kIoError, fmt::format("a write to {} has not ended within {} s", options.dir, kMaxApplyTime / 1s)));
    });
    if (Status written = co_await Write(writing, log.revision()); !written) {
      journal->LocalFailure(std::move(written).error());
      co_return;
    }
    pending.pop_front();
    --durable_groups;
    unapplied_bytes -= bytes;
    apply_done.NotifyAll();
  }
  applying = false;
}

}  // namespace picket
