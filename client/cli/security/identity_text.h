// How principals, identities and invitations are printed.
#pragma once

#include <string>

#include "client/cli/shell/context.h"
#include "picket/security.h"

namespace picket::cli {

Json PrincipalAsJson(const client::Principal& principal);
std::string ExpiryText(int64_t expires_ns);
// Also prints its warning.
void PrintIdentity(Context& context, const client::Identity& identity);
// The invitation alone goes to standard output, so that it can be piped. `command` is what accepts it.
void PrintInvitation(Context& context, const std::string& role, const std::string& name,
                     const client::Result<std::string>& invitation, std::string_view command,
                     std::string_view works = "once, within 24 hours");

}  // namespace picket::cli
