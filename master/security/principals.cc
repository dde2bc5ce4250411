#include "master/security/principals.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/security/delegation_table.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kPrincipalsPage = 1000;
constexpr size_t kMaxPlaintextUses = 1000;

}  // namespace

std::string Principals::PrincipalRows() { return std::string(keys::kSecurity) + 'p'; }
std::string Principals::StateKey() { return std::string(keys::kSecurity) + 's'; }
std::string Principals::InvitationKey(std::string_view hash) {
  return std::string(keys::kSecurity) + 'i' + std::string(hash);
}

Status Principals::Load() {
  const auto state = store_.GetAs<proto::SecurityState>(StateKey());
  if (!state) return Fail(state.error());
  std::map<Key, proto::Principal> all;
  for (std::string after;;) {
    const auto rows = store_.Scan(PrincipalRows(), after, kPrincipalsPage);
    if (!rows) return Fail(rows.error());
    for (const MetaRow& row : *rows) {
      proto::Principal principal;
      if (!principal.ParseFromString(row.value))
        return Fail(Code::kCorrupt, "a user's row in the metadata does not parse");
      all[{RoleOf(principal.role()), principal.name()}] = principal;
    }
    if (rows->size() < kPrincipalsPage) break;
    after = rows->back().key;
  }
  all_ = std::move(all);
  state_ = state->value_or(proto::SecurityState());
  return {};
}

const proto::Principal* Principals::Find(Role role, const std::string& name) const {
  const auto found = all_.find({role, name});
  return found == all_.end() ? nullptr : &found->second;
}

Result<uint64_t> Principals::Stage(Batch batch, const std::vector<proto::Principal>& principals,
                                   std::optional<proto::SecurityState> state) {
  for (const proto::Principal& principal : principals) {
    batch.Put(PrincipalRows() + static_cast<char>(principal.role()) + principal.name(), principal);
    if (principal.role() != proto::Principal::USER || PICKET_MUTANT(delegation_user_reset)) continue;
    // I284. Hosts that may not act for superusers may know the key of a new one.
    const proto::Principal* const known = Find(Role::kUser, principal.name());
    const bool promoted = known != nullptr && !known->superuser() && principal.superuser();
    if (principal.revoked() || promoted) DelegationTable::RemoveSalt(&batch, principal.name());
  }
  if (state) {
    state->set_number(uint64_t{store_.epoch().number} << 32 | ++last_state_);
    batch.Put(StateKey(), *state);
  }
  auto revision = store_.Stage(std::move(batch));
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
