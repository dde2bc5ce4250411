// The methods of streams.proto: the steps that a stateless gateway takes on behalf of the holder of a write session.
//
// I184  A takeover allocates a generation, so every gateway that wrote before it is fenced.
// I185  Only a stream of the current session is served, even if its holder has opened the file again.
// I186  A lease recovery during a takeover ends the session (Recoverer::CancelTakeOver).
// I266  Only the current generation publishes a length, and only one that the file's chunks can hold.
// Runs on the master's executor.
#pragma once

#include <functional>

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/write/reserved_chunks.h"
#include "proto/streams.pb.h"

namespace picket {

class StreamService {
 public:
  struct Options {
    std::function<uint32_t()> live_servers;
    uint32_t min_write_replicas = 2;
  };
  StreamService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions, OpenFiles& files,
                ChunkTable& chunks, ChunkView& view, ReservedChunks& reserved, Recoverer& recoverer, Options options);

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  struct Stream {
    Entry file;
    SessionTable::Session session;
  };
  // The session, also while a takeover is recovering it. Otherwise the refusal that its holder would get for any step.
  Result<Stream> Resolve(const proto::StreamName& name, const proto::Caller& caller) const;
  // The same, but kWaitingFor during a takeover.
  Result<Stream> ResolveSettled(const proto::StreamName& name, const proto::Caller& caller) const;
  Result<InodeId> InodeOf(const proto::StreamName& name, const proto::Caller& caller) const;
  Status CheckMayGrow(const Entry& file) const;
  proto::StreamState StateOf(const Stream& stream) const;

  Result<proto::StreamState> LookAtRoom(const proto::FindStreamRequest& request) const;
  Result<proto::StreamState> Look(const proto::FindStreamRequest& request);
  Task<Result<proto::StreamState>> Find(proto::FindStreamRequest request);
  Task<Result<proto::StreamState>> TakeOver(proto::TakeOverRequest request, Mono deadline);
  // Gives the stream a new generation. Returns the answer, unless an open chunk must be recovered first.
  std::optional<proto::StreamState> BeginTakeOver(Stream stream, const std::string& reason, Batch* batch);
  Result<proto::StreamState> PublishLength(const proto::PublishLengthRequest& request, Batch* batch);
  Status Extend(uint64_t length, Entry* file, Batch* batch);
  Result<proto::CloseResponse> Close(const proto::CloseStreamRequest& request, Batch* batch);
  Task<Result<proto::RenewResponse>> Renew(proto::RenewHolderRequest request);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  ChunkTable& chunks_;
  ChunkView& view_;
  ReservedChunks& reserved_;
  Recoverer& recoverer_;
  const Options options_;
};

}  // namespace picket
