// The master's rows before or after a batch, read by the disk format alone (docs/formats/master.md).
// Valid only within a batch hook.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_store.h"

namespace picket::sim {

class MetadataRows {
 public:
  using Changed = std::map<std::string, std::optional<std::string>>;

  // The rows of the store, with those of `batch` on top.
  MetadataRows(MetaStore* store, const Batch& batch);

  const Changed& changed() const { return changed_; }
  // The simulated disk has failed a read, so the answers mean nothing.
  bool unreadable() const { return unreadable_; }

  std::optional<std::string> Value(const std::string& key);
  std::set<std::string> Keys(std::string_view prefix);
  template <class Message>
  std::optional<Message> Row(const std::string& key) {
    const auto value = Value(key);
    Message message;
    return value && message.ParseFromString(*value) ? std::optional(std::move(message)) : std::nullopt;
  }
  std::optional<record::Inode> Inode(uint64_t id) { return Row<record::Inode>(keys::Inode(InodeId(id))); }
  std::optional<record::Session> Session(uint64_t id) { return Row<record::Session>(keys::Session(InodeId(id))); }
  std::optional<record::Guard> Guard(uint64_t id) { return Row<record::Guard>(keys::Guard(InodeId(id))); }

  struct Place {
    bool live = false;   // below the root, and outside the trash
    uint64_t guard = 0;  // the outermost guarded directory at or above it
    std::string path;
  };
  // Of a directory, or of a file's first name.
  const Place& PlaceOf(uint64_t id);
  // The guard of each live name, including the one that a pending file will get. 0 stands for an unguarded name.
  std::set<uint64_t> GuardsOf(uint64_t id, const record::Inode& inode);
  // The inode of the lock file. REQUIRES: the guard exists.
  uint64_t LockOf(uint64_t guard);
  // The session of a lock that a client holds exclusively.
  std::optional<record::Session> HeldLock(uint64_t lock);
  bool IsVolume(uint64_t guard) { return Guard(guard).value_or(record::Guard()).has_volume(); }
  // Whether the attachment is one of that volume, and has not ended.
  bool HoldsVolume(uint64_t attachment, uint64_t guard);

 private:
  MetaStore* store_;
  Changed changed_;
  std::map<uint64_t, Place> places_;
  bool unreadable_ = false;
};

// The first field of a key.
inline uint64_t FirstNumberOf(std::string_view key) { return keys::LastNumber(key.substr(0, 1 + sizeof(uint64_t))); }

}  // namespace picket::sim
