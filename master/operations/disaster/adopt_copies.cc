#include "master/operations/disaster/adopt_copies.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/chunks/state/coded_chunk.h"

namespace picket {

bool CopyAdopter::IsMissing(const ChunkRow& chunk) const {
  const record::Chunk& record = chunk.record;
  return record.inode() != 0 && record.sealed() && !IsFragment(record) &&
         !view_.RedundancyOf(chunk.id, record).CanBeRead(&Redundancy::confirmed);
}

Task<Status> CopyAdopter::Prepare(std::vector<ChunkId> ids, bool first_page) {
  if (first_page) scanned_ = false;
  if (scanned_ || ids.empty()) co_return Status();
  std::multimap<ChunkContent, ChunkId> missing;
  for (ChunkId after;;) {
    PICKET_CO_ASSIGN(rows, chunks_.Scan(after, kStep));
    for (const ChunkRow& row : rows) {
      if (IsMissing(row)) missing.emplace(ContentOf(row.record), row.id);
    }
    if (rows.size() < kStep) break;
    after = rows.back().id;
    co_await env_.Sleep(Nanos(0));
  }
  missing_ = std::move(missing);
  scanned_ = true;
  co_return Status();
}

Task<> CopyAdopter::Clear() {
  constexpr int kFreedAtOnce = 10'000;
  scanned_ = false;
  for (auto old = std::exchange(missing_, {}); old.size() > kFreedAtOnce; co_await env_.Sleep(Nanos(0))) {
    old.erase(old.begin(), std::next(old.begin(), kFreedAtOnce));
  }
}

std::optional<ChunkRow> CopyAdopter::CopyIn(ChunkId id, const Result<proto::CodedChunk>* header) const {
  const std::vector<Replica> replicas = locations_.Of(id);
  const auto sealed = std::ranges::find(replicas, proto::SEALED, &Replica::state);
  if (sealed == replicas.end() || (header != nullptr && !*header)) return std::nullopt;
  ChunkRow copy{.id = id, .record = {}};
  record::Chunk& record = copy.record;
  record.set_inode(kKeptInode.value);
  record.set_sealed(true);
  record.set_generation(sealed->generation.value);
  record.set_current(sealed->version.value);
  record.set_length(sealed->length);
  record.set_digest(sealed->digest);
  if (header != nullptr) {
    const proto::CodedChunk& of = **header;
    copy.id = ChunkId(of.chunk());
    record.set_current(of.version());
    record.set_length(of.length());
    record.set_digest(of.digest());
    record.set_chunk_size(of.chunk_size());
    *record.mutable_coding() = of.coding();
    for (proto::Coding::Fragment& fragment : *record.mutable_coding()->mutable_fragments()) {
      for (const Replica& replica : locations_.Of(ChunkId(fragment.id()))) {
        if (replica.state == proto::SEALED) fragment.set_digest(replica.digest);
      }
    }
  }
  record.set_minted(record.current());
  return copy;
}

Result<std::optional<CopyAdopter::Match>> CopyAdopter::Find(ChunkId id, const Result<proto::CodedChunk>* header) const {
  std::optional<ChunkRow> copy = CopyIn(id, header);
  if (!copy || PICKET_MUTANT(adopt_decoded)) return std::nullopt;
  PICKET_ASSIGN(known, chunks_.Get(copy->id));
  if (known) return std::nullopt;
  Match match{.copy = std::move(*copy), .missing = {}};
  for (auto [it, end] = missing_.equal_range(ContentOf(match.copy.record)); it != end; ++it) {
    PICKET_ASSIGN(record, chunks_.Get(it->second));
    ChunkRow row{.id = it->second, .record = record.value_or(record::Chunk())};
    if (IsMissing(row) && ContentOf(row.record) == it->first) match.missing.push_back(std::move(row));
  }
  if (match.missing.empty()) return std::nullopt;
  return match;
}

Task<Result<std::string>> CopyAdopter::Restore(Match match, std::set<uint64_t> named, const Actor* actor) {
  const size_t count = match.missing.size();
  if (count > 1) {
    const ChunkId first = match.missing.front().id;
    std::erase_if(match.missing, [&named](const ChunkRow& chunk) { return !named.contains(chunk.id.value); });
    if (match.missing.empty()) {
      co_return Fail(Code::kConflict,
                     fmt::format("it matches {} missing chunks of one file, such as {}; name with --chunk those that "
                                 "you know to have the same content",
                                 count, ToString(first)));
    }
  }
  std::string action = fmt::format("restore the missing chunk {} from this copy", ToString(match.missing.front().id));
  if (actor == nullptr) co_return action;
  for (const ChunkRow& chunk : match.missing) {
    PICKET_CO_TRY(actor->Check());
    PICKET_CO_TRY(co_await copier_.Recreate(chunk, match.copy));
    env_.Reached("decoded_copy_adopted");
    PICKET_LOG(env_, kInfo, "chunk {}: an operator restored it from its copy {}", ToString(chunk.id),
               ToString(match.copy.id));
  }
  if (match.missing.size() == count) PICKET_CO_TRY(adopter_.Release(actor, match.copy.id, match.copy.record));
  co_return action;
}

}  // namespace picket
