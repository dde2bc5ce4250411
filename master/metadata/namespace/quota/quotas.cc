#include "master/metadata/namespace/quota/quotas.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/tree_count.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kListStep = 1000;
constexpr uint32_t kCountRetryMs = 50;
constexpr size_t kMaxUnreleasedExamined = 256;

void SetTally(const Quotas::Tally& tally, record::Quota* quota) {
  quota->set_names(tally.use.names);
  quota->set_bytes(tally.use.bytes);
  quota->set_size(tally.use.size);
  quota->set_trash_names(tally.trash.names);
  quota->set_trash_bytes(tally.trash.bytes);
}

}  // namespace

Quotas::Use Quotas::ChargeOf(const record::Inode& inode) {
  if (inode.type() != kFileInode) return {.names = 1};
  return {1, inode.stored_bytes() * inode.replication(), inode.volume() != 0 ? inode.stored_bytes() : 0};
}

Quotas::Quotas(Env& env, MetaStore& store, const Namespace& names)
    : env_(env),
      store_(store),
      names_(names),
      adjustments_(store, names),
      displaced_(store, names, *this),
      restored_(store, names, *this),
      trash_due_(env),
      account_wanted_(env) {
  store_.AddHook(BatchHook::kQuotas, [this](Batch* batch) { Account(batch); });
  store_.OnUndone(std::string(keys::kQuotas), "quotas", [this](std::string_view key) -> Status {
    auto stored = store_.GetAs<record::Quota>(key);
    if (!stored) return Fail(stored.error());
    const InodeId directory(keys::LastNumber(key));
    quotas_.erase(directory);
    if (*stored) quotas_.emplace(directory, std::move(**stored));
    return {};
  });
  store_.OnFailure([this] { ForgetDerived(); });
}

void Quotas::NoteNewLayout() {
  names_.snapshots().ForgetWays();
  displaced_.Reread();
  ++layout_version_;
}

Task<Status> Quotas::Load() {
  Table table;
  for (std::string after;; co_await env_.Sleep(Nanos(0))) {
    PICKET_CO_TRY(LoadPage(&after, &table));
    if (after.empty()) co_return Status();
  }
}

void Quotas::ForgetDerived() {
  adjustments_.Invalidate();
  restored_.Forget();
  NoteNewLayout();
  admitted_.clear();
  unreleased_.clear();
  for (TreeCount* count : counts_) count->Restart();
}

Status Quotas::LoadPage(std::string* after, Table* loaded) {
  ForgetDerived();
  auto rows = store_.Scan(keys::kQuotas, *after, kLoadedAtOnce);
  if (!rows) return Fail(rows.error());
  for (const MetaRow& row : *rows) {
    if (!(*loaded)[InodeId(keys::LastNumber(row.key))].ParseFromString(row.value)) {
      return Fail(Code::kCorrupt,
                  fmt::format("the quota of directory {} does not parse", ToHex(keys::LastNumber(row.key))));
    }
  }
  *after = rows->size() == kLoadedAtOnce ? rows->back().key : "";
  if (after->empty()) quotas_ = std::move(*loaded);
  return {};
}

// ---- what counts to what ---------------------------------------------------------------------------

std::string Quotas::TrashOf(InodeId quota) { return keys::internal::Key(keys::kQuotaTrash, quota.value); }

bool Quotas::IsPlace(InodeId directory) const {
  return quotas_.contains(directory) || names_.snapshots().HasAny(directory) ||
         names_.retained().table().Mentions(directory) || displaced_.table().Mentions(directory) ||
         restored_.Mentions(directory);
}

Result<std::optional<Quotas::Tally>> Quotas::Below(InodeId directory, size_t limit,
                                                   const std::function<Status(const Entry&)>& visit) const {
  Tally sum;
  size_t looked = 0;
  std::vector<InodeId> waiting{directory};
  while (!waiting.empty()) {
    const InodeId at = waiting.back();
    waiting.pop_back();
    std::string after;
    for (bool more = true; more;) {
      const size_t step = std::min(kListStep - 1, limit - looked) + 1;
      auto page = names_.List(at, after, step);
      if (!page) return Fail(page.error());
      more = page->size() == step;
      for (const Entry& entry : *page) {
        if (++looked > limit) return std::optional<Tally>();
        if (UpOf(entry.inode) != at.value) continue;  // in the trash: it counts elsewhere
        if (entry.name_index != 0 && !PICKET_MUTANT(quota_first_name)) continue;
        if (visit) PICKET_TRY(visit(entry));
        if (const auto own = quotas_.find(entry.id); own != quotas_.end()) {
          sum += TallyOf(own->second);
          continue;
        }
        sum.use += ChargeOf(entry.inode);
        if (entry.is_directory()) waiting.push_back(entry.id);
      }
      if (more) after = page->back().inode.name();
    }
  }
  return std::optional<Tally>(sum);
}

