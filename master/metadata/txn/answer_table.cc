#include "master/metadata/txn/answer_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/ids.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/error_proto.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kSweptPerStep = 1024;     // rows
constexpr size_t kRowsPerSweptClient = 4;  // what its scans cost
// More forgotten sequences than this are looked up instead of removed one by one.
constexpr uint64_t kMaxBlindRemovals = 64;
constexpr size_t kAnswersReadAtOnce = 2 * AnswerTable::kMaxAnswersPerClient;  // only a gateway's client has more

std::string Describe(const proto::MutationId& m) {
  return fmt::format("mutation {} of client {}", m.sequence(), ToHex(m.client()));
}

}  // namespace

AnswerTable::AnswerTable(Env& env, MetaStore& store) : env_(env), store_(store), done_(env) {}

AnswerTable::InFlight::~InFlight() {
  if (table_ != nullptr) table_->Leave(client_, sequence_);
}

void AnswerTable::Leave(uint64_t client, uint64_t sequence) {
  in_flight_.erase({client, sequence});
  if (store_.failed()) in_doubt_.emplace(client, sequence);
  done_.NotifyAll();
}

AnswerTable::Client& AnswerTable::Seen(const proto::MutationId& mutation) {
  auto [it, fresh] = clients_.try_emplace(mutation.client());
  Client& client = it->second;
  if (!fresh) recent_.erase(client.recent);
  recent_.push_front(mutation.client());
  client.recent = recent_.begin();
  if (mutation.first_unacked() > client.first_unacked) {
    client.first_unacked = mutation.first_unacked();
    client.refused.erase(client.refused.begin(), client.refused.lower_bound(client.first_unacked));
  }
  if (clients_.size() > kMaxClientsInMemory) {
    clients_.erase(recent_.back());
    recent_.pop_back();
  }
  return client;
}

// Answers below it are forgotten.
Result<uint64_t> AnswerTable::Mark(uint64_t client) {
  auto row = store_.Get(keys::Answer(client, 0));
  if (!row) return Fail(row.error());
  return *row ? keys::DecodeU64(**row) : 0;
}

// Most mutations are newer than all that their client has an answer for: then nothing is looked up.
Result<std::optional<record::Answer>> AnswerTable::Remembered(const proto::MutationId& mutation, Client* client) {
  if (!client->newest) {
    const std::string before = keys::Answer(mutation.client(), mutation.sequence() - 1);
    auto rows = store_.Scan(keys::Answers(mutation.client()), before, kAnswersReadAtOnce);
    if (!rows) return Fail(rows.error());
    client->newest = rows->empty() ? mutation.sequence() - 1 : keys::LastNumber(rows->back().key);
    if (rows->size() == kAnswersReadAtOnce) client->newest = UINT64_MAX;
  }
  if (mutation.sequence() > *client->newest) return std::optional<record::Answer>();
  return store_.GetAs<record::Answer>(keys::Answer(mutation.client(), mutation.sequence()));
}

void AnswerTable::TouchRows(const proto::MutationId& mutation) {
  if (mutation.sequence() == 0) return;
  std::ignore = Mark(mutation.client());
  Client copy;
  if (const auto known = clients_.find(mutation.client()); known != clients_.end()) copy.newest = known->second.newest;
  std::ignore = Remembered(mutation, &copy);
}

Task<> AnswerTable::WhileInProgress(proto::MutationId mutation) {
  while (InProgress(mutation)) co_await done_.Wait();
}

bool AnswerTable::HasBegun(const proto::MutationId& mutation) {
  if (InProgress(mutation) || Seen(mutation).refused.contains(mutation.sequence())) return true;
  const auto answer = store_.View(keys::Answer(mutation.client(), mutation.sequence()));
  return !answer || answer->has_value();
}

Task<Result<AnswerTable::Admission>> AnswerTable::Admit(proto::MutationId mutation, proto::Method method) {
  co_await WhileInProgress(mutation);
  auto admission = AdmitNow(mutation, method);
  if (admission ? admission->answer.has_value() : IsOfGateway(mutation)) PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return admission;
}

