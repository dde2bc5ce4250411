#include "master/metadata/namespace/quota/quota_adjustments.h"

#include <algorithm>
#include <utility>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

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
  while (!IsKnown(quota)) PICKET_TRY(Step());
  PICKET_TRY(Refresh());
  const auto found = sums_.find(quota);
  return found == sums_.end() ? Sum() : found->second;
}

Result<uint64_t> QuotaAdjustments::OpenBytesOfFile(InodeId id, const record::Inode& inode) const {
  PICKET_ASSIGN(session, store_.GetAs<record::Session>(keys::Session(id)));
  if (!session) return 0;
  const Quotas::Admitted admitted = names_.quotas().AdmittedOf(id, inode);
  auto chunks = static_cast<uint64_t>(session->open_chunks_size());
  if (admitted.begin != admitted.end) {
    chunks += admitted.end - admitted.begin;
    for (const uint64_t open : session->open_chunks()) {
      PICKET_ASSIGN(chunk, store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(open))));
      if (chunk && admitted.Contains(chunk->index())) --chunks;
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
  // Reads the marked inodes early if there are many, so that the next check of a quota need not read them all at once.
  if (!next_.all && stale_.size() > kInodesPerStep && !Refresh()) Invalidate();
  if (next_.all) {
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

void QuotaAdjustments::Invalidate() {
  pass_ = {};
  next_ = {.all = true};
  stale_.clear();
  parts_.clear();
  sums_.clear();
  total_ = {};
}

Status QuotaAdjustments::Step() {
  if (!pass_.due()) pass_ = std::exchange(next_, {});
  if (!pass_.due()) return {};
  const size_t end = pass_.rows + kInodesPerStep;
  const auto mark = [this](std::string_view key, std::string_view) {
    stale_.emplace(keys::LastNumber(key));
    pass_.after = key;
    ++pass_.rows;
  };
  static_assert(keys::kPurge < keys::kSessions, "one cursor serves both tables");
  if (pass_.rows < kMaxDeleted) PICKET_TRY(store_.Scan(keys::kPurge, std::string(pass_.after), kInodesPerStep, mark));
  PICKET_TRY(store_.Scan(keys::kSessions, std::string(pass_.after), end - pass_.rows, mark));
  if (pass_.rows < end) pass_ = {};
  return Refresh();
}

void QuotaAdjustments::AddToSums(const Part& part, const Sum& more) {
  const auto add = [this](InodeId quota, const Sum& sum) {
    const Sum total = sums_[quota] += sum;
    if (total == Sum()) sums_.erase(quota);
  };
  Sum open;
  open.open_bytes = more.open_bytes;
  for (const InodeId quota : part.quotas) add(quota, more);
  for (const InodeId quota : part.trash_of) add(quota, open);
  total_ += more;
}

Status QuotaAdjustments::Refresh() {
  std::map<InodeId, Quotas::Chain> chains;  // the files of a directory share theirs
  for (; !stale_.empty(); stale_.erase(stale_.begin())) {
    const InodeId id = *stale_.begin();
    if (const auto old = parts_.extract(id)) AddToSums(old.mapped(), Sum() -= old.mapped().sum);
    PICKET_ASSIGN(entry, names_.Find(id));
    if (!entry || id == kRootInode) continue;
    PICKET_ASSIGN(sum, Read(id, entry->inode));
    if (sum == Sum()) continue;
    const InodeId from = entry->is_file() && !entry->inode.released() ? InodeId(Quotas::NextOf(entry->inode)) : id;
    if (!chains.contains(from)) {
      PICKET_ASSIGN(chain, names_.quotas().ChainOf(from));
      chains[from] = std::move(chain);
    }
    const Quotas::Chain& chain = chains.at(from);
    AddToSums(parts_[id] = {chain.use, chain.trash, sum}, sum);
  }
  return {};
}

Result<QuotaAdjustments::Sum> QuotaAdjustments::Read(InodeId id, const record::Inode& inode) const {
  Sum sum;
  if (Namespace::IsDetached(inode)) {
    if (inode.charged() != 0 && total_.purging < kMaxDeleted) sum.purging = 1;
    return sum;
  }
  PICKET_ASSIGN(session, store_.GetAs<record::Session>(keys::Session(id)));
  if (inode.replaces() != 0) {
    sum.overwrites = Quotas::ChargeOf(inode);
  } else if (session && session->created()) {
    sum.unfinished = Quotas::ChargeOf(inode);
  }
  PICKET_ASSIGN(open_bytes, OpenBytesOfFile(id, inode));
  sum.open_bytes = open_bytes;
  return sum;
}

}  // namespace picket
