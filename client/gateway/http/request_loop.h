// The requests of one HTTP connection, one after the other. Runs on one executor.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/http/exchange.h"

namespace picket::gateway {

// Responds with `error` in the form of its protocol, unless the response has begun. `status` is set if HTTP prescribes
// one. The request may be incomplete.
using ErrorRenderer = std::function<void(Exchange& http, const Error& error, std::optional<unsigned> status)>;

// Passes each request to `answer`, which responds unless it fails. `render_error` is called for each failure, and for
// each request that does not parse.
Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, ErrorRenderer render_error);

}  // namespace picket::gateway