Result<std::optional<Quotas::Tally>> Quotas::BelowOrAsk(InodeId directory,
                                                        const std::function<Status(const Entry&)>& visit) const {
  if (wanted_accounts_.contains(directory)) return std::nullopt;
  auto below = Below(directory, kCountedAtOnce, visit);
  if (below && !*below) {
    wanted_accounts_.insert(directory);
    account_wanted_.NotifyAll();
  }
  return below;
}

Result<bool> Quotas::CanLeaveTrash(const Entry& tree) const {
  if (!tree.is_directory() || !tree.inode.released() || tree.inode.charged() == 0) return true;
  if (quotas_.empty() || quotas_.contains(tree.id)) return true;
  const auto below = BelowOrAsk(tree.id);
  if (!below) return Fail(below.error());
  return below->has_value();
}

Error Quotas::BeingCounted(const record::Inode& directory) {
  Error error(Code::kWaitingFor, fmt::format("the names below the directory {} are being counted for a quota",
                                             Quoted(directory.name().empty() ? "/" : directory.name())));
  error.retry_after_ms = kCountRetryMs;
  return std::move(error).WithDetail(ErrorDetail::kInProgress).WithNextStep("try again; the count goes on meanwhile");
}

// ---- the use ---------------------------------------------------------------------------------------

void Quotas::Account(Batch* batch) {
  for (const Batch::Row& row : batch->rows()) {
    if (admitted_.empty()) break;
    if (!row.value && row.key.starts_with(keys::kSessions)) admitted_.erase(InodeId(keys::LastNumber(row.key)));
  }
  if ((quotas_.empty() && counts_.empty()) || PICKET_MUTANT(quota_account)) return;
  adjustments_.NoteBatch(*batch);
  for (const Batch::Row& row : batch->rows()) {
    if (!row.value && row.key.starts_with(keys::kSnapshots)) displaced_.Reread();
  }
  Changed changed;
  shortcuts_.emplace();
  const Status counted = Count(batch, &changed);
  shortcuts_.reset();
  // The rows that it reads are those that the change itself has just read: this is a disk that begins to fail.
  if (!counted) {
    PICKET_LOG(env_, kError, "the use of quotas is wrong from now on, a change could not be counted: {}",
               counted.error().ToString());
    for (TreeCount* count : counts_) count->Restart();
  }
}

Status Quotas::ReadChanged(Batch* batch, Changed* changed) const {
  for (const Batch::Row& row : batch->rows()) {
    if (!row.key.starts_with(keys::kInodes)) continue;
    Change& change = (*changed)[InodeId(keys::LastNumber(row.key))];
    change.after.reset();
    if (row.value) PICKET_CHECK(change.after.emplace().ParseFromString(*row.value));
  }
  for (auto& [id, change] : *changed) {
    auto before = store_.GetAs<record::Inode>(keys::Inode(id));
    if (!before) return Fail(before.error());
    change.before = std::move(*before);
    if (!change.after || id == kRootInode) continue;
    const record::Inode& after = *change.after;
    const std::pair written(after.charged(), after.released());
    PICKET_TRY(SetCharged(id, &change));
    if (written != std::pair(after.charged(), after.released())) batch->Put(keys::Inode(id), after);
  }
  for (const Batch::Row& row : batch->rows()) {
    if (!row.key.starts_with(keys::kSessions)) continue;
    const auto change = changed->find(InodeId(keys::LastNumber(row.key)));
    if (change != changed->end()) change->second.open = row.value.has_value();
  }
  return {};
}

