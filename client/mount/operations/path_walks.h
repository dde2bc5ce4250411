// Decides which lookups of a system call the cache may answer, so that no cached name directs an open or a change
// (docs/protocol/mount.md, "Paths"; I483, I610 to I613).
//
// The kernel caches no names, so every step of a path arrives here. The cached names that a thread has passed are its
// route, which its next request has the master confirm. A call that begins at a working directory or a descriptor has
// passed no name above it, and so does not depend on those.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/mount/operations/directories.h"
#include "client/mount/operations/files.h"

namespace picket::mount {

class PathWalks {
 public:
  PathWalks(Env& env, const Options& options, Attachment& attachment, NodeTable& nodes, MetadataCache& cache,
            Names& names, Files& files, Directories& directories)
      : env_(env),
        options_(options),
        attachment_(attachment),
        nodes_(nodes),
        cache_(cache),
        names_(names),
        files_(files),
        directories_(directories) {}

  // Nothing unless the call only examines the path and the name is recent.
  std::optional<Entry> LookupAtOnce(uint32_t pid, NodeId parent, const std::string& name);
  // These fail with ESTALE if the route no longer holds, which makes the kernel walk the path again.
  Task<Result<Entry>> Lookup(Caller caller, NodeId parent, std::string name);
  Task<Result<Opened>> Open(Caller caller, NodeId node, OpenFlags flags);
  Task<Result<Created>> Create(Caller caller, NodeId parent, std::string name, NewNode made, OpenFlags flags);
  Task<Result<HandleId>> OpenDirectory(Caller caller, NodeId node);
  Task<Status> Unlink(Caller caller, NodeId parent, std::string name);
  // Ends the walk before a change of the node's own attributes.
  Task<Status> ArriveAt(Caller caller, NodeId node);

  void ReleaseDirectory(HandleId handle);
  // The thread was told ESTALE. The kernel repeats its walk only once, so the cache must not answer it.
  void NoteStale(uint32_t pid);

 private:
  static constexpr size_t kMaxWalks = 4096;  // beyond it, only those stay that a live thread has yet to confirm
  static constexpr size_t kMaxUnconfirmed = 64;
  static constexpr size_t kMaxRouteBytes = 2048;
  static constexpr Nanos kRepeatedWithin = 1s;
  static constexpr Nanos kFirstIntentDelay = 20us;
  static constexpr Nanos kLastIntentDelay = 20ms;

  struct Walk {
    SystemCall call;
    Mono began;
    NodeId end = 0;                     // what the last lookup found, unless the call only examines it
    proto::Route route;                 // to `end`
    std::optional<FileAnswer> file;     // about `end`
    std::optional<Node::Name> refused;  // the lookup that found the route broken
    Mono uncached_until;
    uint64_t listed_inode = 0;  // of `end`, if only a listing has shown it
    // Of a call that creates a file.
    std::vector<std::string> ahead;  // the names still to come, the next one first
    bool met_symlink = false;        // so its names are not known
    bool unproven = false;           // no poll has proven `route`
    bool assumed_free = false;       // the last lookup has reported its name missing without knowing
  };
  // A directory that a traversal has opened by cached names.
  struct Unconfirmed {
    NodeId node = 0;
    Caller opener;
    proto::Route route;
    std::optional<ScopedTimer> check;
    bool released = false;  // but the opener has made it its working directory
  };

  Task<SystemCall> CallOf(Caller caller);
  Walk Take(uint32_t pid);
  void Keep(const Caller& caller, Walk walk);
  Task<Result<Entry>> Step(Caller caller, NodeRef parent, std::string name, Walk* walk);
  // These return nothing if the master must be asked for the name.
  Task<std::optional<Result<Entry>>> Probe(Caller caller, NodeRef parent, std::string name, Intent intent);
  Task<std::optional<Entry>> PassDirectory(Caller caller, NodeRef parent, std::string name, Walk* walk);
  Task<std::optional<Entry>> LocateFile(Caller caller, NodeRef parent, std::string name, Walk* walk);
  std::optional<Result<Entry>> AnswerChange(const Caller& caller, const Node& parent, const std::string& name,
                                            Walk* walk);
  std::optional<Result<Entry>> AnswerCreation(const Caller& caller, const Node& parent, const std::string& name,
                                              Walk* walk);

  bool ContinuesTraversal(const Caller& caller, const Node& directory) const;
  bool IsWorkingDirectory(const Unconfirmed& opened) const;
  bool IsOrDescendsFrom(uint32_t pid, uint32_t opener) const;
  // Confirms the routes by which the caller's process, or an ancestor of it, has that directory open.
  Task<Status> ConfirmOpened(Caller caller, NodeId node);
  std::vector<HandleId> UnconfirmedOf(const Caller& caller, NodeId node) const;
  Task<Status> Confirm(HandleId handle);
  Task<> ConfirmInBackground(HandleId handle);

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  MetadataCache& cache_;
  Names& names_;
  Files& files_;
  Directories& directories_;
  std::map<uint32_t, Walk> walks_;  // by thread
  std::map<HandleId, Unconfirmed> unconfirmed_;
};

}  // namespace picket::mount
