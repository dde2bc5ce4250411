#include "client/cli/shell/uri.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "client/cli/output/text.h"

namespace picket::cli {

std::optional<Uri> ParseUri(std::string_view text) {
  const size_t colon = text.find(":/");
  if (colon == std::string_view::npos || std::isalpha(static_cast<unsigned char>(text.front())) == 0) {
    return std::nullopt;
  }
  Uri uri;
  for (const char c : text.substr(0, colon)) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) == 0 && c != '+' && c != '-' && c != '.') return std::nullopt;
    uri.scheme += static_cast<char>(std::tolower(byte));
  }
  text.remove_prefix(colon + 1);
  if (text.starts_with("//")) {
    const size_t slash = std::min(text.find('/', 2), text.size());
    uri.authority = text.substr(2, slash - 2);
    text.remove_prefix(slash);
  }
  uri.path = text.empty() ? "/" : text;
  return uri;
}

client::Result<> CheckSameMaster(client::Client& client, const std::string& authority, client::Options options) {
  if (authority == client.master()) return {};
  const auto refusal = [&](std::string_view why) {
    return std::unexpected(client::Error{
        .kind = client::ErrorKind::kInvalidArgument,
        .code = "INVALID_ARGUMENT",
        .message = fmt::format("the URI does not name the configured master, {}: {}", client.master(), why),
        .next_step =
            fmt::format("a command works on one cluster; choose it with --master {}", ShellQuoted(authority))});
  };
  options.master = authority;
  const auto named = client::Client::Connect(options);
  if (!named) return refusal(named.error().message);
  const auto theirs = (*named)->Report();
  if (!theirs) return refusal(theirs.error().message);
  const auto ours = client.Report();
  if (!ours) return std::unexpected(ours.error());
  // A cluster restored from a backup has the id of the original, but never its epoch nonce.
  if (ours->cluster_id == theirs->cluster_id && ours->epoch_nonce == theirs->epoch_nonce) return {};
  return refusal(fmt::format("another master answers there, of cluster {}", theirs->cluster_id));
}

}  // namespace picket::cli