Status Quotas::SetCharged(InodeId id, Change* change) const {
  const std::optional<record::Inode>& before = change->before;
  record::Inode& after = *change->after;
  // A new pending file names the nearest directory that existed before its batch.
  const uint64_t existing = after.charged() != 0 ? after.charged() : after.replaces();
  after.clear_charged();
  if ((after.parent() != 0 && !after.trashed()) || PICKET_MUTANT(quota_charged)) return {};
  if (Namespace::IsDetached(after) && (after.type() == kFileInode || (before && before->released()))) return {};
  const auto nearest = Nearest(before ? NextOf(*before) : existing);
  if (!nearest) return Fail(nearest.error());
  after.set_charged(*nearest);
  const bool newly_trashed = after.trashed() && before && !before->trashed();
  if (!newly_trashed || *nearest == 0 || after.type() == kFileInode || quotas_.contains(id)) return {};
  const auto content = Below(id, kCountedAtOnce);
  if (!content) return Fail(content.error());
  if (!*content) after.clear_released();
  return {};
}

void Quotas::IndexTrash(Batch* batch, InodeId id, const Change& change) {
  const auto key_of = [id](const std::optional<record::Inode>& inode) {
    if (!inode || !inode->released() || inode->charged() == 0) return std::string();
    return keys::internal::Key(TrashOf(InodeId(inode->charged())), static_cast<uint64_t>(inode->trashed_at_ns()),
                               id.value);
  };
  if (const std::string before = key_of(change.before), after = key_of(change.after); before != after) {
    if (!before.empty()) batch->Remove(before);
    if (!after.empty()) batch->Put(after, std::string());
  }
  unreleased_.erase(id);
  if (change.after && change.after->trashed() && !change.after->released()) {
    unreleased_.insert(id);
    trash_due_.NotifyAll();
  }
}

Status Quotas::NoteDisplaced(InodeId id, const Change& change, const Changed* changed) {
  if (!change.before || !change.after || names_.snapshots().all().empty()) return {};
  const record::Inode& before = *change.before;
  const record::Inode& after = *change.after;
  if (after.type() == kFileInode && after.replication() != before.replication()) {
    displaced_.NoteChanged(id);
    const uint32_t more = after.replication() - std::min(after.replication(), before.replication());
    displaced_.HoldForFile(id, {.bytes = after.stored_bytes() * more});
    // Snapshots may keep the replicas that the file gives up.
    const uint32_t fewer = before.replication() - std::min(after.replication(), before.replication());
    const auto covering = Above(UpOf(before));
    if (!covering) return Fail(covering.error());
    for (const InodeId quota : *covering) displaced_.Hold(quota, {.bytes = after.stored_bytes() * fewer});
  }
  if (!Namespace::HasSameOtherNames(before, after)) displaced_.NoteChanged(id);
  if (before.parent() == after.parent() && UpOf(before) == UpOf(after)) return {};
  const auto left = Above(UpOf(before), nullptr, true);
  if (!left) return Fail(left.error());
  const auto entered = Above(UpOf(after), changed, true);
  if (!entered) return Fail(entered.error());
  // A tree that is being examined could otherwise lose an entry to a part of it that is done.
  if (*left != *entered || displaced_.busy()) displaced_.NoteChanged(id);
  return {};
}

void Quotas::NoteMoved(InodeId id, const Chain& left, const Chain& entered) {
  if (IsPlace(id)) ++layout_version_;
  adjustments_.NoteMoved(id);
  // What is below a quota is not walked.
  if (!quotas_.contains(id) || !adjustments_.MayHaveParts(id)) return;
  const auto reread = [this](const std::vector<InodeId>& quotas, const std::vector<InodeId>& unless_in) {
    for (const InodeId quota : quotas) {
      if (std::ranges::count(unless_in, quota) == 0) adjustments_.Reread(quota);
    }
  };
  reread(left.use, entered.use);
  reread(left.trash, entered.trash);
  reread(entered.use, left.use);
  reread(entered.trash, left.trash);
}

Result<Quotas::Tally> Quotas::ContentOf(InodeId id, const record::Inode& directory, const Chain& left,
                                        const Chain& entered) {
  NoteMoved(id, left, entered);
  if (const auto own = quotas_.find(id); own != quotas_.end()) {
    Tally content = TallyOf(own->second);
    content.use -= ChargeOf(directory);
    return content;
  }
  const auto below = Below(id, SIZE_MAX, [&](const Entry& entry) {
    NoteMoved(entry.id, left, entered);
    return Status();
  });
  if (!below) return Fail(below.error());
  return **below;
}

