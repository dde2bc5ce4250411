#include "client/mount/state/directory_mover.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/env/one_shot.h"
#include "proto/name_leases.pb.h"

namespace picket::mount {
namespace {

using Visited = KernelCache::Visited;

// No entry has this name, because it is not UTF-8.
constexpr std::string_view kLimboName = "(moved)\xff";

}  // namespace

Task<DirectoryMover::Outcome> DirectoryMover::Move(NodeRef directory) {
  const FifoLock::Ticket turn = co_await turn_.Lock();
  Named named;
  Outcome outcome = co_await Locate(directory, &named);
  if (outcome == Outcome::kMoved) outcome = co_await Place(directory);
  for (const NodeRef& node : named.known) {
    if (outcome == Outcome::kMoved || node->names.empty() || node->named_under) continue;
    const Node::Name name = node->names.back();
    if (const auto parent = nodes_.Get(name.parent)) nodes_.DropName(**parent, name.name);
  }
  for (const NodeId id : named.made) nodes_.Forget(id, 1);
  co_return outcome;
}

Task<DirectoryMover::Outcome> DirectoryMover::MoveAgain(NodeRef directory) {
  const FifoLock::Ticket turn = co_await turn_.Lock();
  co_return co_await Place(std::move(directory));
}

Task<DirectoryMover::Outcome> DirectoryMover::Locate(NodeRef directory, Named* named) {
  const Ticket ticket = promises_.Issue(/*period=*/0);
  const uint64_t own_renames = own_renames_;
  if (ticket.holder == 0) co_return Outcome::kBusy;
  proto::NameLeaseRequest request;
  request.set_holder(ticket.holder);
  request.set_wish(proto::NameLeaseRequest::LOCATE);
  request.set_root(nodes_.Get(kRootNode).value()->key.first);
  request.set_directory(directory->key.first);
  const Client client = attachment_.As(directory->named_by);
  if (!unanswered_since_) unanswered_since_ = env_.Now();
  const auto answer =
      co_await client->master().Read<proto::NameLeaseResponse>(proto::NAME_LEASE, request, env_.Now() + kLocateTimeout);
  if (!answer && IsRetryable(answer.error().code)) co_return Outcome::kBusy;
  unanswered_since_.reset();
  if (!answer) co_return answer.error().detail == ErrorDetail::kNameMoved ? Outcome::kBusy : Outcome::kUnreachable;
  directory->removed = answer->gone();
  if (answer->gone() || directory->lookups == 0) co_return Outcome::kGone;
  const auto& steps = answer->place();
  const bool is_retired = nodes_.OfInode(directory->key.first) != directory;
  if (is_retired || steps.empty() || !nodes_.OfInode(steps[0].directory())) co_return Outcome::kUnreachable;
  const auto is_overtaken = [&](const proto::NameLeaseResponse::Step& step) {
    // A directory on the new path may have moved too. It keeps its old name until its own recall has been applied.
    const NodeRef known = nodes_.OfInode(step.entry().inode());
    const NodeRef parent = nodes_.OfInode(step.directory());
    const bool is_elsewhere = known && known != directory && !known->names.empty() &&
                              (!parent || nodes_.Child(*parent, step.entry().name()) != known);
    return is_elsewhere || promises_.IsOvertaken(ticket, step.directory(), step.entry().name());
  };
  if (own_renames != own_renames_ || std::ranges::any_of(steps, is_overtaken)) co_return Outcome::kBusy;

  NodeRef parent = nodes_.OfInode(steps[0].directory());
  for (const proto::NameLeaseResponse::Step& step : steps) {
    const std::string& name = step.entry().name();
    NodeRef node = nodes_.OfInode(step.entry().inode());
    if (!node || nodes_.Child(*parent, name) != node) {
      if (node) {
        nodes_.AddName(*parent, name, *node);
        named->known.push_back(node);
      } else {
        node = nodes_.Enter(parent, name, step.entry(), /*asked=*/Mono());
        node->named_by = directory->named_by;
        named->made.push_back(node->id);
      }
      ++parent->entry_changes;
      node->name_valid_until = Mono();
    }
    parent = std::move(node);
  }
  co_return Outcome::kMoved;
}

Task<DirectoryMover::Outcome> DirectoryMover::Place(NodeRef directory) {
  std::string path;
  const Node* const top = nodes_.FindAtOrAbove(*directory, [&path](const Node& at) {
    if (at.names.empty()) return true;
    path.insert(0, at.names.back().name + (path.empty() ? "" : "/"));
    return false;
  });
  if (top == nullptr || (top->moving && top != directory.get())) co_return Outcome::kBusy;
  if (top->id == kRootNode) {
    const Visited visited = co_await Visit(std::move(path), InodeNumber(directory->key));
    if (visited != Visited::kRefused) co_return visited == Visited::kReached ? Outcome::kMoved : Outcome::kBusy;
  }
  co_return Outcome::kUnreachable;
}

Task<DirectoryMover::Outcome> DirectoryMover::Hide(NodeRef directory) {
  if (PICKET_MUTANT(mount_hides_unreachable)) co_return Outcome::kRefused;
  const FifoLock::Ticket turn = co_await turn_.Lock();
  const std::string limbo(kLimboName);
  const std::string path = limbo + "/" + limbo;
  limbo_ = Kind::kDirectory;
  in_limbo_ = directory;
  const Visited visited = co_await Visit(path, InodeNumber(directory->key));
  in_limbo_.reset();
  if (visited == Visited::kReached) {
    co_await Visit(path, 0);  // which fails, so that the kernel drops the name, and getcwd(3) does not give it
    limbo_ = Kind::kFile;
    co_await Visit(limbo, kLimbo);
  }
  limbo_.reset();
  if (visited == Visited::kReached) co_return Outcome::kInLimbo;
  co_return visited == Visited::kBusy ? Outcome::kBusy : Outcome::kRefused;
}

Task<Visited> DirectoryMover::Visit(std::string path, uint64_t inode) {
  const auto visited = std::make_shared<OneShot<Visited>>(env_);
  kernel_.Visit(std::move(path), inode, [visited](Visited outcome) { visited->Set(outcome); });
  co_return co_await visited->Wait();
}

Attributes DirectoryMover::LimboAttributes() const {
  const NodeRef root = nodes_.Get(kRootNode).value();
  return {.inode = kLimbo,
          .kind = limbo_.value_or(Kind::kDirectory),
          .mode = 0111,
          .owner = root->status.owner(),
          .group = root->status.group()};
}

std::optional<Entry> DirectoryMover::Lookup(NodeId parent, const std::string& name) {
  if (limbo_ && parent == kRootNode) return Entry{.node = kLimbo, .attributes = LimboAttributes()};
  const NodeRef directory = nodes_.Get(parent).value_or(nullptr);
  const NodeRef node = parent == kLimbo ? in_limbo_ : directory ? nodes_.Child(*directory, name) : nullptr;
  if (!node || node->lookups == 0) return std::nullopt;
  Entry entry = nodes_.Revisit(*node);
  // A visit is no use of the name. If it counted as one, a lost holder would retire a directory that is in use.
  entry.naming = 0;
  if (parent == kLimbo) entry.valid_for = 0ns;
  return entry;
}

std::optional<Attributes> DirectoryMover::GetAttributes(NodeId id) const {
  if (id == kLimbo) return LimboAttributes();
  const auto node = nodes_.Get(id);
  return node ? std::optional(ReportAttributes(**node, env_.Now())) : std::nullopt;
}

}  // namespace picket::mount
