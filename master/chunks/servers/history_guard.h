// Compares the chunkservers' epoch marks with this master's history, and stops the master if they do not fit.
//
// Marks arrive with registrations. Chunkservers may never register with a master that a restore has replaced, so the
// guard also asks those that stay away (I232). Marks that fit confirm the history, and without that the master
// acknowledges no change (I1460). Runs on the master's executor.
#pragma once

#include <functional>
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

  // `consult` is awaited for a server that may know what this history lacks, before the server is admitted.
  void OnOtherHistory(std::function<Task<>(ServerId, Endpoint)> consult) { consult_ = std::move(consult); }
  // Begins to ask, and returns when the servers have decided, or after a short time. Call it before anything is served.
  Task<> Start();

  // Calls `consult` if the mark is of an earlier timeline, or does not fit.
  Task<> ConsultIfOtherHistory(ServerId server, Endpoint at, SeenMark mark);
  // The server has registered, or a registered one has sent a heartbeat.
  void NoteRegistration(ServerId server) { Witness(server, env_.Now()); }
  void NoteHeartbeat(ServerId server);
  // kWaitingFor unless the history is confirmed, or the cluster has no chunkserver.
  Status CheckConfirmed() const;
  // What a change should wait for first: the responses of the servers, if the master has only just begun to ask.
  std::optional<Task<>> PendingConfirmation();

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
  void Tick(Mono due);
  Task<> AskAll(std::vector<Contact> contacts);
  std::vector<Contact> NextToAsk(bool also_live);
  size_t CountExpected() const;
  void Witness(ServerId server, Mono asked);
  void NoteProgress();
  bool InDoubt() const;
  Task<> AwaitResponses();
  Task<Result<proto::HelloResponse>> Hello(Contact contact) const;
  // Returns whether the server is certainly not running.
  Task<bool> Ask(Contact contact);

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
  std::optional<Mono> patient_until_;  // while in doubt: until when requests wait for responses
  std::function<Task<>(ServerId, Endpoint)> consult_;
};

}  // namespace picket
