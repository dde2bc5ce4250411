#include "master/operations/security/principals.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"
#include "master/operations/security/delegation_table.h"
#include "master/operations/security/reusable_keys.h"

namespace picket {
namespace {

constexpr size_t kMaxPlaintextUses = 1000;

}  // namespace

std::string Principals::PrincipalRows() { return std::string(keys::kSecurity) + 'p'; }
std::string Principals::StateKey() { return std::string(keys::kSecurity) + 's'; }
std::string Principals::InvitationKey(std::string_view hash) {
  return std::string(keys::kSecurity) + 'i' + std::string(hash);
}

void Principals::RereadAfterFailures() {
  for (const std::string& rows : {StateKey(), PrincipalRows()}) {
    store_.OnUndone(rows, "users", [this](std::string_view key) { return Reread(key); });
  }
}

Status Principals::Reread(std::string_view key) {
  if (key == StateKey()) {
    PICKET_ASSIGN(state, store_.GetAs<proto::SecurityState>(key));
    state_ = state.value_or(proto::SecurityState());
    return {};
  }
  PICKET_ASSIGN(stored, store_.GetAs<proto::Principal>(key));
  key.remove_prefix(PrincipalRows().size());
  const Key name(RoleOf(static_cast<proto::Principal::Role>(key.front())), key.substr(1));
  all_.erase(name);
  if (std::optional<proto::Principal>& principal = stored) all_.emplace(name, std::move(*principal));
  return {};
}

Result<bool> Principals::LoadPage(std::string* after) {
  if (after->empty()) {
    PICKET_TRY(Reread(StateKey()));
    all_.clear();
  }
  const auto keep = [this](std::string_view, const proto::Principal& principal) {
    all_[{RoleOf(principal.role()), principal.name()}] = principal;
  };
  return LoadRows<proto::Principal>(store_, PrincipalRows(), "users", after, keep);
}

const proto::Principal* Principals::Find(Role role, const std::string& name) const {
  const auto found = all_.find({role, name});
  return found == all_.end() ? nullptr : &found->second;
}

Status Principals::CheckNoHostChanging() const {
  if (!host_changing_) return {};
  constexpr uint32_t kRetryMs = 100;
  Error error(Code::kWaitingFor, "the keys of a host's users are being replaced");
  error.retry_after_ms = kRetryMs;
  return Fail(std::move(error).WithNextStep("try again"));
}

Result<uint64_t> Principals::Stage(Batch batch, const std::vector<proto::Principal>& principals,
                                   std::optional<proto::SecurityState> state) {
  for (const proto::Principal& principal : principals) {
    if (const proto::Principal* const before = Find(RoleOf(principal.role()), principal.name())) {
      PICKET_TRY(CheckReusableKeysGainNothing(store_, *before, principal));
    }
    batch.Put(PrincipalRows() + static_cast<char>(principal.role()) + principal.name(), principal);
    if (principal.role() != proto::Principal::USER || PICKET_MUTANT(delegation_user_reset)) continue;
    // I284. Hosts that may not act for superusers may know the key of a new one.
    const proto::Principal* const known = Find(Role::kUser, principal.name());
    const bool promoted = known != nullptr && !known->superuser() && principal.superuser();
    if (!principal.revoked() && !promoted) continue;
    for (const auto kind : DelegationTable::kAllKinds) DelegationTable::RemoveSalt(&batch, kind, principal.name());
  }
  if (state) {
    state->set_number(uint64_t{store_.epoch().number} << 32 | ++last_state_);
    batch.Put(StateKey(), *state);
  }
  auto revision = duty_.Stage(std::move(batch));
  if (!revision) return revision;
  for (const proto::Principal& principal : principals) all_[{RoleOf(principal.role()), principal.name()}] = principal;
  if (state) state_ = std::move(*state);
  return revision;
}

void Principals::NotePlaintext(std::string user, const std::string& peer, Mono now) {
  std::pair key(std::move(user), peer.substr(0, peer.rfind(':')));
  key.first.resize(std::min<size_t>(key.first.size(), 255));
  if (plaintext_.size() >= kMaxPlaintextUses && !plaintext_.contains(key)) {
    plaintext_.erase(std::ranges::min_element(plaintext_, {}, &PlaintextUses::value_type::second));
  }
  plaintext_[std::move(key)] = now;
}

}  // namespace picket