Result<AnswerTable::Admission> AnswerTable::AdmitNow(const proto::MutationId& mutation, proto::Method method) {
  if (mutation.client() == 0 || mutation.sequence() == 0 || mutation.first_unacked() > mutation.sequence()) {
    return Fail(Code::kInvalidArgument,
                "a change needs a mutation id: client, sequence, and first_unacked not above sequence");
  }
  PICKET_CHECK(!InProgress(mutation));
  Client& client = Seen(mutation);
  if (auto refused = client.refused.find(mutation.sequence()); refused != client.refused.end()) {
    if (!refused->second) return Fail(refused->second.error());
    return Admission{*refused->second, {}};
  }
  auto mark = Mark(mutation.client());
  if (!mark) return Fail(mark.error());
  const uint64_t forgotten = std::max(*mark, client.first_unacked);
  if (mutation.sequence() < forgotten && !PICKET_MUTANT(answer_forgotten)) {
    env_.Reached("mutation_forgotten");
    return Fail(Code::kDedupWindowExceeded,
                fmt::format("{} is over: answers below {} are forgotten", Describe(mutation), forgotten));
  }
  auto answer = Remembered(mutation, &client);
  if (!answer) return Fail(answer.error());
  Admission admission;
  if (*answer && !PICKET_MUTANT(answer_repeated)) {
    env_.Reached("mutation_answered_again");
    if (proto::Error refusal; (*answer)->method() == proto::METHOD_UNKNOWN && refusal.ParseFromString((*answer)->body())) {
      return Fail(FromProto(refusal));
    }
    if ((*answer)->method() != static_cast<uint32_t>(method)) {
      return Fail(Code::kConflict, fmt::format("{} was a {}, and comes again as a {}", Describe(mutation),
                                               proto::Method_Name(static_cast<proto::Method>((*answer)->method())),
                                               proto::Method_Name(method)));
    }
    admission.answer = std::move(*(*answer)->mutable_body());
    return admission;
  }
  // The next start may find this change on the disk, so its repeat must not be told that it was refused (I20).
  if (in_doubt_.contains({mutation.client(), mutation.sequence()}) && !PICKET_MUTANT(answer_in_doubt)) {
    return Fail(store_.failure());
  }
  // What changes memory before it stages must not begin when nothing can be staged.
  if (Status writable = store_.CheckWritable(); !writable) {
    // A late duplicate must not succeed when there is room again. Hadoop's clients repeat a call on purpose.
    if (!IsOfGateway(mutation) && !PICKET_MUTANT(read_only_refusal_kept)) Refuse(mutation, writable.error());
    return Fail(std::move(writable).error());
  }
  if (gate_) PICKET_TRY(gate_(method));
  admission.guard.table_ = this;
  admission.guard.client_ = mutation.client();
  admission.guard.sequence_ = mutation.sequence();
  in_flight_.emplace(mutation.client(), mutation.sequence());
  return admission;
}

void AnswerTable::Remember(Batch* batch, const proto::MutationId& mutation, proto::Method method,
                           std::string response) {
  const uint64_t client = mutation.client();
  const uint64_t sequence = mutation.sequence();
  batch->events().arrival_ticket = mutation.arrival_ticket();
  if (order_ != nullptr && method != proto::METHOD_UNKNOWN) order_->NoteMade(mutation);
  const uint64_t old_mark = Mark(client).value_or(0);
  if (sequence < old_mark) return;  // given up by the client in the meantime
  // Others may have come in such numbers since the mutation was admitted that its client was forgotten, and met anew.
  if (const auto known = clients_.find(client); known != clients_.end() && known->second.newest) {
    known->second.newest = std::max(*known->second.newest, sequence);
  }
  const uint64_t oldest = sequence > kMaxAnswersPerClient ? sequence - kMaxAnswersPerClient + 1 : 0;
  const uint64_t mark = std::max({old_mark, std::min(mutation.first_unacked(), sequence), oldest});
  record::Answer answer;
  answer.set_method(method);
  answer.set_body(std::move(response));
  answer.set_wall_ns(store_.age_clock().Read().stamp_ns());
  batch->Put(keys::Answer(client, sequence), answer);
  if (IsOfGateway(mutation)) return ForgetOldest(batch, mutation);
  if (mark == old_mark) return;
  batch->Put(keys::Answer(client, 0), keys::EncodeU64(mark));
  if (mark - old_mark <= kMaxBlindRemovals) {
    for (uint64_t s = std::max<uint64_t>(old_mark, 1); s < mark; ++s) batch->Remove(keys::Answer(client, s));
    return;
  }
  // From the old mark on: before it, LevelDB would step over every answer that was removed lately.
  auto rows = store_.Scan(keys::Answers(client), keys::Answer(client, std::max<uint64_t>(old_mark, 1) - 1),
                          std::min<uint64_t>(mark - old_mark, kMaxAnswersPerClient));
  if (!rows) return;  // they stay until the sweep
  for (const MetaRow& row : *rows) {
    if (keys::LastNumber(row.key) < mark) batch->Remove(row.key);
  }
}

