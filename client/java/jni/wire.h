// The arguments and results that cross JNI as one byte array; Request.java and Reply.java are the other side. A number
// is 8 bytes in the machine's order. Bytes, UTF-8 text and lists begin with their length. Pure.
//
// JNI's own strings are not used, because its modified UTF-8 spells NUL and emoji differently from Picket's names.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "picket/hadoop.h"

namespace picket::java {

namespace hadoop = client::hadoop;

template <class T>
concept Number = std::integral<T> || std::is_enum_v<T>;

// Beyond its end it yields zeros and empty values.
class Decoder {
 public:
  explicit Decoder(std::string bytes) : bytes_(std::move(bytes)) {}

  template <class T>
  T Take() {
    if constexpr (Number<T>) {
      int64_t number = 0;
      const std::string_view bytes = Next(sizeof number);
      std::memcpy(&number, bytes.data(), bytes.size());
      return static_cast<T>(number);
    } else if constexpr (std::same_as<T, std::string>) {
      return T(Next(Take<size_t>()));
    } else if constexpr (std::same_as<T, client::AclEntry>) {
      return {Take<client::AclType>(), Take<std::string>(), Take<uint32_t>(), Take<bool>()};
    } else {
      T list;
      for (size_t left = std::min(Take<size_t>(), bytes_.size()); left > 0; --left)
        list.push_back(Take<typename T::value_type>());
      return list;
    }
  }

 private:
  std::string_view Next(size_t size) {
    const std::string_view next = std::string_view(bytes_).substr(taken_, size);
    taken_ += next.size();
    return next;
  }

  std::string bytes_;
  size_t taken_ = 0;
};

struct Request {
  explicit Request(std::string bytes) : arguments(std::move(bytes)) {}

  Decoder arguments;
  std::string operation = arguments.Take<std::string>();
  std::string path = arguments.Take<std::string>();
};

// A structure is its fields, in the order of their declaration.
class Encoder {
 public:
  static std::string Encode(const auto&... values) {
    Encoder encoder;
    encoder.Put(values...);
    return std::move(encoder.bytes_);
  }

 private:
  void Put(const auto&... values) { (PutOne(values), ...); }
  void PutOne(Number auto value) {
    const auto number = static_cast<int64_t>(value);
    bytes_.append(reinterpret_cast<const char*>(&number), sizeof number);
  }
  void PutOne(std::string_view text) {
    PutOne(text.size());
    bytes_ += text;
  }
  template <class T>
  void PutOne(const std::vector<T>& list) {
    PutOne(list.size());
    for (const T& item : list) PutOne(item);
  }
  template <class T>
  void PutOne(const std::optional<T>& value) {
    PutOne(value.has_value());
    if (value) PutOne(*value);
  }
  void PutOne(const client::AclEntry& entry) { Put(entry.type, entry.name, entry.rights, entry.is_default); }
  void PutOne(const client::Xattr& xattr) { Put(xattr.name, xattr.value); }
  void PutOne(const hadoop::FileInfo& info) {
    Put(info.file_id, info.length, info.directory, info.replication, info.block_size, info.mtime_ms, info.atime_ms,
        info.permission, info.owner, info.group, info.link_target, info.has_acl, info.snapshottable);
  }
  void PutOne(const hadoop::Block::Server& server) { Put(server.host, server.address, server.rack); }
  void PutOne(const hadoop::Block& block) { Put(block.offset, block.length, block.hole, block.servers); }
  void PutOne(const hadoop::Listing::Entry& entry) { Put(entry.name, entry.info, entry.blocks); }
  void PutOne(const hadoop::Listing& listing) { Put(listing.more, listing.entries); }
  void PutOne(const hadoop::Checksum& checksum) { Put(checksum.bytes_per_crc, checksum.crcs_per_block, checksum.sum); }
  void PutOne(const hadoop::Usage::Counts& counts) {
    Put(counts.length, counts.files, counts.directories, counts.space);
  }
  void PutOne(const hadoop::Usage& usage) {
    Put(usage.total, usage.in_snapshots, usage.coding_policy, usage.name_quota, usage.space_quota);
  }
  void PutOne(const hadoop::AclStatus& acl) { Put(acl.info, acl.entries); }
  void PutOne(const hadoop::DiffEntry& entry) { Put(entry.label, entry.path, entry.target); }
  void PutOne(const hadoop::ServerDefaults& defaults) {
    Put(defaults.user, defaults.block_size, defaults.bytes_per_crc, defaults.packet_bytes, defaults.replication,
        defaults.buffer_bytes, defaults.storage_policy);
  }
  void PutOne(const hadoop::Capacity& space) { Put(space.total_bytes, space.used_bytes, space.remaining_bytes); }

  std::string bytes_;
};

}  // namespace picket::java
