// What directories limit, what they say for everything below them, and what names bear.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "picket/coding.h"

namespace picket::client {

// Limits of a directory and the use that is made of them: of everything in it, itself included, and of what was deleted
// from there and is still in the trash.
struct Quota {
  std::string path;
  std::optional<uint64_t> max_names;
  std::optional<uint64_t> max_bytes;  // of all replicas
  uint64_t names = 0;
  uint64_t bytes = 0;
  uint32_t default_replication = 0;   // the cluster's, from Client::Quotas; 0 if the master does not report it
  struct Amount {
    uint64_t names = 0;
    uint64_t bytes = 0;
  };
  Amount in_snapshots = {};   // the part of the usage that only snapshots hold
  Amount in_overwrites = {};  // unfinished overwrites, which join the usage when they close
  Amount in_trash = {};       // not part of the usage: it is deleted when the quota needs the room
};
// A limit that is not named stays as it is.
struct QuotaChange {
  std::optional<uint64_t> max_names;
  std::optional<uint64_t> max_bytes;
  bool clear_names = false;
  bool clear_bytes = false;
};

// For new files below a directory, and for what is deleted there; the nearest directory that says it counts.
// Of a change: what is not named stays, and 0 leaves it to the directory above.
struct DirectoryDefaults {
  std::optional<uint32_t> replication;
  std::optional<uint64_t> chunk_size;
  std::optional<uint64_t> trash_retention_ms;  // 0 is a time too
  bool inherit_trash_retention = false;        // leaves it to the directory above
};

// What applies to a path. An absent value is the cluster's; a file has a replication factor and chunk size of its own.
struct DirectoryPolicy {
  struct Inherited {
    uint64_t value = 0;
    std::string source;  // the path that sets it; empty if that is no longer above the snapshot
  };
  std::map<std::string, Inherited> defaults;  // by the name of the member of DirectoryDefaults
  CodingInfo coding;
};

// An extended attribute: "user." and a name; any bytes.
struct Xattr {
  std::string name;
  std::string value;
};

}  // namespace picket::client
