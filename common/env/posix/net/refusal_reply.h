// How a client that is not admitted is told so, in the protocol that its first bytes show. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket::posix {

// An error of Picket's RPC, Hadoop's RPC, WebHDFS, S3 or plain HTTP, or an alert of TLS. Empty for any other protocol,
// and nothing while more bytes are needed. REQUIRES: the texts of `error` need no escaping in JSON or XML.
std::optional<std::string> RefusalReply(std::string_view received, const Error& error);

}  // namespace picket::posix