void AnswerTable::ForgetOldest(Batch* batch, const proto::MutationId& mutation) {
  const uint64_t client = mutation.client();
  const Mono now = env_.Now();
  std::optional<Kept>& known = Seen(mutation).kept;
  Kept& kept = known ? *known : known.emplace(Kept());
  const auto note = [&kept, now](uint64_t sequence) {
    const auto place = std::ranges::lower_bound(kept.rows, sequence, {}, &std::pair<uint64_t, Mono>::first);
    if (place == kept.rows.end() || place->first != sequence) kept.rows.emplace(place, sequence, now);
  };
  note(mutation.sequence());
  if (!kept.complete) {
    const auto rows = store_.Scan(keys::Answers(client), keys::Answer(client, kept.read_until), kAnswersReadAtOnce);
    if (!rows) return;  // they stay until the next answer, or the sweep
    for (const MetaRow& row : *rows) note(kept.read_until = keys::LastNumber(row.key));
    kept.complete = rows->size() < kAnswersReadAtOnce;
  }
  for (uint64_t removed = 0; kept.rows.size() > kMaxAnswersPerClient && removed < kMaxBlindRemovals; ++removed) {
    const auto [sequence, since] = kept.rows.front();
    if (now - since < kYoungAnswer && kept.rows.size() <= kMaxYoungAnswers) return;
    batch->Remove(keys::Answer(client, sequence));
    batch->Put(keys::Answer(client, 0), keys::EncodeU64(sequence + 1));
    kept.rows.pop_front();
  }
}

bool AnswerTable::RememberRefusal(Batch* batch, const proto::MutationId& mutation, const Error& error) {
  if (!IsOfGateway(mutation) || IsRetryable(error.code) || PICKET_MUTANT(answer_refusal_durable)) return false;
  proto::Error refusal;
  ToProto(error, &refusal);
  Remember(batch, mutation, proto::METHOD_UNKNOWN, refusal.SerializeAsString());
  return true;
}

void AnswerTable::Refuse(const proto::MutationId& mutation, const Error& error) {
  if (IsRetryable(error.code)) return;  // the same mutation may come again, and succeed
  KeepUnwritten(mutation, Fail(error));
}

void AnswerTable::KeepUnwritten(const proto::MutationId& mutation, Result<std::string> answer) {
  Client& client = Seen(mutation);
  if (mutation.sequence() < client.first_unacked) return;
  client.refused.insert_or_assign(mutation.sequence(), std::move(answer));
  if (client.refused.size() > kMaxRefusalsPerClient) client.refused.erase(client.refused.begin());
}

Task<Status> AnswerTable::Sweep(DutyHandle duty) {
  const int64_t oldest = store_.age_clock().Read().CutoffNs(Nanos(kKeepNanos));
  for (std::string after;;) {
    Batch batch;
    const auto ended = SweepStep(oldest, &after, &batch);
    if (!ended) co_return Fail(ended.error());
    if (!batch.empty()) PICKET_CO_TRY(co_await duty.CommitPaced(std::move(batch)));
    if (*ended) co_return Status();
    co_await env_.Sleep(0ns);
  }
}

Result<bool> AnswerTable::SweepStep(int64_t oldest, std::string* after, Batch* batch) {
  for (size_t work = 0; work < kSweptPerStep;) {
    auto next = store_.Scan(keys::kAnswers, *after, 1);
    if (!next) return Fail(next.error());
    if (next->empty()) return true;
    const uint64_t client = keys::NumberBeforeLast(next->front().key);
    auto rows = store_.Scan(keys::Answers(client), *after, kMaxAnswersPerClient + 1);
    if (!rows) return Fail(rows.error());
    *after = keys::Answer(client, ~uint64_t{0});
    work += kRowsPerSweptClient + rows->size();
    const bool idle = std::ranges::all_of(*rows, [&](const MetaRow& row) {
      record::Answer answer;
      return keys::LastNumber(row.key) == 0 || !answer.ParseFromString(row.value) || answer.wall_ns() < oldest;
    });
    if (!idle) continue;
    for (const MetaRow& row : *rows) batch->Remove(row.key);
    if (rows->size() > kMaxAnswersPerClient) *after = rows->back().key;  // a gateway's client may have more
    if (const auto known = clients_.find(client); known != clients_.end()) known->second.kept.reset();
  }
  return false;
}

}  // namespace picket
