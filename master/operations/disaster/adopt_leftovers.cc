#include "master/operations/disaster/adopt_leftovers.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "master/chunks/state/coded_chunk.h"

namespace picket {

void LeftoverAdopter::AddLine(Work* work, ChunkId chunk, const record::Chunk& record, std::string action) const {
  if (work->response->replicas_size() >= kMaxLines) return;
  Replica whole;
  whole.version = Version(record.current());
  whole.length = record.length();
  whole.state = record.sealed() ? proto::SEALED : proto::OPEN;
  auto lines = in_.adopter.Describe(chunk, &record, {whole});
  if (!lines) return;
  lines->front().set_action(std::move(action));
  *work->response->add_replicas() = std::move(lines->front());
}

bool LeftoverAdopter::IsMissing(const ChunkRow& chunk) const {
  if (chunk.record.inode() == 0 || IsFragment(chunk.record)) return false;
  if (!chunk.record.sealed()) {
    // The view also lists the members that have reported no replica. Those have no session.
    return std::ranges::none_of(in_.view.Replicas(chunk.id, &chunk.record), [&chunk](const Replica& replica) {
      return replica.session != 0 && replica.version.value >= chunk.record.current();
    });
  }
  return !in_.view.RedundancyOf(chunk.id, chunk.record).CanBeRead(&Redundancy::readable) &&
         in_.adopter.AheadOf(chunk.id, &chunk.record).empty();
}

Task<Status> LeftoverAdopter::Run(const Actor* actor, proto::AdoptResponse* response, proto::RestoreReport* report) {
  const FifoLock::Ticket turn = co_await turn_.Lock();
  PICKET_CO_ASSIGN(recordless, co_await in_.survey.Find());
  Work work{actor, response, report, std::move(recordless)};
  PICKET_CO_TRY(co_await ReleaseNeedless(&work));
  PICKET_CO_TRY(co_await RestoreFromCopies(&work));
  // Before such a copy is taken for the successor of its chunk, which may have more redundancy.
  if (!PICKET_MUTANT(adopt_drops_decoded_copies)) PICKET_CO_TRY(co_await ReleaseDecodedCopies(&work));
  PICKET_CO_TRY(co_await RestoreMissing(&work));
  if (!PICKET_MUTANT(adopt_lost_and_found)) PICKET_CO_TRY(co_await FillLostAndFound(&work));
  co_return co_await in_.store.ReadBarrier();
}

// A record that covers the version of every replica.
record::Chunk LeftoverAdopter::GarbageFor(ChunkId chunk) const {
  record::Chunk record;
  for (const Replica& replica : in_.adopter.AheadOf(chunk, nullptr)) {
    record.set_minted(std::max(record.minted(), replica.version.value));
  }
  record.set_current(record.minted());
  return record;
}

// Also takes the chunks that have a record, or that no server has described, off the list.
Task<Status> LeftoverAdopter::ReleaseNeedless(Work* work) {
  for (auto next = work->recordless.begin(); next != work->recordless.end(); co_await env_.Sleep(0ns)) {
    const auto& [id, chunk] = *next;
    PICKET_CO_ASSIGN(stored, in_.chunks.Get(id));
    record::Chunk needless;
    if (stored && chunk.coded &&
        (stored->inode() == 0 || (stored->current() >= chunk.coded->version() &&
                                  in_.view.RedundancyOf(id, *stored).CanBeRead(&Redundancy::confirmed)))) {
      needless.set_length(chunk.coded->length());
      *needless.mutable_coding() = chunk.coded->coding();
    } else if (!stored && chunk.length == 0 && chunk.chunk_size != 0) {
      needless = GarbageFor(id);
    }
    const bool release = needless.has_coding() || needless.minted() != 0;
    // The chunk may have got these very fragments since the survey.
    PICKET_CO_ASSIGN(recorded, in_.chunks.Get(chunk.fragments.empty() ? id : chunk.fragments.front()));
    if (release && !recorded && work->actor != nullptr)
      PICKET_CO_TRY(in_.adopter.Release(work->actor, id, std::move(needless)));
    next = stored || release || chunk.chunk_size == 0 ? work->recordless.erase(next) : std::next(next);
  }
  co_return Status();
}

Task<Status> LeftoverAdopter::RestoreFromCopies(Work* work) {
  std::vector<ChunkId> ids;
  StepPacer pacer(env_);
  for (const auto& [id, chunk] : work->recordless) {
    co_await pacer.Pace();
    ids.push_back(id);
  }
  PICKET_CO_TRY(co_await in_.copies.Prepare(ids, /*first_page=*/true));
  for (const ChunkId id : ids) {
    co_await env_.Sleep(0ns);
    const RecordlessChunk& chunk = work->recordless.at(id);
    const Result<proto::CodedChunk> header = chunk.coded.value_or(proto::CodedChunk());
    PICKET_CO_ASSIGN(match,
                     chunk.coded ? in_.copies.Find(chunk.fragments.front(), &header) : in_.copies.Find(id, nullptr));
    if (!match) continue;
    const ChunkRow missing = match->missing.front();
    const auto action = co_await in_.copies.Restore(std::move(*match), {}, work->actor);
    // After a failure it is kept for another attempt, or for the operator's choice.
    work->recordless.erase(id);
    if (!action) continue;
    work->found.insert(missing.id);
    if (work->actor != nullptr) AddLine(work, missing.id, missing.record, "restore from its copy " + ToString(id));
  }
  co_return Status();
}

Task<Status> LeftoverAdopter::RestoreMissing(Work* work) {
  std::map<InodeId, std::vector<ChunkId>> by_file;
  StepPacer pacer(env_);
  for (const auto& [id, chunk] : work->recordless) {
    co_await pacer.Pace();
    if (chunk.inode && by_file[chunk.inode].size() < kMaxCandidates) by_file[chunk.inode].push_back(id);
  }
  // A copy keeps the old last chunk of a file that was appended to, so that one is not missing.
  for (const auto& [file, candidates] : by_file) {
    co_await pacer.Pace();
    PICKET_CO_TRY(in_.serving.Check());
    const auto inode = in_.names.Get(file);
    if (!inode || inode->inode.chunk_count() == 0) continue;
    PICKET_CO_ASSIGN(place, in_.chunks.At(file, inode->inode.chunk_count() - 1));
    ChunkRow last = place.value_or(ChunkRow());
    if (!last.id || IsMissing(last) || last.record.length() == inode->inode.chunk_size()) continue;
    last.record.set_inode(file.value);
    last.record.set_index(inode->inode.chunk_count() - 1);
    PICKET_CO_TRY(co_await ReplaceBySuccessor(work, std::move(last), candidates));
  }
  std::vector<ChunkRow> missing;
  for (ChunkId after;; co_await env_.Sleep(0ns)) {
    PICKET_CO_TRY(in_.serving.Check());
    PICKET_CO_ASSIGN(rows, in_.chunks.Scan(after, kSearchedAtOnce));
    for (const ChunkRow& row : rows) {
      if (!IsMissing(row) || work->found.contains(row.id)) continue;
      const auto candidates = by_file.find(InodeId(row.record.inode()));
      Result<bool> replaced = false;
      if (candidates != by_file.end()) replaced = co_await ReplaceBySuccessor(work, row, candidates->second);
      if (!replaced) co_return Fail(replaced.error());
      if (!*replaced) missing.push_back(row);
    }
    const bool last = rows.size() < kSearchedAtOnce;
    if (last || missing.size() >= kSearchedAtOnce)
      PICKET_CO_TRY(co_await Unquarantine(work, std::exchange(missing, {})));
    if (last) co_return Status();
    after = rows.back().id;
  }
}

Task<Result<bool>> LeftoverAdopter::ReplaceBySuccessor(Work* work, ChunkRow missing, std::vector<ChunkId> candidates) {
  const InodeId file(missing.record.inode());
  // Only a coded or shared chunk gets another ID when it is written to.
  PICKET_CO_ASSIGN(references, in_.chunks.References(missing.id));
  if (references == 0 || file == kKeptInode) co_return false;
  for (const ChunkId id : candidates) {
    if (!work->recordless.contains(id)) continue;
    const bool same_prefix = co_await in_.survey.BeginsWith(id, missing.record);
    if (!same_prefix && !PICKET_MUTANT(adopt_same_prefix)) continue;
    PICKET_CO_ASSIGN(place, in_.chunks.At(file, missing.record.index()));
    if (place.value_or(ChunkRow()).id != missing.id) break;
    Adoption plan = in_.lost_and_found.Plan(id, work->recordless.at(id), file, missing.record.index());
    if (!plan.possible) continue;
    plan.record.set_replication(missing.record.replication());
    AddLine(work, id, plan.record, "replace the chunk " + ToString(missing.id) + ", with which it begins");
    if (work->actor != nullptr) PICKET_CO_TRY(in_.adopter.Place(work->actor, id, plan.record));
    work->recordless.erase(id);
    work->report->set_adopted_chunks(work->report->adopted_chunks() + 1);
    // Snapshots and copies still need the old one.
    co_return in_.chunks.References(missing.id).value_or(1) == (work->actor == nullptr ? 1 : 0);
  }
  co_return false;
}

Task<Status> LeftoverAdopter::Unquarantine(Work* work, std::vector<ChunkRow> missing) {
  struct Wanted {
    const ChunkRow* chunk;
    Version version;
  };
  std::map<ChunkId, Wanted> wanted;
  for (const ChunkRow& chunk : missing) {
    wanted[chunk.id] = {&chunk, Version(chunk.record.current())};
    for (const proto::Coding::Fragment& fragment : chunk.record.coding().fragments()) {
      wanted[ChunkId(fragment.id())] = {&chunk, Version(chunk.record.coding().version())};
    }
  }
  if (wanted.empty() || PICKET_MUTANT(adopt_unquarantines)) co_return Status();
  std::set<ChunkId> ids;
  for (const auto& [id, what] : wanted) ids.insert(id);
  const QuarantineSearch::Found found = co_await in_.search.Find(std::move(ids), Mono::max());
  // A server takes back only its newest version of a chunk.
  std::map<std::pair<ChunkId, ServerId>, const QuarantineSearch::Entry*> newest;
  for (const QuarantineSearch::Entry& entry : found.entries) {
    if (!wanted.contains(entry.chunk) || entry.version < wanted.at(entry.chunk).version) continue;
    const QuarantineSearch::Entry*& best = newest[{entry.chunk, entry.server}];
    if (best == nullptr || entry.version >= best->version) best = &entry;
  }
  std::map<ChunkId, const ChunkRow*> returned;
  for (const auto& [key, entry] : newest) {
    if (work->actor != nullptr &&
        !co_await in_.quarantine.BringBack(*work->actor, entry->server, entry->chunk, entry->name))
      continue;
    const ChunkRow* chunk = wanted.at(entry->chunk).chunk;
    returned[chunk->id] = chunk;
  }
  StepPacer pacer(env_);
  for (const auto& [id, chunk] : returned) {
    co_await pacer.Pace(ChunkAdopter::kItemsPerChunk);
    AddLine(work, id, chunk->record, "bring back from quarantine");
    work->report->set_unquarantined_chunks(work->report->unquarantined_chunks() + 1);
    NameReverted(InodeId(chunk->record.inode()), work->report);
    proto::AdoptResponse ignored;
    PICKET_CO_TRY(co_await in_.adopter.Adopt(id, work->actor, &ignored));
    work->found.insert(id);
  }
  for (const auto& [id, chunk] : returned) {
    co_await pacer.Pace();
    PICKET_CO_TRY(co_await EndIfTruncated(work, *chunk));
  }
  co_return Status();
}

void LeftoverAdopter::NameReverted(InodeId file, proto::RestoreReport* report) const {
  if (report->reverted_files_size() >= kMaxWarnings || file == kKeptInode) return;
  const std::optional<Path> path = in_.names.PathOf(file).value_or(std::nullopt);
  if (path && std::ranges::count(report->reverted_files(), path->ToString()) == 0) {
    report->add_reverted_files(path->ToString());
  }
}

Result<bool> LeftoverAdopter::EndBefore(const Work& work, const ChunkRow& deleted, const Actor* actor) {
  const InodeId file(deleted.record.inode());
  if (deleted.record.index() == 0 || file == kKeptInode) return false;
  PICKET_ASSIGN(rows, in_.chunks.OfFile(file, deleted.record.index() - 1, 2));
  if (rows.size() < 2 || rows.back().id != deleted.id || work.found.contains(rows.front().id)) return false;
  return in_.adopter.EndBefore(deleted, rows.front(), actor);
}

Task<Status> LeftoverAdopter::EndIfTruncated(Work* work, ChunkRow deleted) {
  // The deleted chunk itself stays to the end, since it is the evidence.
  const auto last = [this, work, &deleted] {
    return EndBefore(*work, deleted, /*actor=*/nullptr).value_or(false) ? std::optional(deleted.record) : std::nullopt;
  };
  if (work->actor != nullptr) PICKET_CO_TRY(co_await in_.adopter.ShortenTail(work->actor, last));
  PICKET_CO_ASSIGN(ended, EndBefore(*work, deleted, work->actor));
  if (ended) AddLine(work, deleted.id, deleted.record, "end the file before this chunk, where it was truncated");
  co_return Status();
}

Status LeftoverAdopter::ReleaseCopyOf(Work* work, const ChunkRow& chunk, ChunkId copy) {
  // One session can write several equal chunks. But the session of a coded chunk had ended, and a chunk that was
  // written before a recorded one would have a record too.
  const bool is_copy = chunk.record.has_coding() || copy < chunk.id || PICKET_MUTANT(adopt_keeps_equal_chunks);
  if (!is_copy || !chunk.record.sealed() || !work->recordless.contains(copy) ||
      !in_.view.RedundancyOf(chunk.id, chunk.record).CanBeRead(&Redundancy::confirmed)) {
    return {};
  }
  work->recordless.erase(copy);
  return work->actor == nullptr ? Status() : in_.adopter.Release(work->actor, copy, GarbageFor(copy));
}

Task<Status> LeftoverAdopter::ReleaseDecodedCopies(Work* work) {
  std::map<InodeId, std::multimap<ChunkContent, ChunkId>> by_file;
  StepPacer pacer(env_);
  for (const auto& [id, chunk] : work->recordless) {
    co_await pacer.Pace();
    if (!chunk.inode || chunk.inode == kKeptInode || chunk.coded || !chunk.digest) continue;
    by_file[chunk.inode].emplace(ChunkContent(chunk.generation.value, chunk.length, *chunk.digest), id);
  }
  for (auto& [file, copies] : by_file) {
    for (uint64_t index = 0; !copies.empty();) {
      co_await env_.Sleep(0ns);
      PICKET_CO_TRY(in_.serving.Check());
      PICKET_CO_ASSIGN(rows, in_.chunks.OfFile(file, index, kSearchedAtOnce));
      for (const ChunkRow& row : rows) {
        // A decoded copy was made before later chunks of the same content, so the lowest IDs are the candidates.
        for (auto [copy, end] = copies.equal_range(ContentOf(row.record)); copy != end; copy = copies.erase(copy)) {
          PICKET_CO_TRY(ReleaseCopyOf(work, row, copy->second));
          if (work->recordless.contains(copy->second)) break;
          co_await pacer.Pace();
          PICKET_CO_TRY(in_.serving.Check());
        }
      }
      if (rows.size() < kSearchedAtOnce) break;
      index = rows.back().record.index() + 1;
    }
  }
  co_return Status();
}

Task<Status> LeftoverAdopter::FillLostAndFound(Work* work) {
  StepPacer pacer(env_);
  for (auto next = work->recordless.begin(); next != work->recordless.end();) {
    co_await pacer.Pace();
    const bool possible = in_.lost_and_found.Plan(next->first, next->second, kKeptInode, 0).possible;
    next = possible ? std::next(next) : work->recordless.erase(next);
  }
  const auto files = co_await LostAndFound::GroupIntoFiles(&work->recordless, &pacer);
  for (const std::vector<ChunkId>& ids : files) {
    proto::AdoptResponse::Item line;
    line.set_chunk(ids.front().value);
    line.set_action(fmt::format("make a file in /lost+found of {} chunks", ids.size()));
    for (const ChunkId id : ids) {
      co_await pacer.Pace();
      line.set_length(line.length() + work->recordless.at(id).length);
    }
    PICKET_CO_TRY(in_.serving.Check());
    const std::optional<Path> owner = in_.names.PathOf(work->recordless.at(ids.front()).inode).value_or(std::nullopt);
    if (owner) line.set_action(fmt::format("{}, which were written to {}", line.action(), owner->Quoted()));
    if (work->actor != nullptr) {
      const auto path = co_await in_.lost_and_found.MakeFile(work->actor, ids, &work->recordless, &pacer);
      if (path) {
        if (owner && work->report->warnings_size() < kMaxWarnings) {
          work->report->add_warnings(fmt::format(
              "{} may lack newer content that is in {}. Compare the two before you replace anything, because that can "
              "also be an unfinished copy of older content.",
              owner->Quoted(), path->ToString()));
        }
        line.set_path(path->ToString());
        work->report->set_found_in(path->Parent().ToString());
        work->report->set_found_files(work->report->found_files() + 1);
      } else {
        line.set_action("not adopted: " + path.error().message);
      }
    }
    if (work->response->replicas_size() < kMaxLines) *work->response->add_replicas() = std::move(line);
  }
  co_return Status();
}

}  // namespace picket
