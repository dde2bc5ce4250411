#include "master/namespace/quota/quota_adjustments.h"

#include <algorithm>
#include <utility>

#include "master/namespace/namespace.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxStale = 1024;  // then they are read although nobody has asked

}  // namespace

QuotaAdjustments::Sum& QuotaAdjustments::Sum::operator+=(const Sum& more) {
  unfinished += more.unfinished;
  overwrites += more.overwrites;
  open_bytes += more.open_bytes;
  purging += more.purging;
  return *this;
}

QuotaAdjustments::Sum& QuotaAdjustments::Sum::operator-=(const Sum& less) {
  unfinished -= less.unfinished;
  overwrites -= less.overwrites;
  open_bytes -= less.open_bytes;
  purging -= less.purging;
  return *this;
}

Result<QuotaAdjustments::Sum> QuotaAdjustments::Of(InodeId quota) {
  PICKET_TRY(Refresh());
  const auto found = sums_.find(quota);
  return found == sums_.end() ? Sum() : found->second;
}

Result<uint64_t> QuotaAdjustments::OpenBytesOfFile(InodeId id, const record::Inode& inode) const {
  const auto session = store_.GetAs<record::Session>(keys::Session(id));
  if (!session) return Fail(session.error());
  if (!*session) return 0;
  const Quotas::Admitted admitted = names_.quotas().AdmittedOf(id, inode);
  auto chunks = static_cast<uint64_t>((*session)->open_chunks_size());
  if (admitted.begin != admitted.end) {
    chunks += admitted.end - admitted.begin;
    for (const uint64_t open : (*session)->open_chunks()) {
      const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(open)));
      if (!chunk) return Fail(chunk.error());
      if (*chunk && admitted.Contains((*chunk)->index())) --chunks;
    }
  }
  // A truncation may have to copy a chunk for snapshots.
  if (inode.has_truncate_to()) chunks = std::max<uint64_t>(chunks, 1);
  return chunks * inode.chunk_size() * inode.replication();
}

std::vector<InodeId> QuotaAdjustments::OverwritesIn(InodeId quota) const {
  std::vector<InodeId> files;
  for (const auto& [id, part] : parts_) {
    if (part.sum.overwrites.names > 0 && std::ranges::count(part.quotas, quota) > 0) files.push_back(id);
  }
  return files;
}

void QuotaAdjustments::NoteBatch(const Batch& batch) {
  if (valid_ && stale_.size() > kMaxStale && !Refresh()) Invalidate();
  if (!valid_) {
    stale_.clear();
    return;
  }
  for (const Batch::Row& row : batch.rows()) {
    const bool is_inode = row.key.starts_with(keys::kInodes);
    if (!is_inode && !row.key.starts_with(keys::kSessions) && !row.key.starts_with(keys::kPurge)) continue;
    const InodeId id(keys::LastNumber(row.key));
    if (!is_inode || parts_.contains(id)) stale_.insert(id);
  }
}

Status QuotaAdjustments::MarkAll() {
  parts_.clear();
  sums_.clear();
  total_ = {};
  const auto mark = [this](std::string_view key, std::string_view) { stale_.emplace(keys::LastNumber(key)); };
  PICKET_TRY(store_.Scan(keys::kSessions, "", SIZE_MAX, mark));
  PICKET_TRY(store_.Scan(keys::kPurge, "", kMaxDeleted, mark));
  valid_ = true;
  return {};
}

Status QuotaAdjustments::Refresh() {
  if (!valid_) PICKET_TRY(MarkAll());
  for (; !stale_.empty(); stale_.erase(stale_.begin())) {
    const InodeId id = *stale_.begin();
    if (const auto old = parts_.extract(id)) {
      for (const InodeId quota : old.mapped().quotas) sums_[quota] -= old.mapped().sum;
      for (const InodeId quota : old.mapped().trash_of) sums_[quota].open_bytes -= old.mapped().sum.open_bytes;
      total_ -= old.mapped().sum;
    }
    const auto sum = Read(id);
    if (!sum) return Fail(sum.error());
    if (*sum == Sum()) continue;
    auto chain = names_.quotas().ChainOf(id);
    if (!chain) return Fail(chain.error());
    for (const InodeId quota : chain->use) sums_[quota] += *sum;
    for (const InodeId quota : chain->trash) sums_[quota].open_bytes += sum->open_bytes;
    total_ += *sum;
    parts_[id] = {std::move(chain->use), std::move(chain->trash), *sum};
  }
  return {};
}

Result<QuotaAdjustments::Sum> QuotaAdjustments::Read(InodeId id) const {
  Sum sum;
  const auto row = store_.GetAs<record::Inode>(keys::Inode(id));
  if (!row) return Fail(row.error());
  if (!*row || id == kRootInode) return sum;
  const record::Inode& inode = **row;
  if (Namespace::IsDetached(inode)) {
    if (inode.charged() != 0 && total_.purging < kMaxDeleted) sum.purging = 1;
    return sum;
  }
  const auto session = store_.GetAs<record::Session>(keys::Session(id));
  if (!session) return Fail(session.error());
  if (inode.replaces() != 0) {
    sum.overwrites = Quotas::ChargeOf(inode);
  } else if (*session && (*session)->created()) {
    sum.unfinished = Quotas::ChargeOf(inode);
  }
  const auto open_bytes = OpenBytesOfFile(id, inode);
  if (!open_bytes) return Fail(open_bytes.error());
  sum.open_bytes = *open_bytes;
  return sum;
}

}  // namespace picket
