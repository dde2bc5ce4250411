// APPEND_RECORD(S) and LOOKUP_RECORD: many writers, one primary that picks the offset, and each record once
// (GFS §3.3, F15).
//
// 1. The fence and the search for an earlier attempt are one critical section with what follows: the record's
//    frame goes down the chain as the primary's next packet (mutation.h), or nothing is appended.
// 2. A record that is here already is answered with its first offset, once every member is known to have it:
//    an empty packet behind it, answered by all, says so. An attempt that hangs in the chain is waited for.
// 3. A frame that does not fit: the chunk is padded to its end on every member, and only then is it said to
//    be full.
// 4. "Not applied" is definite only of a sealed replica at exactly the asked version.
// 5. Records that wait for the chunk's lock together are one packet, so one write and one sync on each member. Each is
//    judged by itself, under its own token; one that needs more than appending has the next turn alone.
// 6. A run of records is as one record if every one of them is new. Else nothing is appended, and each comes again alone.
// Runs on the chunkserver's executor.
#pragma once

#include <boost/container/small_vector.hpp>
#include <deque>
#include <map>
#include <vector>

#include "chunkserver/coding/coded_reader.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/data/record_windows.h"
#include "common/base/record_frame.h"
#include "common/rpc/deadline.h"

namespace picket::cs {

class RecordAppendService {
 public:
  RecordAppendService(Env& env, const Self& self, ReplicaStore& store, LeaseHolder& leases, ChangeLog& changes,
                      MutationService& mutations, CodedReader& coded)
      : env_(env),
        self_(self),
        store_(store),
        leases_(leases),
        changes_(changes),
        mutations_(mutations),
        coded_(coded),
        windows_(env, changes) {}

  // For RpcServer::HandleOrdered.
  void OnAppend(RpcRequest request, Responder responder);
  Task<Result<proto::LookupRecordResponse>> Lookup(proto::LookupRecordRequest request, Deadline deadline);

 private:
  using Packet = MutationService::Packet;
  // A record, or a run of them.
  struct Append {
    proto::AppendRecordRequest request;
    Buffer payload;
    bool run = false;  // the payload is frames; else it is the bytes of the one record
    boost::container::small_vector<RecordHeader, 1> headers;  // by rising sequence
    Mono deadline;
    std::optional<Mono> arrived;  // as of a packet
    ProgressReport progress;
    Responder responder;
    uint64_t size() const { return payload.size() + (run ? 0 : kRecordHeaderSize); }  // of the frames
  };
  using Waiting = std::deque<Append>;  // bounded by what the RPC server has in flight
  using RecordsPtr = std::shared_ptr<RecordWindows::Records>;

  // Fills `headers`.
  static Status ReadHeaders(Append* append);
  // Neither the window nor the group has any of its records.
  static bool IsNew(const Append& append, const RecordWindow& window, std::span<const Append> group);
  Buffer FramesOf(const std::vector<Append>& group) const;
  // Takes the first that waits for the replica, and those that can go with it, and answers them.
  Task<> Turn(ReplicaPtr replica, FifoLock::Ticket ticket);
  Task<> AwaitRouteChange(ReplicaPtr replica, Waiting* waiting);
  // The fence and the checksum; `packet` is its NextPacket. REQUIRES: the lock.
  Status Judge(const Replica& replica, const Append& append, Packet* packet) const;
  Task<Result<RecordsPtr>> RecordsOf(ReplicaPtr replica);
  // Moves from `waiting` to `group` while they are new, and fit into one packet with it.
  void Gather(const Replica& replica, const RecordWindow& window, Waiting* waiting, std::vector<Append>* group) const;
  Task<> Write(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet, RecordsPtr records, std::vector<Append> group);
  Task<Result<proto::AppendRecordResponse>> AnswerAgain(ReplicaPtr replica, FifoLock::Ticket ticket, Packet behind,
                                                        RecordWindow::Place place);
  Task<Error> FillUp(ReplicaPtr replica, FifoLock::Ticket ticket, Packet last, RecordsPtr records, uint64_t wanted);
  // An empty one, next in turn.
  Packet NextPacket(const Replica& replica, const Append& append) const;
  Status VerifyRecords(const Append& append, uint64_t chunk_size) const;
  Error Blame(Error e) const;

  Env& env_;
  const Self& self_;
  ReplicaStore& store_;
  LeaseHolder& leases_;
  ChangeLog& changes_;
  MutationService& mutations_;
  CodedReader& coded_;
  RecordWindows windows_;
  std::map<ChunkId, Waiting> waiting_;  // for each, one turn is to come
};

}  // namespace picket::cs
