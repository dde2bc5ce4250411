// How Picket's files, sessions and gateways appear to an HDFS client (docs/protocol/gateway.md). Pure.
//
// An HDFS block is a range of a file's bytes: its id is the offset of its first byte, and its pool names the file.
#pragma once

#include <string>

#include "client/core/session/location_cache.h"
#include "client/gateway/base/roster.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

// The data transfer protocol names no user, so the pool carries the one who asked for the block.
struct Pool {
  FileView file = InodeId();
  uint64_t chunk_size = 0;
  std::string user;

  static Pool Of(const proto::FileStatus& status, const std::string& user) {
    return {FileView(status), status.chunk_size(), user};
  }
  // For the blocks that a client writes. hdfs-native states a new name on each data connection, so the pool carries
  // the holder, in place of the snapshot that a writer never has. A Java client's does not: it keeps its pool through a
  // pipeline recovery, where a gateway of release 0.6.0 would issue a token for the pool without the holder.
  static Pool ForWriter(const proto::FileStatus& status, const std::string& user, const std::string& client_name);
  // kInvalidArgument for a block that no gateway has handed out.
  static Result<Pool> Of(const hadoop::Block& block);
  std::string ToString() const;
  // Of the session to which a data connection under that name writes.
  ClientId Holder(const std::string& client_name) const;
};

inline constexpr uint32_t kDiskStorage = 1;
inline constexpr uint64_t kReadStamp = 1;  // a grant changes a chunk's version, and readers could not be told

// The holder of a client's write sessions.
ClientId HolderOf(const std::string& user, const std::string& client_name);
// Java's DFSClient, as opposed to other implementations.
inline bool IsJavaClient(const std::string& client_name) { return client_name.starts_with("DFSClient_"); }
// colinmarc/hdfs, which rclone and hdfs-cli use.
inline bool IsGoClient(const std::string& client_name) { return client_name.starts_with("go-hdfs-"); }
inline bool IsHdfsNativeClient(const std::string& client_name) {
  return client_name.starts_with("hdfs_native_client-");
}
// Equal for a call and its retries at any gateway.
proto::MutationId MutationOf(const hadoop::RequestHeader& header, const std::string& user, std::string_view request);

// Like HDFS, drops all bits but rwx and sticky. Go's client sends its own file type bits along.
inline uint32_t ModeOf(const hadoop::Number& permission) { return static_cast<uint32_t>(permission.value() & 01777); }

// Hadoop sends the namespace of an extended attribute as a number.
std::string FullName(const hadoop::Xattr& xattr);
void DescribeXattrName(const std::string& full_name, hadoop::Xattr* out);

void DescribeAclEntry(const proto::AclEntry& entry, hadoop::AclEntry* out);
void Describe(const proto::FileStatus& status, hadoop::FileStatus* out);
void AddNode(const DataNode& node, hadoop::LocatedBlock* out);
// Everything but the nodes.
void DescribeBlock(const std::string& pool, uint64_t offset, uint64_t length, uint64_t stamp,
                   const hadoop::Token& token, hadoop::LocatedBlock* out);
void AddStorage(hadoop::LocatedBlock* out);

}  // namespace picket::gateway
