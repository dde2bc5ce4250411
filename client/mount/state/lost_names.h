// Takes the names that other clients have changed away from the nodes and from the kernel.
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
  // Returns when nothing is pending, or after `end` once the kernel seems to wait for a call. It does not return while
  // a move waits for the master, which then has to forget the holder if it wants to go on.
  Task<> AwaitKernel(Pending pending, Mono end);
  // For the lookup of a directory by its new name. An invalidation below it would otherwise undo that of a
  // subdirectory.
  Task<> AwaitInvalidationsBelow(NodeRef directory) {
    return AwaitNone(std::move(directory), &Node::invalidations_below);
  }

  bool HasMoves() const { return !moves_.empty(); }
  Task<> AwaitMoves(Mono end);
  // Counts the directories that have moved to another parent.
  uint64_t changed_parents() const { return changed_parents_; }

  // The kernel has been given the node. A directory below one whose name is gone is detached again, because it would
  // have the old path. One that is back in its place gets its detached subdirectories back too.
  void Delivered(const NodeRef& node);
  // Returns when the kernel has dropped that name again. chdir(2) asks for the directory's rights, and must wait for
  // it.
  Task<> AwaitOwnInvalidation(NodeRef directory) { return AwaitNone(std::move(directory), &Node::own_invalidations); }
  // The same for a node that this mount has renamed, with the directories below it.
  void Renamed(const NodeRef& node);

  // Asks the master whether the nodes still have their names, and drops those that they do not. With a `holder`, the
  // master promises the others, and the kernel is shown where directories have gone. Returns the nodes that have lost
  // one.
  Task<std::vector<NodeRef>> Check(std::vector<NodeRef> nodes, proto::NameHolder holder);
  // The kernel may have found `used` after `lost` had lost their names. Retires those of them that it may have found by
  // such a name, except open files (I1087).
  void RetireMisdirected(const std::vector<NodeRef>& used, const std::vector<NodeRef>& lost, Mono now);
  // The kernel uses a name until this mount's own rename or removal of it has returned, while another client may
  // already have reused it. Fails the waiting calls on those of `used` that such a change since that time concerns.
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

  // Marks a call that waits for the master, and so perhaps for this mount's confirmation, while it holds the kernel's
  // locks.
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
