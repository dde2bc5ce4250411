// Binds a write session to the user who opened it. Holder and generation are shown by STAT, so they prove nothing about
// who names them: ADD_CHUNK, GRANT, REFRESH_TOKEN, COMMIT_SEAL, CLOSE, ABANDON, RELEASE and RENEW are for that user and
// for superusers.
//
// Sessions that the first release stored are bound to no user. A verified caller cannot use those, and learns nothing
// about a session from a refusal. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"
#include "proto/client_master.pb.h"

namespace picket {

record::SessionUser SessionUserOf(const Namespace& names, const proto::Caller& caller);
// For messages: "user 'ann' on host 10.0.0.7".
std::string DescribeUser(const std::optional<record::SessionUser>& user);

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
// Passes a verified caller, whose sessions the handler checks one by one: another user can take over a file under this
// caller's client id, and that must not stop the renewal of the other sessions.
Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, const proto::RenewRequest& request);

// For a step that waits before it uses the session. CheckSessionUser passes a holder that does not exist, and that
// holder could appear during the wait, so a verified caller must hold the session at this moment.
template <class Request>
Status CheckVerifiedWriter(const Namespace& names, const SessionTable& sessions, const Request& request) {
  if (!request.caller().verified()) return {};
  PICKET_TRY(CheckSessionUser(names, sessions, request));
  return sessions.CheckWriter(InodeId(request.inode()), Generation(request.generation()), ClientId(request.holder()));
}

// Whether the caller is the user of one of the file's holders.
bool HasSession(const SessionTable& sessions, InodeId inode, const proto::Caller& caller);

}  // namespace picket
