#include "client/mount/operations/names.h"

#include "common/base/mutation.h"
#include "common/base/utf8.h"

namespace picket::mount {
namespace {

constexpr size_t kMaxEntryNameBytes = 255;

// The sole writer keeps a file's link count itself. If a response to the file's write session overlapped a link or an
// unlink, that change would be counted twice or not at all. So those hold the session_turn.
struct NameCountTurn {
  std::optional<NodeTable::Use> use;
  FifoLock::Ticket turn;
};

Task<> HoldNameCount(NodeTable* nodes, NodeRef node, uint32_t from_names, NameCountTurn* held) {
  if (!node || !node->owned || node->name_count() < from_names || PICKET_MUTANT(volume_counts_names)) co_return;
  held->use.emplace(*nodes, node);
  held->turn = co_await node->active->session_turn.Lock();
}

}  // namespace

Status CheckEntryName(const std::string& name) {
  if (name.size() > kMaxEntryNameBytes) return Refuse(std::errc::filename_too_long, "a name has at most 255 bytes");
  if (!IsUtf8(name)) return Refuse(std::errc::illegal_byte_sequence, "a name must be valid UTF-8");
  if (name.empty() || name.contains('/')) return Refuse(std::errc::invalid_argument, "a name is empty or has a '/'");
  return {};
}

// Marks a call that may take the last name of a node, which may be null.
class Names::Removal {
 public:
  Removal(Names& names, NodeRef node) : names_(names), node_(std::move(node)) {
    if (node_) ++node_->removals;
  }
  ~Removal() {
    if (node_ && --node_->removals == 0) names_.removal_ended_.NotifyAll();
  }
  Removal(const Removal&) = delete;

  const NodeRef& node() const { return node_; }
  bool keeps() const { return keeps_; }

