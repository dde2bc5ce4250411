// Reads SessionTable's rows: all of them at an activation, and the changed ones after a failed commit.
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"
#include "master/writing/files/session_table.h"

namespace picket {

Result<bool> SessionTable::LoadPage(std::string* after) {
  if (after->empty()) {
    sessions_.clear();
    of_replaced_.clear();
    of_first_generation_.clear();
    of_holder_.clear();
    of_attachment_.clear();
    under_lock_.clear();
    under_path_.clear();
    of_locked_path_.clear();
    delays_.clear();
  }
  const Mono now = env_.Now();
  const auto keep_session = [this](std::string_view key, const record::Session& row) {
    KeepRow(InodeId(keys::LastNumber(key)), row);
  };
  const auto keep_delay = [this, now](std::string_view key, const record::LockDelay& row) {
    delays_[InodeId(keys::LastNumber(key))] = Delayed{std::chrono::milliseconds(row.delay_ms()), now};
  };
  if (!after->starts_with(keys::kLockDelays)) {
    auto more = LoadRows<record::Session>(store_, keys::kSessions, "write sessions", after, keep_session);
    if (!more || *more) return more;
    *after = keys::kLockDelays;
  }
  return LoadRows<record::LockDelay>(store_, keys::kLockDelays, "lock-delays", after, keep_delay);
}

Status SessionTable::Reread(InodeId inode) {
  // Erased first, so that a read that fails leaves no session that is not durable.
  Erase(inode);
  delays_.erase(inode);
  PICKET_ASSIGN(session, store_.GetAs<record::Session>(keys::Session(inode)));
  if (const std::optional<record::Session>& row = session) KeepRow(inode, *row);
  PICKET_ASSIGN(delay, store_.GetAs<record::LockDelay>(keys::LockDelay(inode)));
  if (const std::optional<record::LockDelay>& row = delay) {
    delays_[inode] = Delayed{std::chrono::milliseconds(row->delay_ms()), env_.Now()};
  }
  return {};
}

}  // namespace picket
