// Whose certificate an S3 client will meet. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "picket/gateways.h"

namespace picket::cli {

// False if the URL has no TLS, or if the gateways show that the cluster's CA has not certified its host for S3: they
// have their own certificate, or a proxy has. AWS_CA_BUNDLE would then keep clients from trusting that certificate.
bool UsesClusterCa(std::string_view url, const std::vector<client::GatewayInfo>& gateways);

}  // namespace picket::cli
