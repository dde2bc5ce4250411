// Reads the journal and applies it to the local store, and judges for how long its end has not changed.
#pragma once

#include <optional>
#include <vector>

#include "master/metadata/store/meta_store.h"
#include "master/operations/group/journal_client.h"

namespace picket {

// The group as one linearizable read showed it.
struct JournalView {
  proto::GroupSeat seat;  // empty before the first term
  proto::GroupHead head;
  KvRow head_row;
  Mono unchanged_since;  // when this member first saw that head

  LogPosition end() const { return {head.revision(), head.crc()}; }
  // From then on, the tenure of the seat's holder has lapsed, unless the head has changed.
  Mono lease_end() const;
};

// kHistoryLost unless the journal can be a continuation of a log that ended at `position` before the read (I156).
Status CheckJournalReaches(const JournalView& view, LogPosition position, std::string_view whose);

class Follower {
 public:
  Follower(Env& env, JournalClient& journal, MetaStore& store) : env_(env), journal_(journal), store_(store) {}

  // Reads the seat and the head. kHistoryLost: there is no head. kUnsupported: the seat's holder writes a newer format.
  Task<Status> Look();
  // The same, and applies everything up to the head. Also kHistoryLost: the journal went back; kCompacted: the next
  // entry has been trimmed; kIoError: the local store failed and must be opened anew.
  Task<Status> CatchUp();

  // Of the last read that found a head.
  const std::optional<JournalView>& view() const { return view_; }
  // When a read last failed or was slow. The active master then had no chance to renew either.
  std::optional<Mono> troubled_at() const { return troubled_at_; }

 private:
  Task<Result<std::vector<KvRow>>> Read(std::optional<KvRange> log);
  void NoteRead(bool succeeded, Nanos latency);

  Env& env_;
  JournalClient& journal_;
  MetaStore& store_;
  std::optional<JournalView> view_;
  std::optional<Mono> troubled_at_;
  bool read_failed_ = false;
};

}  // namespace picket
