// Verified bytes of a chunk, from whichever readable replica can give them.
//
// One read is a small race: the best replica is asked; when it fails, is silent or is slow (race_policy.h), the
// next one is asked too, and the first good answer wins. Bytes that do not match their checksum are
// never passed on: another replica is read and the first server is told to look at itself (HDFS-1371).
// When no replica served, the locations are asked for again, until kGiveUpAfter has passed without progress. A
// server that answers probes is waited for longer. The error then names the chunk, the version and what each server said.
// Of a coded chunk, the server that stores the piece is the best replica, and the other holders are the next ones.
// If damage is why none served, a server is asked to salvage the range from the intact blocks of all copies.
// A replica on this machine that is read often is read through a descriptor, as far as it is cached and intact.
// Shared by the readers of one user.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/core/read/coded_chunk.h"
#include "client/core/read/descriptor_cache.h"
#include "client/core/read/race_policy.h"
#include "client/core/read/read_reports.h"
#include "client/core/session/location_cache.h"
#include "client/core/session/master_client.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "proto/data.pb.h"

namespace picket {

struct ChunkBytes {
  Buffer data;
  uint64_t readable = 0;  // of the chunk, at the replica that answered
  bool sealed = false;
  // If the read began at a block boundary: the verified CRC32C of each whole block of `data`.
  std::vector<uint32_t> crcs = {};
  ServerId from = {};
  bool by_descriptor = false;  // nothing had to be waited for, so reading ahead gains little
};

// What is left of a range of a damaged chunk.
struct SalvagedBytes {
  ChunkBytes bytes;            // with zeros for what is lost
  std::vector<uint64_t> lost;  // the offsets of those blocks in the chunk, ascending
  bool final = false;          // every copy that the master knows of was read
};

class ChunkReader {
 public:
  static constexpr Nanos kGiveUpAfter = 9s;
  static constexpr Nanos kBusyServerTimeout = 60s;  // for one that answers probes: the read may be in its disk's queue
  static constexpr Nanos kTrustCacheFor = 4s;   // silence at remembered places: ask where it is now
  static constexpr Nanos kRefreshDegradedEvery = 5s;  // the locations, while pieces are being decoded
  static constexpr uint32_t kLocatePage = 64;  // chunks
  static constexpr uint64_t kMaxExactRange = 16 << 10;  // longer reads move whole blocks
  static constexpr const char* kNextStepIfCorrupt =
      "put the file again from another copy, or mend it with 'picket chunk mend'; 'picket get --salvage' reads what is "
      "left; a server that is down may have a good replica";

  // What the ChunkReaders of all users of a client share.
  struct Shared {
    explicit Shared(Env& env) : channels(env), descriptors(env), reports(std::make_shared<ReadReports>(env)) {}
    proto::GetFileResponse opened;  // its memory serves every Open
    LocationCache cache;
    ChannelPool channels;
    DescriptorCache descriptors;
    const std::shared_ptr<ReadReports> reports;
    Mono next_refresh;
    int hedge_debt = 0;  // how many reads it takes until the budget of hedges is full again
  };
  ChunkReader(Env& env, std::shared_ptr<Shared> shared, std::shared_ptr<MasterClient> master, Nanos master_patience,
              std::string local_host);

  // [offset, offset + size) of chunk `index`; size <= 1 MiB and within one MiB of the chunk. Fewer bytes where
  // the chunk ends and the file does not; who knows that is a sealed replica, or of an open chunk its primary
  // (another one may lag: kShort is a reason to ask the next). None when the file has no such chunk. `least`:
  // so many are known to be there. With size 0: what is readable, no bytes. `lane`: reads of one lane go to one server
  // where their chunks have the same ones; 0: each chunk is a lane of its own.
  static Task<Result<ChunkBytes>> Read(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index,
                                       uint64_t offset, uint64_t size, uint64_t least = 0, uint64_t lane = 0);

  // For a range that Read has failed to give, and others of its chunk. It does not wait for servers that are down, and
  // fails only if the master does or access is denied. REQUIRES: `offset` is a block boundary.
  static Task<Result<SalvagedBytes>> ReadWhatIsLeft(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index,
                                                    uint64_t offset, uint64_t size);

  // The file outlasts its replacement for as long as the result is held.
  std::shared_ptr<ReadReports::Reader> BeginReading(FileView file);

  // These ask the master for a page of a file's chunks; where they are is remembered.
  Task<Result<proto::FileStatus>> Open(std::string path, Mono deadline, const proto::S3Origin* from_s3 = nullptr);
  Task<Result<proto::GetFileResponse>> Locate(std::string path, uint64_t first_index, uint32_t limit,
                                              std::optional<proto::NameHolder> holder = {});
  Task<Result<proto::GetFileResponse>> Locate(FileView file, uint64_t first_index, uint32_t limit = kLocatePage);
  // Has every replica of the chunk verify itself.
  static Task<> VerifyReplicas(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index);
  // Servers that have failed lately are marked as a last choice.
  std::optional<ChunkPlace> Cached(FileView file, uint64_t index);
  // What Read would try first, or null. Whoever keeps it must keep only a weak pointer, which expires when it is closed.
  std::shared_ptr<const LocalReplica> LocalReplicaOf(FileView file, uint64_t index);
  // Forgets where the chunk is, unless the master said so at `revision` or later.
  void ForgetOlder(FileView file, uint64_t index, uint64_t revision) { cache_.ForgetOlder(user_, file, index, revision); }

