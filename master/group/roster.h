// The members of the group, as their rows in etcd show them. Each member writes its own row every second and reads all.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "master/group/journal_client.h"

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

  // With `forgets`, the row of a member that has been silent for kForgetAfter is deleted.
  MemberRoster(Env& env, JournalClient& journal, std::string self, bool forgets)
      : env_(env), journal_(journal), self_(std::move(self)), forgets_(forgets) {}

  // Writes this member's row, if the group has a head, and reads the others'. The active master also deletes the rows
  // of removed members; a standby may not know yet that one has joined again.
  Task<Status> Exchange(proto::GroupMember own, bool active);
  // These members are left out from now on.
  void SetRemoved(std::set<std::string> removed);
  bool IsRemoved(const std::string& address) const { return removed_.contains(address); }
  // The other members that etcd lists now. Changes nothing.
  Task<Result<std::vector<std::string>>> ReadOtherAddresses() const;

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

  Env& env_;
  JournalClient& journal_;
  const std::string self_;
  const bool forgets_;
  std::set<std::string> removed_;
  std::map<std::string, Entry> others_;
  bool read_before_ = false;
  Nanos exchange_time_{};  // of the last Exchange that succeeded
};

}  // namespace picket
