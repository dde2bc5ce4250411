// Applies the renames and deletions of other clients to the nodes and to the kernel's cache of names.
//
// A name is *lost* when another client has changed it. A renamed directory is moved in the kernel (directory_mover.h).
// Any other lost name is invalidated, and so are the directories below it. Those are then *detached*: relative paths
// work in them, but getcwd(3) fails until they are looked up again.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <span>
#include <vector>

#include "client/mount/state/directory_mover.h"

namespace picket::proto {
class NameRecall;
}  // namespace picket::proto

namespace picket::mount {

class LostNames {
 public:
  // Counts the invalidations that have not returned, and the directories that the kernel has yet to move.
  using Pending = std::shared_ptr<size_t>;

  LostNames(Env& env, KernelCache& kernel, Attachment& attachment, NodeTable& nodes, KnownAnswers& answers,
            DirectoryMover& mover)
      : env_(env), kernel_(kernel), attachment_(attachment), nodes_(nodes), answers_(answers), mover_(mover) {}

  // Returns whether it has told the kernel to drop the name of a name promise.
  bool Apply(const proto::NameRecall& recall, uint64_t revision, const Pending& pending);
  // Returns when nothing is pending. After `end` it gives up as soon as the kernel makes no progress, because the
  // kernel may be waiting for a call that waits for this recall. While a move waits for the master it does not give up,
  // so that the move is not confirmed. The master then has to forget this mount's holder to go on.
  Task<> AwaitKernel(Pending pending, Mono end);
  // The lookup of a moved directory by its new name waits for this. Otherwise a late invalidation could detach a
  // subdirectory that a program has just entered by the new path.
  Task<> AwaitInvalidationsBelow(NodeRef directory) {
    return AwaitNone(std::move(directory), &Node::invalidations_below);
  }

  bool HasMoves() const { return !moves_.empty(); }
  Task<> AwaitMoves(Mono end);
  // Counts the directories that have moved to another parent.
  uint64_t changed_parents() const { return changed_parents_; }

  // Call it after the kernel has got an entry for the node. If a directory above it has lost its name, the node is
  // invalidated again, because getcwd(3) would give the old path. If the node was detached and is back in its place,
  // the detached directories below it are looked up again.
  void Delivered(const NodeRef& node);
  // Returns when an invalidation that Delivered has started is done.
  Task<> AwaitOwnInvalidation(NodeRef directory) { return AwaitNone(std::move(directory), &Node::own_invalidations); }
  // Like Delivered, for a node that this mount has renamed and for the directories below it.
  void Renamed(const NodeRef& node);

  // Asks the master whether the nodes still have their names, and invalidates the names that they have lost. With a
  // `holder`, the master also promises the remaining names, and renamed directories are moved instead of invalidated.
  // Returns the nodes that have lost a name.
  Task<std::vector<NodeRef>> Check(std::vector<NodeRef> nodes, proto::NameHolder holder);
  // The kernel may have reached the nodes in `used` after those in `lost` had lost their names. Those that it may have
  // reached through such a name are retired, and so give ESTALE for good. Open files do so only briefly (I1087).
  void RetireMisdirected(const std::vector<NodeRef>& used, const std::vector<NodeRef>& lost, Mono now);
  // The kernel keeps using a name until this mount's own rename or removal of it has returned, and another client may
  // have reused the name by then. So this fails the waiting calls on the nodes in `used` that are at or below a name
  // which this mount has changed after `since`.
  Task<> DoubtOwnChanges(std::vector<NodeRef> used, Mono since);

  // Marks a request of this mount that may remove a name, until its answer is applied. Check waits for it.
  class OwnRemoval {
   public:
    explicit OwnRemoval(LostNames& names) : names_(names), number_(++names.last_removal_) {
      names_.own_removals_.insert(number_);
    }
    ~OwnRemoval() {
      names_.own_removals_.erase(number_);
      names_.news_.NotifyAll();
    }
    OwnRemoval(const OwnRemoval&) = delete;

   private:
    LostNames& names_;
    const uint64_t number_;
  };

  // Marks a call that waits for the master. The call may hold a lock of the kernel, and the master may be waiting for
  // this mount to confirm a recall. AwaitKernel must then not wait for the kernel, or the three would deadlock.
  class Waiting {
   public:
    explicit Waiting(LostNames& names) : names_(names), since_(names.waiting_.insert(names.env_.Now())) {}
    ~Waiting() { names_.waiting_.erase(since_); }
    Waiting(const Waiting&) = delete;

   private:
    LostNames& names_;
    const std::multiset<Mono>::iterator since_;
  };

 private:
  static constexpr size_t kNamesPerRequest = 64;
  static constexpr Nanos kLongestInvalidation = 1s;
  static constexpr Nanos kProgressPeriod = 20ms;
  static constexpr Nanos kLongestProgress = 300ms;  // the lease is not renewed meanwhile
  static constexpr Nanos kRetryDelay = 500ms;
  static constexpr Nanos kInvalidateAfter = 1s;  // a directory that has not moved by then
  static constexpr Nanos kLongestMove = 1min;
  static constexpr Nanos kPruneStep = 150ms;  // longer than the kernel keeps a name

  struct Claim {
    NodeRef node;
    Node::Name name;
    std::string path;
  };

  // Of a directory that is moving.
  struct Move {
    std::vector<Node::Name> old_names;
    std::vector<Pending> pending;
    uint64_t recalls = 0;
  };

  Task<> AwaitNone(NodeRef directory, uint32_t Node::* invalidations);
  void TakeNames(Node& node, const std::vector<Node::Name>& names);
  // Takes the names from the node, and invalidates them and the directories below it.
  void Drop(const NodeRef& node, const std::vector<Node::Name>& names, const Pending& pending);
  // Takes the names from the directory, and has the kernel move it.
  void Follow(const NodeRef& directory, const std::vector<Node::Name>& names, const Pending& pending);
  Task<> RunMove(NodeRef directory);
  Task<DirectoryMover::Outcome> Hide(NodeRef directory);
  Task<> ReattachBelow(NodeRef top);
  Task<> BackOff(Mono begun);
  Task<> AwaitLookupsIn(NodeId directory);
  // The kernel still has the directory at its old place.
  void InvalidateUnmoved(const NodeRef& directory);
  void EndPending(Move& move);
  Task<> FindOutIfUsed(NodeRef pruned);
  // Drops the names, or with `follows` moves a directory.
  void Lose(const NodeRef& node, const std::vector<Node::Name>& names, bool follows);
  // The directories below it, each after its parent: the kernel then drops the unused ones by whole subtrees.
  std::vector<NodeRef> DirectoriesBelow(const Node& top) const;
  // Returns for how many of the first claims the master has answered, which is at least one.
  Task<size_t> CheckSome(UserRef user, std::span<const Claim> claims, proto::NameHolder holder,
                         std::vector<NodeRef>* lost);

  Env& env_;
  KernelCache& kernel_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers& answers_;
  DirectoryMover& mover_;
  Signal news_{env_};  // an invalidation has returned, or a move or a removal has ended
  std::map<NodeId, Move> moves_;
  uint64_t changed_parents_ = 0;
  std::multiset<Mono> waiting_;
  std::set<uint64_t> own_removals_;
  uint64_t last_removal_ = 0;
};

}  // namespace picket::mount
