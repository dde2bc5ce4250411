#include "client/blocking/watch.h"

#include <algorithm>
#include <array>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/interruptible.h"
#include "client/blocking/text_checks.h"
#include "proto/watch.pb.h"

namespace picket::client {
namespace {

// A long wait is made of polls that are too short to be reported as a wait for the master.
constexpr Nanos kWatchPoll = 3s;
static_assert(kWatchPoll < WaitMonitor::kFirstReport);

constexpr std::array<std::string_view, 6> kWatchKindNames = {"create",     "close",  "truncate",
                                                             "attributes", "rename", "delete"};

std::unexpected<Error> WatchFailure(const picket::Error& cause) {
  Error error = Public(cause);
  // Elsewhere this code says that the master needs an operator. Here it concerns only the cursor.
  if (cause.code == Code::kHistoryLost) error.kind = ErrorKind::kCursorExpired;
  return std::unexpected(std::move(error));
}

WatchPage PageOf(const proto::WatchResponse& response) {
  WatchPage page{.events = {}, .cursor = response.cursor(), .more = response.revision() < response.newest_revision()};
  for (const proto::WatchEvent& event : response.events()) {
    if (event.kind() < proto::WatchEvent::CREATE || event.kind() > proto::WatchEvent::DELETE) continue;
    page.events.push_back({.kind = static_cast<WatchKind>(event.kind() - proto::WatchEvent::CREATE),
                           .path = event.path(),
                           .to = event.to(),
                           .is_directory = (event.flags() & proto::WatchEvent::IS_DIRECTORY) != 0,
                           .overwrite = (event.flags() & proto::WatchEvent::OVERWRITE) != 0,
                           .inode = event.inode(),
                           .length = event.length(),
                           .time_ns = event.time_ns(),
                           .revision = event.revision(),
                           .cursor = event.cursor()});
  }
  return page;
}

}  // namespace

std::string_view WatchKindName(WatchKind kind) {
  const auto index = static_cast<size_t>(kind);
  return index < kWatchKindNames.size() ? kWatchKindNames[index] : "unknown";
}

Result<WatchPage> WatchPath(LoopThread& loop, std::string_view path, const WatchOptions& options) {
  PICKET_TRY(Published(CheckText("path", path)));
  PICKET_TRY(Published(CheckText("cursor", options.cursor)));
  WatchQuery request{std::string(path), options.recursive, options.cursor};
  const Mono until = posix::Loop::Now() + std::chrono::milliseconds(options.wait_ms);
  for (;;) {
    const Nanos wait = std::clamp<Nanos>(until - posix::Loop::Now(), 0ns, kWatchPoll);
    request.wait_ms = static_cast<uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(wait).count());
    const auto response = RunInterruptibly<picket::Result<proto::WatchResponse>>(
        loop, [&request](FileSystem& files) { return files.Watch(request); });
    if (!response) return WatchFailure(response.error());
    WatchPage page = PageOf(*response);
    if (!page.events.empty() || options.cursor.empty() || posix::Loop::Now() >= until) return page;
    request.cursor = std::move(page.cursor);
  }
}

}  // namespace picket::client
