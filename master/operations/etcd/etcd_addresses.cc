#include "master/operations/etcd/etcd_addresses.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/address_list.h"

namespace picket {
namespace {

constexpr uint16_t kEtcdPort = 2379;
constexpr size_t kMaxEtcdAddresses = 16;

Result<Endpoint> ParseEtcdAddress(std::string_view text, bool tls) {
  const auto refuse = [text](std::string_view why) {
    return Fail(Code::kInvalidArgument, fmt::format("etcd address \"{}\" {}", Printable(Abbreviated(text)), why));
  };
  if (text.contains('@')) {  // not quoted, because it may hold a password
    return Fail(Code::kInvalidArgument,
                "an etcd address has a user name, which Picket does not send; use a certificate in `etcd_identity`");
  }
  if (RemoveScheme(&text, "https://")) {
    if (!tls && !PICKET_MUTANT(etcd_https)) {
      return refuse("needs TLS; set `etcd_ca` (--etcd-ca) to the file with the CA of etcd's certificates");
    }
  } else if (RemoveScheme(&text, "http://") && tls) {
    return refuse("is without TLS, but `etcd_ca` is set; write https://, or remove `etcd_ca`");
  }
  if (text.ends_with('/')) text.remove_suffix(1);
  if (text.find_first_of("/?#=") != std::string_view::npos) {
    return refuse("is not accepted; write a client address as HOST:PORT, http://HOST:PORT or https://HOST:PORT");
  }
  auto address = ParseEndpoint(text, kEtcdPort);
  if (!address) return Fail(Code::kInvalidArgument, "etcd address " + address.error().message);
  if (address->port == 0) return refuse("has port 0; write etcd's client port, usually 2379");
  return address;
}

}  // namespace

Result<std::vector<Endpoint>> ParseEtcdAddresses(std::string_view text, bool tls) {
  std::vector<Endpoint> addresses;
  for (const std::string_view item : SplitAddressList(text)) {
    PICKET_ASSIGN(address, ParseEtcdAddress(item, tls));
    if (std::ranges::find(addresses, address) == addresses.end()) addresses.push_back(std::move(address));
    if (addresses.size() > kMaxEtcdAddresses) {
      return Fail(Code::kInvalidArgument,
                  fmt::format("`etcd` has more than the limit of {} addresses", kMaxEtcdAddresses));
    }
  }
  if (addresses.empty() && !text.empty()) {
    return Fail(Code::kInvalidArgument, "`etcd` has no address; write HOST:PORT, or several separated by commas");
  }
  return addresses;
}

}  // namespace picket
