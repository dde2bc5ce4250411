// Binds a write session to the user who opened it. Holder and generation are shown by STAT, so they prove nothing about
// who names them: ADD_CHUNK, GRANT, REFRESH_TOKEN, COMMIT_SEAL, CLOSE, ABANDON, RELEASE and RENEW are for that user and
// for superusers.
//
// Clients of the first release state no caller in these requests. A request without one is accepted only for a session
// that such a client opened. Sessions that the first release stored are bound to no user. Runs on the master's
// executor.
#pragma once

#include "master/files/session_table.h"
#include "master/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {

record::SessionUser SessionUserOf(const Namespace& names, const proto::Caller& caller);

// kPermissionDenied, naming the session's user. `caller`: null when the request states none. A session that does not
// exist is no refusal here: SessionTable::CheckWriter says what became of it. kNotLeaseHolder for the
// holder that stands for the master.
Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, InodeId inode, ClientId holder,
                        const proto::Caller* caller);

template <class Request>
Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, const Request& request) {
  return CheckSessionUser(names, sessions, InodeId(request.inode()), ClientId(request.holder()),
                          request.has_caller() ? &request.caller() : nullptr);
}
Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, const proto::RenewRequest& request);

// Whether the caller is the user of one of the file's holders.
bool HasSession(const SessionTable& sessions, InodeId inode, const proto::Caller& caller);

}  // namespace picket
