#include "master/metadata/namespace/link_paths.h"

#include <algorithm>
#include <utility>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool IsCompleteChain(const LinkPaths::Chain& chain) { return chain.deleted() || chain.ids.back() == kRootInode; }

std::set<InodeId> DirectoriesOfNames(const record::Inode& file) {
  std::set<InodeId> directories{Namespace::ParentId(file)};
  for (const record::Inode::Name& other : file.other_names()) directories.emplace(other.parent());
  directories.erase(kRootInode);
  directories.erase(InodeId());
  return directories;
}

}  // namespace

bool LinkPaths::Chain::in_trash() const {
  return !deleted() && std::string_view(path).substr(1, path.find('/', 1) - 1) == kTrashName;
}

LinkPaths::LinkPaths(Env& env, MetaStore& store, const Namespace& names) : env_(env), names_(names) {
  store.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (!chains_.empty()) Follow(*batch);
  });
  store.OnFailure([this] { chains_.clear(); });
}

const LinkPaths::Chain* LinkPaths::Find(InodeId directory) const {
  const auto found = chains_.find(directory);
  return found != chains_.end() && IsCompleteChain(found->second) ? &found->second : nullptr;
}

Result<std::set<InodeId>> LinkPaths::Missing(const record::Inode& file) {
  std::set<InodeId> missing;
  if (file.other_names_size() < kFewNames) return missing;
  const std::set<InodeId> directories = DirectoriesOfNames(file);
  const uint64_t end = rows_touched + kRowsInOneStep;
  Subtree tree(kRootInode, [this](InodeId id) { return ParentOfInode(names_, id); });
  for (const InodeId directory : directories) {
    if (rows_touched <= end && chains_.contains(directory)) PICKET_TRY(ReadChain(directory));
    if (Find(directory) != nullptr && names_.snapshots().HasWaysOf(directory)) continue;
    missing.insert(directory);
    if (rows_touched <= end) PICKET_TRY(tree.Contains(directory));
  }
  if (rows_touched <= end) missing.clear();
  if (!missing.empty() && !reading_ && chains_.size() > kMaxPaths) {
    std::erase_if(chains_, [&directories](const auto& entry) { return !directories.contains(entry.first); });
  }
  return missing;
}

Status LinkPaths::Prepare(const record::Inode& file) {
  PICKET_ASSIGN(missing, Missing(file));
  if (missing.empty()) return {};
  if (!std::exchange(reading_, true)) env_.Spawn(ReadInSteps(std::move(missing)));
  Error waiting(Code::kWaitingFor, "the master is reading the paths of a file's hard links");
  waiting.retry_after_ms = 100;
  waiting.subdetail = ErrorDetail::kExaminingLinks;
  return Fail(std::move(waiting).WithDetail(ErrorDetail::kInProgress).WithNextStep("try again"));
}

bool LinkPaths::PrepareSome(InodeId file) {
  const auto entry = names_.Get(file);
  if (!entry) return true;
  const auto missing = Missing(entry->inode);
  if (!missing || missing->empty()) return true;
  const uint64_t end = rows_touched + kRowsInOneStep;
  for (auto next = missing->begin(); next != missing->end() && rows_touched < end; ++next) {
    if (!Read(*next)) return true;
  }
  return false;
}

Task<> LinkPaths::Await(InodeId file) {
  // Bounded, because renames and new snapshots undo the work.
  for (int steps = 0; steps < 4 * kMaxNamesOfFile && !PrepareSome(file); ++steps) co_await env_.Sleep(0ns);
}

bool LinkPaths::PrepareSomeSnapshots(const record::Inode& file) const {
  if (file.other_names_size() < kFewNames || names_.snapshots().all().empty()) return true;
  const uint64_t end = rows_touched + kRowsInOneStep;
  for (const InodeId directory : DirectoriesOfNames(file)) {
    if (!ReadSnapshots(directory)) break;
    if (rows_touched >= end) return false;
  }
  return true;
}

// An error is left to Prepare, which meets it too.
Task<> LinkPaths::ReadInSteps(std::set<InodeId> directories) {
  constexpr int kMaxPasses = 3;
  const auto has_ways = [this](InodeId directory) { return names_.snapshots().HasWaysOf(directory); };
  for (int pass = 0; pass == 0 || (pass < kMaxPasses && !std::ranges::all_of(directories, has_ways)); ++pass) {
    for (const InodeId directory : directories) {
      co_await env_.Sleep(0ns);
      co_await names_.store().ReadWithoutWaiting([this, directory] { std::ignore = Read(directory); });
    }
  }
  // New snapshots may have undone every pass. One long step is better than a file that can never be changed.
  for (const InodeId directory : directories) {
    if (!ReadSnapshots(directory)) break;
  }
  reading_ = false;
}

Status LinkPaths::Read(InodeId directory) {
  PICKET_TRY(ReadChain(directory));
  return ReadSnapshots(directory);
}

Status LinkPaths::ReadChain(InodeId directory) {
  last_use_ = env_.Now();
  Chain& chain = chains_[directory];
  if (chain.ids.empty()) chain.ids.push_back(directory);
  while (!IsCompleteChain(chain)) {
    PICKET_ASSIGN(entry, names_.Find(chain.ids.back()));
    chain.ids.push_back(entry ? Namespace::ParentId(entry->inode) : InodeId());
    if (entry) chain.path.insert(0, "/" + entry->inode.name());
  }
  return {};
}

Status LinkPaths::ReadSnapshots(InodeId directory) const {
  return names_.snapshots().SaveWaysOf(directory, [this](InodeId id) { return names_.quotas().all().contains(id); });
}

// By rows and not by events, because guards rely on it. No directory leaves its place without losing its entry.
void LinkPaths::Follow(const Batch& batch) {
  if (!reading_ && env_.Now() - last_use_ > kKeptFor) return chains_.clear();
  std::set<InodeId> moved;
  for (const Batch::Row& row : batch.rows()) {
    if (!row.key.starts_with(keys::kDentries)) continue;
    const auto before = names_.store().GetAs<record::Dentry>(row.key);
    if (!before) return chains_.clear();
    const std::optional<record::Dentry>& dentry = *before;
    if (dentry && dentry->type() == kDirectoryInode) moved.emplace(dentry->inode());
  }
  if (moved.empty()) return;
  const uint64_t lowest = moved.begin()->value;
  const uint64_t highest = moved.rbegin()->value;
  const auto has_moved = [&](InodeId id) { return id.value >= lowest && id.value <= highest && moved.contains(id); };
  for (auto& [directory, chain] : chains_) {
    if (chain.deleted()) continue;
    const auto last = std::ranges::find_if(chain.ids, has_moved);
    if (last == chain.ids.end()) continue;
    size_t cut = 0;
    for (auto above = last + 1; above != chain.ids.end(); ++above) cut = chain.path.find('/', cut + 1);
    chain.path.erase(0, cut);
    chain.ids.erase(last + 1, chain.ids.end());
  }
}

}  // namespace picket