// An open file may yet be refused and abandoned, so it takes room from the trash only when it is closed.
Status Quotas::NoteGrowth(InodeId id, const Change& change, const Chain& left, const Chain& entered) {
  const bool grew =
      !change.before || change.open == false || ChargeOf(*change.after).bytes > ChargeOf(*change.before).bytes;
  const auto note = [&](const std::vector<InodeId>& quotas, bool even_if_open) -> Status {
    for (const InodeId quota : quotas) {
      if (quotas_.at(quota).trash_names() == 0) continue;
      if (!grew && std::ranges::count(left.use, quota) + std::ranges::count(left.trash, quota) > 0) continue;
      const auto session = store_.Get(keys::Session(id));
      if (!session) return Fail(session.error());
      if (!even_if_open && change.open.value_or(session->has_value())) break;
      grown_.insert(quota);
      trash_due_.NotifyAll();
    }
    return {};
  };
  PICKET_TRY(note(entered.use, false));
  return note(entered.trash, true);
}

Status Quotas::CountChange(InodeId id, Changed* changed, std::map<InodeId, Tally>* touched) {
  Change& change = changed->at(id);
  const auto chain_above = [&](const std::optional<record::Inode>& inode) -> Result<Chain> {
    return inode ? ChainFrom(NextOf(*inode), inode->released(), changed) : Chain();
  };
  const auto left = chain_above(change.before);
  if (!left) return Fail(left.error());
  const auto entered = chain_above(change.after);
  if (!entered) return Fail(entered.error());
  if (!quotas_.empty()) PICKET_TRY(NoteDisplaced(id, change, changed));
  for (TreeCount* count : counts_) {
    PICKET_TRY(
        count->NoteChange(id, change.before, change.after, [&](InodeId other) { return RowOf(other, changed); }));
  }
  // What is in a directory comes along. No batch that moves one between quotas changes its entries.
  const bool moves = change.before && change.after && change.before->type() == kDirectoryInode && *left != *entered;
  const Result<Tally> content = moves ? ContentOf(id, *change.before, *left, *entered) : Tally();
  if (!content) return Fail(content.error());

  const auto add = [&](InodeId quota, Use use, Use trash) {
    Tally tally = TallyOf(quotas_.at(quota));
    touched->try_emplace(quota, tally);
    SetTally({tally.use += use, tally.trash += trash}, &quotas_.at(quota));
  };
  const auto add_along = [&](const Chain& chain, Use use, Use trash) {
    for (const InodeId quota : chain.use) add(quota, use, trash);
    for (const InodeId quota : chain.trash) add(quota, {}, Use(use) += trash);
  };
  const Use before = (change.before ? ChargeOf(*change.before) : Use()) += content->use;
  const Use after = (change.after ? ChargeOf(*change.after) : Use()) += content->use;
  add_along(*left, Use() -= before, Use() -= content->trash);
  add_along(*entered, after, content->trash);
  if (quotas_.contains(id)) add(id, Use(after) -= before, {});
  change.counted = true;
  if (!change.after) return {};
  for (const InodeId quota : left->use) {
    if (!names_.snapshots().all().empty() && std::ranges::count(entered->use, quota) == 0)
      displaced_.Hold(quota, before);
  }
  return NoteGrowth(id, change, *left, *entered);
}

Status Quotas::Count(Batch* batch, Changed* changed) {
  PICKET_TRY(ReadChanged(batch, changed));
  // One after the other, because a batch may remove both a quota's directory and trash that is charged to it.
  std::map<InodeId, Tally> touched;
  for (const auto& [id, change] : *changed) {
    IndexTrash(batch, id, change);
    PICKET_TRY(CountChange(id, changed, &touched));
    if (change.before && !change.after && IsPlace(id)) ++layout_version_;
    const auto own = quotas_.find(id);
    if (own != quotas_.end() && change.before && !change.after) {
      // What is still charged to it goes on counting to the next one up.
      auto above = Nearest(UpOf(*change.before));
      if (!above) return Fail(above.error());
      own->second.set_gone(true);
      own->second.set_above(*above);
    }
  }
  for (const auto& [id, before] : touched) {
    const record::Quota& quota = quotas_.at(id);
    if (quota.gone() && quota.names() == 0 && quota.trash_names() == 0) {
      batch->Remove(keys::Quota(id));
      quotas_.erase(id);
      ForgetLeastUse(id);
      adjustments_.NoteRemoved(id);
      ++layout_version_;
    } else if (quota.gone() || TallyOf(quota) != before) {
      batch->Put(keys::Quota(id), quota);
    }
  }
  return {};
}

