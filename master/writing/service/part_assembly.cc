#include "master/writing/service/part_assembly.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/chunk_size.h"
#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/service/object_attributes.h"
#include "master/writing/write/shared_chunks.h"

namespace picket {

Task<Status> PartAssembly::Read(Env* env, const proto::CopyFileRequest* request, StoredUpload upload) {
  upload_ = std::move(upload);
  PICKET_CO_ASSIGN(policy, PolicyAt(names_, upload_.directory));
  coding_ = policy.coding;
  StepPacer pacer(*env);
  uint32_t previous = 0;
  for (const proto::PinnedPart& pinned : request->parts()) {
    if (pinned.number() <= std::exchange(previous, pinned.number()) || pinned.number() > kMaxUploadParts) {
      co_return Fail(Code::kInvalidArgument, fmt::format("part numbers must ascend, from 1 to {}", kMaxUploadParts));
    }
    if (pacer.Spend()) co_await pacer.Yield();
    PICKET_CO_ASSIGN(part, FindPart(request->caller(), pinned));
    if (!shareable_) continue;
    PICKET_CO_ASSIGN(added, AddPart(part, &pacer));
    shareable_ = added;
  }
  co_return Status();
}

Result<Entry> PartAssembly::FindPart(const proto::Caller& caller, const proto::PinnedPart& pinned) const {
  PICKET_ASSIGN(part, names_.Lookup(upload_.directory.id, UploadPartName(pinned.number())));
  const auto name = [&] { return fmt::format("part {} of {}", pinned.number(), upload_.path.Quoted()); };
  if (!part || (part->inode.mod_revision() != pinned.version() && !PICKET_MUTANT(s3_part_pinned))) {
    return Fail(Error(Code::kConflict, name() + " is missing or has been replaced")
                    .WithDetail(ErrorDetail::kSourceChanged)
                    .WithNextStep("list the parts again"));
  }
  // Any file can be renamed into the directory.
  if (!MayReadObject(names_, caller, *part)) {
    return Fail(Code::kPermissionDenied, fmt::format("user {} may not read {}", Quoted(caller.user()), name()));
  }
  return std::move(*part);
}

Result<bool> PartAssembly::AddPart(const Entry& part, StepPacer* pacer) {
  constexpr uint64_t kMaxChunksOfPart = StepPacer::kItems;
  const record::Inode& inode = part.inode;
  const uint64_t count = inode.chunk_count();
  // A part with another name would not be freed.
  if (!part.is_file() || inode.has_special() || Namespace::HasOtherNames(inode)) return false;
  if (count > kMaxChunksOfPart || content_.chunk_count() + count > ChunkTable::kMaxSharedChunks) return false;
  if (inode.stored_bytes() != inode.length()) return false;
  if (parts_.empty()) content_.set_replication(inode.replication());
  parts_.push_back(part.id);
  pacer->Count(count);
  PICKET_ASSIGN(chunks, reading_->Of(part.id, count));
  return inode.replication() == content_.replication() && chunks.size() == count &&
         std::ranges::all_of(chunks, [this](const CheckedChunk& chunk) { return AppendChunk(chunk); });
}

bool PartAssembly::AppendChunk(const CheckedChunk& chunk) {
  const record::Chunk& record = chunk.row.record;
  if (!SharedChunks::IsSettled(record, content_.replication()) || !chunk.passed || chunk.references > 1) return false;
  if (record.has_coding() && !Satisfies(record.coding(), coding_.policy)) return false;
  const uint64_t index = content_.chunk_count();
  if (index == 0) first_capacity_ = record.chunk_size();
  if (index <= 1) content_.set_chunk_size(index == 0 ? first_capacity_ : content_.length());
  const uint64_t size = content_.chunk_size();
  const bool aligned = content_.length() == index * size && record.length() <= size;
  if (!ValidChunkSize(size) || (!aligned && !PICKET_MUTANT(s3_parts_aligned))) return false;
  capacities_differ_ = capacities_differ_ || record.chunk_size() != first_capacity_;
  SharedChunks::ShareAndHandOver(&rows_, chunks_, chunk, file_, index);
  content_.set_chunk_count(index + 1);
  content_.set_length(content_.length() + record.length());
  return true;
}

Status PartAssembly::CheckCurrent(const StoredUpload& upload) const {
  const bool same = upload.directory.inode.mod_revision() == upload_.directory.inode.mod_revision();
  if ((same && reading_->drops() == 0) || PICKET_MUTANT(s3_parts_current)) return {};
  Error error(Code::kWaitingFor, fmt::format("{} changed while its parts were being read", upload.path.Quoted()));
  error.retry_after_ms = 10;
  return Fail(std::move(error).WithNextStep("try again"));
}

bool PartAssembly::IsShareable(const SessionTable& sessions) const {
  if (!shareable_ || content_.chunk_count() == 0) return false;
  // Such chunks could never be coded, but those of a copy can.
  if (coding_.in_force() && !coding_.replicates() && changes_chunk_size() &&
      !FragmentLayout::Applies(coding_.code(), content_.chunk_size())) {
    return false;
  }
  return std::ranges::none_of(parts_, [&sessions](InodeId part) { return sessions.IsOpen(part); });
}

}  // namespace picket
