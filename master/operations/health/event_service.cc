#include "master/operations/health/event_service.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "proto/events.pb.h"
#include "proto/group.pb.h"

namespace picket {

void FencingEventService::Register(RpcServer* server, const proto::GroupStatusResponse& group) {
  const auto& takeover = group.takeover();
  std::string detail = "this master became active";
  if (group.has_takeover()) {
    const std::string& self = group.self().address();
    detail = takeover.from() == self
                 ? fmt::format("{} became active again; its previous term ended because {}", self, takeover.cause())
                 : fmt::format("fail-over to {} from {}, because {}", self, takeover.from(), takeover.cause());
  }
  // The first master of a cluster or of a group replaces nobody.
  if (store_.epoch().number > 1 && (group.group().empty() || !takeover.from().empty())) {
    log_.Add({.kind = FencingEvent::Kind::kTakeover,
              .subject = FencingEvent::Subject::kEpoch,
              .token = takeover.epoch(),
              .mark = store_.epoch().number,
              .detail = std::move(detail)});
  }
  server->Handle<proto::EVENTS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

std::optional<Path> FencingEventService::NameOf(InodeId file) const {
  const auto entry = names_.Get(file);
  if (!entry) return std::nullopt;
  const bool pending = entry->inode.replaces() != 0;
  auto path = names_.PathOf(pending ? InodeId(entry->inode.replaces()) : file).value_or(std::nullopt);
  if (path && pending) return path->Child(entry->inode.replaces_name());
  return path;
}

void FencingEventService::Describe(const FencingEvent& event, proto::FencingEvent* out) const {
  out->set_sequence(event.sequence);
  out->set_time_ns(event.time_ns);
  out->set_kind(static_cast<proto::FencingEvent::Kind>(event.kind));
  out->set_subject(static_cast<proto::FencingEvent::Subject>(event.subject));
  out->set_token(event.token);
  out->set_mark(event.mark);
  out->set_holder(event.holder.value);
  out->set_user(event.user);
  out->set_writer_id(event.writer_id);
  out->set_server(event.server.value);
  if (!event.server) out->set_address(address_.ToString());
  if (const Server* server = servers_.Find(event.server)) out->set_address(server->endpoint.ToString());
  out->set_inode(event.inode.value);
  out->set_chunk(event.chunk.value);
  out->set_detail(WithValidUtf8(event.detail));
  out->set_count(event.count);
}

Task<Result<proto::EventsResponse>> FencingEventService::Serve(proto::EventsRequest request) {
  PICKET_CO_ASSIGN(under, Path::Parse(request.under().empty() ? "/" : request.under()));
  const proto::Caller& caller = request.caller();
  const bool superuser = IsSuperuser(names_.superusers(), caller);
  const bool continues = request.epoch() == store_.epoch().number && request.after() <= log_.last_sequence();
  const FencingLog::Query query{continues ? request.after() : 0, request.newest(), !request.without_grants()};

  proto::EventsResponse response;
  response.set_epoch(store_.epoch().number);
  response.set_after(log_.last_sequence());
  response.set_missed(continues && log_.Missed(query));
  response.set_dropped_refusals(log_.dropped());
  response.set_now_ns(env_.WallNanos());
  size_t examined = 0;
  size_t bytes = 0;
  for (const RowBudget budget; const FencingEvent* event : log_.Find(query)) {
    if (examined++ == kMaxExamined || bytes >= kMaxBytes || budget.spent()) {
      response.set_more(true);
      response.set_after(event->sequence - 1);
      break;
    }
    const std::optional<Path> path = event->inode ? NameOf(event->inode) : std::nullopt;
    const bool visible = superuser || (path ? IsVisible(names_, caller, *path, under) : !event->inode);
    const bool own = !event->user.empty() && event->user == caller.user();
    // A match of `under` would give away where a hidden file is.
    if (under.is_root() ? !visible && !own : !visible || !path || !path->IsWithin(under)) continue;
    proto::FencingEvent& out = *response.add_events();
    Describe(*event, &out);
    if (path) out.set_path(visible ? path->ToString() : std::string(kHiddenPath));
    bytes += out.ByteSizeLong();
  }
  // Events are recorded when their change is staged.
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