void Quotas::Set(Batch* batch, InodeId directory, const record::Inode& inode, Tally below,
                 std::optional<uint64_t> max_names, std::optional<uint64_t> max_bytes) {
  const auto [it, made] = quotas_.try_emplace(directory);
  record::Quota& quota = it->second;
  if (made) {
    if (quotas_.size() == 1) adjustments_.Invalidate();  // it sees no batches while there are no quotas
    adjustments_.Reread(directory);
    NoteNewLayout();
    below.use += ChargeOf(inode);
    SetTally(below, &quota);
    for (TreeCount* count : counts_) count->NoteAccount(directory);
    trash_due_.NotifyAll();
  }
  ForgetLeastUse(directory);
  quota.clear_max_names();
  quota.clear_max_bytes();
  if (max_names) quota.set_max_names(*max_names);
  if (max_bytes) quota.set_max_bytes(*max_bytes);
  batch->Put(keys::Quota(directory), quota);
}

void Quotas::SetSize(Batch* batch, const Entry& directory, uint64_t max_size) {
  // Account counts the new directory when the batch is staged.
  const Tally uncounted{.use = Use() -= ChargeOf(directory.inode)};
  if (!quotas_.contains(directory.id)) Set(batch, directory.id, directory.inode, uncounted, std::nullopt, std::nullopt);
  record::Quota& quota = quotas_.at(directory.id);
  quota.set_max_size(max_size);
  batch->Put(keys::Quota(directory.id), quota);
}

void Quotas::ClearSize(Batch* batch, InodeId directory) {
  record::Quota& quota = quotas_.at(directory);
  quota.clear_max_size();
  batch->Put(keys::Quota(directory), quota);
}

void Quotas::RemoveAccount(Batch* batch, InodeId directory) {
  quotas_.erase(directory);
  adjustments_.NoteRemoved(directory);
  if (quotas_.empty()) adjustments_.Invalidate();
  NoteNewLayout();
  batch->Remove(keys::Quota(directory));
}

Status Quotas::CheckKnown(InodeId quota) const {
  // Only the first step is taken here, because one request may ask many times.
  if (!catching_up_ && !adjustments_.IsKnown(quota)) PICKET_TRY(adjustments_.Step());
  const bool summed = names_.retained().table().IsKnown() && displaced_.table().IsKnown() && restored_.SumsAreKnown();
  if (adjustments_.IsKnown(quota) && summed) return {};
  if (!std::exchange(catching_up_, true)) env_.Spawn(CatchUp());
  Error error(Code::kWaitingFor, "open files and snapshots are being counted for a quota");
  error.retry_after_ms = kCountRetryMs;
  error.next_step = "try again; the count goes on meanwhile";
  return Fail(std::move(error).WithDetail(ErrorDetail::kInProgress));
}

// After an error, the next request starts it again.
Task<> Quotas::CatchUp() const {
  for (Status stepped; stepped;) {
    co_await env_.Sleep(Nanos(0));
    if (!names_.retained().table().IsKnown()) {
      stepped = names_.retained().table().Step();
    } else if (!displaced_.table().IsKnown()) {
      stepped = displaced_.table().Step();
    } else if (!restored_.SumsAreKnown()) {
      stepped = restored_.StepSums();
    } else if (adjustments_.busy()) {
      stepped = adjustments_.Step();
    } else {
      break;
    }
    if (!stepped) PICKET_LOG(env_, kWarning, "counting the usage of quotas: {}", stepped.error().ToString());
  }
  catching_up_ = false;
}

Result<bool> Quotas::MayRelease(InodeId quota) const {
  if (unreleased_.empty() || unreleased_.size() > kMaxUnreleasedExamined) return !unreleased_.empty();
  return SubtreeOf(quota).ContainsAny(unreleased_);
}

