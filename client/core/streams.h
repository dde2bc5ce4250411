// The steps that a gateway takes in a write session that one of its clients holds (proto/streams.proto).
// They run in the context of a FileSystem, which must outlive them.
#pragma once

#include <memory>
#include <optional>

#include "client/core/file_system.h"
#include "proto/streams.pb.h"

namespace picket::streams {

Task<Result<proto::StreamState>> Find(FileSystem* fs, const proto::StreamName& name);
// Also fails unless the file may grow by one chunk. Waits briefly for missing chunkservers.
Task<Result<proto::StreamState>> FindToGrow(FileSystem* fs, proto::StreamName name);
// Also fails unless the name's generation is the current one. The result is for Adopt.
Task<Result<proto::StreamState>> FindToWrite(FileSystem* fs, const proto::StreamName& name, uint64_t offset);
// A writer at the end of the file, which neither renews nor closes the session. `sync`: its seals are durable.
Result<std::shared_ptr<WriteSession>> Adopt(FileSystem* fs, ClientId holder, proto::StreamState state, bool sync);

// Gives the session a new generation, which fences every earlier writer.
Task<Result<proto::StreamState>> TakeOver(FileSystem* fs, const proto::StreamName& name);
// Makes what the replicas show to readers the file's published length, durably. A writer that may not read its file
// publishes `at_least` instead.
Task<Status> PublishLength(FileSystem* fs, proto::StreamName name, uint64_t at_least);
// kConflict unless the file has that length.
Task<Result<proto::CloseResponse>> Close(FileSystem* fs, const proto::StreamName& name, std::optional<uint64_t> length);
Task<Result<proto::RenewResponse>> RenewAll(FileSystem* fs, ClientId holder);

}  // namespace picket::streams
