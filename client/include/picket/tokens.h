// Delegation tokens, with which Hadoop and WebHDFS clients authenticate at the gateways of a secure cluster.
// See docs/hdfs/security.md. The calls are kUnsupported without TLS.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"
#include "picket/gateways.h"

namespace picket::client {

struct TokenInfo {
  uint32_t number = 0;
  std::string owner;
  std::string renewer;    // empty if it has none
  std::string real_user;  // the proxy user who obtained it, if any
  int64_t issued_ns = 0;  // since the Unix epoch
  int64_t expires_ns = 0;
  int64_t max_expires_ns = 0;           // with renewals
  std::vector<std::string> locks = {};  // the paths of the locks that fence it
};

struct IssuedToken {
  TokenInfo info;
  std::string url_string;  // a secret: the value of WebHDFS's parameter `delegation`
};
// A token of the user who has logged in. It needs no renewal. A lifetime of 0 means seven days, or the master's
// token_max_lifetime if that is less. kInvalidArgument for a lifetime above that setting.
Result<IssuedToken> CreateToken(const Options& options = {}, uint64_t lifetime_ms = 0);
// The same, but the token makes every change under these held locks and any inherited ones, and ends with each of them.
Result<IssuedToken> CreateFencedToken(const Options& options, const std::vector<std::string>& sequencers,
                                      uint64_t lifetime_ms = 0);

// Hadoop selects a token by the name or address in the file system's URI.
struct TokenFileOptions {
  std::string nameservice = "picket";
  std::vector<GatewayInfo> gateways = {};        // from Client::Gateways
  std::vector<std::string> rpc_addresses = {};   // further ones as "IP:port", such as that of a load balancer
  std::vector<std::string> http_addresses = {};  // the same for swebhdfs://
};
// The content of a file for HADOOP_TOKEN_FILE_LOCATION, which is a secret.
Result<std::string> TokenFile(std::string_view url_string, const TokenFileOptions& options = {});

// The tokens in force, by owner and number. An empty user is the caller, and "*" stands for all. Only a superuser may
// name others.
Result<std::vector<TokenInfo>> ListTokens(const Options& options = {}, std::string_view user = {});
// For the owner, the renewer and superusers. kNotFound unless the token is in force.
Result<TokenInfo> CancelToken(const Options& options, uint32_t number);
// Also ends the user's block tokens, data keys and redirect tickets. An empty user is the caller.
Result<> CancelAllTokens(const Options& options, std::string_view user = {});

}  // namespace picket::client
