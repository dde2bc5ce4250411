// Takes the names that other clients have changed away from the nodes and from the kernel.
#pragma once

#include <memory>
#include <set>
#include <span>
#include <vector>

#include "client/mount/state/node_table.h"

namespace picket::proto {
class NameRecall;
}  // namespace picket::proto

namespace picket::mount {

class LostNames {
 public:
  // Counts the invalidations that have not returned.
  using Pending = std::shared_ptr<size_t>;

  LostNames(Env& env, KernelCache& kernel, Attachment& attachment, NodeTable& nodes, KnownAnswers& answers)
      : env_(env), kernel_(kernel), attachment_(attachment), nodes_(nodes), answers_(answers) {}

  // Returns whether it has told the kernel to drop the name of a name promise.
  bool Apply(const proto::NameRecall& recall, uint64_t revision, const Pending& pending);
  // Returns when none is pending, or after `end` once none has returned for a moment.
  Task<> AwaitInvalidations(Pending pending, Mono end);
  // For the lookup of a directory by its new name. An invalidation below it would otherwise undo that of a
  // subdirectory.
  Task<> AwaitInvalidationsBelow(NodeRef directory);

  // The kernel has been given the node. If that is a directory below one whose name is gone, it would have the old
  // path.
  void Delivered(const NodeRef& node);
  // Returns when the kernel has dropped that name again. chdir(2) asks for the directory's rights, and must wait for
  // it.
  Task<> AwaitOwnInvalidation(NodeRef directory);
  // The same for a node that this mount has renamed, with the directories below it.
  void Renamed(const NodeRef& node);

  // Asks the master whether the nodes still have their names, and drops those that they do not. With a `holder`, the
  // master promises the others. Returns the nodes that have lost one.
  Task<std::vector<NodeRef>> Check(std::vector<NodeRef> nodes, proto::NameHolder holder);
  // The kernel may have found `used` after `lost` had lost their names. Retires those of them that it may have found by
  // such a name, except open files (I1087). Returns whether the nodes of any call are in doubt.
  bool RetireMisdirected(const std::vector<NodeRef>& used, const std::vector<NodeRef>& lost, Mono now);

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

 private:
  static constexpr size_t kNamesPerRequest = 64;
  static constexpr Nanos kLongestInvalidation = 1s;
  static constexpr Nanos kProgressPeriod = 20ms;
  static constexpr Nanos kLongestProgress = 300ms;  // the lease is not renewed meanwhile
  static constexpr Nanos kRetryDelay = 500ms;

  struct Claim {
    NodeRef node;
    Node::Name name;
    std::string path;
  };

  void Drop(const NodeRef& node, const std::vector<Node::Name>& names, const Pending& pending);
  // The directories below it, each after its parent: the kernel then drops the unused ones by whole subtrees.
  std::vector<NodeRef> DirectoriesBelow(const Node& top) const;
  // Returns for how many of the first claims the master has answered, which is at least one.
  Task<size_t> CheckSome(UserRef user, std::span<const Claim> claims, proto::NameHolder holder,
                         std::vector<NodeRef>* lost);
  bool IsAtOrBelow(NodeRef node, const std::set<NodeId>& tops) const;

  Env& env_;
  KernelCache& kernel_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers& answers_;
  Signal news_{env_};  // an invalidation has returned, or a removal has ended
  std::set<uint64_t> own_removals_;
  uint64_t last_removal_ = 0;
};

}  // namespace picket::mount
