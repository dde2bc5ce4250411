#include "client/mount/state/node_table.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {
namespace {

// The kernel checks cached names against mode bits and local groups, but the master may judge a user differently.
bool SearchDependsOnMaster(const proto::FileStatus& directory) {
  return directory.extended_acl() || (directory.mode() >> 3 & 1) != (directory.mode() & 1);
}

bool MayTakeRights(const proto::FileStatus& before, const proto::FileStatus& after) {
  return (before.mode() & ~after.mode() & 0777) != 0 || before.owner() != after.owner() ||
         before.group() != after.group();
}

}  // namespace

void NodeTable::SetRoot(proto::FileStatus status, bool sole_writer) {
  sole_writer_ = sole_writer;
  const bool lists_snapshots = status.as_of() == 0 && status.name() == kSnapshotDirectory;
  const Node::Key key{status.inode(), lists_snapshots ? Node::kSnapshotList : status.as_of()};
  const NodeRef root = Add(key, std::move(status));
  root->lookups = 1;
  if (key.second != 0) root->snapshot_path = options_.root.substr(0, options_.root.find_last_not_of('/') + 1);
}

NodeRef NodeTable::Find(NodeId id) const {
  const auto it = nodes_.find(id);
  return it == nodes_.end() ? nullptr : it->second;
}

Result<NodeRef> NodeTable::Get(NodeId id) const {
  NodeRef node = Find(id);
  if (!node) return Fail(Code::kStaleGeneration, "node " + std::to_string(id) + " has been forgotten");
  if (node->misdirected_until == Mono::max()) return Misdirected();
  return node;
}

NodeRef NodeTable::OfInode(uint64_t inode) const {
  const auto it = by_key_.find({inode, 0});
  return it == by_key_.end() ? nullptr : Find(it->second);
}

NodeRef NodeTable::Child(const Node& parent, const std::string& name) const {
  if (!parent.children) return nullptr;
  const auto it = parent.children->find(name);
  return it == parent.children->end() ? nullptr : Find(it->second);
}

NodeRef NodeTable::RecentChild(const Node& parent, const std::string& name) const {
  NodeRef node = Child(parent, name);
  if (!node || !IsHeld(node->named_under) || node->written_elsewhere()) return nullptr;
  const Node::Name& latest = node->names.back();
  const bool valid = env_.Now() < std::min(node->name_valid_until, node->valid_until);
  return valid && latest.parent == parent.id && latest.name == name ? node : nullptr;
}

NodeRef NodeTable::PrunedChild(const Node& parent, const std::string& name) const {
  if (pruned_.empty()) return nullptr;
  const auto it = pruned_.find({parent.id, name});
  return it == pruned_.end() ? nullptr : Find(it->second);
}

void NodeTable::NotePruned(const NodeRef& parent, const std::string& name, Node& node) {
  node.pruned = std::make_unique<Node::Pruned>(parent, name);
  pruned_[{parent->id, name}] = node.id;
  DropName(*parent, name);
}

void NodeTable::ForgetPruned(const Node& node) {
  if (node.pruned && PrunedChild(*node.pruned->parent, node.pruned->name).get() == &node) {
    pruned_.erase({node.pruned->parent->id, node.pruned->name});
  }
}

Node::Key NodeTable::KeyOf(const Node& parent, const std::string& name, const proto::FileStatus& status) {
  const bool lists_snapshots = !parent.in_snapshot() && name == kSnapshotDirectory;
  return {status.inode(), lists_snapshots ? Node::kSnapshotList : status.as_of()};
}

NodeRef NodeTable::Add(const Node::Key& key, proto::FileStatus status) {
  auto node = std::make_shared<Node>();
  node->id = next_id_++;
  node->key = key;
  node->owned = sole_writer_ && key.second == 0;
  node->status = std::move(status);
  node->locations_from = node->status.mod_revision();
  node->kernel_size.MayBecome(node->length());
  node->use = ByUse(*node).insert(ByUse(*node).end(), node->id);
  by_key_[key] = node->id;
  return nodes_[node->id] = node;
}

NodeRef NodeTable::Enter(const NodeRef& parent, const std::string& name, proto::FileStatus status, Mono asked) {
  const Node::Key key = KeyOf(*parent, name, status);
  const auto known = by_key_.find(key);
  NodeRef node = known == by_key_.end() ? nullptr : Find(known->second);
  const bool may_revive = !node && key.second == 0 && status.type() == proto::DIRECTORY;
  if (may_revive) node = PrunedChild(*parent, name);
  if (may_revive && node) {
    Retire(*node);
    node->pruned.reset();
    node->key = key;
    by_key_[key] = node->id;
  }
  if (node) {
    if (!node->owned || env_.Now() >= node->valid_until) Update(*node, std::move(status), asked);
    node->removed = node->kept();
  } else {
    // Evict two for each new node, because the kernel ignores the request for those that are in use.
    for (int i = 0; i < 2 && nodes_.size() >= options_.max_nodes; ++i) EvictOne();
    node = Add(key, std::move(status));
    const bool may_lack_change = !node->owned && asked <= last_forgotten_ && !PICKET_MUTANT(mount_forgotten_node);
    node->valid_until = may_lack_change ? Mono() : ValidUntil(*node, asked);
  }
  if (key.second != 0) node->snapshot_path = parent->PathOf(name);
  ++node->lookups;
  AddName(*parent, name, *node);
  Touch(*node);
  Touch(*parent);
  return node;
}

