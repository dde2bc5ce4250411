// Where chunks of files are, as the master last said: bounded, least recently used goes first. A hint:
// the version in it is judged by the replica, so a wrong entry costs a refusal, never wrong bytes.
// An entry is found only by the user who was given it, because it bypasses the permission check and holds a token.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "common/base/erasure/code.h"
#include "common/base/ids.h"
#include "common/env/net.h"
#include "proto/client_master.pb.h"

namespace picket {

// A file as it is now, or, in a snapshot, as it was at a revision.
struct FileView {
  InodeId inode;
  uint64_t as_of = 0;
  FileView(InodeId i, uint64_t revision = 0) : inode(i), as_of(revision) {}  // a file alone means: as it is now
  explicit FileView(const proto::FileStatus& status) : FileView(InodeId(status.inode()), status.as_of()) {}
  auto operator<=>(const FileView&) const = default;
};

struct ReplicaPlace {
  ServerId server;
  Endpoint endpoint;
  bool last_choice = false;  // its server is to go, or to be away
  ChunkId fragment = {};     // of a coded chunk; none: the server has a whole replica
  uint32_t fragment_index = 0;
};
struct ChunkPlace {
  ChunkId chunk;
  uint64_t index = 0;
  Version version;
  bool sealed = false;
  uint64_t length = 0;                 // when sealed
  uint64_t extent = 0;                 // how far the file reaches into it: what it does not hold is a hole
  ServerId primary;                    // 0: none
  std::vector<ReplicaPlace> replicas;  // readable ones only
  std::vector<ReplicaPlace> corrupt;   // read only by a salvage
  uint64_t revision = 0;               // of the master's answer
  std::shared_ptr<const proto::ReadToken> token = nullptr;  // only with TLS
  std::optional<ErasureCode> code = std::nullopt;           // of a coded chunk

  // For ReadRequest.fragment. Naming the chunk itself spares a server without a replica the search for fragments.
  ChunkId StoredAs(const ReplicaPlace& replica) const { return replica.fragment ? replica.fragment : chunk; }
};
ChunkPlace PlaceFromProto(const proto::ChunkLocation& from);
// Of every chunk in the answer.
std::vector<ChunkPlace> PlacesOf(const proto::GetFileResponse& file);

class LocationCache {
 public:
  static constexpr size_t kDefaultCapacity = 4096;  // chunks
  explicit LocationCache(size_t capacity = kDefaultCapacity) : capacity_(capacity) {}

  std::optional<ChunkPlace> Find(ClientId user, FileView file, uint64_t index);
  void Put(ClientId user, FileView file, ChunkPlace place);
  void Forget(ClientId user, FileView file, uint64_t index);
  void ForgetOlder(ClientId user, FileView file, uint64_t index, uint64_t revision);
  void ForgetFile(ClientId user, FileView file);
  size_t size() const { return entries_.size(); }

 private:
  using Key = std::tuple<ClientId, FileView, uint64_t>;
  struct Hash {
    size_t operator()(const Key& key) const noexcept {
      constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
      const auto& [user, file, index] = key;
      return (file.as_of * kOdd + file.inode.value) * kOdd + index + user.value;
    }
  };
  struct Entry {
    ChunkPlace place;
    std::list<Key>::iterator use;
  };
  const size_t capacity_;
  std::unordered_map<Key, Entry, Hash> entries_;
  std::list<Key> by_use_;  // most recent last
};

}  // namespace picket
