// Compares the chunkservers' epoch marks with this master's history, and stops the master if they do not fit.
//
// Marks arrive with registrations. Chunkservers may never register with a master that a restore has replaced, so the
// guard also asks those that stay away (I232). Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "common/env/sync.h"
#include "master/chunks/servers/known_servers.h"
#include "master/metadata/txn/history.h"
#include "master/metadata/txn/serving.h"
#include "proto/rpc.pb.h"

namespace picket {

class HistoryGuard {
 public:
  HistoryGuard(Env& env, const MetaStore& store, const ServerTable& servers, const KnownServers& known,
               Serving& serving)
      : env_(env), store_(store), servers_(servers), known_(known), serving_(serving), responded_(env) {}

  // Begins to ask, and returns at the first response or after a short time. Call it before anything is served.
  Task<> Start();

  // kHistoryLost if the history does not explain the mark, or has been replaced. The master then changes nothing more.
  Status Judge(ServerId server, const Endpoint& at, const SeenMark& mark);
  // kHistoryLost if a later timeline has replaced this history, except for what an operator needs to return to it.
  Status Admit(proto::Method method) const;
  // kHistoryLost while a chunkserver is registered with the master that has replaced this one (I234).
  Task<Status> CheckSuccessorStopped() const;

  // The newest mark of each server, admitted or refused, since this process began.
  const std::map<ServerId, SeenMark>& marks() const { return marks_; }

 private:
  struct Contact {
    ServerId server;
    Endpoint at;
  };
  void Tick();
  Task<> AskAll(std::vector<Contact> contacts);
  std::vector<Contact> NextAbsent();
  Task<Result<proto::HelloResponse>> Hello(Contact contact) const;
  Task<Status> Ask(Contact contact);

  Env& env_;
  const MetaStore& store_;
  const ServerTable& servers_;
  const KnownServers& known_;
  Serving& serving_;
  std::map<ServerId, SeenMark> marks_;  // at most twice ServerTable::kMaxServers
  std::optional<Error> replaced_;
  std::map<ServerId, Endpoint> witnesses_;  // a few servers that are in a later timeline
  ServerId last_asked_;
  Signal responded_;
};

}  // namespace picket
