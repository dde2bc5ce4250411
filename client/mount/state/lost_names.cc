#include "client/mount/state/lost_names.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/one_shot.h"
#include "proto/many_names.pb.h"
#include "proto/name_leases.pb.h"

namespace picket::mount {
namespace {

// The kernel holds back a call on an inode until the one before it has been answered.
constexpr Nanos kQueuedCallsFor = 100ms;

}  // namespace

// ---- recalls ---------------------------------------------------------------------------------------

bool LostNames::Apply(const proto::NameRecall& recall, uint64_t revision, const Pending& pending) {
  if (recall.inode() == 0) return false;
  const NodeRef parent = nodes_.OfInode(recall.directory());
  if (parent) ++parent->entry_changes;
  const NodeRef node = nodes_.OfInode(recall.inode());
  if (!node || node->pruned) return false;
  const Node::Name recalled{.parent = parent ? parent->id : 0, .name = recall.name()};
  std::vector<Node::Name> names = node->names;
  std::erase_if(names, [&](const Node::Name& name) {
    if (node->is_directory()) return false;
    return recalled.name.empty() ? name.parent != recalled.parent : name != recalled;
  });
  if (recall.pruned() && parent && !names.empty() && !PICKET_MUTANT(mount_keeps_pruned)) {
    nodes_.NotePruned(parent, names.back().name, *node);
    env_.Spawn(FindOutIfUsed(node));
    return false;
  }
  if (node->is_directory()) {
    answers_.RightsChanged(revision);
    node->removed = !recall.moved();
  }
  if (recall.moved() && !PICKET_MUTANT(mount_follows_moves)) {
    Follow(node, names, pending);
    return !recalled.name.empty();
  }
  Drop(node, names, pending);
  return std::ranges::count(names, recalled) > 0;
}

// S3 has removed this implicit directory with its last object. Programs such as git look their working directory up by
// its path, so it must still be found if it is in use. It is, if the kernel keeps the node when asked to prune it.
Task<> LostNames::FindOutIfUsed(NodeRef pruned) {
  co_await env_.Sleep(kPruneStep);
  if (!pruned->pruned || !kernel_.Prune(pruned->id)) co_return;
  co_await env_.Sleep(kPruneStep);
  if (pruned->pruned) pruned->pruned->in_use = true;
}

void LostNames::TakeNames(Node& node, const std::vector<Node::Name>& names) {
  for (const Node::Name& name : names) {
    if (const auto parent = nodes_.Get(name.parent)) nodes_.DropName(**parent, name.name);
    node.lost_name = std::make_unique<Node::Name>(name);
  }
}

// ---- directories that have moved -------------------------------------------------------------------

void LostNames::Follow(const NodeRef& directory, const std::vector<Node::Name>& names, const Pending& pending) {
  Move& move = moves_[directory->id];
  move.old_names.insert(move.old_names.end(), names.begin(), names.end());
  move.pending.push_back(pending);
  ++move.recalls;
  ++*pending;
  TakeNames(*directory, names);
  directory->moving = true;
  if (move.recalls == 1) env_.Spawn(RunMove(directory));
}

Task<> LostNames::RunMove(NodeRef directory) {
  using enum DirectoryMover::Outcome;
  Move& move = moves_.at(directory->id);
  const Mono begun = env_.Now();
  std::optional<ScopedTimer> late;
  auto outcome = kBusy;
  for (size_t settled = 0; outcome == kBusy && env_.Now() < begun + kLongestMove;) {
    const uint64_t recalls = move.recalls;
    if (!late) late.emplace(env_, kInvalidateAfter, [this, directory] { InvalidateUnmoved(directory); });
    outcome = co_await mover_.Move(directory);
    if (outcome == kUnreachable) outcome = co_await Hide(directory);
    if (outcome == kMoved) late.reset();
    // A lookup of the old name may have been answered before the recall. When its thread runs, the kernel moves the
    // directory back. So wait for such lookups, and move it once more.
    if ((outcome == kMoved || outcome == kInLimbo) && settled < move.old_names.size()) {
      while (settled < move.old_names.size()) co_await AwaitLookupsIn(move.old_names[settled++].parent);
      if (recalls == move.recalls) outcome = co_await mover_.MoveAgain(directory);
      if (outcome == kUnreachable) outcome = kBusy;  // a timer may have taken a name on its path, so ask the master
    }
    if (recalls != move.recalls) {
      outcome = kBusy;
    } else if (outcome == kBusy) {
      co_await BackOff(begun);
    }
  }
  directory->moving = false;
  const NodeId parent = directory->names.empty() ? 0 : directory->names.back().parent;
  const auto is_elsewhere = [parent](const Node::Name& old) { return old.parent != parent; };
  if (outcome != kGone && std::ranges::any_of(move.old_names, is_elsewhere)) ++changed_parents_;
  if (outcome == kInLimbo) {
    Drop(directory, std::vector(directory->names), std::make_shared<size_t>());
  } else if (outcome != kMoved) {
    InvalidateUnmoved(directory);
  }
  EndPending(move);
  moves_.erase(directory->id);
}

Task<DirectoryMover::Outcome> LostNames::Hide(NodeRef directory) {
  directory->moving = false;
  Drop(directory, {}, std::make_shared<size_t>());
  co_await AwaitInvalidationsBelow(directory);
  co_return co_await mover_.Hide(std::move(directory));
}

// The kernel forgets a detached directory unless it is in use, so those that are left are probably working directories
// and their ancestors. A visit gives each of them its name back.
Task<> LostNames::ReattachBelow(NodeRef top) {
  co_await AwaitLookupsIn(top->id);  // invalidations run in order, so those that detach them are done afterwards
  const Mono begun = env_.Now();
  const std::vector<NodeRef> directories = DirectoriesBelow(*top);
  for (const NodeRef& directory : directories) {
    while (directory->is_detached && directory->lookups > 0 && env_.Now() < begun + kLongestMove) {
      const DirectoryMover::Outcome outcome = co_await mover_.MoveAgain(directory);
      if (outcome != DirectoryMover::Outcome::kBusy) break;
      co_await BackOff(begun);
    }
  }
}

Task<> LostNames::BackOff(Mono begun) {
  return env_.Sleep(std::clamp<Nanos>((env_.Now() - begun) / 4, 1ms, kRetryDelay));
}

Task<> LostNames::AwaitMoves(Mono end) {
  while (HasMoves() && env_.Now() < end) co_await news_.WaitFor(end - env_.Now());
}

// Waits for the lookups that are running in the directory. An invalidation takes the directory's lock, even for a name
// that cannot exist.
Task<> LostNames::AwaitLookupsIn(NodeId directory) {
  const auto done = std::make_shared<OneShot<>>(env_);
  kernel_.InvalidateEntry(directory, "\xff", [done] { done->Set(); });
  co_await done->Wait();
}

void LostNames::InvalidateUnmoved(const NodeRef& directory) {
  if (!moves_.contains(directory->id)) return;  // the timer was due when the move ended
  Move& move = moves_.at(directory->id);
  directory->moving = false;
  std::vector<Node::Name> names = directory->names;
  for (const Node::Name& name : move.old_names) {
    const auto parent = nodes_.Get(name.parent);
    if (!parent || !nodes_.Child(**parent, name.name)) names.push_back(name);
  }
  // A visit to the new name may be about to succeed. The invalidation undoes it, so RunMove must visit again.
  move.old_names.insert(move.old_names.end(), directory->names.begin(), directory->names.end());
  Drop(directory, names, move.pending.empty() ? std::make_shared<size_t>() : move.pending.back());
  if (!mover_.AwaitsMasterFor(kProgressPeriod)) EndPending(move);
}

void LostNames::EndPending(Move& move) {
  for (const Pending& pending : std::exchange(move.pending, {})) --*pending;
  news_.NotifyAll();
}

// ---- invalidations ---------------------------------------------------------------------------------

std::vector<NodeRef> LostNames::DirectoriesBelow(const Node& top) const {
  std::vector<NodeRef> found;
  std::set<NodeId> seen{top.id};  // outdated names can form a cycle
  const auto add_children = [&](const Node& directory) {
    if (!directory.children) return;
    const auto first = std::ssize(found);
    for (const auto& [name, id] : *directory.children) {
      NodeRef child = nodes_.Get(id).value_or(nullptr);
      if (child && child->is_directory() && seen.insert(id).second) found.push_back(std::move(child));
    }
    std::ranges::sort(found.begin() + first, found.end(), {}, &Node::id);
  };
  add_children(top);
  // NOLINTNEXTLINE(modernize-loop-convert): the loop makes the vector longer
  for (size_t i = 0; i < found.size(); ++i) add_children(*found[i]);
  return found;
}

// getcwd(3) checks only the working directory itself, so it would give the old path of one below a moved directory
// (I398). The node's own names come last, because a lookup that waits for the others may hold their directory.
void LostNames::Drop(const NodeRef& node, const std::vector<Node::Name>& names, const Pending& pending) {
  const auto invalidate = [&](const Node::Name& name, const NodeRef& below) {
    ++*pending;
    if (below) ++node->invalidations_below;
    kernel_.InvalidateEntry(name.parent, name.name, [this, pending, node, below] {
      if (below) below->is_detached = true;  // again, because a lookup may have overtaken the invalidation
      const bool last_below = below && --node->invalidations_below == 0;
      if (--*pending == 0 || last_below) news_.NotifyAll();
    });
  };
  if (!PICKET_MUTANT(mount_invalidates_below)) {
    for (const NodeRef& below : DirectoriesBelow(*node)) {
      below->is_detached = true;
      invalidate(below->names.back(), below);
    }
  }
  node->is_detached = node->is_directory();
  TakeNames(*node, names);
  for (const Node::Name& name : names) invalidate(name, nullptr);
}

void LostNames::Delivered(const NodeRef& node) {
  if (!node->is_directory() || node->owned || node->names.empty()) return;
  if (nodes_.HasPath(*node)) {
    const bool was_detached = std::exchange(node->is_detached, false);
    if (was_detached && node->children && !PICKET_MUTANT(mount_reattaches)) env_.Spawn(ReattachBelow(node));
    return;
  }
  if (PICKET_MUTANT(mount_invalidates_delivered)) return;
  node->is_detached = true;
  ++node->own_invalidations;
  kernel_.InvalidateEntry(node->names.back().parent, node->names.back().name, [this, node] {
    node->is_detached = true;
    --node->own_invalidations;
    news_.NotifyAll();
  });
}

void LostNames::Renamed(const NodeRef& node) {
  if (!node->is_directory() || node->owned) return;
  mover_.NoteOwnRename();
  if (nodes_.HasPath(*node)) return;
  Drop(node, {}, std::make_shared<size_t>());
  Delivered(node);
}

Task<> LostNames::AwaitNone(NodeRef directory, uint32_t Node::* invalidations) {
  const Mono end = env_.Now() + kLongestInvalidation;
  while ((*directory).*invalidations > 0 && env_.Now() < end) co_await news_.WaitFor(end - env_.Now());
}

Task<> LostNames::AwaitKernel(Pending pending, Mono end) {
  Mono latest = env_.Now() + kLongestProgress;
  const auto awaits_move = [&] {
    return std::ranges::any_of(moves_,
                               [&](const auto& move) { return std::ranges::count(move.second.pending, pending) > 0; });
  };
  for (size_t before = SIZE_MAX; *pending > 0;) {
    if (mover_.AwaitsMasterFor(kProgressPeriod) && awaits_move()) {
      end = std::max(end, env_.Now() + 2 * kProgressPeriod);
      latest = env_.Now() + kLongestProgress;
    } else if (env_.Now() >= end) {
      const bool call_waits = !waiting_.empty() && *waiting_.begin() + kProgressPeriod <= env_.Now();
      const bool advances = *pending < before || (!call_waits && awaits_move());
      if (!advances || env_.Now() >= latest) break;
    }
    before = *pending;
    const Mono next = env_.Now() < end ? std::min(end, env_.Now() + kProgressPeriod) : env_.Now() + kProgressPeriod;
    while (*pending > 0 && env_.Now() < next) co_await news_.WaitFor(next - env_.Now());
  }
}

// ---- after promises were lost ----------------------------------------------------------------------

void LostNames::Lose(const NodeRef& node, const std::vector<Node::Name>& names, bool follows) {
  const auto pending = std::make_shared<size_t>();
  follows && node->is_directory() && !node->in_snapshot() ? Follow(node, names, pending) : Drop(node, names, pending);
}

Task<std::vector<NodeRef>> LostNames::Check(std::vector<NodeRef> nodes, proto::NameHolder holder) {
  std::vector<NodeRef> lost;
  for (size_t next = 0; next < nodes.size();) {
    std::map<std::string, std::vector<Claim>> by_user;
    for (size_t count = 0; count < kNamesPerRequest && next < nodes.size(); ++next) {
      const NodeRef& node = nodes[next];
      if (node->names.empty() && !nodes_.HasPath(*node)) Lose(node, {}, holder.id() != 0);
      // No name below a retired directory can be checked, so the master is asked where the directory is.
      if (holder.id() != 0 && node->is_directory() && !node->names.empty() && !nodes_.Get(node->names.back().parent)) {
        Lose(node, std::vector(node->names), /*follows=*/true);
      }
      for (const Node::Name& name : node->names) {
        const auto parent = nodes_.Get(name.parent);
        if (!parent || node->in_snapshot()) continue;
        by_user[attachment_.NameOf(node->named_by)].push_back({node, name, (*parent)->PathOf(name.name)});
        ++count;
      }
    }
    for (const auto& [user, claims] : by_user) {
      for (std::span rest = claims; !rest.empty();) {
        const auto some = rest.first(std::min(rest.size(), kNamesPerRequest));
        rest = rest.subspan(co_await CheckSome(some.front().node->named_by, some, holder, &lost));
      }
    }
  }
  co_return lost;
}

Task<size_t> LostNames::CheckSome(UserRef user, std::span<const Claim> claims, proto::NameHolder holder,
                                  std::vector<NodeRef>* lost) {
  proto::StatManyRequest request;
  if (holder.id() != 0) *request.mutable_caller()->mutable_name_holder() = holder;
  for (const Claim& claim : claims) request.add_paths(claim.path);
  const Client client = attachment_.As(user);
  auto answer = co_await client->Ask<proto::ManyNamesResponse>(proto::STAT_MANY, request);
  while (!answer && IsRetryable(answer.error().code)) {
    co_await env_.Sleep(kRetryDelay);
    answer = co_await client->Ask<proto::ManyNamesResponse>(proto::STAT_MANY, request);
  }
  // This mount's own removals would be taken for those of others.
  for (const uint64_t last = last_removal_; !own_removals_.empty() && *own_removals_.begin() <= last;) {
    co_await news_.Wait();
  }
  for (size_t i = 0; i < claims.size(); ++i) {
    const Claim& claim = claims[i];
    const bool answered = answer && std::cmp_less(i, answer->outcomes_size());
    const proto::NameOutcome* const outcome = answered ? &answer->outcomes(static_cast<int>(i)) : nullptr;
    if (i > 0 && outcome != nullptr && !outcome->has_status() && !outcome->has_error()) co_return i;
    const bool holds = outcome != nullptr && outcome->status().inode() == claim.node->key.first;
    if (!holds && claim.node->names.empty() && !nodes_.HasPath(*claim.node)) Lose(claim.node, {}, holder.id() != 0);
    if (holds || std::ranges::count(claim.node->names, claim.name) == 0) continue;
    if (const auto parent = nodes_.Get(claim.name.parent)) ++(*parent)->entry_changes;
    Lose(claim.node, {claim.name}, holder.id() != 0);
    lost->push_back(claim.node);
  }
  co_return claims.size();
}

Task<> LostNames::DoubtOwnChanges(std::vector<NodeRef> used, Mono since) {
  Mono last = since;
  for (const NodeRef& node : used) last = std::max(last, node->name_changed_here);
  if (last == since || PICKET_MUTANT(mount_doubts_own_changes)) co_return;
  // Waiting for the queued calls, instead of refusing them for a while, lets the kernel's second attempt succeed.
  if (last + kQueuedCallsFor > env_.Now()) co_await env_.Sleep(last + kQueuedCallsFor - env_.Now());
  const auto is_changed = [since](const Node& node) { return node.name_changed_here > since; };
  for (const NodeRef& node : used) {
    if (nodes_.FindAtOrAbove(*node, is_changed) == nullptr) continue;
    node->misdirected_until = std::max(node->misdirected_until, env_.Now());
  }
}

void LostNames::RetireMisdirected(const std::vector<NodeRef>& used, const std::vector<NodeRef>& lost, Mono now) {
  if (lost.empty()) return;
  std::set<NodeId> tops;
  for (const NodeRef& node : lost) tops.insert(node->id);
  std::vector<NodeRef> misdirected = used;
  const auto is_top = [&tops](const Node& node) { return tops.contains(node.id); };
  // A symbolic link may have led anywhere.
  if (std::ranges::none_of(lost, &Node::is_symlink)) {
    std::erase_if(misdirected, [&](const NodeRef& node) { return nodes_.FindAtOrAbove(*node, is_top) == nullptr; });
  }
  // PathFence spares open files. But a symbolic link below a lost directory may have led to any of them, and a file
  // with hard links may have been reached by another name than the one that was followed above.
  const bool by_symlink = std::ranges::any_of(misdirected, &Node::is_symlink);
  const bool by_directory = std::ranges::any_of(lost, &Node::is_directory);
  for (const NodeRef& node : used) {
    if (!node->in_use() || !(by_symlink || (by_directory && node->names.size() > 1))) continue;
    node->misdirected_until = std::max(node->misdirected_until, now + kQueuedCallsFor);
  }
  for (const NodeRef& node : misdirected) {
    node->misdirected_until = now + kQueuedCallsFor;
    if (node->in_use() || node->holds_something() || PICKET_MUTANT(mount_retires_misdirected)) continue;
    node->misdirected_until = Mono::max();
    for (const Node::Name& name : node->names) kernel_.InvalidateEntry(name.parent, name.name, nullptr);
    nodes_.Retire(*node);
  }
}

}  // namespace picket::mount
