#include "master/operations/machines/machine_invitations.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/operations/security/security_admin.h"

namespace picket {
namespace {

constexpr size_t kMachineSecretBytes = 32;
constexpr size_t kSecretHashBytes = 32;
constexpr size_t kInvitationIdBytes = 6;
constexpr size_t kInvitationPageBytes = 128 << 10;
constexpr char kInviteAgain[] = "make a new one with 'picket cluster invite'";

std::string MachineInvitationKey(const std::string& id) { return std::string(keys::kSecurity) + 'j' + id; }
std::string InvitationIdOf(const std::string& secret) {
  return BytesToHex(pki::Sha256(secret).substr(0, kInvitationIdBytes));
}

std::unexpected<Error> InvitationClosed(const std::string& why) {
  return Fail(Error(Code::kPermissionDenied, "this invitation " + why).WithNextStep(kInviteAgain));
}

void ShowInvitation(proto::MachineInvitation row, proto::MachineAdminResponse* response) {
  row.clear_secret_hash();
  for (auto& place : *row.mutable_places()) place.clear_token_hash();
  *response->add_invitations() = std::move(row);
}

Status CheckInviteRequest(const proto::MachineAdminRequest& request) {
  const auto is_machine = [](int role) {
    return role == proto::Principal::MASTER || role == proto::Principal::CHUNKSERVER || role == proto::Principal::HOST;
  };
  if (request.roles().empty() || !std::ranges::all_of(request.roles(), is_machine)) {
    return Fail(Code::kInvalidArgument, "give one or more of the roles master, chunkserver and gateway");
  }
  if (request.count() == 0 || request.count() > MachineInvitations::kMaxCount) {
    return Fail(Code::kInvalidArgument, fmt::format("an invitation is for 1 to {} machines, not for {}",
                                                    MachineInvitations::kMaxCount, request.count()));
  }
  if (request.lifetime_ms() == 0 || std::cmp_greater(request.lifetime_ms(), MachineInvitations::kMaxLifetime / 1ms)) {
    return Fail(Code::kInvalidArgument, fmt::format("an invitation's lifetime must be above 0 and at most {} days",
                                                    MachineInvitations::kMaxLifetime / 24h));
  }
  if (request.secret().size() == kMachineSecretBytes) return {};
  return Fail(Code::kInvalidArgument, fmt::format("an invitation's secret must have {} bytes", kMachineSecretBytes));
}

}  // namespace

void MachineInvitations::Put(const Row& row, Batch* batch) { batch->Put(MachineInvitationKey(row.id()), row); }

Result<std::vector<MachineInvitations::Row>> MachineInvitations::ReadAll() {
  PICKET_ASSIGN(stored, store_.Scan(MachineInvitationKey(""), "", kMax));
  std::vector<Row> rows;
  for (const MetaRow& row : stored) {
    if (!rows.emplace_back().ParseFromString(row.value)) {
      return Fail(Code::kCorrupt, "an invitation's row in the metadata does not parse");
    }
  }
  return rows;
}

// A stored hash begins with this, because restored rows cannot tell what has been used or withdrawn since.
Result<std::string> MachineInvitations::Timeline() {
  PICKET_ASSIGN(timeline, store_.Get(keys::Counter(keys::kRestoredTimeline)));
  return timeline.value_or("");
}

Status MachineInvitations::CheckOpen(const Row& row, const std::string& timeline) const {
  const std::string& hash = row.secret_hash();
  if (hash.size() < kSecretHashBytes) return InvitationClosed("has been withdrawn");
  if (row.expires_ns() <= env_.WallNanos() && !PICKET_MUTANT(machine_invitation_expires)) {
    return InvitationClosed("has expired");
  }
  if (hash.substr(0, hash.size() - kSecretHashBytes) != timeline) {
    return InvitationClosed("was made before the metadata were restored");
  }
  const proto::Principal* const author = principals_.Find(Role::kUser, row.created_by());
  if (author != nullptr && SecurityAdmin::IsSuperuser(*author)) return {};
  return InvitationClosed("was made by a user who is no longer a superuser");
}

Status MachineInvitations::Create(const proto::MachineAdminRequest& request, const std::string& user, Batch* batch,
                                  proto::MachineAdminResponse* response) {
  PICKET_TRY(CheckInviteRequest(request));
  PICKET_ASSIGN(rows, ReadAll());
  PICKET_ASSIGN(timeline, Timeline());
  Row row;
  row.set_id(InvitationIdOf(request.secret()));
  if (const auto repeated = std::ranges::find(rows, row.id(), &Row::id); repeated != rows.end()) {
    ShowInvitation(*repeated, response);
    return {};
  }
  size_t open = 0;
  for (const Row& old : rows) {
    if (CheckOpen(old, timeline)) {
      ++open;
    } else if (rows.size() == kMax || principals_.ReadAges().HasPassed(old.expires_ns())) {
      batch->Remove(MachineInvitationKey(old.id()));
    }
  }
  if (open == kMax) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("{} invitations are open, which is the limit", kMax))
                    .WithNextStep("withdraw some with 'picket cluster withdraw'"));
  }
  const std::set<int> roles(request.roles().begin(), request.roles().end());
  row.mutable_roles()->Assign(roles.rbegin(), roles.rend());
  row.set_count(request.count());
  row.set_expires_ns(env_.WallNanos() + Nanos(std::chrono::milliseconds(request.lifetime_ms())).count());
  row.set_created_by(user);
  row.set_secret_hash(timeline + pki::Sha256(request.secret()));
  Put(row, batch);
  ShowInvitation(std::move(row), response);
  return {};
}

