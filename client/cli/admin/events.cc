#include "client/cli/admin/events.h"

#include <fmt/format.h>

#include <array>
#include <thread>

#include "client/blocking/error_map.h"
#include "client/blocking/security/connect.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "client/core/session/master_client.h"
#include "proto/events.pb.h"

namespace picket::cli {
namespace {

constexpr std::chrono::milliseconds kEventsPoll{500};
constexpr std::string_view kEventRow = "{:19}  {:8}  {:10}  {:9}  {:9}  {:26}  {:21}  {}\n";

std::string_view NameAt(const std::array<std::string_view, 3>& names, int index) {
  return index >= 0 && index < std::ssize(names) ? names[static_cast<size_t>(index)] : "unknown";
}

void PrintFencingEvent(Context& context, const proto::FencingEvent& event) {
  const std::string_view kind = NameAt({"grant", "takeover", "refusal"}, event.kind());
  const std::string_view subject = NameAt({"generation", "version", "epoch"}, event.subject());
  const bool epoch = event.subject() == proto::FencingEvent::EPOCH;
  const auto token = [epoch](uint64_t value) { return epoch && value != 0 ? std::to_string(value) : TokenText(value); };
  if (context.options.json) {
    const auto id = [](uint64_t value) { return value == 0 ? Json() : Json(HexId(value)); };
    context.out.PrintJsonLine({{"time", UtcTime(event.time_ns())},
                               {"kind", kind},
                               {"subject", subject},
                               {"token", event.token() == 0 ? Json() : Json(event.token())},
                               {"mark", event.mark() == 0 ? Json() : Json(event.mark())},
                               {"user", TextOrNull(event.user())},
                               {"client", id(event.holder())},
                               {"writer_id", TextOrNull(event.writer_id())},
                               {"server", id(event.server())},
                               {"address", TextOrNull(event.address())},
                               {"path", TextOrNull(event.path())},
                               {"inode", id(event.inode())},
                               {"chunk", id(event.chunk())},
                               {"detail", event.detail()},
                               {"count", event.count()}});
    return;
  }
  std::string who = event.holder() == 0 ? "master" : HexId(event.holder());
  if (!event.user().empty()) who = event.holder() == 0 ? event.user() : fmt::format("{}/{}", event.user(), who);
  std::string what = event.detail();
  if (event.count() > 1) what += fmt::format(" ({} times)", event.count());
  if (event.inode() != 0) {
    what = fmt::format("{}: {}", event.path().empty() ? "file " + HexId(event.inode()) : event.path(), what);
  }
  // Escaped also in a pipe, so that a name cannot add a line.
  context.out.Print(kEventRow, LocalTime(event.time_ns(), "%Y-%m-%d %H:%M:%S"), kind, subject, token(event.token()),
                    token(event.mark()), Escaped(who), event.server() == 0 ? "master" : Escaped(event.address()),
                    Escaped(what));
}

Status PrintFencingEvents(Context& context, const EventsArguments& arguments) {
  PICKET_ASSIGN(loop, client::StartClient(context.ClientOptions(), client::Contact::kMaster));
  EventsQuery request{.without_grants = arguments.no_grants};
  if (!arguments.under.empty()) request.under = ResolvePath(arguments.under, loop->options().user);
  for (uint64_t dropped = 0;;) {
    PICKET_ASSIGN(page, loop->Run<picket::Result<proto::EventsResponse>>(
                            [&request](FileSystem& files) { return files.admin().Events(request); }));
    if (request.epoch == 0 && !context.options.json) {
      context.out.Print(kEventRow, "TIME", "EVENT", "TYPE", "TOKEN", "CURRENT", "CLIENT", "SERVER", "DETAIL");
    }
    if (page.missed()) context.Warn("", "some events left the master's buffer before they could be printed");
    if (page.dropped_refusals() > dropped) {
      context.Warn("",
                   fmt::format("chunkservers had no room to report {} refusals", page.dropped_refusals() - dropped));
    }
    dropped = page.dropped_refusals();
    for (const proto::FencingEvent& event : page.events()) PrintFencingEvent(context, event);
    context.out.Flush();
    request.epoch = page.epoch();
    request.after = page.after();
    if (page.more()) continue;
    if (!arguments.follow) return {};
    EndIfReaderHasGone();
    std::this_thread::sleep_for(kEventsPoll);
  }
}

}  // namespace

int RunEvents(Context& context, const EventsArguments& arguments) {
  const Status printed = PrintFencingEvents(context, arguments);
  if (!printed) context.Fail(arguments.under, client::Public(printed.error()));
  return context.Finish();
}

}  // namespace picket::cli
