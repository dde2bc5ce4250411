#include "picket/tokens.h"

#include <ranges>
#include <set>

#include "client/blocking/error_map.h"
#include "client/blocking/security/delegation_calls.h"
#include "common/security/hadoop_token.h"

namespace picket::client {
namespace {

TokenInfo PublicTokenInfo(const proto::DelegationToken& token) {
  constexpr int64_t kNanosPerMilli = 1'000'000;
  return {.number = token.number(),
          .owner = token.owner(),
          .renewer = token.renewer(),
          .real_user = token.lock_paths().empty() ? token.real_user() : "",  // see FencedTokenMark
          .issued_ns = token.issued_ms() * kNanosPerMilli,
          .expires_ns = token.expires_ms() * kNanosPerMilli,
          .max_expires_ns = token.max_expires_ms() * kNanosPerMilli,
          .locks = {token.lock_paths().begin(), token.lock_paths().end()}};
}

Result<IssuedToken> RequestToken(const Options& options, proto::DelegationRequest::Action action,
                                 const std::vector<std::string>& sequencers, uint64_t lifetime_ms) {
  proto::DelegationRequest request;
  request.set_action(action);
  request.set_no_renewal(true);
  request.set_lifetime_ms(lifetime_ms);
  PICKET_ASSIGN(response, Published(SendDelegation(options, request, sequencers)));
  const HadoopToken token{EncodeTokenIdentifier(response.token()), response.password(), std::string(kWebHdfsTokenKind)};
  return IssuedToken{PublicTokenInfo(response.token()), EncodeTokenUrl(token)};
}

}  // namespace

Result<IssuedToken> CreateToken(const Options& options, uint64_t lifetime_ms) {
  return RequestToken(options, proto::DelegationRequest::ISSUE, {}, lifetime_ms);
}

Result<IssuedToken> CreateFencedToken(const Options& options, const std::vector<std::string>& sequencers,
                                      uint64_t lifetime_ms) {
  return RequestToken(options, proto::DelegationRequest::ISSUE_FENCED, sequencers, lifetime_ms);
}

Result<std::string> TokenFile(std::string_view url_string, const TokenFileOptions& options) {
  const auto token = ParseTokenUrl(url_string);
  if (!token) return PublicFailure(Code::kInvalidArgument, token.error().message);
  std::vector<HadoopToken> entries;
  std::set<std::string> services;
  const auto add = [&](std::string_view kind, const std::string& service) {
    if (services.insert(service).second)
      entries.push_back({token->identifier, token->password, std::string(kind), service});
  };
  // Java looks for the IP address, unless hadoop.security.token.service.use_ip is false.
  const auto add_port = [&add](std::string_view kind, const std::string& address, const std::string& ip) {
    add(kind, address);
    if (!ip.empty()) add(kind, ip + ':' + address.substr(address.rfind(':') + 1));
  };
  add(kHdfsTokenKind, "ha-hdfs:" + options.nameservice);
  add(kWebHdfsTokenKind, "ha-swebhdfs:" + options.nameservice);
  for (const GatewayInfo& gateway : options.gateways) {
    add_port(kHdfsTokenKind, gateway.rpc_address, gateway.ip);
    add_port(kWebHdfsTokenKind, gateway.http_address, gateway.ip);
  }
  for (const std::string& address : options.rpc_addresses) add(kHdfsTokenKind, address);
  for (const std::string& address : options.http_addresses) add(kWebHdfsTokenKind, address);
  return EncodeTokenFile(entries);
}

Result<std::vector<TokenInfo>> ListTokens(const Options& options, std::string_view user) {
  PICKET_ASSIGN(rows, Published(ListDelegations(options, proto::DelegationRequest::LIST, user)));
  return std::ranges::to<std::vector>(std::views::transform(rows, PublicTokenInfo));
}

Result<TokenInfo> CancelToken(const Options& options, uint32_t number) {
  if (number == 0) return PublicFailure(Code::kNotFound, "no token has the number 0");
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::CANCEL);
  request.set_number(number);
  PICKET_ASSIGN(response, Published(SendDelegation(options, request)));
  return PublicTokenInfo(response.token());
}

Result<> CancelAllTokens(const Options& options, std::string_view user) {
  proto::DelegationRequest request;
  request.set_action(proto::DelegationRequest::CANCEL_ALL);
  request.set_user(std::string(user));
  return OutcomeOf(Published(SendDelegation(options, request)));
}

}  // namespace picket::client
