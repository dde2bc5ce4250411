#include "master/upkeep/coding/conversion.h"

#include <fmt/format.h>

#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/tasks/task_rule.h"
#include "master/metadata/txn/history.h"
#include "master/writing/leases/attempt.h"

namespace picket {
namespace {

Error CodingOutdated(ChunkId chunk, std::string_view why) {
  return Error(Code::kSuperseded, fmt::format("chunk {} is not converted now: {}", ToString(chunk), why))
      .WithDetail(ErrorDetail::kCodingOutdated);
}

bool HasCodedContent(const record::Chunk& now, const record::Chunk& coded) {
  return now.sealed() && now.current() == coded.current() && now.minted() == now.current() &&
         now.length() == coded.length() && now.digest() == coded.digest() && !now.integrity();
}

bool AsksFor(const AppliedPolicy& applied, const proto::Coding& coding) {
  return applied.in_force() && applied.code() == ErasureCode::From(coding.code()) &&
         applied.policy.share_hosts() == coding.share_hosts() && applied.policy.ignore_racks() == coding.ignore_racks();
}

}  // namespace

Result<std::vector<Conversion::Subject>> Conversion::SubjectsOf(InodeId file, uint64_t first_index,
                                                                size_t limit) const {
  std::vector<Subject> subjects;
  PICKET_ASSIGN(entry, names_.Find(file));
  if (!entry) return subjects;
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, *entry));
  if (!applied.exists()) return subjects;
  PICKET_ASSIGN(chunks, chunks_.OfFile(file, first_index, limit));
  const bool has_writer = sessions_.IsOpen(file) || copier_.IsAwaited(*entry);
  for (ChunkRow& chunk : chunks) {
    PICKET_ASSIGN(references, chunks_.References(chunk.id));
    CodingPlan plan = PlanCoding(applied, {.file = entry->inode,
                                           .chunk = chunk.record,
                                           .references = references,
                                           .has_session = has_writer,
                                           .now_ns = env_.WallNanos()});
    subjects.push_back({.chunk = std::move(chunk), .applied = applied, .plan = std::move(plan)});
  }
  return subjects;
}

Result<record::Chunk> Conversion::CheckCurrent(const ChunkRow& planned) const {
  PICKET_TRY(serving_.Check());
  PICKET_TRY(store_.CheckWritable());
  const auto outdated = [&planned](std::string_view why) { return Fail(CodingOutdated(planned.id, why)); };
  const TaskVerdict verdict = JudgeTask(store_, serving_, TaskEffect::kConvertsChunks);
  if (!verdict.runs()) return outdated(verdict.reason);
  const InodeId inode(planned.record.inode());
  PICKET_ASSIGN(now, chunks_.At(inode, planned.record.index()));
  if (!now || now->id != planned.id) return outdated("it has left its file");
  if (now->record.has_coding()) return outdated("it is coded already");
  if (!HasCodedContent(now->record, planned.record) && !PICKET_MUTANT(coding_same_content)) {
    return outdated("it was changed");
  }
  PICKET_ASSIGN(file, names_.Get(inode));
  if ((sessions_.IsOpen(inode) && !PICKET_MUTANT(coding_no_session)) || copier_.IsAwaited(file)) {
    return outdated("its file was opened");
  }
  PICKET_ASSIGN(references, chunks_.References(planned.id));
  if (references > 1 && !PICKET_MUTANT(coding_one_file)) return outdated("its file was copied");
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, file));
  if (!AsksFor(applied, planned.record.coding())) return outdated("the policy no longer applies");
  return std::move(now->record);
}

Task<Status> Conversion::Convert(Subject subject, std::vector<ServerId> targets) {
  ChunkRow planned = std::move(subject.chunk);
  proto::Coding* coding = planned.record.mutable_coding();
  *coding->mutable_code() = subject.applied.policy.code();
  coding->set_share_hosts(subject.applied.policy.share_hosts());
  coding->set_ignore_racks(subject.applied.policy.ignore_racks());
  coding->set_version(Version(store_.epoch().number, kFragmentVersionCounter).value);
  std::vector<std::shared_ptr<void>> making;
  for (uint32_t index = 0; index < targets.size(); ++index) {
    const ChunkId id = chunks_.NewId();
    making.push_back(chunks_.BeginMaking(id));
    proto::Coding::Fragment* fragment = coding->add_fragments();
    fragment->set_index(index);
    fragment->set_id(id.value);
    TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, id, FragmentRecord(planned.id, planned.record, *fragment));
  }
  const Status prepared = co_await Prepare(&planned, std::move(targets));
  // From here to Stage without a wait.
  Result<Batch> batch = prepared ? CommitBatch(&planned) : Fail(prepared.error());
  if (!batch) {
    co_await Abandon(std::move(planned));
    co_return Fail(batch.error());
  }
  PICKET_CO_TRY(co_await duty_.Commit(std::move(*batch)));
  builder_.TraceCommitted(planned);
  attention_.Add(planned.id);
  co_return Status();
}

Task<Status> Conversion::Prepare(ChunkRow* planned, std::vector<ServerId> targets) {
  const FragmentBuilder::StillWanted wanted = [this, planned]() -> Status {
    PICKET_TRY(CheckCurrent(*planned));
    return {};
  };
  std::map<uint32_t, ServerId> by_index;
  for (uint32_t index = 0; index < targets.size(); ++index) by_index[index] = targets[index];
  PICKET_CO_TRY(co_await builder_.Build(planned, std::move(by_index), wanted));
  if (PICKET_MUTANT(coding_verified)) co_return Status();
  co_return co_await builder_.Verify(*planned, wanted);
}

Result<Batch> Conversion::CommitBatch(ChunkRow* planned) const {
  // The replication factor may have changed, so the present record gets the coding.
  PICKET_ASSIGN(record, CheckCurrent(*planned));
  PICKET_TRY(builder_.CheckAvailable(*planned));
  PICKET_ASSIGN(references, chunks_.References(planned->id));
  *record.mutable_coding() = planned->record.coding();
  planned->record = std::move(record);
  Batch batch;
  chunks_.PutCoded(&batch, planned->id, planned->record, references);
  return batch;
}

Task<> Conversion::Abandon(ChunkRow planned) {
  Batch batch;
  chunks_.ReleaseFragments(&batch, planned.id, planned.record);
  const auto committed = co_await duty_.Commit(std::move(batch));
  if (committed) co_return;
  PICKET_LOG(env_, kWarning, "chunk {}: the fragments of a failed conversion become orphans: {}", ToString(planned.id),
             committed.error().ToString());
}

}  // namespace picket
