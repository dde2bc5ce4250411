// Decides which events one watcher gets: those at its path that its user may see now (docs/protocol/namespace.md).
// It remembers its verdicts, so it must not be kept across a co_await. Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/event_rows.h"
#include "proto/watch.pb.h"

namespace picket {

class EventFilter {
 public:
  // `path` is the request's. Both must outlive the filter.
  EventFilter(const Namespace& names, const proto::WatchRequest& request, const Path& path);

  // Adds the event to the response as the watcher sees it, without revision, time and cursor. Null: it does not.
  Result<proto::WatchEvent*> Deliver(const NamespaceEvent& event, std::string_view path,
                                     proto::WatchResponse* response);

 private:
  bool Covers(std::string_view path, EventKind kind) const;
  Result<bool> MaySee(InodeId parent, std::string_view path);
  Result<bool> MayUse(InodeId parent, std::string_view directory, uint32_t rights);

  const Namespace& names_;
  const proto::WatchRequest& request_;
  const Path& watched_;
  const std::string watched_text_;
  const bool superuser_;
  std::map<std::tuple<InodeId, std::string, uint32_t>, bool> verdicts_;  // by the arguments of MayUse
};

}  // namespace picket
