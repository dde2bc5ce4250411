// The members of the group, as their rows in etcd show them. Each member writes its own row every second and reads all.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "master/operations/group/journal_client.h"

namespace picket {

class MemberRoster {
 public:
  static constexpr Nanos kPeriod = 1s;
  static constexpr Nanos kLiveFor = 5s;
  static constexpr Nanos kForgetAfter = 24h;

  struct Entry {
    proto::GroupMember row;
    int64_t mod_revision = 0;
    Mono heard;            // when the row was first seen as it is
    bool changed = false;  // this process has seen it change; a row may be of a member that stopped long ago
  };

  // The row that `picket-master move` has left at a member's former address.
  struct Move {
    std::string to;
    int64_t mod_revision = 0;
  };

  // With `forgets`, the row of a member that has been silent for kForgetAfter is deleted.
  MemberRoster(Env& env, JournalClient& journal, std::string self, bool forgets)
      : env_(env), journal_(journal), self_(std::move(self)), forgets_(forgets), process_(env.Random() | 1) {}

  // Writes this member's row, if the group has a head, and reads the others'. The active master also deletes the rows
  // of removed members; a standby may not know yet that one has joined again.
  Task<Status> Exchange(proto::GroupMember own, bool active);
  // These members are left out from now on.
  void SetRemoved(std::set<std::string> removed);
  bool IsRemoved(const std::string& address) const { return removed_.contains(address); }
  // The other members that etcd lists now. Changes nothing.
  Task<Result<std::vector<std::string>>> ReadOtherAddresses() const;

  // By former address. Those are not among others().
  const std::map<std::string, Move>& moves() const { return moves_; }
  // Deletes that row, unless a member has taken the address since.
  Task<Status> DeleteMove(std::string from);

  uint64_t process() const { return process_; }
  // Another process keeps writing this member's row. A single write may be a late one of this member's earlier life.
  bool HasTwin() const { return foreign_writes_ > 1 && env_.Now() - foreign_write_at_ < live_for(); }

  const std::string& self() const { return self_; }
  bool known() const { return read_before_; }
  const std::map<std::string, Entry>& others() const { return others_; }
  std::vector<std::string> OtherAddresses() const;
  // For how long the row of a running member may stay unchanged. A slow etcd delays both its writer and its reader.
  Nanos live_for() const { return kLiveFor + 2 * exchange_time_; }
  bool IsLive(const Entry& entry) const { return entry.changed && env_.Now() - entry.heard < live_for(); }
  bool IsFit(const Entry& entry) const { return IsLive(entry) && !entry.row.has_problem(); }
  // The live members that do not have the SecurityState of that number.
  std::vector<std::string> WithoutSecurityState(uint64_t number) const;
  // The fit member that has applied the most.
  std::optional<std::string> BestStandby() const;

 private:
  std::map<std::string, Entry> ParseOthers(const std::vector<KvRow>& rows) const;
  void NoteMovesAndTwin(const std::vector<KvRow>& rows);

  Env& env_;
  JournalClient& journal_;
  const std::string self_;
  const bool forgets_;
  const uint64_t process_;
  std::map<std::string, Move> moves_;
  uint64_t foreign_writes_ = 0;  // to this member's row, in close succession
  int64_t foreign_revision_ = 0;
  Mono foreign_write_at_;
  std::set<std::string> removed_;
  std::map<std::string, Entry> others_;
  bool read_before_ = false;
  Nanos exchange_time_{};  // of the last Exchange that succeeded
};

}  // namespace picket
