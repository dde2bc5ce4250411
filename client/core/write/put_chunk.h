// A whole chunk, sent once to all members of its reservation (docs/protocol/writes.md, "Small files").
#pragma once

#include <memory>

#include "client/core/session/batcher.h"
#include "client/core/session/packet.h"
#include "client/core/session/peer_table.h"
#include "client/core/session/send_window.h"
#include "client/core/session/spare_channels.h"
#include "common/env/env.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"

namespace picket {

// Silence costs that long, and then the writer goes the ordinary way: it has every byte still.
inline constexpr Nanos kPutTimeout = 10s;

// The most that can be put under this reservation.
uint64_t PutLimit(const proto::WriteGrant& reserved);
// The content of a put, which unlike other packets may have up to kMaxPutPayload bytes. REQUIRES: at least one.
Packet WholeChunk(Buffer bytes);

// `content` is sealed on every member on return, and durable if `sync`; it belongs to no file yet. On any failure some
// may have it: they are orphans then.
Task<Result<proto::SealResponse>> PutChunk(Env* env, std::shared_ptr<SpareChannels> spares, proto::WriteGrant reserved,
                                           Packet content, bool sync);

struct ReservedPut {
  const proto::WriteGrant* reserved;  // the caller's, until the put returns
  Packet content;
  bool sync;
  ClientId user = {};  // only one user's puts share a request
};

// PutChunk, where concurrent small chunks with the same members share a request, and its failure.
class ChunkPuts {
 public:
  ChunkPuts(Env& env, std::shared_ptr<SpareChannels> spares, PeerTable& peers)
      : env_(env), spares_(std::move(spares)), peers_(peers) {}
  ChunkPuts(const ChunkPuts&) = delete;

  Task<Result<proto::SealResponse>> Put(ReservedPut put);

  // Waits until one more of many small files may begin. Each call is followed by one of Ended.
  Task<SendWindow::Request> Admit(uint64_t bytes);
  void Ended(const SendWindow::Request& request, bool written);

  // The master takes longer than a client to notice that a server is gone. These two tell it with each reservation.
  // Returns whether the error says that a member is unreachable.
  bool NoteFailure(const proto::WriteGrant& reserved, const Error& error);
  void NameUnreachable(proto::CreateRequest* request);

 private:
  // User and sync; servers and their incarnations.
  using Route = std::pair<std::pair<ClientId, bool>, std::vector<std::pair<uint64_t, uint64_t>>>;
  Task<std::vector<Result<proto::SealResponse>>> Send(Route, std::vector<ReservedPut> puts);

  Env& env_;
  const std::shared_ptr<SpareChannels> spares_;
  PeerTable& peers_;
  SendWindow window_{1s};
  Signal room_{env_};
  Batcher<Route, ReservedPut, Result<proto::SealResponse>> batches_{env_, std::bind_front(&ChunkPuts::Send, this)};
};

// The server that the next attempt should avoid after a failed put, if any. A full link can reset a connection to a
// healthy server; a dead one refuses the next connection.
inline ServerId FailedMember(const Error& error) { return ServerId(error.code == Code::kConnectionLost ? 0 : error.server); }

// Tells the watchers of the protocol that the writer relies on so many bytes of the chunk from now on.
void TraceAcknowledged(Env* env, const proto::WriteGrant& grant, uint64_t length);

}  // namespace picket
