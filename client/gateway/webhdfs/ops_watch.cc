// op=WATCH: a long poll for changes of the namespace. WebHDFS has no such operation.
#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/webhdfs/web_call.h"
#include "common/rpc/server.h"
#include "proto/watch.pb.h"

namespace picket::gateway {
namespace {

constexpr int64_t kLongestWatchSeconds = 10;  // the master's limit

Json WatchEventJson(const proto::WatchEvent& event) {
  using Event = proto::WatchEvent;
  Json json = {{"kind", Lowered(Event::Kind_Name(event.kind()))}, {"path", event.path()}};
  if (event.kind() == Event::RENAME) json["to"] = event.to();
  json["type"] = (event.flags() & Event::IS_DIRECTORY) != 0 ? "DIRECTORY" : "FILE";
  json["fileId"] = event.inode();
  json["length"] = event.length();
  json["overwrite"] = (event.flags() & Event::OVERWRITE) != 0;
  json["time"] = event.time_ns() / 1'000'000;
  json["revision"] = event.revision();
  json["cursor"] = event.cursor();
  return json;
}

// Waiting watches must not fill the window of the loop's connection to the master.
constexpr size_t kMaxWatchesOfLoop = RpcServer::kMaxInFlight / 4 * 3;

Task<Status> WatchOp(WebCall& call) {
  WatchQuery request{call.actor.path, call.url.Boolean("recursive", false)};
  const int64_t seconds = std::min(call.url.Number("timeout", kLongestWatchSeconds, 0), kLongestWatchSeconds);
  PICKET_CO_TRY(call.url.problem());
  request.wait_ms = static_cast<uint32_t>(seconds * 1000);
  // Ignoring the CLI's name for it would silently skip events.
  const std::string cursor = call.url.Text("cursor", call.url.Text("from"));
  PICKET_CO_TRY(CheckText("the cursor", cursor));
  request.cursor = cursor;
  const std::string user = call.actor.fs.call().user;
  PICKET_CO_ASSIGN(slot, co_await call.actor.context.BeginStream(user, StreamKind::kWatch));
  auto& watchers = call.actor.context.watchers;
  if (!MayHoldMore(watchers.count(user), kMaxWatchesOfLoop - watchers.size())) {
    co_return Fail(
        Error(Code::kWaitingFor, fmt::format("{} watches are waiting at this gateway already", watchers.size()))
            .WithNextStep("try again, watch a common directory recursively, or use another gateway"));
  }
  call.http.MarkLongPoll();

  proto::WatchResponse page;
  const auto watcher = watchers.insert(user);
  const Status asked = co_await AsStatus(call.actor.fs.Watch(request), &page);
  watchers.erase(watcher);
  if (!asked && (asked.error().code == Code::kCompacted || asked.error().code == Code::kHistoryLost)) {
    call.Refuse(410, asked.error(), {{"code", CodeName(asked.error().code)}});
  }
  if (!asked) co_return call.http.begun() ? Status() : asked;
  call.http.AddHeader("Cache-Control", "no-store");
  co_return call.AnswerInLines(
      {{"events", Json::array()}, {"cursor", page.cursor()}, {"more", page.revision() < page.newest_revision()}},
      JsonLines(page.events(), WatchEventJson));
}

}  // namespace

void AddWatchOperations(WebOperations* operations) { operations->insert({"watch", {"GET", WatchOp, kRefused}}); }

}  // namespace picket::gateway
