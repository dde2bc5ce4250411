// The nodes that the kernel refers to, by node ID, by inode and by name.
//
// A node stays while the kernel has lookups of it or it is in use. Beyond Options::max_nodes the kernel is asked to
// drop the names that were used longest ago, which makes it forget their nodes.
#pragma once

#include <array>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <unordered_map>

#include "client/mount/state/cache_period.h"
#include "client/mount/state/known_answers.h"
#include "client/mount/state/node.h"

namespace picket::mount {

class NodeTable {
 public:
  // `master` gives the newest revision that any response has had. Updates of a node's status are passed on to
  // `answers`.
  NodeTable(Env& env, KernelCache& kernel, const Options& options, const MasterClient& master, KnownAnswers& answers)
      : env_(env), kernel_(kernel), options_(options), master_(master), answers_(answers) {}

  // With `sole_writer`, all nodes outside snapshots are Node::owned.
  void SetRoot(proto::FileStatus status, bool sole_writer);
  // ESTALE if there is none, or if it is retired because an outdated name may have led to it.
  Result<NodeRef> Get(NodeId id) const;
  // These return null if there is none. They never return a dead node.
  NodeRef OfInode(uint64_t inode) const;
  NodeRef Child(const Node& parent, const std::string& name) const;
  // The same, if that name is promised, and the master has allowed its lookup within the cache's timeout.
  NodeRef RecentChild(const Node& parent, const std::string& name) const;

  // The directory that had this name until it was pruned, or null.
  NodeRef PrunedChild(const Node& parent, const std::string& name) const;

  // The first that is `wanted` among the node and the directories above it, as far as names are known. Null: none.
  template <class Wanted>
  const Node* FindAtOrAbove(const Node& node, Wanted wanted) const {
    const Node* at = &node;
    for (size_t steps = 0; at != nullptr && steps < nodes_.size(); ++steps) {  // outdated names can form a cycle
      if (wanted(*at)) return at;
      at = at->pruned ? at->pruned->parent.get() : at->names.empty() ? nullptr : Find(at->names.back().parent).get();
    }
    return nullptr;
  }
  // Whether known names lead to it from the root, or from a directory that is moving.
  bool HasPath(const Node& node) const {
    return FindAtOrAbove(node, [](const Node& at) { return at.id == kRootNode || at.moving; }) != nullptr;
  }

  // The node of a directory entry whose status was asked for at `asked`. It counts one lookup.
  NodeRef Enter(const NodeRef& parent, const std::string& name, proto::FileStatus status, Mono asked);
  Entry EntryOf(const Node& parent, Node& node) const;
  // Counts one more lookup of a known name, and prolongs nothing.
  Entry Revisit(Node& node);
  void Forget(NodeId id, uint64_t lookups);
  static Node::Key KeyOf(const Node& parent, const std::string& name, const proto::FileStatus& status);

  // Takes a status that was asked for at `asked`.
  void Update(Node& node, proto::FileStatus status, Mono asked) const;
  // This mount has changed the node without learning its new status.
  void Expire(Node& node) const;
  // This mount has changed the directory's entries at that revision, and so added `subdirectories` to their number.
  // Takes the directory's new status from `granted`, whose request was sent at `asked`, or else expires the old one.
  void EntriesChanged(Node& directory, uint64_t revision, int subdirectories, const proto::Promises& granted,
                      Mono asked) const;
  // What an owned directory knows of the name: its node, or null if it is missing. Nothing: ask the master.
  std::optional<NodeRef> OwnChild(const Node& parent, const std::string& name) const;
  // This mount has removed the name. A database looks for its journal again before each transaction.
  void NoteRemoved(Node& parent, const std::string& name);

  void AddName(Node& parent, const std::string& name, Node& node);
  void DropName(Node& parent, const std::string& name);
  // The same for a name that another client has changed, if no recall has said so.
  void DropLostName(Node& parent, const std::string& name);
  // The implicit directory has gone. Its node will stand for the next directory of that name.
  void NotePruned(const NodeRef& parent, const std::string& name, Node& node);
  // Later lookups of its inode get a new node.
  void Retire(Node& node);

  // Keeps a node, and its Activity, until it is destroyed.
  class Use {
   public:
    Use(NodeTable& table, NodeRef node);
    Use(Use&& other) noexcept = default;
    ~Use();
    Node* operator->() const { return node_.get(); }
    Node& operator*() const { return *node_; }
    const NodeRef& ref() const { return node_; }

   private:
    NodeTable& table_;
    NodeRef node_;
  };
  // The nodes that have an Activity, in the order of their IDs.
  std::vector<NodeRef> Active() const;
  // Of all nodes: the root, the other directories, and then the files.
  std::vector<NodeId> Ids() const;
  // Directories first, and each kind in the order of its last use.
  std::vector<NodeRef> Select(const std::function<bool(const Node&)>& wanted) const;
  CachePeriod& cache_period() { return cache_period_; }
  size_t size() const { return nodes_.size(); }

 private:
  struct KeyHash {
    size_t operator()(const Node::Key& key) const noexcept { return InodeNumber(key); }
  };

  NodeRef Find(NodeId id) const;
  Mono ValidUntil(const Node& node, Mono asked) const;
  Entry Report(Node& node) const;
  NodeRef Add(const Node::Key& key, proto::FileStatus status);
  void ForgetPruned(const Node& node);
  std::list<NodeId>& ByUse(const Node& node) { return by_use_[node.is_directory() ? 1 : 0]; }
  void Touch(Node& node);
  void EvictOne();
  void Collect(const NodeRef& node);

  Env& env_;
  KernelCache& kernel_;
  const Options& options_;
  const MasterClient& master_;
  KnownAnswers& answers_;
  CachePeriod cache_period_{env_, options_.cache_timeout};
  bool sole_writer_ = false;
  static constexpr size_t kMaxRemovedNames = 1024;
  std::set<std::pair<NodeId, std::string>> removed_names_;  // of owned directories that are not complete
  // When a node that this mount had changed was last forgotten. The response to an earlier request may lack the change.
  Mono last_forgotten_;
  bool prunes_ = true;  // see KernelCache::Prune
  NodeId next_id_ = kRootNode;
  std::unordered_map<NodeId, NodeRef> nodes_;
  std::unordered_map<Node::Key, NodeId, KeyHash> by_key_;
  std::map<std::pair<NodeId, std::string>, NodeId> pruned_;  // by their last names
  std::array<std::list<NodeId>, 2> by_use_;                  // files and directories, the latest last
  std::map<NodeId, NodeRef> active_;
};

}  // namespace picket::mount