 private:
  Names& names_;
  const NodeRef node_;
  const bool keeps_ = node_ && node_->in_use() && !PICKET_MUTANT(mount_keeps_open_files);
};

Task<> Names::AwaitRemovals(NodeRef node) {
  while (node->removals > 0) co_await removal_ended_.Wait();
}

Task<Result<Entry>> Names::Lookup(Caller caller, NodeId parent_id, std::string name) {
  PICKET_CO_ASSIGN(parent, nodes_.Get(parent_id));
  if (!IsUtf8(name)) co_return Fail(Code::kNotFound, "no name is invalid UTF-8");
  PICKET_CO_TRY(CheckEntryName(name));
  if (const auto known = nodes_.OwnChild(*parent, name)) {
    if (*known) co_return nodes_.Revisit(**known);
    co_return Fail(Code::kNotFound, "the name does not exist");
  }
  const NodeRef before = nodes_.Child(*parent, name);
  const uint64_t changes = parent->entry_changes;
  auto answer = co_await cache_.Name(caller, parent, name);
  if (!answer.value && answer.value.error().detail == ErrorDetail::kNameMoved) co_return Fail(answer.value.error());
  // The kernel does not lock the directory to revalidate a name, so this mount may have changed the name meanwhile. The
  // older response must not undo that.
  if (parent->entry_changes != changes && nodes_.Child(*parent, name) != before) {
    co_return co_await Lookup(std::move(caller), parent_id, std::move(name));
  }
  co_return co_await Found(std::move(caller), parent, std::move(name), std::move(answer));
}

std::optional<Entry> Names::LookupAtOnce(NodeId parent_id, const std::string& name) {
  const NodeRef parent = nodes_.Get(parent_id).value_or(nullptr);
  const NodeRef node = parent ? nodes_.RecentChild(*parent, name) : nullptr;
  if (!node || !lease_.Use()) return std::nullopt;
  return nodes_.Revisit(*node);
}

void Names::NoteReplaced(Node& parent, const std::string& name, const NodeRef& node) {
  if (nodes_.Child(parent, name) != node) return;
  nodes_.DropLostName(parent, name);
  cache_.Forget(parent, name);
}

Task<Result<Entry>> Names::Found(Caller caller, NodeRef parent, std::string name, Answer<proto::FileStatus> answer) {
  auto& [status, as_of] = answer;
  if (!status) {
    if (status.error().code == Code::kNotFound) {
      nodes_.DropLostName(*parent, name);
      const NodeRef pruned = nodes_.PrunedChild(*parent, name);
      if (pruned && pruned->pruned->in_use) co_return nodes_.Revisit(*pruned);
    }
    // Linux 6.1 takes any failure for the end of the name: it would detach the mounts below a directory, and break
    // getcwd(3) there for all users. So a known directory is returned without validity, and the next call is refused.
    const NodeRef known = nodes_.Child(*parent, name);
    if (!known || !known->is_directory() || known->owned || PICKET_MUTANT(mount_refusal_keeps_name)) {
      co_return Fail(std::move(status).error());
    }
    ++known->lookups;
    nodes_.Expire(*known);
    known->named_under.reset();
    co_return nodes_.EntryOf(*parent, *known);
  }
  if (const NodeRef known = nodes_.OfInode(status->inode())) std::ignore = fence_.Check(known);
  const NodeRef node = nodes_.Enter(parent, name, std::move(*status), as_of);
  if (node->written_elsewhere()) co_await revalidation_.Measure(caller.user, node);
  if (node->invalidations_below > 0) co_await lost_names_.AwaitInvalidationsBelow(node);
  co_return EntryOf(caller, *parent, name, *node);
}

Result<NodeRef> Names::ParentToChange(const Caller& caller, NodeId parent_id, const std::string& name) const {
  auto parent = nodes_.Get(parent_id);
  if (!parent) return parent;
  PICKET_TRY(CheckEntryName(name));
  PICKET_TRY(fence_.MayChange(caller, **parent));
  return parent;
}

Task<Status> Names::Revive(Caller caller, NodeRef directory) {
  std::vector<Node::Pruned> path;  // from the top down
  for (const Node* at = directory.get(); at->pruned; at = at->pruned->parent.get())
    path.insert(path.begin(), *at->pruned);
  if (path.empty()) co_return Status();
  PICKET_CO_TRY(fence_.MayChange(caller, *directory));
  const NewNode made{.kind = Kind::kDirectory, .mode = directory->status.mode()};
  auto request = NewRequest<proto::MkdirRequest>(caller, *path.back().parent, path.back().name, made);
  request.set_parents(true);
  PICKET_CO_TRY(co_await fence_.Change<proto::MkdirResponse>(caller, nullptr, proto::MKDIR, std::move(request)));
  // The lookups give the nodes their new inodes.
  for (const Node::Pruned& step : path) {
    if (const auto entry = co_await Lookup(caller, step.parent->id, step.name)) nodes_.Forget(entry->node, 1);
  }
  co_return Status();
}

Task<Result<Names::Question>> Names::BeginAddition(Caller caller, NodeRef parent) {
  if (parent->pruned) PICKET_CO_TRY(co_await Revive(std::move(caller), parent));
  co_return cache_.Begin(std::move(parent));
}

NodeRef Names::Enter(const Caller& caller, const Question& question, const std::string& name,
                     const proto::FileStatus& status, uint64_t revision, const proto::Promises& granted) {
  const NodeRef& parent = question.directory;
  cache_.NoteChange(caller.user, question, name, &status, revision, granted);
  nodes_.EntriesChanged(*parent, revision, status.type() == proto::DIRECTORY ? 1 : 0, granted, question.asked);
  return nodes_.Enter(parent, name, status, env_.Now());
}

template <class Response, class Request>
Task<Result<Entry>> Names::Add(Caller caller, NodeRef parent, std::string name, proto::Method method, Request request) {
  PICKET_CO_ASSIGN(question, co_await BeginAddition(caller, parent));
  question.Stamp(request.mutable_caller());
  PICKET_CO_ASSIGN(node, Added(caller, question, name,
                               co_await fence_.Change<Response>(caller, nullptr, method, std::move(request))));
  node->complete = node->owned && node->is_directory();
  co_return EntryOf(caller, *parent, name, *node);
}

Task<Result<Entry>> Names::Mknod(Caller caller, NodeId parent_id, std::string name, NewNode made, std::string target) {
  PICKET_CO_ASSIGN(parent, ParentToChange(caller, parent_id, name));
  if (made.kind == Kind::kDirectory) co_return Refuse(std::errc::invalid_argument, "mknod cannot make a directory");
  auto request = NewRequest<proto::MakeNodeRequest>(caller, *parent, name, made);
  if (made.kind != Kind::kFile) {
    proto::SpecialFile& special = *request.mutable_special();
    special.set_kind(SpecialKindOf(made.kind));
    special.set_target(std::move(target));
    if (made.kind == Kind::kCharacterDevice || made.kind == Kind::kBlockDevice) {
      special.set_device_major(made.device_major);
      special.set_device_minor(made.device_minor);
    }
  }
  co_return co_await Add<proto::NewNameResponse>(std::move(caller), parent, std::move(name), proto::MAKE_NODE,
                                                 std::move(request));
}

Task<Result<Entry>> Names::Mkdir(Caller caller, NodeId parent_id, std::string name, NewNode made) {
  PICKET_CO_ASSIGN(parent, ParentToChange(caller, parent_id, name));
  auto request = NewRequest<proto::MkdirRequest>(caller, *parent, name, made);
  co_return co_await Add<proto::MkdirResponse>(std::move(caller), parent, std::move(name), proto::MKDIR,
                                               std::move(request));
}

Task<Result<Entry>> Names::Link(Caller caller, NodeId node_id, NodeId parent_id, std::string name) {
  PICKET_CO_ASSIGN(parent, ParentToChange(caller, parent_id, name));
  PICKET_CO_ASSIGN(node, nodes_.Get(node_id));
  if (node->in_snapshot()) co_return Refuse(std::errc::cross_device_link, "a file in a snapshot cannot be linked");
  NameCountTurn counting;
  co_await HoldNameCount(&nodes_, node, /*from_names=*/1, &counting);
  proto::LinkRequest request;
  request.set_existing(node->Path());
  request.set_path(parent->PathOf(name));
  PICKET_CO_ASSIGN(question, co_await BeginAddition(caller, parent));
  question.Stamp(request.mutable_caller());
  const auto answer = co_await fence_.Change<proto::NewNameResponse>(caller, node, proto::LINK, std::move(request));
  if (answer && node->owned) {
    node->status.set_link_count(node->name_count() + 1);
    nodes_.Expire(*node);
  }
  PICKET_CO_ASSIGN(linked, Added(caller, question, name, answer));
  co_return EntryOf(caller, *parent, name, *linked);
}

Task<Status> Names::Remove(Caller caller, NodeId parent_id, std::string name, proto::FileType type) {
  PICKET_CO_ASSIGN(parent, ParentToChange(caller, parent_id, name));
  NameCountTurn counting;
  co_await HoldNameCount(&nodes_, nodes_.Child(*parent, name), /*from_names=*/2, &counting);
  const Removal removal(*this, nodes_.Child(*parent, name));
  proto::DeleteRequest request;
  request.set_path(parent->PathOf(name));
  request.set_only_type(type);
  request.set_ignore_upload_prefixes(type == proto::DIRECTORY);
  request.set_skip_trash(!options_.trash || type == proto::DIRECTORY);
  request.set_user(attachment_.NameOf(caller.user));
  request.set_keep(removal.keeps());
  const Question question = cache_.Begin(parent);
  question.Stamp(request.mutable_caller());
  Client client;
  const auto answer = co_await fence_.Change<proto::DeleteResponse>(caller, nullptr, proto::DELETE, request, &client);
  if (!answer) {
    if (answer.error().code != Code::kNotEmpty) cache_.Forget(*parent, name);
    co_return Fail(answer.error());
  }
  cache_.NoteChange(caller.user, question, name, nullptr, answer->revision(), answer->promises());
  nodes_.EntriesChanged(*parent, answer->revision(), type == proto::DIRECTORY ? -1 : 0, answer->promises(),
                        question.asked);
  nodes_.NoteRemoved(*parent, name);
  counting.turn.Release();
  co_await Removed(removal.node(), removal.keeps(), answer->kept_inode(), client);
  co_return Status();
}

Task<Status> Names::Rename(Caller caller, NodeId parent_id, std::string name, NodeId new_parent_id,
                           std::string new_name, bool no_replace) {
  PICKET_CO_ASSIGN(from, ParentToChange(caller, parent_id, name));
  PICKET_CO_ASSIGN(to, ParentToChange(caller, new_parent_id, new_name));
  PICKET_CO_ASSIGN(target, co_await BeginAddition(caller, to));
  NameCountTurn counting;
  if (!no_replace) co_await HoldNameCount(&nodes_, nodes_.Child(*to, new_name), /*from_names=*/2, &counting);
  const NodeRef moved = nodes_.Child(*from, name);
  const Removal removal(*this, no_replace ? nullptr : nodes_.Child(*to, new_name));
  proto::RenameRequest request;
  request.set_from(from->PathOf(name));
  request.set_to(to->PathOf(new_name));
  request.set_overwrite(!no_replace);
  request.set_replace_empty_directory(!no_replace);
  request.set_keep_replaced(removal.keeps());
  const Question source = cache_.Begin(from);
  if (source.ticket.period != 0) target.Stamp(request.mutable_caller());
  Client client;
  const auto answer = co_await fence_.Change<proto::RenameResponse>(caller, nullptr, proto::RENAME, request, &client);
  if (!answer || (moved && moved == removal.node())) {  // or two names of one file
    cache_.Forget(*from, name);
    cache_.Forget(*to, new_name);
    co_return answer ? Status() : Fail(answer.error());
  }
  NoteRenamed(caller, source, name, target, new_name, *answer, moved);
  const int left = moved && moved->is_directory() ? 1 : 0;
  const int entered = removal.node() ? 0 : left;
  nodes_.EntriesChanged(*from, answer->revision(), from == to ? entered - left : -left, answer->promises(),
                        source.asked);
  nodes_.EntriesChanged(*to, answer->revision(), entered, answer->promises(), source.asked);
  counting.turn.Release();
  co_await Removed(removal.node(), removal.keeps(), answer->kept_inode(), client);
  if (moved) co_await lease_.Carry(moved);
  co_return Status();
}

void Names::NoteRenamed(const Caller& caller, const Question& from, const std::string& name, const Question& to,
                        const std::string& new_name, const proto::RenameResponse& answer, const NodeRef& moved) {
  const auto& changed = answer.promises().changed();
  const bool told = moved && !changed.empty() && changed.rbegin()->inode() == moved->key.first;
  if (moved && (!told || moved->owned)) nodes_.Expire(*moved);
  if (told) {
    cache_.NoteMoved(caller.user, from, name, *changed.rbegin(), answer.revision());
    cache_.NoteChange(caller.user, to, new_name, &*changed.rbegin(), answer.revision(), answer.promises());
    nodes_.Update(*moved, *changed.rbegin(), from.asked);
  } else {
    cache_.Forget(*from.directory, name);
    cache_.Forget(*to.directory, new_name);
  }
  nodes_.DropName(*from.directory, name);
  nodes_.DropName(*to.directory, new_name);
  if (!moved || moved->failure) return;
  moved->name_changed_here = env_.Now();
  nodes_.AddName(*to.directory, new_name, *moved);
  cache_.NoteName(caller.user, *to.directory, new_name, *moved);
  // This must follow NoteName, which would otherwise not find the promise. NameLease::Carry would then have to wait.
  if (moved->is_directory() && from.directory != to.directory) cache_.RightsChanged(answer.revision());
  lost_names_.Renamed(moved);
}

Task<> Names::Removed(NodeRef node, bool asked_to_keep, uint64_t kept_inode, Client client) {
  if (node) {
    node->name_changed_here = env_.Now();
    nodes_.Expire(*node);
    const uint32_t links = node->name_count();
    if (links > 1) node->status.set_link_count(links - 1);
    if (links <= 1 && !asked_to_keep) node->removed = true;
  }
  if (kept_inode == 0) co_return;
  // Another client may have given the name to another file.
  const NodeRef kept = nodes_.OfInode(kept_inode);
  if (!kept) co_return releases_.Add(client, kept_inode);
  const NodeTable::Use use(nodes_, kept);
  kept->removed = true;
  if (!attachment_.Holds(client)) {
    fence_.Kill(kept, Error(Code::kStaleAttachment, "the deleted file has ended with the mount's attachment"));
    co_return;
  }
  kept->active->kept_by = std::move(client);
  co_await ReleaseIfUnused(kept);
}

Task<> Names::ReleaseIfUnused(NodeRef node) {
  const auto unused = [&node] { return node->kept() && node->active->handles == 0 && node->active->opening == 0; };
  if (!unused()) co_return;
  const NodeTable::Use use(nodes_, node);
  // A session may be about to open. One that is open ends at once, even if its writer is waiting for the cluster.
  FifoLock::Ticket turn;
  if (node->session() == nullptr) turn = co_await node->active->session_turn.Lock();
  if (!unused()) co_return;
  fence_.DropSession(*node);
  releases_.Add(std::exchange(node->active->kept_by, nullptr), node->key.first);
}

}  // namespace picket::mount
