// Answers questions about names, attributes and rights: from the known answers if the change stream proves them, and
// otherwise from the master (docs/protocol/mount.md, I481 to I483). What is in a snapshot is always asked for.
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
        nodes_(nodes),
        answers_(2 * std::min(options.max_nodes, UINT64_MAX / 2)),
        stream_(env, kernel, options, attachment, nodes, answers_) {}

  void Start() { stream_.Begin(nullptr); }

  Task<Answer<proto::FileStatus>> Lookup(Caller caller, NodeRef parent, std::string name);
  Task<Answer<proto::FileStatus>> Stat(Caller caller, NodeRef node);
  // The same, always from the master.
  Task<Answer<proto::FileStatus>> AskStat(UserRef user, NodeRef node);
  // `limit` 0: a page of the usual size.
  Task<Answer<proto::ListResponse>> List(Caller caller, NodeRef directory, std::string after, uint32_t limit);
  Task<Status> Access(Caller caller, NodeRef node, uint32_t rights);

  // The thread was told ESTALE. The kernel now looks its path up once more, and must not find the same again.
  void NoteStale(uint32_t pid) { stream_.Restart(pid); }

 private:
  static constexpr uint32_t kPageEntries = 1000;
  static constexpr int kIntentAttempts = 4;
  static constexpr Nanos kIntentDelay = 50us;

  // What `find` returns once the stream has caught up. It is called before that too, so that a miss costs no poll.
  template <class T, class Find>
  Task<std::optional<Answer<T>>> Proven(Caller caller, Find find);
  Task<std::optional<Answer<proto::FileStatus>>> FindName(Caller caller, NodeRef parent, std::string name);
  Task<bool> OnlyProbes(Caller caller);
  // Whether a poll may prove what is known of the node. It would not after a change by this mount.
  bool IsWorthPolling(const Node& node) const;

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers answers_;
  ChangeStream stream_;
};

}  // namespace picket::mount
