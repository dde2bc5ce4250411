// One client's part of a record-append session: the place where records go now, and what is done when it
// moves. record_appender.h is its public face.
//
// 1. A record has one identity for its whole life. While it may have been applied in the chunk of an earlier
//    attempt, that chunk decides: its primary, or, once it is sealed, any counted replica. Only a definite
//    "not applied" lets it go to another chunk (F15 a).
// 2. The place is changed by one record at a time; the others that failed there look again.
// 3. A full chunk is sealed and followed by the next one by whoever notices; who comes late finds it done.
// 4. A failure is final and the first one stands. Only D18 names a server as failed.
// 5. A record is durable once its chunk is sealed or has a newer version, because a member syncs before it promises
//    one. So only the records of the present version can need a sync.
// Runs on one executor. Its calls keep it alive.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "client/core/records/record_appender.h"
#include "client/core/session/master_client.h"
#include "client/core/session/send_window.h"
#include "client/core/session/session_keeper.h"
#include "client/core/write/idle_watch.h"
#include "client/core/write/pipeline_recovery.h"
#include "common/base/record_frame.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "proto/data.pb.h"

namespace picket {

// The record sessions of one client: one for each file, whatever the number of its appenders, and one row of
// numbers for the records of all.
class RecordSessions : public std::enable_shared_from_this<RecordSessions> {
 public:
  RecordSessions(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper)
      : env_(env), master_(std::move(master)), keeper_(std::move(keeper)) {}

  // The session that the master's answer is about, known already or new.
  std::shared_ptr<RecordSession> Of(proto::OpenResponse opened, WriteSessionOptions options);
  // No later session of this client is about the same file.
  bool Current(const SessionFile& file) const;
  uint64_t NextSequence() { return ++last_sequence_; }

  // The master knows one holder for all appenders of a client, so a RELEASE also ends an OPEN_FILE that overlaps it.
  // The set collects the files that are being released at any time while it lives.
  std::shared_ptr<const std::set<InodeId>> WatchReleases();
  Task<> AwaitReleases(InodeId file);
  void BeginRelease(InodeId file);
  void EndRelease(InodeId file);

 private:
  Env& env_;
  const std::shared_ptr<MasterClient> master_;
  const std::shared_ptr<SessionKeeper> keeper_;
  uint64_t last_sequence_ = 0;
  std::map<InodeId, std::weak_ptr<RecordSession>> open_;
  std::multiset<InodeId> releasing_;
  std::vector<std::weak_ptr<std::set<InodeId>>> watches_;
  Signal released_{env_};
};

class RecordSession {
 public:
  static constexpr Nanos kLookupTimeout = 5s;
  static constexpr int kMaxConflicts = 3;          // in a row, at one version of a chunk that is not sealed

  RecordSession(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper,
                std::shared_ptr<RecordSessions> all, proto::OpenResponse opened, WriteSessionOptions options);

  // One appender more; one less: with the last one renewals end, and a session not closed is left to run out.
  void Join() { ++appenders_; }
  void Leave();

  static Task<Result<uint64_t>> Append(std::shared_ptr<RecordSession> self, Buffer record, bool sync);
  static Task<std::vector<Result<uint64_t>>> AppendAll(std::shared_ptr<RecordSession> self,
                                                       std::span<const std::string> records, bool sync);
  // What was answered is known on every member to be acknowledged.
  static Task<Status> Flush(std::shared_ptr<RecordSession> self);
  // One appender less, in order; with the last one the session is released. `sync`: what was answered is durable.
  static Task<Status> Close(std::shared_ptr<RecordSession> self, bool sync);

  bool usable() const { return !file_.error && !file_.finishing; }
  uint64_t max_record() const { return MaxRecord(file_.chunk_size()); }
  SessionFile& file() { return file_; }
  IdleWatch& idle_watch() { return idle_; }

 private:
  static constexpr uint32_t kLookChunks = 4;

  struct Place : Pipeline {
    uint64_t index = 0;
    uint64_t known_end = 0;  // every byte below is acknowledged
  };
  using PlacePtr = std::shared_ptr<Place>;
  struct Record {
    Buffer bytes;
    uint32_t crc = 0;
    uint64_t sequence = 0;
    bool sync = false;
    // Where it may have been applied, as it was at the first attempt there.
    struct Home {
      uint64_t index = 0;
      ChunkId chunk;
      uint64_t known_end = 0;
    };
    std::optional<Home> home;
  };
  // A record that a primary has answered.
  struct Tail {
    uint64_t sequence = 0;
    Record::Home home;
    Version version;
    bool synced = false;
    uint64_t end = 0;  // of its frame, in the chunk
  };

