// Keeps etcd small: the active master deletes the entries that the members have applied, and compacts etcd's history.
#pragma once

#include "master/operations/group/roster.h"
#include "master/operations/group/term.h"

namespace picket {

class JournalTrimmer {
 public:
  JournalTrimmer(Env& env, const GroupOptions& options, JournalClient& journal, Term& term, const MemberRoster& roster,
                 const MetaStore& store)
      : env_(env), options_(options), journal_(journal), term_(term), roster_(roster), store_(store) {}

  // Until the term is over. Also tells the term when etcd has too little room.
  Task<> Run();
  uint64_t used_bytes() const { return used_bytes_; }

 private:
  uint64_t Bound(bool pressed) const;
  Task<Status> Trim(uint64_t bound);

  Env& env_;
  const GroupOptions& options_;
  JournalClient& journal_;
  Term& term_;
  const MemberRoster& roster_;
  const MetaStore& store_;
  uint64_t used_bytes_ = 0;
};

}  // namespace picket
