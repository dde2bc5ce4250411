#include "client/gateway/hdfs/mapping.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "client/core/links.h"
#include "client/gateway/hadoop/rules.h"
#include "common/base/chunk_size.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/printable.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway {
namespace {

constexpr uint64_t kMaxBlockOffset = uint64_t{1} << 62;  // so that adding a length cannot overflow
constexpr uint32_t kSnapshottableFlag = 8;
constexpr std::array<std::string_view, 5> kXattrSpaces = {"user", "trusted", "security", "system", "raw"};

// 0 means no client, and 1 the master.
uint64_t ClientIdOf(const std::string& text) { return LoadFixed<uint64_t>(Sha256(text).data()) | 2; }

bool TakeHex(std::string_view* text, uint64_t* value) {
  const size_t dot = text->find('.');
  if (dot == text->npos || !FromHex(text->substr(0, dot), value)) return false;
  text->remove_prefix(dot + 1);
  return true;
}

}  // namespace

std::string Pool::ToString() const {
  return fmt::format("{:x}.{:x}.{:x}.{}", file.inode.value, file.as_of, chunk_size, user);
}

Pool Pool::ForWriter(const proto::FileStatus& status, const std::string& user, const std::string& client_name) {
  Pool pool = Of(status, user);
  if (!IsJavaClient(client_name)) pool.file.as_of = HolderOf(user, client_name).value;
  return pool;
}

ClientId Pool::Holder(const std::string& client_name) const {
  return file.as_of != 0 ? ClientId(file.as_of) : HolderOf(user, client_name);
}

Result<Pool> Pool::Of(const hadoop::Block& block) {
  Pool pool;
  std::string_view text = block.pool();
  if (TakeHex(&text, &pool.file.inode.value) && TakeHex(&text, &pool.file.as_of) && TakeHex(&text, &pool.chunk_size) &&
      pool.file.inode && ValidChunkSize(pool.chunk_size) && block.id() < kMaxBlockOffset &&
      block.length() < kMaxBlockOffset) {
    pool.user = text;
    return pool;
  }
  return Fail(Code::kInvalidArgument, fmt::format("block {} of pool '{}' is not one of a Picket gateway", block.id(),
                                                  Printable(Abbreviated(block.pool()))));
}

ClientId HolderOf(const std::string& user, const std::string& client_name) {
  return ClientId(ClientIdOf(user + '\0' + client_name));
}

// Call ids wrap at 2^31, while the master refuses what is older than a client's newest answers. So every 2^20 calls
// count as another client, whose answers the master has dropped by the time the ids come round. The request's checksum
// keeps a reused id from being answered as another call.
proto::MutationId MutationOf(const hadoop::RequestHeader& header, const std::string& user, std::string_view request) {
  constexpr int kEraBits = 20;
  const auto call = static_cast<uint64_t>(header.call_id());
  proto::MutationId id;
  id.set_client(ClientIdOf(fmt::format("{}/{}/{}", call >> kEraBits, user, header.client_id())));
  id.set_sequence((call % (uint64_t{1} << kEraBits) + 1) << 32 | Crc32c(request));
  return id;
}

std::string FullName(const hadoop::Xattr& xattr) {
  return fmt::format("{}.{}", xattr.space() < kXattrSpaces.size() ? kXattrSpaces[xattr.space()] : "unknown",
                     xattr.name());
}

void DescribeXattrName(const std::string& full_name, hadoop::Xattr* out) {
  const size_t dot = full_name.find('.');
  const auto* const space = std::ranges::find(kXattrSpaces, std::string_view(full_name).substr(0, dot));
  out->set_space(space == kXattrSpaces.end() ? 0 : static_cast<uint32_t>(space - kXattrSpaces.begin()));
  out->set_name(full_name.substr(dot + 1));
}

void DescribeAclEntry(const proto::AclEntry& entry, hadoop::AclEntry* out) {
  out->set_type(entry.type());
  out->set_is_default(entry.is_default());
  out->set_rights(entry.rights());
  if (!entry.name().empty()) out->set_name(entry.name());
}

void Describe(const proto::FileStatus& status, hadoop::FileStatus* out) {
  const bool file = status.type() == proto::REGULAR;
  const bool symlink = links::IsSymlink(status);
  out->set_type(symlink ? 3 : file ? 2 : 1);
  if (symlink) out->set_symlink(status.special().target());
  out->mutable_name();
  out->set_length(file ? ShownLength(status) : 0);
  out->mutable_permission()->set_value(PermissionOf(status));
  if (status.extended_acl()) {
    constexpr uint32_t kHasAclFlag = 1;
    constexpr uint32_t kHadoop2AclBit = 1 << 12;
    out->set_flags(out->flags() | kHasAclFlag);
    out->mutable_permission()->set_value(PermissionOf(status) | kHadoop2AclBit);
  }
  out->set_owner(ShownName(status.owner()));
  out->set_group(ShownName(status.group()));
  out->set_mtime_ms(MillisOf(status));
  out->set_atime_ms(AccessMillisOf(status));
  out->set_file_id(status.inode());
  if (status.snapshottable()) out->set_flags(out->flags() | kSnapshottableFlag);
  if (!file || symlink) return;
  out->set_replication(status.replication());
  out->set_block_size(status.chunk_size());
}

void DescribeBlock(const std::string& pool, uint64_t offset, uint64_t length, uint64_t stamp,
                   const hadoop::Token& token, hadoop::LocatedBlock* out) {
  hadoop::Block* block = out->mutable_block();
  block->set_pool(pool);
  block->set_id(offset);
  block->set_stamp(stamp);
  block->set_length(length);
  out->set_offset(offset);
  out->set_corrupt(false);
  *out->mutable_token() = token;
}

// Java expects one entry for each node.
void AddStorage(hadoop::LocatedBlock* out) {
  out->add_cached(false);
  out->add_storage_types(kDiskStorage);
  out->add_storage_ids("picket");
}

void AddNode(const DataNode& node, hadoop::LocatedBlock* out) {
  const proto::GatewayInfo& gateway = *node.gateway;
  hadoop::Node* added = out->add_nodes();
  hadoop::NodeId* id = added->mutable_id();
  id->set_ip(gateway.ip());
  id->set_host(gateway.host());
  id->set_uuid(node.Uuid());
  id->set_data_port(gateway.data_port());
  id->set_http_port(gateway.http_port());
  id->set_rpc_port(gateway.rpc_port());
  added->set_location(RackPath(gateway.rack()));
  AddStorage(out);
}

}  // namespace picket::gateway
