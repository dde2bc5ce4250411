// The table of invitations for machines (I297, I298). Changes go into a batch, which the caller commits under
// SecurityAdmin's turn.
#pragma once

#include <string>
#include <vector>

#include "master/operations/security/principals.h"
#include "proto/machines.pb.h"

namespace picket {

// The name of the principal of the gateway on that machine.
inline std::string GatewayPrincipalName(const std::string& host) { return "gateway-" + host; }

class MachineInvitations {
 public:
  using Row = proto::MachineInvitation;
  static constexpr size_t kMax = 1000;
  static constexpr uint32_t kMaxCount = 1000;
  static constexpr Nanos kMaxLifetime = 24h * 30;

  MachineInvitations(Env& env, MetaStore& store, const Principals& principals)
      : env_(env), store_(store), principals_(principals) {}

  Status Create(const proto::MachineAdminRequest& request, const std::string& user, Batch* batch,
                proto::MachineAdminResponse* response);
  Status List(const std::string& after, proto::MachineAdminResponse* response);
  Status Withdraw(const std::string& id, Batch* batch);
  // The machine of a removed master needs a new invitation.
  Status ClosePlacesOf(const std::string& master, Batch* batch);

  // kPermissionDenied unless the secret is that of an open invitation.
  Result<Row> Find(const std::string& secret);
  // The place of the machine with that token, which is added to `row` if it is new. kQuotaExceeded if none is left.
  static Result<Row::Place*> TakePlace(Row* row, const std::string& token, const std::string& host);
  static void Put(const Row& row, Batch* batch);

 private:
  Result<std::vector<Row>> ReadAll();
  Result<std::string> Timeline();
  Status CheckOpen(const Row& row, const std::string& timeline) const;

  Env& env_;
  MetaStore& store_;
  const Principals& principals_;
};

}  // namespace picket
