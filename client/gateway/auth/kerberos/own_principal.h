// Finds the gateway's own principal in its keytab. Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "common/env/gss.h"

namespace picket::gateway {

// `setting` is kerberos_principal. Its _HOST stands for `host` in lower case, and it needs a realm only if the keytab
// has the principal in several. kInvalidArgument says what the keytab holds instead.
Result<KerberosPrincipal> FindOwnPrincipal(std::string_view setting, std::string_view host,
                                           const std::set<std::string>& keytab);

}  // namespace picket::gateway
