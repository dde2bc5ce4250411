#include "client/gateway/http/request_loop.h"

namespace picket::gateway {

Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, ErrorRenderer render_error) {
  for (Nanos timeout = kRequestTimeout; co_await stream->AwaitRequest(timeout);) {
    Exchange http(*stream, idle_timeout);
    Status answered = co_await http.ReadHead();
    if (!answered && answered.error().code == Code::kConnectionLost) co_return;
    std::optional<unsigned> status;
    if (!answered && answered.error().code == Code::kQuotaExceeded) status = 431;
    if (answered) answered = co_await answer(http);
    if (!answered) render_error(http, answered.error(), status);
    if (!http.complete()) co_return;  // the client sees that the body is too short
    timeout = http.idle_timeout();
    stream->ExpireAfter(timeout);
    co_await stream->Drained(0);
    if (http.reusable()) continue;
    if (!http.request_read()) co_await stream->Linger();
    co_return;
  }
}

}  // namespace picket::gateway
