// The configuration files with which a Hadoop client uses a cluster's gateways. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/gateways.h"

namespace picket::cli {

struct HadoopFile {
  std::string name;
  std::string text;
};

// How the clients authenticate. A configuration for Kerberos also works with a token.
enum class HadoopAuth : uint8_t { kSimple, kKerberos, kToken, kCertificate };
std::optional<HadoopAuth> ParseHadoopAuth(std::string_view word);
bool Accepts(const client::GatewayInfo& gateway, HadoopAuth auth);
// The first, in the order above, that a gateway accepts. kToken needs a token file: every secure gateway accepts it,
// and its configuration would not work for a client that has only a certificate.
HadoopAuth DefaultHadoopAuth(const std::vector<client::GatewayInfo>& gateways, bool has_token_file);
// What makes a gateway accept it.
std::string_view HowToEnable(HadoopAuth auth);

// Whether `name` can be both the host of a URI and a component of a Hadoop property name.
bool IsNameservice(std::string_view name);

// core-site.xml and hdfs-site.xml. They present the gateways as the NameNodes of one HA nameservice, so that
// hdfs://NAMESERVICE and webhdfs://NAMESERVICE fail over between them. For tokens also a krb5.conf.
// REQUIRES: there is a gateway, and all accept `auth`.
std::vector<HadoopFile> HadoopFiles(const std::string& nameservice, const std::vector<client::GatewayInfo>& gateways,
                                    HadoopAuth auth);

}  // namespace picket::cli
