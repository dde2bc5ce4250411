#include "common/env/net.h"

#include <algorithm>
#include <cerrno>

#include "common/base/number.h"
#include "common/base/printable.h"
#include "common/env/address_list.h"

namespace picket {

std::string Endpoint::ToString() const {
  const bool v6 = host.find(':') != std::string::npos;
  return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::shared_ptr<const PeerIdentity> FrameConn::Identity() const {
  static const auto& plaintext = *new auto(std::make_shared<const PeerIdentity>());  // never destroyed
  return plaintext;
}

std::vector<Endpoint> MasterList::all() const {
  std::vector<Endpoint> list = others;
  list.insert(list.begin(), Endpoint(host, port));
  return list;
}

std::string MasterList::ToString() const {
  std::string text = Endpoint::ToString();
  for (const Endpoint& other : others) text += "," + other.ToString();
  return text;
}

Result<MasterList> ParseMasterList(std::string_view text, uint16_t default_port) {
  std::vector<Endpoint> all;
  for (std::string_view item : SplitAddressList(text)) {
    RemoveScheme(&item, "picket://");
    auto address = ParseEndpoint(item, default_port);
    if (!address) return Fail(std::move(address).error());
    if (std::ranges::find(all, *address) == all.end()) all.push_back(std::move(*address));
    if (all.size() > MasterList::kMax) {
      return Fail(Code::kInvalidArgument, "list has more than " + std::to_string(MasterList::kMax) + " entries");
    }
  }
  if (all.empty()) return Fail(ParseEndpoint("").error());
  MasterList list(all.front());
  list.others.assign(all.begin() + 1, all.end());
  return list;
}

Result<Endpoint> ParseEndpoint(std::string_view text, uint16_t default_port) {
  auto bad = [&](const char* why) {
    return Fail(Code::kInvalidArgument, "\"" + Printable(Abbreviated(text)) + "\" is not HOST:PORT: " + why);
  };
  if (text.contains("://")) return bad("write it without a scheme");
  std::string_view host = text;
  std::string_view port;
  if (text.starts_with('[')) {
    const size_t end = text.find(']');
    if (end == std::string_view::npos) return bad("the bracket is not closed");
    host = text.substr(1, end - 1);
    std::string_view rest = text.substr(end + 1);
    if (!rest.empty() && rest[0] != ':') return bad("a colon must follow the bracket");
    if (!rest.empty()) port = rest.substr(1);
  } else if (const size_t colon = text.rfind(':'); colon != std::string_view::npos) {
    host = text.substr(0, colon);
    port = text.substr(colon + 1);
    if (host.find(':') != std::string_view::npos) return bad("write an IPv6 address in brackets");
  }
  if (host.empty()) return bad("the host is missing");
  if (host.size() > 255) return bad("the host is longer than 255 bytes");
  if (!IsPrintable(host) || host.contains(' ')) return bad("the host must be UTF-8 without spaces or control characters");
  if (port.empty() && default_port == 0) return bad("the port is missing");
  const auto number = port.empty() ? std::optional(default_port) : ParseNumber<uint16_t>(port);
  if (!number) return bad("the port is not 0 to 65535");
  return Endpoint(std::string(host), *number);
}

Buffer Payload::buffer() const {
  PICKET_CHECK(!std::holds_alternative<FileSlice>(data_));
  if (auto* b = std::get_if<Buffer>(&data_)) return *b;
  return Buffer();
}

bool IsConnectionRefused(const Error& error) { return error.os_error == ECONNREFUSED; }

bool IsLocalShortage(int os_error) {
  return os_error == EMFILE || os_error == ENFILE || os_error == ENOMEM || os_error == ENOBUFS;
}

Task<Result<std::unique_ptr<AcceptedSocket>>> Listener::AcceptSocket() {
  co_return Fail(Code::kInvalidArgument, "this network cannot move a connection to another event loop");
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): it is closed here.
Result<std::unique_ptr<FrameConn>> Net::Adopt(std::unique_ptr<AcceptedSocket> /*socket*/) {
  return Fail(Code::kInvalidArgument, "this network cannot move a connection to another event loop");
}

}  // namespace picket
