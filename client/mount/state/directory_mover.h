// Moves a directory in the kernel's tree after another client has renamed it (I1102).
//
// The kernel answers getcwd(3) and follows ".." by itself, and moves a directory only when a lookup finds it elsewhere.
// So a thread of the mount, the visitor, walks the new path. Its lookups are answered from the node table, because the
// master would not answer them until this mount has confirmed the move.
//
// If the new place is outside the mount or may not be listed, ".." must no longer lead to the old parent. So the
// directory is moved into a made-up parent, the limbo. The next lookup reports the limbo as a file. The kernel marks an
// inode whose type changes as bad (fuse_make_bad), and fails every walk through it with EIO.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/mount/state/node_table.h"

namespace picket::mount {

class DirectoryMover {
 public:
  static constexpr NodeId kLimbo = UINT64_MAX - 1;
  enum class Outcome : uint8_t {
    kMoved,
    kUnreachable,  // its place cannot be shown, so it should be hidden
    kInLimbo,
    kGone,     // it has been deleted, so it stays where it was
    kBusy,     // the kernel or the master cannot do it now, but another try may succeed
    kRefused,  // the mount cannot reach its own files
  };

  DirectoryMover(Env& env, KernelCache& kernel, Attachment& attachment, NodeTable& nodes, const Promises& promises)
      : env_(env), kernel_(kernel), attachment_(attachment), nodes_(nodes), promises_(promises) {}

  // Asks the master where the directory is, gives it that name, and moves it there.
  Task<Outcome> Move(NodeRef directory);
  // Moves it to the name that it has.
  Task<Outcome> MoveAgain(NodeRef directory);
  // Moves it into the limbo. The directories below it must be detached, or getcwd(3) would show the made-up names.
  Task<Outcome> Hide(NodeRef directory);
  // Whether the master has left a question for a directory's place unanswered for that long.
  bool AwaitsMasterFor(Nanos time) const { return unanswered_since_ && env_.Now() >= *unanswered_since_ + time; }
  // This mount has renamed a directory, so a response about a directory's place that is in flight may be outdated.
  void NoteOwnRename() { ++own_renames_; }

  // For the visitor. Nothing: answer it as any other caller.
  std::optional<Entry> Lookup(NodeId parent, const std::string& name);
  std::optional<Attributes> GetAttributes(NodeId id) const;

 private:
  static constexpr Nanos kLocateTimeout = 500ms;

  // The nodes that have got a name which the kernel has not seen yet.
  struct Named {
    std::vector<NodeRef> known;
    std::vector<NodeId> made;  // with one lookup each
  };

  // Returns kMoved if the directory has its name now.
  Task<Outcome> Locate(NodeRef directory, Named* named);
  Task<Outcome> Place(NodeRef directory);
  Task<KernelCache::Visited> Visit(std::string path, uint64_t inode);
  Attributes LimboAttributes() const;

  Env& env_;
  KernelCache& kernel_;
  Attachment& attachment_;
  NodeTable& nodes_;
  const Promises& promises_;
  FifoLock turn_{env_};
  uint64_t own_renames_ = 0;
  std::optional<Mono> unanswered_since_;
  // What the visitor finds.
  NodeRef in_limbo_;
  std::optional<Kind> limbo_;
};

}  // namespace picket::mount
