// Has the rows that a client's request names loaded before its handler runs, so that the handler seldom parks its step.
// Fields are found by their names, so a new RPC needs no code here. It is only a hint, and no result depends on it.
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/answer_table.h"

namespace picket {

RpcServer::Preloader PreloadRequests(const Namespace* names, AnswerTable* answers);

}  // namespace picket
