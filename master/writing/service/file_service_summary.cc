// SUMMARY: counts a tree in bounded steps (file_service.h).
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/snapshots/departed_entries.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/coding_totals.h"
#include "master/writing/service/entry_settings.h"
#include "master/writing/service/file_service.h"

namespace picket {
namespace {

void AddToFactors(const record::Inode& file, proto::SummaryResponse* sum) {
  const uint32_t source = SourceReplicationOf(file);
  const auto known = std::ranges::find_if(*sum->mutable_factors(), [&](const auto& factor) {
    return factor.replication() == file.replication() && factor.source_replication() == source;
  });
  proto::SummaryResponse::Factor& factor = known != sum->mutable_factors()->end() ? *known : *sum->add_factors();
  factor.set_replication(file.replication());
  factor.set_source_replication(source);
  factor.set_stored_bytes(factor.stored_bytes() + file.stored_bytes());
}

}  // namespace

// Depth first, a page of a directory at a time; what is moved while it runs may be counted twice or not.
Task<Result<proto::SummaryResponse>> FileService::Summary(proto::SummaryRequest request, Deadline deadline) {
  struct Level {
    Entry directory;
    std::vector<Entry> page;
    std::string last;  // name that the page ends with
    size_t next = 0;
    bool more = true;
    bool former = false;  // lists the entries that the directory had; `last` is a cursor
  };
  auto top = TargetOf(CheckAccess(names_, request));
  uint64_t seen = store_.revision();
  if (!top) {
    PICKET_CO_TRY(co_await store_.Durable(seen));
    co_return Fail(top.error());
  }
  proto::SummaryResponse sum;
  const bool with_coding = request.with_coding() && options_.chunks != nullptr;
  if (with_coding) {
    PICKET_CO_ASSIGN(applied, CodingPolicyOf(names_, *top));
    if (applied.exists()) *sum.mutable_code() = applied.policy.code();
  }
  PICKET_CO_ASSIGN(any_coded, with_coding ? options_.chunks->HasEverCoded() : false);
  std::optional<std::pair<Entry, proto::CodingTotals*>> large_file;  // whose chunks are yet to be counted
  std::vector<Level> levels;
  const bool with_snapshots =
      request.as_charged() && top->as_of == kNow && !top->snapshots && !names_.snapshots().all().empty();
  DepartedEntries departed(store_, names_, top->id);
  constexpr size_t kMaxLinkedFiles = 1'000'000;  // beyond that, the bytes of further ones count for each name
  std::set<InodeId> linked;
  const auto count = [&](const Entry& entry) {
    const bool past = with_snapshots && entry.as_of != kNow;
    proto::SummaryResponse& to = past ? *sum.mutable_in_snapshots() : sum;
    if (entry.is_file()) {
      if (request.as_charged() && !past && entry.name_index != 0) return;
      to.set_files(to.files() + 1);
      if (!past && Namespace::HasOtherNames(entry.inode)) {
        if (linked.contains(entry.id)) return;
        if (linked.size() < kMaxLinkedFiles) linked.insert(entry.id);
      }
      to.set_bytes(to.bytes() + entry.inode.length());
      to.set_stored_bytes(to.stored_bytes() + entry.inode.stored_bytes());
      to.set_bytes_with_replicas(to.bytes_with_replicas() + entry.inode.stored_bytes() * entry.inode.replication());
      if (request.with_factors()) AddToFactors(entry.inode, &to);
      if (any_coded && MayHaveCodedChunks(entry.inode)) large_file.emplace(entry, to.mutable_coded());
      return;
    }
    to.set_directories(to.directories() + 1);
    if (past && !CheckListing(names_, request.caller(), entry)) return;
    if (with_snapshots) levels.push_back(Level{entry, {}, {}, 0, true, true});
    levels.push_back(Level{entry, {}, {}, 0, true});
  };
  count(*top);
  const bool bounded = request.max_entries() != 0;
  uint64_t listed = 0;
  const auto check_caller = [&]() -> Status {
    if (deadline.Renew(env_.Now())) return {};
    return Fail(Code::kDeadlineExceeded,
                fmt::format("counting {} takes longer than the caller waits", Quoted(request.path())));
  };
  for (StepPacer pacer(env_, kSummaryStep); large_file || !levels.empty();) {
    if (auto file = std::exchange(large_file, std::nullopt)) {
      PICKET_CO_TRY(check_caller());
      PICKET_CO_TRY(co_await AddCodedChunks(&env_, options_.chunks, std::move(file->first), file->second));
      seen = store_.revision();
      continue;
    }
    Level& level = levels.back();
    if (level.next < level.page.size()) {
      const Entry entry = std::move(level.page[level.next++]);
      if (request.as_charged() && Namespace::IsLinkedAs(entry.inode, kRootInode, kTrashName)) continue;
      if (!request.as_charged() && IsUploadDirectory(entry)) continue;
      PICKET_CO_ASSIGN(counts, with_snapshots && entry.as_of != kNow ? departed.Claim(entry) : true);
      seen = store_.revision();
      if (counts) count(entry);  // may add a level: `level` is not used after it
      if (with_snapshots && pacer.Spend()) co_await pacer.Yield();
      continue;
    }
    if (!level.more) {
      levels.pop_back();
      continue;
    }
    PICKET_CO_TRY(check_caller());
    if (bounded && listed >= request.max_entries()) {
      sum.set_partial(true);
      levels.pop_back();
      continue;
    }
    if (level.last.empty() && (level.directory.id == top->id || !IsUploadDirectory(level.directory))) {
      auto directory = names_.Get(level.directory.id, level.directory.as_of);
      const Status allowed = directory ? CheckListing(names_, request.caller(), *directory) : Status();
      if (!allowed && bounded && level.directory.id != top->id) {
        sum.set_partial(true);
        levels.pop_back();
        continue;
      }
      PICKET_CO_TRY(allowed);
    }
    Result<Namespace::Page> page;
    const auto read = [&] {
      page = level.former ? departed.Page(level.directory.id, level.last, kSummaryStep)
                          : names_.ListPage(level.directory, level.last, kSummaryStep);
    };
    co_await store_.ReadWithoutWaiting(read, &deadline);
    if (!page && with_snapshots && page.error().code == Code::kNotFound) {
      levels.pop_back();  // the snapshot has been removed meanwhile
      continue;
    }
    if (!page) co_return Fail(page.error());
    listed += page->entries.size();
    seen = std::max(seen, store_.revision());
    level.more = !page->last.empty();
    level.last = std::move(page->last);
    level.page = std::move(page->entries);
    level.next = 0;
    co_await pacer.Yield();
  }
  sum.set_revision(seen);
  PICKET_CO_TRY(co_await store_.Durable(seen));
  co_return sum;
}

}  // namespace picket
