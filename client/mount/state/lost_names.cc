#include "client/mount/state/lost_names.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "proto/many_names.pb.h"
#include "proto/name_leases.pb.h"

namespace picket::mount {
namespace {

// The kernel holds back a call on an inode until the one before it has been answered.
constexpr Nanos kQueuedCallsFor = 100ms;

bool IsOpen(const Node& node) {
  const Activity* const active = node.active.get();
  return active != nullptr &&
         (active->handles > 0 || active->opening > 0 || active->session || active->kept_by || !active->locks.empty());
}

}  // namespace

// ---- recalls ---------------------------------------------------------------------------------------

bool LostNames::Apply(const proto::NameRecall& recall, uint64_t revision, const Pending& pending) {
  if (recall.inode() == 0) return false;
  const NodeRef parent = nodes_.OfInode(recall.directory());
  if (parent) ++parent->entry_changes;
  const NodeRef node = nodes_.OfInode(recall.inode());
  if (!node) return false;
  const Node::Name recalled{.parent = parent ? parent->id : 0, .name = recall.name()};
  std::vector<Node::Name> names = node->names;
  std::erase_if(names, [&](const Node::Name& name) {
    if (node->is_directory()) return false;
    return recalled.name.empty() ? name.parent != recalled.parent : name != recalled;
  });
  if (recall.pruned() && parent && !names.empty() && !PICKET_MUTANT(mount_keeps_pruned)) {
    node->pruned = std::make_unique<Node::Pruned>(parent, names.back().name);
    nodes_.DropName(*parent, names.back().name);
    return false;
  }
  if (node->is_directory()) answers_.RightsChanged(revision);
  Drop(node, names, pending);
  return std::ranges::count(names, recalled) > 0;
}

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
  const auto invalidate = [&](const Node::Name& name, const NodeRef& above) {
    ++*pending;
    if (above) ++above->invalidations_below;
    kernel_.InvalidateEntry(name.parent, name.name, [this, pending, above] {
      const bool last_below = above && --above->invalidations_below == 0;
      if (--*pending == 0 || last_below) news_.NotifyAll();
    });
  };
  if (!PICKET_MUTANT(mount_invalidates_below)) {
    for (const NodeRef& below : DirectoriesBelow(*node)) invalidate(below->names.back(), node);
  }
  for (const Node::Name& name : names) {
    if (const auto parent = nodes_.Get(name.parent)) nodes_.DropName(**parent, name.name);
    node->lost_name = std::make_unique<Node::Name>(name);
    invalidate(name, nullptr);
  }
}

void LostNames::Delivered(const NodeRef& node) {
  if (!node->is_directory() || node->owned || node->names.empty() || nodes_.HasPath(*node)) return;
  if (PICKET_MUTANT(mount_invalidates_delivered)) return;
  ++node->own_invalidations;
  kernel_.InvalidateEntry(node->names.back().parent, node->names.back().name, [this, node] {
    --node->own_invalidations;
    news_.NotifyAll();
  });
}

Task<> LostNames::AwaitOwnInvalidation(NodeRef directory) {
  const Mono end = env_.Now() + kLongestInvalidation;
  while (directory->own_invalidations > 0 && env_.Now() < end) co_await news_.WaitFor(end - env_.Now());
}

void LostNames::Renamed(const NodeRef& node) {
  if (!node->is_directory() || node->owned || nodes_.HasPath(*node)) return;
  Drop(node, {}, std::make_shared<size_t>());
  Delivered(node);
}

Task<> LostNames::AwaitInvalidations(Pending pending, Mono end) {
  const Mono latest = env_.Now() + kLongestProgress;
  for (size_t before = SIZE_MAX; *pending > 0 && (env_.Now() < end || (*pending < before && env_.Now() < latest));) {
    before = *pending;
    const Mono next = env_.Now() < end ? std::min(end, env_.Now() + kProgressPeriod) : env_.Now() + kProgressPeriod;
    while (*pending > 0 && env_.Now() < next) co_await news_.WaitFor(next - env_.Now());
  }
}

Task<> LostNames::AwaitInvalidationsBelow(NodeRef directory) {
  const Mono end = env_.Now() + kLongestInvalidation;
  while (directory->invalidations_below > 0 && env_.Now() < end) co_await news_.WaitFor(end - env_.Now());
}

// ---- after promises were lost ----------------------------------------------------------------------

Task<std::vector<NodeRef>> LostNames::Check(std::vector<NodeRef> nodes, proto::NameHolder holder) {
  std::vector<NodeRef> lost;
  for (size_t next = 0; next < nodes.size();) {
    std::map<std::string, std::vector<Claim>> by_user;
    for (size_t count = 0; count < kNamesPerRequest && next < nodes.size(); ++next) {
      const NodeRef& node = nodes[next];
      if (node->names.empty() && !nodes_.HasPath(*node)) Drop(node, {}, std::make_shared<size_t>());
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
  const auto pending = std::make_shared<size_t>();
  for (size_t i = 0; i < claims.size(); ++i) {
    const Claim& claim = claims[i];
    const bool answered = answer && std::cmp_less(i, answer->outcomes_size());
    const proto::NameOutcome* const outcome = answered ? &answer->outcomes(static_cast<int>(i)) : nullptr;
    if (i > 0 && outcome != nullptr && !outcome->has_status() && !outcome->has_error()) co_return i;
    const bool holds = outcome != nullptr && outcome->status().inode() == claim.node->key.first;
    if (!holds && claim.node->names.empty() && !nodes_.HasPath(*claim.node)) Drop(claim.node, {}, pending);
    if (holds || std::ranges::count(claim.node->names, claim.name) == 0) continue;
    if (const auto parent = nodes_.Get(claim.name.parent)) ++(*parent)->entry_changes;
    Drop(claim.node, {claim.name}, pending);
    lost->push_back(claim.node);
  }
  co_return claims.size();
}

bool LostNames::IsAtOrBelow(NodeRef node, const std::set<NodeId>& tops) const {
  for (size_t steps = 0; node && steps < nodes_.size(); ++steps) {
    if (tops.contains(node->id)) return true;
    node = node->names.empty() ? nullptr : nodes_.Get(node->names.back().parent).value_or(nullptr);
  }
  return false;
}

bool LostNames::RetireMisdirected(const std::vector<NodeRef>& used, const std::vector<NodeRef>& lost, Mono now) {
  std::set<NodeId> tops;
  bool symlink = false;  // which may have led anywhere
  bool directory = false;
  for (const NodeRef& node : lost) {
    tops.insert(node->id);
    symlink = symlink || node->status.special().kind() == proto::SpecialFile::SYMLINK;
    directory = directory || node->is_directory();
  }
  std::vector<NodeRef> misdirected = used;
  if (!symlink) std::erase_if(misdirected, [&](const NodeRef& node) { return !IsAtOrBelow(node, tops); });
  for (const NodeRef& node : misdirected) {
    node->misdirected_until = now + kQueuedCallsFor;
    if (IsOpen(*node) || PICKET_MUTANT(mount_retires_misdirected)) continue;
    node->misdirected_until = Mono::max();
    for (const Node::Name& name : node->names) kernel_.InvalidateEntry(name.parent, name.name, nullptr);
    nodes_.Retire(*node);
  }
  return symlink || directory;
}

}  // namespace picket::mount
