// Asks the members of a chunk for their promise under an attempt's version (design §2.2) and collects what
// they answer. Answers are matched by attempt and version; late ones are ignored (D2).
// Runs on the master's executor.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/grant_plan.h"

namespace picket {

// One member's seat in a round of promises.
struct Seat {
  MemberAnswer answer;
  Incarnation committed;    // in `members`, or as the participant is known
  Incarnation incarnation;  // that answered
  InstanceId instance;
  Mono received;            // when its last answer came
  bool asked = false;
  Error error;              // the last one it gave
};

// Shared between the attempt and the calls that are out.
struct Round {
  explicit Round(Env& env) : changed(env) {}
  Attempt attempt;
  Version from;
  bool over = false;  // nobody listens any more
  bool verify = false;  // the members read all their bytes before they promise
  std::vector<Seat> seats;
  std::vector<ServerId> prepared;  // the first choice for new members
  Signal changed;
};

// An order's error that says nothing against the replica: the server was not reached, or another boot of it
// was (kConflict); it registers again and is asked again.
bool IsUnreached(Code code);

// The server says that it has no usable replica of this chunk, or one that missed a committed version (F3).
bool LacksUsableReplica(Code code);

// All that a boot of the server acknowledged is in the replica that promises this, though another boot answers: the
// machine has kept its power since (I130).
bool HasKeptPower(const proto::AdvanceVersionResponse& promise, Incarnation committed);

// Whether the chunk may go on with its damaged replicas alone, by its members' refusals (I1300): some replica is
// damaged, and each other member says itself that it has none. One that is silent or dead may have an intact one.
bool AreAllDamaged(std::span<const Error> refusals);

class Promises {
 public:
  struct Options {
    Nanos order_timeout = 10s;
  };
  Promises(Env& env, ServerTable& servers, Orders& orders, Attempts& attempts, Options options)
      : env_(env), servers_(servers), orders_(orders), attempts_(attempts), options_(options) {}

  // A round from version `from` on with a seat per participant; `left_out` are not asked yet.
  std::shared_ptr<Round> Open(const Attempt& attempt, Version from, const std::vector<record::Member>& participants,
                              const std::vector<ServerId>& left_out) const;
  // Asks every seat not asked yet, those left out too when `all`. Each is asked until it answers, refuses
  // for good or the round is over; Round::changed tells.
  void Ask(const std::shared_ptr<Round>& round, bool all);
  // Has a damaged replica take the round's version, so that it answers the next round. kIntegrity: it may lack
  // acknowledged writes, and stays as it is.
  Task<Status> Revive(std::shared_ptr<Round> round, record::Member member);

 private:
  static Task<> AskSeat(Promises* self, std::shared_ptr<Round> round, size_t i);
  void Take(Seat* seat, const Round& round, Incarnation asked, proto::AdvanceVersionResponse response) const;

  Env& env_;
  ServerTable& servers_;
  Orders& orders_;
  Attempts& attempts_;
  const Options options_;
};

}  // namespace picket