Mono NodeTable::ValidUntil(const Node& node, Mono asked) const {
  if (!node.owned) return cache_period_.ValidUntil(asked);
  return asked > last_forgotten_ || PICKET_MUTANT(volume_forgotten_node) ? asked + kForever : node.valid_until;
}

void NodeTable::Update(Node& node, proto::FileStatus status, Mono asked) const {
  if (node.pruned) return;  // the status is that of another directory
  const bool newer = status.mod_revision() > node.status.mod_revision();
  node.changed_here = node.changed_here || newer;
  if (!node.owned && !node.in_snapshot()) {
    if (newer && node.is_directory() && MayTakeRights(node.status, status))
      answers_.RightsChanged(status.mod_revision());
    if (newer && !PICKET_MUTANT(mount_applies_own_status)) answers_.Update(status);
  }
  node.Update(std::move(status), ValidUntil(node, asked));
}

void NodeTable::Expire(Node& node) const {
  if (!node.owned) {
    answers_.ForgetStatus(node.key.first, master_.newest_revision());
    node.valid_until = Mono();
    node.void_until = env_.Now() + options_.cache_timeout;
    return;
  }
  node.changed_here = true;
  node.status.set_ctime_ns(env_.WallNanos());
  if (Session* const session = node.session()) session->ctime_ns = node.status.ctime_ns();
}

void NodeTable::EntriesChanged(Node& directory, uint64_t revision, int subdirectories, const proto::Promises& granted,
                               Mono asked) const {
  ++directory.entry_changes;
  const auto changed = std::ranges::find(granted.changed(), directory.key.first, &proto::FileStatus::inode);
  if (changed != granted.changed().end()) return Update(directory, *changed, asked);
  Expire(directory);
  if (!directory.owned) return;
  proto::FileStatus& status = directory.status;
  status.set_mtime_ns(status.ctime_ns());
  // A newer status may have arrived before the response to the change. It counts the subdirectory already.
  if (status.has_subdirectories() && status.mod_revision() < revision) {
    status.set_subdirectories(status.subdirectories() + static_cast<uint32_t>(subdirectories));
  }
  status.set_mod_revision(std::max(status.mod_revision(), revision));
}

std::optional<NodeRef> NodeTable::OwnChild(const Node& parent, const std::string& name) const {
  if (!parent.owned || name == kSnapshotDirectory) return std::nullopt;
  NodeRef node = Child(parent, name);
  if (!node && !parent.complete && !removed_names_.contains({parent.id, name})) return std::nullopt;
  return node;
}

void NodeTable::NoteRemoved(Node& parent, const std::string& name) {
  DropName(parent, name);
  if (!parent.owned || parent.complete) return;
  if (removed_names_.size() == kMaxRemovedNames) removed_names_.clear();
  removed_names_.emplace(parent.id, name);
}

Entry NodeTable::EntryOf(const Node& parent, Node& node) const {
  const bool shared =
      options_.several_users && SearchDependsOnMaster(parent.status) && !PICKET_MUTANT(mount_search_by_master);
  node.name_valid_until = shared ? Mono() : node.valid_until;
  return Report(node);
}

Entry NodeTable::Revisit(Node& node) {
  ++node.lookups;
  Touch(node);
  return Report(node);
}

Entry NodeTable::Report(Node& node) const {
  Entry entry{.node = node.id, .attributes = ReportAttributes(node, env_.Now()), .naming = node.naming};
  if (options_.cache_names || PICKET_MUTANT(mount_moved_names)) {
    entry.valid_for = std::max(node.name_valid_until - env_.Now(), Nanos(0));
  }
  if (node.owned) entry.valid_for = kForever;
  // Without cached attributes, chdir(2) asks the mount, which can then hold it (LostNames::AwaitOwnInvalidation).
  if (node.is_directory() && !node.owned && !HasPath(node)) entry.attributes.valid_for = Nanos(0);
  // A listing has only the sealed length of an open file.
  if (node.written_elsewhere()) entry.attributes.valid_for = Nanos(0);
  return entry;
}

void NodeTable::Touch(Node& node) {
  if (nodes_.contains(node.id)) ByUse(node).splice(ByUse(node).end(), ByUse(node), node.use);
}

