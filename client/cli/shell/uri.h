// URIs on the command line. Only picket://[HOST[:PORT]]/PATH is supported; the others are recognised to be refused.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "picket/client.h"

namespace picket::cli {

struct Uri {
  std::string scheme;          // in lower case
  std::string_view authority;  // may be empty
  std::string_view path;       // begins with a slash

  bool is_picket() const { return scheme == "picket"; }
};

// SCHEME://AUTHORITY/PATH or SCHEME:/PATH, with a scheme as in RFC 3986. nullopt: a plain path.
std::optional<Uri> ParseUri(std::string_view text);

// Succeeds if `authority` is the master that `client` is connected to. A different spelling of the address is checked
// by connecting to it with `options`.
client::Result<> CheckSameMaster(client::Client& client, const std::string& authority, client::Options options);

}  // namespace picket::cli
