// Keeps the metadata archive on one chunkserver up to date.
//
// 1. It continues the log that the server has, in a new segment, if this master still has the entries that follow.
//    Otherwise it writes a new base.
// 2. It also writes one when the log has outgrown the base, when the key has changed, and once a week.
//    The log goes on meanwhile.
// 3. A log that has more than this master's metadata is never replaced: the master stops instead (I450).
// 4. It regularly reads the copy back. A damaged one does not count until its replacement has been read back (I762).
// Runs on the master's executor.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "master/chunks/servers/history_guard.h"
#include "master/chunks/servers/orders.h"
#include "master/operations/admin/backup_service.h"
#include "master/operations/archive/archive_reader.h"
#include "master/operations/archive/recent_entries.h"

namespace picket {

// What the streams of one master share.
struct ArchiveSource {
  // Sends the request to the server's present incarnation.
  Task<Result<proto::WriteArchiveResponse>> Write(ServerId server, proto::WriteArchiveRequest request) const;
  uint64_t timeline() const { return store.activations().back().timeline(); }

  Env& env;
  MetaStore& store;
  ServerTable& servers;
  Orders& orders;
  BackupService& backups;
  HistoryGuard& history;
  const ClusterSecret& secret;
  std::function<Result<ArchiveKey>()> key;
  uint64_t min_log_bytes = 0;                       // no base is written for a shorter log
  std::function<Task<Status>(ArchiveCopy)> verify;  // kCorrupt if the copy is damaged
  Nanos verify_period;                              // at most; 0: never
  std::function<std::set<std::string>()> master_hosts;
};

class ArchiveStream : public std::enable_shared_from_this<ArchiveStream> {
 public:
  static constexpr Nanos kBatchTime = 200ms;  // between two appends, unless the first was full or somebody waits
  static constexpr size_t kFrameBytes = size_t{768} << 10;
  static constexpr size_t kMaxSegments = 64;
  static constexpr Nanos kMaxBaseAge = 24h * 7;

  // `progressed` is notified when `archived` or `failure` changes.
  ArchiveStream(const ArchiveSource& source, RecentEntries& recent, Signal& progressed, ServerId server)
      : in_(source), recent_(recent), progressed_(progressed), server_(server), hurry_(source.env) {}

  void Start();
  void Stop() { stopped_ = true; }
  // Writes a new base.
  void Renew() { renew_ = true; }
  void Hurry() { hurry_.NotifyAll(); }
  // What the server says that it has. If the base or a segment is gone or shorter, a new base is written.
  void Compare(const ArchiveListing& files, Mono asked);

  // The revision that a restore from this server would reach, if that is known.
  std::optional<uint64_t> archived() const { return archived_; }
  // For how long the oldest change that is not archived has been waiting. REQUIRES: archived().
  Nanos Lag() const;
  // The entries after this revision are still to be sent.
  uint64_t sent() const { return position_.revision; }
  // Of the last attempt, until one succeeds.
  const std::optional<Error>& failure() const { return failure_; }
  // The log cannot be written. A new base may fail while the log goes on.
  bool interrupted() const { return interrupted_; }
  Mono failing_since() const { return failing_since_; }
  // What the last verification has found; empty if it has passed.
  const std::string& damage() const { return damage_; }
  bool keeps_damaging() const { return damaged_in_a_row_ >= 3; }
  uint64_t base_bytes() const { return base_bytes_; }
  uint64_t log_bytes() const { return log_bytes_; }

 private:
  static constexpr uint64_t kNumbersForRetries = 1'000'000'000;

  struct OpenFile {
    ArchiveName name;
    FrameCipher cipher;
    uint64_t size = 0;
  };
  struct NewBase {
    OpenFile file;
    bool complete = false;
    bool cancelled = false;
  };

  static Task<> Run(std::shared_ptr<ArchiveStream> self);
  Task<> PauseAfter(Error error);
  static Task<> KeepVerifying(std::shared_ptr<ArchiveStream> self);
  // False if it could not tell.
  Task<bool> Verify();
  Nanos VerificationPause() const;
  Task<Status> Stream();
  Task<Status> Resume();
  Status CheckHistory(const proto::ArchiveFrame& last) const;
  // Sends one frame. True if more is waiting.
  Task<Result<bool>> SendEntries(OpenFile* segment);
  bool IsBaseDue() const;
  OpenFile NewFile(ArchiveName::Kind kind);
  static Task<> WriteBase(std::shared_ptr<ArchiveStream> self, std::shared_ptr<NewBase> base);
  Task<Status> CopyRows(NewBase* base, uint64_t backup);
  void NoteBase(const OpenFile& base, uint64_t log_bytes);
  Task<Status> Append(OpenFile* file, proto::ArchiveFrame frame, bool completes);
  void NoteArchived();

  const ArchiveSource& in_;
  RecentEntries& recent_;
  Signal& progressed_;
  const ServerId server_;
  Signal hurry_;
  bool stopped_ = false;
  ArchiveKey key_;
  uint64_t last_number_ = 0;

  std::optional<ArchiveName> base_;  // complete, and the log has no gap from there to `position_`
  std::shared_ptr<NewBase> new_base_;
  LogPosition position_;
  uint64_t base_bytes_ = 0;
  uint64_t log_bytes_ = 0;
  size_t segments_ = 0;
  ArchiveListing expected_;  // the files that `base_` needs, with their least sizes
  Mono expected_since_;
  bool damaged_ = false;
  bool renew_ = false;
  std::string damage_;
  int damaged_in_a_row_ = 0;

  std::optional<uint64_t> archived_;
  Mono archived_at_;
  std::optional<Error> failure_;
  bool interrupted_ = false;
  Mono failing_since_;
};

}  // namespace picket
