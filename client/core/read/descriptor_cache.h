// The descriptors that one client holds of replicas on its machine, and when it asks for one.
//
// I1203  A descriptor serves only the sealed version in the reader's location.
// I1204  It serves only the user who was given it, and no longer than that user's token is valid.
// Shared by all users of a client. Runs on one executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "client/core/read/local_replica.h"
#include "client/core/session/location_cache.h"
#include "common/rpc/client.h"

namespace picket {

class DescriptorCache {
 public:
  static constexpr size_t kMaxDescriptors = 256;
  static constexpr size_t kMaxChunks = 4096;  // whose reads are counted
  static constexpr int kReadsBeforeAsking = 3;
  // Reads are counted, a descriptor is kept, and a server that gave none is not asked again, for so long.
  static constexpr Nanos kPeriod = 10s;
  // A miss starts a disk read outside the server's queues.
  static constexpr Nanos kPauseAfterMiss = 1s;

  explicit DescriptorCache(Env& env) : env_(env) {}
  DescriptorCache(const DescriptorCache&) = delete;

  // Counts a READ that goes over a local socket. True if it should ask for a descriptor.
  bool CountRead(ClientId user, const ChunkPlace& place, uint64_t offset, uint64_t size);
  // Keeps the descriptor in the reply to that READ, if it has one.
  void Keep(ClientId user, const ChunkPlace& place, ServerId server, const RpcReply& reply, Mono asked_at);
  // Null if there is none to use now. Closes one of another version.
  std::shared_ptr<const LocalReplica> Find(ClientId user, const ChunkPlace& place);
  void NoteFailure(ClientId user, ChunkId chunk, LocalReplica::Failure failure);
  size_t size() const { return descriptors_; }

 private:
  using Key = std::pair<ClientId, ChunkId>;
  struct Entry {
    Version version;
    Mono ends;
    int reads = 0;
    bool asked = false;
    Mono paused_until = Mono::min();
    std::shared_ptr<const LocalReplica> replica = nullptr;
    std::unique_ptr<ScopedTimer> closer = nullptr;
  };

  static Key KeyOf(ClientId user, ChunkId chunk);
  // Null if there is none. One of another version, or whose period has ended, is removed.
  Entry* EntryOf(const Key& key, Version version);
  void Close(Entry* entry);

  Env& env_;
  std::map<Key, Entry> entries_;
  size_t descriptors_ = 0;
};

}  // namespace picket
