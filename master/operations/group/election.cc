#include "master/operations/group/election.h"

#include "common/base/mutation.h"

namespace picket {
namespace {

constexpr Nanos kPeerPatience = 250ms;
// etcd may have had an election of its own, during which the active master could not renew.
constexpr Nanos kGraceAfterTrouble = 1s;

}  // namespace

Mono Election::StandAt(const JournalView& view, std::optional<Mono> troubled_at, bool fit) const {
  Mono at = view.lease_end();
  const std::string& successor = view.head.successor();
  if (!successor.empty() && successor != roster_.self()) at += options_.lease_duration / 2;
  if (!fit) at += options_.lease_duration;
  return troubled_at ? std::max(at, *troubled_at + kGraceAfterTrouble) : at;
}

bool Election::ShouldAskPeers(const JournalView& view) const {
  const bool suspect = env_.Now() >= view.unchanged_since + (view.lease_end() - view.unchanged_since) * 2 / 3;
  return suspect && (asked_for_ != view.head_row.value || env_.Now() - asked_at_ >= options_.lease_duration + 1s);
}

Task<Result<proto::GroupStatusResponse>> Election::Ask(std::string address, bool look_now) {
  PICKET_CO_ASSIGN(at, ParseEndpoint(address));
  proto::GroupStatusRequest request;
  request.set_look_now(look_now);
  const auto channel = channels_.Get(at);
  co_return co_await channel->Call<proto::GroupStatusResponse>(proto::GROUP_STATUS, request, kPeerPatience);
}

Task<> Election::AskPeers(JournalView view) {
  std::vector<Task<Result<proto::GroupStatusResponse>>> calls;
  for (std::string& address : roster_.OtherAddresses()) calls.push_back(Ask(std::move(address), /*look_now=*/false));
  const auto statuses = co_await WhenAll(&env_, std::move(calls));
  for (const auto& status : statuses) {
    // What a peer once said stays true when it is stopped.
    if (status && status->group() == group_)
      peers_[status->self().address()] = {status->self().applied(), status->crc()};
  }
  asked_for_ = std::move(view.head_row.value);
  asked_at_ = env_.Now();
}

Status Election::CheckPeers(const JournalView& view) const {
  if (PICKET_MUTANT(yield_to_peers)) return {};
  for (const auto& [address, position] : peers_)
    PICKET_TRY(CheckJournalReaches(view, position, "the master at " + address));
  return {};
}

}  // namespace picket