void NodeTable::EvictOne() {
  if (!prunes_ && kernel_.PruneAll()) return;
  std::list<NodeId>& candidates = by_use_[prunes_ && by_use_[1].size() > by_use_[0].size() ? 1 : 0];
  if (candidates.empty()) return;
  const NodeRef node = Find(candidates.front());
  Touch(*node);
  if (node->active || node->children) return;
  prunes_ = kernel_.Prune(node->id);
  if (prunes_ || kernel_.PruneAll()) return;
  // The last resort detaches what is mounted on the name. The mount cannot tell whether a directory is in use, so it
  // leaves them to the kernel, which forgets them when it is short of memory.
  if (node->is_directory() && !PICKET_MUTANT(mount_keeps_directories)) return;
  for (const Node::Name& name : node->names) kernel_.InvalidateEntry(name.parent, name.name, nullptr);
}

void NodeTable::AddName(Node& parent, const std::string& name, Node& node) {
  Node::Name added{parent.id, name};
  if (!removed_names_.empty()) removed_names_.erase({parent.id, name});
  if (!node.names.empty() && node.names.back() == added) return;
  DropLostName(parent, name);
  if (!parent.children) parent.children = std::make_unique<std::unordered_map<std::string, NodeId>>();
  (*parent.children)[name] = node.id;
  // Further names than it has links were renamed or removed by other clients.
  while (!node.names.empty() && node.names.size() >= node.name_count()) {
    const Node::Name oldest = std::move(node.names.front());
    node.names.erase(node.names.begin());
    if (const NodeRef other = Find(oldest.parent)) DropLostName(*other, oldest.name);
  }
  node.names.push_back(std::move(added));
  node.lost_name.reset();
  node.named_under.reset();
  ++node.naming;
}

void NodeTable::DropName(Node& parent, const std::string& name) {
  if (const NodeRef node = Child(parent, name)) {
    std::erase(node->names, Node::Name{parent.id, name});
    if (!node->names.empty()) node->name_valid_until = Mono();  // the others may be older
    node->named_under.reset();
    ++node->naming;
  }
  if (parent.children && parent.children->erase(name) > 0 && parent.children->empty()) parent.children.reset();
}

void NodeTable::DropLostName(Node& parent, const std::string& name) {
  if (const NodeRef node = Child(parent, name)) {
    node->lost_name_used_until = node->used_until;
    node->is_detached = node->is_directory();  // the kernel drops the name when it gets the answer
  }
  DropName(parent, name);
}

void NodeTable::Retire(Node& node) {
  const auto it = by_key_.find(node.key);
  if (it != by_key_.end() && it->second == node.id) by_key_.erase(it);
  ForgetPruned(node);
  node.named_under.reset();
  for (const Node::Name& name : std::exchange(node.names, {})) {
    const NodeRef parent = Find(name.parent);
    if (!parent) continue;
    DropName(*parent, name.name);
    if (PICKET_MUTANT(volume_forgets_complete)) continue;
    parent->complete = false;
    parent->known_to.clear();
  }
}

void NodeTable::Forget(NodeId id, uint64_t lookups) {
  const NodeRef node = Find(id);
  if (!node || id == kRootNode) return;
  node->lookups -= std::min(lookups, node->lookups);
  Collect(node);
}

void NodeTable::Collect(const NodeRef& node) {
  if (node->lookups > 0 || node->active || !nodes_.contains(node->id)) return;
  if (node->changed_here && !node->removed) last_forgotten_ = env_.Now();
  Retire(*node);
  ByUse(*node).erase(node->use);
  nodes_.erase(node->id);
}

std::vector<NodeRef> NodeTable::Active() const {
  std::vector<NodeRef> nodes;
  nodes.reserve(active_.size());
  for (const auto& [id, node] : active_) nodes.push_back(node);
  return nodes;
}

std::vector<NodeId> NodeTable::Ids() const {
  std::vector<NodeId> ids(by_use_[1].begin(), by_use_[1].end());
  ids.insert(ids.end(), by_use_[0].begin(), by_use_[0].end());
  std::ranges::partition(ids, [](NodeId id) { return id == kRootNode; });
  return ids;
}

std::vector<NodeRef> NodeTable::Select(const std::function<bool(const Node&)>& wanted) const {
  std::vector<NodeRef> selected;
  for (const size_t kind : {1, 0}) {
    for (const NodeId id : by_use_[kind]) {
      if (NodeRef node = Find(id); wanted(*node)) selected.push_back(std::move(node));
    }
  }
  return selected;
}

NodeTable::Use::Use(NodeTable& table, NodeRef node) : table_(table), node_(std::move(node)) {
  if (!node_->active) {
    node_->active = std::make_unique<Activity>(table_.env_);
    table_.active_[node_->id] = node_;
  }
  ++node_->active->users;
}

NodeTable::Use::~Use() {
  if (!node_) return;
  Activity& active = *node_->active;
  if (--active.users > 0 || node_->holds_something()) return;
  node_->active.reset();
  table_.active_.erase(node_->id);
  table_.Collect(node_);
}

}  // namespace picket::mount
