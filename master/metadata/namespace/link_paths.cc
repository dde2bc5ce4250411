#include "master/metadata/namespace/link_paths.h"

#include <utility>

#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {

LinkPaths::LinkPaths(Env& env, MetaStore& store, const Namespace& names) : env_(env), names_(names) {
  store.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (!paths_.empty()) Follow(batch->events().bytes());
  });
  store.OnFailure([this] { paths_.clear(); });
}

const std::string* LinkPaths::Find(InodeId directory) const {
  const auto found = paths_.find(directory);
  return found == paths_.end() ? nullptr : &found->second;
}

Status LinkPaths::Prepare(const record::Inode& file) {
  if (file.other_names_size() < kFewNames) return {};
  std::set<InodeId> directories{Namespace::ParentId(file)};
  for (const record::Inode::Name& other : file.other_names()) directories.emplace(other.parent());
  directories.erase(kRootInode);
  Subtree tree(names_, kRootInode);
  for (const InodeId directory : directories) {
    if (paths_.contains(directory)) {
      last_use_ = env_.Now();
    } else if (tree.inodes_read() <= kRowsInOneStep) {
      PICKET_TRY(tree.Contains(directory));
    }
  }
  if (tree.inodes_read() <= kRowsInOneStep) return {};
  if (!std::exchange(reading_, true)) env_.Spawn(ReadInSteps(std::move(directories)));
  Error waiting(Code::kWaitingFor, "the master is reading the paths of the file's hard links");
  waiting.retry_after_ms = 100;
  return Fail(std::move(waiting).WithDetail(ErrorDetail::kInProgress).WithNextStep("try again"));
}

Task<> LinkPaths::ReadInSteps(std::set<InodeId> directories) {
  if (paths_.size() > kMaxPaths) paths_.clear();
  for (const InodeId directory : directories) {
    co_await env_.Sleep(0ns);
    co_await names_.store().ReadWithoutWaiting([this, directory] { Read(directory); });
    names_.snapshots().PrepareChange(directory);
  }
  reading_ = false;
}

// An error is left to Prepare, which meets it too.
void LinkPaths::Read(InodeId directory) {
  last_use_ = env_.Now();
  if (paths_.contains(directory)) return;
  if (const auto path = names_.PathOf(directory)) paths_[directory] = path->transform(&Path::Absolute).value_or("");
}

void LinkPaths::Follow(std::string_view events) {
  if (!reading_ && env_.Now() - last_use_ > kKeptFor) return paths_.clear();
  std::string top;
  const auto is_within = [&top](const auto& entry) {
    const std::string& path = entry.second;
    return path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/');
  };
  for (NamespaceEvent event; TakeEvent(&events, &event, &top);) {
    if ((event.flags & kEventDirectory) == 0) continue;
    if (event.kind == EventKind::kDelete) std::erase_if(paths_, is_within);
    if (event.kind != EventKind::kRename) continue;
    for (auto& entry : paths_) {
      if (is_within(entry)) entry.second.replace(0, top.size(), event.detail);
    }
  }
}

}  // namespace picket