Status MachineInvitations::List(const std::string& after, proto::MachineAdminResponse* response) {
  PICKET_ASSIGN(rows, ReadAll());
  PICKET_ASSIGN(timeline, Timeline());
  size_t bytes = 0;
  for (const Row& row : rows) {
    if (row.id() <= after || !CheckOpen(row, timeline)) continue;
    response->set_more(bytes >= kInvitationPageBytes);
    if (response->more()) break;
    bytes += row.ByteSizeLong();
    ShowInvitation(row, response);
  }
  return {};
}

Status MachineInvitations::Withdraw(const std::string& id, Batch* batch) {
  PICKET_ASSIGN(found, store_.GetAs<Row>(MachineInvitationKey(id)));
  if (!found) {
    return Fail(
        Error(Code::kNotFound, "there is no invitation with that ID").WithNextStep("see 'picket cluster invitations'"));
  }
  Row& row = *found;
  row.clear_secret_hash();
  Put(row, batch);
  // The ordinary invitations that it was redeemed for go with it.
  std::set<std::pair<proto::Principal::Role, std::string>> invited;
  for (const Row::Place& place : row.places()) {
    if (!place.chunkserver().empty()) invited.emplace(proto::Principal::CHUNKSERVER, place.chunkserver());
    if (place.gateway()) invited.emplace(proto::Principal::HOST, GatewayPrincipalName(place.host()));
  }
  PICKET_ASSIGN(ordinary, ReadInvitations(store_));
  for (const auto& [key, one] : ordinary) {
    if (invited.contains({one.role(), one.name()})) batch->Remove(key);
  }
  return {};
}

Status MachineInvitations::ClosePlacesOf(const std::string& master, Batch* batch) {
  PICKET_ASSIGN(rows, ReadAll());
  for (Row& row : rows) {
    if (std::ranges::count(row.places(), master, &Row::Place::master) == 0) continue;
    for (Row::Place& place : *row.mutable_places()) {
      if (place.master() == master) place.set_removed(true);
    }
    Put(row, batch);
  }
  return {};
}

Result<MachineInvitations::Row> MachineInvitations::Find(const std::string& secret) {
  PICKET_ASSIGN(found, store_.GetAs<Row>(MachineInvitationKey(InvitationIdOf(secret))));
  PICKET_ASSIGN(timeline, Timeline());
  if (found) PICKET_TRY(CheckOpen(*found, timeline));
  if (found && found->secret_hash().ends_with(pki::Sha256(secret))) return std::move(*found);
  return InvitationClosed("has expired or has been withdrawn");
}

Result<MachineInvitations::Row::Place*> MachineInvitations::TakePlace(Row* row, const std::string& token,
                                                                      const std::string& host) {
  const std::string hash = pki::Sha256(token);
  for (Row::Place& place : *row->mutable_places()) {
    if (place.token_hash() != hash) continue;
    if (place.host() == host) return &place;
    return Fail(Error(Code::kConflict, "this machine has already used this invitation as " + place.host())
                    .WithNextStep("give that address, or use a new invitation"));
  }
  if (std::cmp_greater_equal(row->places_size(), row->count()) && !PICKET_MUTANT(machine_invitation_count)) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("this invitation has been used up: it was for {} machine{}",
                                                        row->count(), row->count() == 1 ? "" : "s"))
                    .WithNextStep(kInviteAgain));
  }
  Row::Place* const place = row->add_places();
  place->set_host(host);
  place->set_token_hash(hash);
  return place;
}

}  // namespace picket
