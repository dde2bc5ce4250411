// RecordSession: small records that a caller has at once go as runs, each one request with their frames as its payload.
//
// A run is tried once in a chunk, and goes on to the next if that is full. After any other failure its records have their
// identities and their home: each goes on by itself as after a first attempt of its own, and is found if the run was applied.
#include <cstring>
#include <utility>

#include "client/core/records/record_session.h"
#include "client/core/session/pooled_copy.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

// Two of half the length would take turns, and cost each member twice the writes and syncs: on one machine a third more CPU.
constexpr size_t kRecordsInRun = RecordAppender::kMaxInFlight;
constexpr uint64_t kBytesInRun = 512 << 10;
constexpr uint64_t kRunsInChunk = 16;  // at least: what the last one does not fit into is padded

using Records = std::span<const std::string>;

// How many of the first go together. One that is large, or empty, goes alone.
size_t RunLength(Records records, uint64_t chunk_size) {
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(records.size(), kRecordsInRun) && !records[count].empty(); ++count) {
    bytes += kRecordHeaderSize + records[count].size();
    if (bytes > std::min(kBytesInRun, chunk_size / kRunsInChunk)) break;
  }
  return std::max<size_t>(count, 1);
}

}  // namespace

Task<std::vector<Result<uint64_t>>> RecordSession::AppendAll(std::shared_ptr<RecordSession> self, Records records,
                                                             bool sync) {
  std::vector<Result<uint64_t>> offsets(records.size());
  if (records.empty()) co_return offsets;
  std::vector<Records> runs;
  for (Records rest = records; !rest.empty(); rest = rest.subspan(runs.back().size())) {
    runs.push_back(rest.first(RunLength(rest, self->file_.chunk_size())));
  }
  // No more wait for their turn than it takes: other callers queue behind them.
  const size_t lanes = (RecordAppender::kMaxInFlight * runs.size() + records.size() - 1) / records.size();
  const auto one = [&](size_t i) { return AppendRun(self, runs[i], sync, &offsets[runs[i].data() - records.data()]); };
  co_await InLanes(&self->env_, lanes, runs.size(), one);
  co_return offsets;
}

Task<> RecordSession::AppendRun(std::shared_ptr<RecordSession> self, Records records, bool sync,
                                Result<uint64_t>* offsets) {
  if (records.size() == 1) {
    *offsets = co_await Append(self, PooledCopy(self->env_, records.front()), sync);
    co_return;
  }
  uint64_t bytes = 0;
  for (const std::string& record : records) bytes += kRecordHeaderSize + record.size();
  const auto admitted = co_await self->Admit(records.size(), bytes);
  if (!admitted) {
    std::fill_n(offsets, records.size(), Fail(admitted.error()));
    co_return;
  }
  auto answers = co_await DeliverRun(self, self->MakeRun(records, bytes, sync));
  self->Answered(records.size(), *admitted);
  for (size_t i = 0; i < records.size(); ++i) offsets[i] = answers ? std::move((*answers)[i]) : Fail(answers.error());
}

RecordSession::Run RecordSession::MakeRun(Records records, uint64_t size, bool sync) {
  Run run{env_.Allocate(size), {}};
  run.records.reserve(records.size());
  size_t at = 0;
  for (const std::string& bytes : records) {
    const Buffer copy = run.frames.Slice(at + kRecordHeaderSize, bytes.size());
    std::memcpy(copy.data(), bytes.data(), bytes.size());
    const Record& record = run.records.emplace_back(NewRecord(copy, sync));
    const RecordHeader header{.length = static_cast<uint32_t>(bytes.size()),
                              .client = file_.master->client().value,
                              .sequence = record.sequence,
                              .crc = record.crc};
    std::memcpy(run.frames.data() + at, EncodeRecordHeader(header).data(), kRecordHeaderSize);
    at += header.frame_size();
  }
  return run;
}

std::vector<Result<uint64_t>> RecordSession::Acknowledged(const Run& run, const PlacePtr& by, uint64_t offset) {
  std::vector<Result<uint64_t>> offsets;
  offsets.reserve(run.records.size());
  for (const Record& record : run.records) {
    offsets.emplace_back(Acknowledged(record, by, offset));
    offset += kRecordHeaderSize + record.bytes.size();
  }
  return offsets;
}

Task<Result<std::vector<Result<uint64_t>>>> RecordSession::DeliverRun(std::shared_ptr<RecordSession> self, Run run) {
  while (!run.records.front().home) {
    PICKET_CO_TRY(self->Usable());
    const PlacePtr place = self->place_;
    if (!place) {
      PICKET_CO_TRY(co_await Move(self, nullptr, std::nullopt));
      continue;
    }
    for (Record& record : run.records) record.home = {place->index, place->chunk(), place->known_end};
    auto answer = co_await self->Send(place, proto::APPEND_RECORDS, &run.records.front(), run.frames);
    if (answer && !answer->singly()) co_return self->Acknowledged(run, place, answer->offset());
    if (answer || IsOwnFault(answer.error().code)) break;
    if (answer.error().code == Code::kChunkFull) {
      for (Record& record : run.records) record.home.reset();  // definitely not there
    }
    PICKET_CO_TRY(co_await Move(self, place, std::move(answer).error()));
  }
  self->env_.Reached("run_goes_singly");
  std::vector<Task<Result<uint64_t>>> singly;
  for (Record& record : run.records) {
    if (PICKET_MUTANT(client_run_home)) record.home.reset();
    singly.push_back(Deliver(self, std::move(record)));
  }
  co_return co_await WhenAll(&self->env_, std::move(singly));
}

}  // namespace picket
