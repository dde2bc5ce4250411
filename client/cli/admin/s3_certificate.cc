#include "client/cli/admin/s3_certificate.h"

#include <algorithm>

#include "common/base/ascii.h"

namespace picket::cli {
namespace {

bool CertifiedNameCovers(std::string_view name, std::string_view host) {
  if (name.starts_with("*.") && host.contains('.')) {
    name.remove_prefix(1);
    host.remove_prefix(host.find('.'));
  }
  return SameIgnoringCase(name, host);
}

}  // namespace

bool UsesClusterCa(std::string_view url, const std::vector<client::GatewayInfo>& gateways) {
  constexpr std::string_view kScheme = "https://";
  if (!url.starts_with(kScheme)) return false;
  std::string_view host = url.substr(kScheme.size());
  host = host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find_first_of(":/"));
  bool served = false;
  bool certified = false;
  for (const client::GatewayInfo& gateway : gateways) {
    if (gateway.s3_url == url) return !gateway.s3_own_certificate;
    if (gateway.s3_url.empty()) continue;
    served = true;
    const auto covers = [host](const std::string& name) { return CertifiedNameCovers(name, host); };
    if (!gateway.s3_own_certificate && (gateway.s3_names.empty() || std::ranges::any_of(gateway.s3_names, covers)))
      certified = true;
  }
  return certified || !served;
}

}  // namespace picket::cli
