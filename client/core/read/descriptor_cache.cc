#include "client/core/read/descriptor_cache.h"

#include <algorithm>

#include "common/base/block.h"
#include "common/base/mutation.h"
#include "proto/data.pb.h"

namespace picket {

DescriptorCache::Key DescriptorCache::KeyOf(ClientId user, ChunkId chunk) {
  return {PICKET_MUTANT(descriptor_per_user) ? ClientId() : user, chunk};
}

DescriptorCache::Entry* DescriptorCache::EntryOf(const Key& key, Version version) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return nullptr;
  Entry& entry = found->second;
  if ((entry.version == version || PICKET_MUTANT(descriptor_version)) && env_.Now() < entry.ends) return &entry;
  Close(&entry);
  entries_.erase(found);
  return nullptr;
}

void DescriptorCache::Close(Entry* entry) {
  if (std::exchange(entry->replica, nullptr)) --descriptors_;
}

bool DescriptorCache::CountRead(ClientId user, const ChunkPlace& place, uint64_t offset, uint64_t size) {
  if (!place.sealed || place.code || size == 0) return false;
  const Key key = KeyOf(user, place.chunk);
  Entry* entry = EntryOf(key, place.version);
  if (entry == nullptr) {
    if (entries_.size() >= kMaxChunks) std::erase_if(entries_, [](const auto& e) { return !e.second.replica; });
    entry = &entries_.emplace(key, Entry{.version = place.version, .ends = env_.Now() + kPeriod}).first->second;
  }
  if (entry->asked || descriptors_ >= kMaxDescriptors) return false;
  // A whole piece is most likely part of a stream, whose next ones are about to be requested.
  const bool streams = size == kMaxFramePayload && offset + (kReadsBeforeAsking * size) <= place.length;
  if (++entry->reads < kReadsBeforeAsking && !streams && !env_.Buggify("descriptor_at_first_read")) return false;
  entry->asked = true;
  entry->ends = env_.Now() + kPeriod;
  return true;
}

void DescriptorCache::Keep(ClientId user, const ChunkPlace& place, ServerId server, const RpcReply& reply,
                           Mono asked_at) {
  Entry* const entry = EntryOf(KeyOf(user, place.chunk), place.version);
  proto::ReadResponse answer;
  if (!reply.file || entry == nullptr || descriptors_ >= kMaxDescriptors || !answer.ParseFromString(reply.body)) return;
  const proto::DescriptorGrant& grant = answer.descriptor_grant();
  if (answer.readable_length() != place.length || std::cmp_not_equal(grant.block_crcs_size(), BlocksIn(place.length))) {
    return;
  }
  Close(entry);
  entry->ends = asked_at + std::min<Nanos>(grant.valid_ms() * 1ms, kPeriod);
  entry->replica =
      std::make_shared<LocalReplica>(LocalReplica{.file = reply.file,
                                                  .server = server,
                                                  .length = place.length,
                                                  .block_crcs = {grant.block_crcs().begin(), grant.block_crcs().end()},
                                                  .change_stamp = grant.change_stamp(),
                                                  .valid_until = entry->ends});
  ++descriptors_;
  entry->closer = std::make_unique<ScopedTimer>(env_, entry->ends - env_.Now(), [this, entry] { Close(entry); });
}

std::shared_ptr<const LocalReplica> DescriptorCache::Find(ClientId user, const ChunkPlace& place) {
  if (descriptors_ == 0) return nullptr;
  const Entry* const entry = EntryOf(KeyOf(user, place.chunk), place.version);
  return entry != nullptr && place.sealed && env_.Now() >= entry->paused_until ? entry->replica : nullptr;
}

void DescriptorCache::NoteFailure(ClientId user, ChunkId chunk, LocalReplica::Failure failure) {
  const auto found = entries_.find(KeyOf(user, chunk));
  if (found == entries_.end()) return;
  if (failure == LocalReplica::Failure::kNotCached) {
    found->second.paused_until = env_.Now() + kPauseAfterMiss;
    return;
  }
  Close(&found->second);
  // If the server still has that version, a new descriptor will do.
  if (failure == LocalReplica::Failure::kChanged) entries_.erase(found);
}

}  // namespace picket