Result<Quotas::Usage> Quotas::UsageOf(InodeId quota) const {
  PICKET_TRY(CheckKnown(quota));
  const auto adjustments = adjustments_.Of(quota);
  if (!adjustments) return Fail(adjustments.error());
  const record::Quota& stored = quotas_.at(quota);
  const auto displaced = displaced_.Of(quota);
  if (!displaced) return Fail(displaced.error());
  auto retained = names_.retained().table().Of(quota);
  if (!retained) return Fail(retained.error());
  Usage usage{{stored.names(), stored.bytes()}, *adjustments, *retained += *displaced};
  const bool has_snapshots = usage.snapshots != Use();
  const auto credit = restored_.CreditOf(quota);
  if (!credit) return Fail(credit.error());
  usage.snapshots -= {std::min(credit->names, usage.snapshots.names), std::min(credit->bytes, usage.snapshots.bytes)};
  usage.use += usage.snapshots;
  usage.use -= adjustments->overwrites;
  const auto releasing = MayRelease(quota);
  if (!releasing) return Fail(releasing.error());
  usage.shrinking = adjustments->purging > 0 || (usage.snapshots != Use() && names_.retained().MayShrink()) ||
                    (*displaced != Use() && displaced_.busy()) || *releasing ||
                    (has_snapshots && restored_.IsIncomplete());
  return usage;
}

Result<Quotas::Tree> Quotas::TreeOf(const Entry& top) const {
  PICKET_TRY(displaced_.Refresh());
  const record::Inode& inode = top.inode;
  Tree tree;
  const auto visit = [&](const Entry& entry) -> Status {
    tree.has_places = tree.has_places || IsPlace(entry.id);
    if (quotas_.contains(entry.id)) {
      PICKET_TRY(CheckKnown(entry.id));
      const auto adjustments = adjustments_.Of(entry.id);
      if (!adjustments) return Fail(adjustments.error());
      tree.use -= adjustments->overwrites;
      tree.open_bytes += adjustments->open_bytes;
      return {};
    }
    displaced_.AddShares(entry.id, &tree.displaced);
    tree.inodes.push_back(entry.id);
    const auto open_bytes = entry.is_file() ? OpenBytesOf(entry.id, entry.inode) : 0;
    if (!open_bytes) return Fail(open_bytes.error());
    tree.open_bytes += *open_bytes;
    return {};
  };
  PICKET_TRY(visit(top));
  const auto own = quotas_.find(top.id);
  tree.use += own != quotas_.end() ? Use{own->second.names(), own->second.bytes()} : ChargeOf(inode);
  if (own != quotas_.end() || top.is_file()) return tree;
  auto below = BelowOrAsk(top.id, visit);
  if (!below) return Fail(below.error());
  if (!*below) return Fail(BeingCounted(inode));
  tree.use += (*below)->use;
  return tree;
}

bool Quotas::EvictOverwrites(InodeId quota) const {
  return evict_ && !PICKET_MUTANT(quota_evicts) && std::ranges::count_if(adjustments_.OverwritesIn(quota), evict_) > 0;
}

void Quotas::Admit(InodeId id, const record::Inode& inode, uint64_t free_bytes) {
  admitted_[id] = {(inode.length() + inode.chunk_size() - 1) / inode.chunk_size() + 1, ChargeOf(inode).bytes,
                   free_bytes};
  if (!quotas_.empty()) adjustments_.NoteChanged(id);
}

void Quotas::NoteRefused(InodeId id) {
  if (const auto found = admitted_.find(id); found != admitted_.end()) found->second.free_bytes = UINT64_MAX;
}

bool Quotas::Outgrew(InodeId id, const record::Inode& inode) const {
  const auto found = admitted_.find(id);
  const uint64_t bytes = ChargeOf(inode).bytes;
  return found != admitted_.end() && bytes - std::min(bytes, found->second.bytes) > found->second.free_bytes;
}

Quotas::Admitted Quotas::AdmittedOf(InodeId id, const record::Inode& inode) const {
  const auto found = admitted_.find(id);
  if (found == admitted_.end()) return {};
  return {std::min(inode.length() / inode.chunk_size(), found->second.end), found->second.end};
}

}  // namespace picket
