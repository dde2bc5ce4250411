// Answers questions about names, attributes and rights: from the known answers if the change stream proves them, and
// otherwise from the master (docs/protocol/mount.md, I481, I482). What is in a snapshot is always asked for.
#pragma once

#include <string>

#include "client/mount/state/change_stream.h"

namespace picket::mount {

template <class T>
struct Answer {
  Result<T> value;
  Mono as_of;  // it lacks no change from before this time
};

class MetadataCache {
 public:
  MetadataCache(Env& env, KernelCache& kernel, const Options& options, Attachment& attachment, NodeTable& nodes)
      : env_(env),
        options_(options),
        attachment_(attachment),
        answers_(2 * std::min(options.max_nodes, UINT64_MAX / 2)),
        stream_(env, kernel, options, attachment, nodes, answers_) {}

  void Start() { stream_.Begin(nullptr); }

  // Never asks for the name.
  Task<std::optional<Answer<proto::FileStatus>>> FindName(Caller caller, NodeRef parent, std::string name);
  // Whether a poll from `needed` or later proves that the name leads to that directory.
  Task<bool> ProvesDirectory(UserRef user, NodeRef parent, std::string name, uint64_t inode, Mono needed);
  // Whether such a poll has proven that a directory which this mount has made lacks the name. It sends none.
  bool ProvesMissing(const UserRef& user, const Node& parent, const std::string& name, Mono needed);
  // These always ask. A route may be empty. If it no longer holds, the error is ESTALE with kNameMoved.
  Task<Answer<proto::FileStatus>> AskName(UserRef user, NodeRef parent, std::string name, proto::Route route);
  Task<Status> Confirm(UserRef user, proto::Route route);

  Task<Answer<proto::FileStatus>> Stat(Caller caller, NodeRef node);
  // The same, always from the master.
  Task<Answer<proto::FileStatus>> AskStat(UserRef user, NodeRef node);
  // `limit` 0: a page of the usual size. `route` may be null, and is cleared once the master has confirmed it. Only
  // with `may_defer` can a known answer leave it unconfirmed.
  Task<Answer<proto::ListResponse>> List(Caller caller, NodeRef directory, std::string after, uint32_t limit,
                                         proto::Route* route, bool may_defer);
  Task<Status> Access(Caller caller, NodeRef node, uint32_t rights);

  // This mount has made a directory, by a request that it sent at that position.
  void NoteMade(const UserRef& user, const proto::MkdirResponse& made, uint64_t position);
  uint64_t position() const { return stream_.position(); }
  void NoteAdded(const Node& parent, const std::string& name, uint64_t revision) {
    stream_.new_directories().Added(parent.key.first, name, revision);
  }

  // The thread's next use of a known answer needs a new poll.
  void ExpectNews(uint32_t pid) { stream_.Restart(pid); }
  Mono NeededBy(uint32_t pid) { return stream_.NeededBy(pid); }

 private:
  static constexpr uint32_t kPageEntries = 1000;

  // What `find` returns once the stream has caught up. It is called before that too, so that a miss costs no poll.
  template <class T, class Find>
  Task<std::optional<Answer<T>>> Proven(Caller caller, Find find);
  // Whether a poll may prove what is known of the node. It would not after a change by this mount.
  bool IsWorthPolling(const Node& node) const;

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  KnownAnswers answers_;
  ChangeStream stream_;
};

}  // namespace picket::mount
