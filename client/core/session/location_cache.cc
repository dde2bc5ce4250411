#include "client/core/session/location_cache.h"

#include <algorithm>

#include "common/rpc/hop.h"

namespace picket {

ChunkPlace PlaceFromProto(const proto::ChunkLocation& from) {
  ChunkPlace place;
  place.chunk = ChunkId(from.chunk());
  place.index = from.index();
  place.version = Version(from.version());
  place.sealed = from.sealed();
  place.length = from.length();
  place.primary = ServerId(from.primary());
  if (from.has_token()) place.token = std::make_shared<proto::ReadToken>(from.token());
  if (from.has_coding()) {
    // With a code of a later release, any holder is asked, as by a client that knows no codes.
    const ErasureCode code = ErasureCode::From(from.coding().code());
    if (FragmentLayout::Applies(code, place.length)) place.code = code;
  }
  place.replicas.reserve(static_cast<size_t>(from.replicas_size()));
  for (const auto& replica : from.replicas()) {
    const auto& hop = replica.hop();
    ReplicaPlace where{ServerId(hop.server()), EndpointOf(hop), replica.last_choice(),
                       ChunkId(replica.fragment()), replica.fragment_index()};
    const bool lost_seal = from.sealed() && replica.state() == proto::OPEN && replica.version() == from.version();
    if (replica.readable()) {
      place.replicas.push_back(std::move(where));
    } else if (replica.state() == proto::CORRUPT || lost_seal) {
      place.corrupt.push_back(std::move(where));
    }
  }
  return place;
}

std::vector<ChunkPlace> PlacesOf(const proto::GetFileResponse& file) {
  std::vector<ChunkPlace> places;
  const uint64_t chunk_size = file.status().chunk_size();
  for (const auto& chunk : file.chunks()) {
    ChunkPlace place = PlaceFromProto(chunk);
    place.revision = file.revision();
    const bool last = &chunk == &file.chunks(file.chunks_size() - 1) && !file.more();
    const uint64_t start = place.index * chunk_size;
    place.extent = last ? std::min(file.status().length() - std::min(start, file.status().length()), chunk_size)
                        : chunk_size;
    places.push_back(std::move(place));
  }
  return places;
}

std::optional<ChunkPlace> LocationCache::Find(ClientId user, FileView file, uint64_t index) {
  auto it = entries_.find({user, file, index});
  if (it == entries_.end()) return std::nullopt;
  by_use_.splice(by_use_.end(), by_use_, it->second.use);
  return it->second.place;
}

void LocationCache::Put(ClientId user, FileView file, ChunkPlace place) {
  const Key key{user, file, place.index};
  if (auto it = entries_.find(key); it != entries_.end()) {
    it->second.place = std::move(place);
    by_use_.splice(by_use_.end(), by_use_, it->second.use);
    return;
  }
  if (entries_.size() >= capacity_) {
    entries_.erase(by_use_.front());
    by_use_.pop_front();
  }
  entries_.emplace(key, Entry{std::move(place), by_use_.insert(by_use_.end(), key)});
}

void LocationCache::ForgetOlder(ClientId user, FileView file, uint64_t index, uint64_t revision) {
  const auto it = entries_.find({user, file, index});
  if (it != entries_.end() && it->second.place.revision < revision) Forget(user, file, index);
}

void LocationCache::ForgetFile(ClientId user, FileView file) {
  by_use_.remove_if([&](const Key& key) { return key == Key(user, file, std::get<2>(key)) && entries_.erase(key) > 0; });
}

void LocationCache::Forget(ClientId user, FileView file, uint64_t index) {
  auto it = entries_.find({user, file, index});
  if (it == entries_.end()) return;
  by_use_.erase(it->second.use);
  entries_.erase(it);
}

}  // namespace picket
