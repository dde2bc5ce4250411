#include "master/operations/group/roster.h"

#include <ranges>

namespace picket {

std::map<std::string, MemberRoster::Entry> MemberRoster::ParseOthers(const std::vector<KvRow>& rows) const {
  std::map<std::string, Entry> found;
  for (const KvRow& row : rows) {
    const std::string address = row.key.substr(journal_.MemberKey("").size());
    Entry entry{.mod_revision = row.mod_revision, .heard = env_.Now()};
    if (address == self_ || IsRemoved(address)) continue;
    if (found.size() + 1 >= MasterList::kMax || !journal_.Parse(row, &entry.row)) continue;
    if (entry.row.moved_to().empty()) found.emplace(address, std::move(entry));
  }
  return found;
}

void MemberRoster::NoteMovesAndTwin(const std::vector<KvRow>& rows) {
  moves_.clear();
  for (const KvRow& row : rows) {
    const std::string address = row.key.substr(journal_.MemberKey("").size());
    proto::GroupMember member;
    if (!journal_.Parse(row, &member)) continue;
    if (!member.moved_to().empty()) {
      if (address != self_) moves_[address] = {member.moved_to(), row.mod_revision};
    } else if (address == self_ && member.process() != process_) {
      // The first read finds the row of this member's earlier life.
      if (std::exchange(foreign_revision_, row.mod_revision) == row.mod_revision || !read_before_) continue;
      if (env_.Now() - std::exchange(foreign_write_at_, env_.Now()) >= live_for()) foreign_writes_ = 0;
      ++foreign_writes_;
    }
  }
}

Task<Status> MemberRoster::DeleteMove(std::string from) {
  const auto move = moves_.find(from);
  if (move == moves_.end()) co_return Status();
  KvTxn txn;
  txn.compares = {{journal_.MemberKey(from), move->second.mod_revision}};
  txn.removes = {{journal_.MemberKey(from)}};
  PICKET_CO_TRY(co_await journal_.Txn(std::move(txn), kPeriod));
  moves_.erase(from);
  co_return Status();
}

Task<Result<std::vector<std::string>>> MemberRoster::ReadOtherAddresses() const {
  KvTxn read;
  read.reads = {journal_.Members()};
  PICKET_CO_ASSIGN(result, co_await journal_.Txn(std::move(read), kPeriod));
  std::vector<std::string> addresses;
  for (const auto& [address, entry] : ParseOthers(result.rows[0])) addresses.push_back(address);
  co_return addresses;
}

void MemberRoster::SetRemoved(std::set<std::string> removed) {
  removed_ = std::move(removed);
  std::erase_if(others_, [this](const auto& other) { return IsRemoved(other.first); });
}

Task<Status> MemberRoster::Exchange(proto::GroupMember own, bool active) {
  // Nothing is written to an etcd that does not know the group. That etcd refuses a write says nothing about the read.
  const Mono begun = env_.Now();
  KvTxn read;
  read.reads = {journal_.Members(), {journal_.HeadKey()}};
  PICKET_CO_ASSIGN(result, co_await journal_.Txn(std::move(read), kPeriod));
  if (result.rows[1].empty()) co_return Status();

  NoteMovesAndTwin(result.rows[0]);
  own.set_process(process_);
  KvTxn write;
  write.puts = {journal_.Signed(journal_.MemberKey(self_), own.SerializeAsString())};
  std::map<std::string, Entry> found = ParseOthers(result.rows[0]);
  for (auto& [address, entry] : found) {
    if (const auto known = others_.find(address); known != others_.end()) {
      entry.changed = true;
      if (known->second.mod_revision == entry.mod_revision) entry = known->second;
    } else {
      entry.changed = read_before_;
    }
    if (forgets_ && env_.Now() - entry.heard >= kForgetAfter) write.removes.push_back({journal_.MemberKey(address)});
  }
  for (const KvRow& row : result.rows[0]) {
    if (active && IsRemoved(row.key.substr(journal_.MemberKey("").size()))) write.removes.push_back({row.key});
  }
  others_ = std::move(found);
  read_before_ = true;
  PICKET_CO_TRY(co_await journal_.Txn(std::move(write), kPeriod));
  exchange_time_ = env_.Now() - begun;
  co_return Status();
}

std::vector<std::string> MemberRoster::OtherAddresses() const {
  return std::ranges::to<std::vector>(std::views::keys(others_));
}

std::vector<std::string> MemberRoster::WithoutSecurityState(uint64_t number) const {
  std::vector<std::string> addresses;
  for (const auto& [address, entry] : others_) {
    if (env_.Now() - entry.heard < live_for() && entry.row.security() != number) addresses.push_back(address);
  }
  return addresses;
}

std::optional<std::string> MemberRoster::BestStandby() const {
  std::optional<std::string> best;
  uint64_t most = 0;
  for (const auto& [address, entry] : others_) {
    if (!IsFit(entry) || (best && entry.row.applied() <= most)) continue;
    best = address;
    most = entry.row.applied();
  }
  return best;
}

}  // namespace picket
