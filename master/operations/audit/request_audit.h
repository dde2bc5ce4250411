// Writes the master's requests and their outcomes to the audit log (I294).
//
// It works below the handlers, and logs every method that IsRoutine does not exempt, so a new one is logged without
// further code. Runs on the master's executor.
#pragma once

#include "common/obs/audit_log.h"
#include "common/rpc/server.h"

namespace picket {

class Namespace;

// Steps of write sessions, traffic between servers and periodic status queries. They are logged only if denied.
bool IsRoutine(proto::Method method);

// Both must outlive the server's requests.
RpcServer::Recorder AuditRequests(AuditLog* log, const Namespace* names = nullptr);

}  // namespace picket