 private:
  struct Refusal {
    ReplicaPlace from;
    Error error;
  };
  struct Race final : ProgressSink {
    explicit Race(Env& e) : env(e), news(e) {}
    void OnProgress(uint64_t server) override {
      excused = progressed = env.Now();
      if (ServerId(server) == doubted) resumed = progressed;
    }
    // It is no reason to keep from asking another replica.
    void OnExcusedPause(uint64_t) override { excused = env.Now(); }
    bool large() const { return size > peer_policy::kSmallRead; }
    bool Direct(const ReplicaPlace& replica) const { return size == 0 || StoresPiece(place, replica, offset); }
    // How many pieces a server reads to answer, if it is not the first choice.
    int cost() const { return place.code ? static_cast<int>(place.code->data) : 1; }
    // That deadline, or a later one if bytes have been arriving or the network is congested.
    Mono Extended(Mono deadline) const { return excused ? std::max(deadline, *excused + kGiveUpAfter) : deadline; }
    // The deadline for the next attempt, after this one has failed.
    Mono NextDeadline(Mono deadline) const;
    // The server that was asked last and not withdrawn.
    ServerId newest() const { return withdrawn ? running.back() : order[asked_at.size() - 1].server; }
    Env& env;
    std::optional<Mono> progressed;
    std::optional<Mono> excused;  // the same, or the last excused pause
    std::optional<Mono> alive;  // when it last waited for a server that answers probes
    ServerId doubted;             // another one was asked too, without evidence that it is quicker
    std::optional<Mono> resumed;  // when its answer last made progress after all
    ServerId withdrawn;           // that other one, once its request is cancelled
    ChunkPlace place;
    uint64_t offset = 0;
    uint64_t size = 0;
    uint64_t least = 0;
    uint64_t lane = 0;
    Signal news;
    std::vector<ReplicaPlace> order;
    std::vector<Mono> asked_at;  // of the first so many in `order`
    size_t known_refusals = 0;   // when the last one was asked
    bool may_hedge = true;
    Mono review_at;
    std::vector<ServerId> running;
    std::optional<ChunkBytes> won;
    bool degraded = false;  // the winner had to fetch or decode the piece
    std::vector<Refusal> refusals;
  };

  void Remember(const proto::GetFileResponse& file);
  static Task<Result<ChunkPlace>> Find(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index, Mono deadline,
                                       bool* cached);
  static Task<> Refresh(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index);
  // Nothing if a server must be asked (chunk_reader_local.cc). REQUIRES: the replica covers the range.
  Task<std::optional<ChunkBytes>> ReadLocally(std::shared_ptr<const LocalReplica> replica, ChunkId chunk,
                                              uint64_t offset, uint64_t size);

  // ---- one attempt at the known replicas (chunk_reader_race.cc)
  std::vector<ReplicaPlace> Order(const Race& race) const;
  std::vector<ReplicaPlace> OrderForCoded(const Race& race) const;
  proto::ReadRequest RequestFor(const Race& race, const ReplicaPlace& replica) const;
  RaceFacts FactsOf(const Race& race, Mono end) const;
  // Records what that reason says about the newest server. False if the budget allows no further request.
  bool PrepareToAsk(Race* race, RaceStep::Action reason, const RaceFacts& facts);
  void WithdrawNeedless(Race* race);
  void CancelLosers(const Race& race);
  static Task<> RunRace(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, Mono end);
  static Task<> Ask(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, ReplicaPlace replica);

  // ---- after a race that nobody has won (chunk_reader_salvage.cc)
  // The bytes, or kCorrupt if a block of them is lost for good. Nothing if a salvage has no point, or does not tell.
  static Task<std::optional<Result<ChunkBytes>>> SalvageAfter(std::shared_ptr<ChunkReader> self,
                                                              std::shared_ptr<Race> race, int round, Mono give_up);
  // The first answer from a server that has a copy, and has not been silent in the race.
  static Task<std::optional<SalvagedBytes>> Salvage(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race,
                                                    Mono end);

  static Task<> Complain(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, ReplicaPlace replica);
  Result<ChunkBytes> Judge(const Race& race, ServerId from, Result<RpcReply> reply, std::vector<uint32_t> crcs) const;
  static bool EndsThere(const Race& race, ServerId from, const proto::ReadResponse& answer);
  Error Nobody(const Race& race) const;

  Env& env_;
  const std::shared_ptr<MasterClient> master_;
  const Nanos master_patience_;
  const std::string local_host_;  // its replicas of sealed chunks are read first
  const ClientId user_;           // whose cached locations it uses
  const std::shared_ptr<Shared> shared_;
  LocationCache& cache_ = shared_->cache;
  PeerTable& peers_ = master_->peers();
  ChannelPool& channels_ = shared_->channels;
};

}  // namespace picket
