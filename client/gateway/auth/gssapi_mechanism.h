// The SASL mechanism GSSAPI (RFC 4752): a Kerberos ticket, then the choice of a protection level. Runs on one executor.
#pragma once

#include <memory>
#include <string>

#include "client/gateway/auth/sasl_mechanism.h"
#include "common/env/gss.h"

namespace picket::gateway {

// Offers `lowest` and the levels above it. The outcome's name is the client's full principal.
std::unique_ptr<SaslMechanism> NewGssapiMechanism(GssAcceptor& acceptor, const std::string& address, Protection lowest);

}  // namespace picket::gateway