  // ---- one record (record_session.cc)
  // Returns when so many more may be on their way; they are, until they are Answered.
  Task<Result<SendWindow::Request>> Admit(size_t records, uint64_t bytes);
  void Answered(size_t records, const SendWindow::Request& request);
  Record NewRecord(Buffer bytes, bool sync);
  static Task<Result<uint64_t>> Deliver(std::shared_ptr<RecordSession> self, Record record);
  // One attempt for `record`, or for the run that it begins. Fails without sending if a slow member is to be replaced.
  Task<Result<proto::AppendRecordResponse>> Send(PlacePtr place, proto::Method method, const Record* record,
                                                 Buffer payload);
  // It fails alone, and the place is as good as before.
  static bool IsOwnFault(Code code) { return code == Code::kInvalidArgument || code == Code::kDedupWindowExceeded; }
  // The record's offset in its home chunk, which is sealed; none: it was not applied there and never will be.
  Task<Result<std::optional<uint64_t>>> Lookup(Record record);
  // `by`: the grant that its primary answered under; none: a sealed replica said so.
  uint64_t Acknowledged(const Record& record, const PlacePtr& by, uint64_t offset);
  Status Usable() const { return file_.Usable(); }

  // ---- several in one request (record_session_run.cc)
  struct Run {
    Buffer frames;
    std::vector<Record> records;  // their bytes are in these
  };
  static Task<> AppendRun(std::shared_ptr<RecordSession> self, std::span<const std::string> records, bool sync,
                          Result<uint64_t>* offsets);
  std::vector<Result<uint64_t>> Acknowledged(const Run& run, const PlacePtr& by, uint64_t offset);
  Run MakeRun(std::span<const std::string> records, uint64_t size, bool sync);
  static Task<Result<std::vector<Result<uint64_t>>>> DeliverRun(std::shared_ptr<RecordSession> self, Run run);

  // ---- durability (record_session_sync.cc)
  void NoteTail(const Record& record, const Place& by, uint64_t offset);
  // Makes every answered record durable, or ends the session with the reason.
  static Task<> Sync(std::shared_ptr<RecordSession> self);
  bool HasAnsweredBeyond(ChunkId chunk, uint64_t length) const {
    return tail_ && tail_->home.chunk == chunk && tail_->end > length;
  }
  // Whether the chunk still has the answered records under `next`, which another appender may have asked for. The master
  // has then checked it only against what that one knew. kIntegrity: it has not. False: the primary did not say.
  Task<Result<bool>> ConfirmRecords(PlacePtr former, PlacePtr next);
  Error LostRecords() const;

  // ---- the place (record_session_place.cc)
  // `cause`: what a record met at `place`; none: there is no place yet.
  static Task<Status> Move(std::shared_ptr<RecordSession> self, PlacePtr place, std::optional<Error> cause);
  IdleWatch::OpenChunk CurrentChunk() const;
  Task<> RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause);
  Task<Result<PlacePtr>> Enter(uint64_t index);
  // kChunkFull: the chunk is sealed, and records go behind it.
  Task<Result<proto::WriteGrant>> JoinOthers(uint64_t index, Error refusal, uint64_t* known_end);
  Task<Result<PlacePtr>> Repair(PlacePtr place, Error cause);
  Task<Result<PlacePtr>> Finish(PlacePtr place, uint64_t length);
  Task<Status> Seal(PlacePtr place, uint64_t length);
  Task<Status> Blame(PlacePtr place, const Error& cause);
  auto Look(uint64_t index) const { return file_.Locate(index, kLookChunks, file_.options.patience); }
  Task<Result<bool>> IsSealed(PlacePtr place);
  Result<PlacePtr> PlaceOf(uint64_t index, proto::WriteGrant grant, uint64_t known_end) const;

  void Progressed();
  Mono Patience() { return env_.Now() + file_.options.patience; }

  Env& env_;
  SessionFile file_;
  const std::shared_ptr<RecordSessions> all_;
  ChannelPool channels_;
  Signal news_;  // a record is done, or the session is
  FifoLock moving_;

  PlacePtr place_;
  std::optional<Tail> tail_;  // the answered record that is furthest in the file
  WritePatience patience_{env_, file_.options.patience};
  PipelineRecovery recovery_{file_, patience_};
  int conflicts_ = 0;
  Version conflict_version_;
  IdleWatch idle_{file_, std::bind_front(&RecordSession::CurrentChunk, this),
                  std::bind_front(&RecordSession::RecoverIdle, this)};

  size_t appenders_ = 0;
  size_t unanswered_ = 0;
  size_t in_flight_ = 0;     // of them
  SendWindow flow_{200ms};   // short, because what is in flight when a chunk fills up is sent again
  FifoLock sending_{env_};   // the others wait here, in the order of their calls
};

}  // namespace picket
