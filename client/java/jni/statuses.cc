#include "client/java/jni/statuses.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/core/links.h"
#include "client/gateway/hadoop/file_blocks.h"
#include "client/gateway/hadoop/operations.h"
#include "common/env/sync.h"

namespace picket::java {
namespace {

using gateway::Actor;

// A hole has no servers.
void PutServers(const proto::ChunkLocation& chunk, Encoder& reply) {
  reply.Put(std::ranges::count_if(chunk.replicas(), &proto::ReplicaLocation::readable));
  for (const proto::ReplicaLocation& replica : chunk.replicas()) {
    if (!replica.readable()) continue;
    const Endpoint address(replica.hop().host(), static_cast<uint16_t>(replica.hop().port()));
    reply.Put(address.host, address.ToString(), gateway::RackPath(replica.rack()));
  }
}

Task<Status> PutBlocks(Actor& actor, std::string path, uint64_t offset, uint64_t length, Encoder& reply) {
  gateway::FileBlocks file;
  PICKET_CO_TRY(co_await gateway::LocateBlocks(actor, std::move(path), offset, length, &file));
  reply.Put(file.end - file.first);
  for (uint64_t index = file.first; index < file.end; ++index) {
    const proto::ChunkLocation* chunk = file.ChunkAt(index);
    reply.Put(file.OffsetOf(index), file.LengthOf(index), /*hole=*/chunk == nullptr);
    PutServers(chunk != nullptr ? *chunk : proto::ChunkLocation::default_instance(), reply);
  }
  co_return Status();
}

Task<> PutBlocksOfEntry(Actor* actor, std::string path, bool is_file, Encoder* entry, Status* outcome) {
  if (!*outcome) co_return;
  if (is_file) {
    Status located = co_await PutBlocks(*actor, std::move(path), 0, UINT64_MAX, *entry);
    if (located) co_return;
    if (!gateway::IsListedWithoutBlocks(located.error())) *outcome = std::move(located);
  }
  entry->Put(0);
}

// How many of its entries one reply has if they come with their blocks.
int CountLocated(const proto::ListResponse& page) {
  int count = 0;
  for (uint64_t blocks = 0; count < page.entries_size() && blocks < gateway::kBlocksPerListing; ++count) {
    blocks += page.entries(count).length() / std::max<uint64_t>(page.entries(count).chunk_size(), 1);
  }
  return count;
}

}  // namespace

void PutStatus(const proto::FileStatus& status, Encoder& reply) {
  const bool symlink = links::IsSymlink(status);
  const bool file = status.type() == proto::REGULAR && !symlink;
  reply.Put(status.inode(), file ? gateway::ShownLength(status) : 0, status.type() != proto::REGULAR,
            file ? status.replication() : 0, file ? status.chunk_size() : 0, gateway::MillisOf(status),
            gateway::AccessMillisOf(status), gateway::PermissionOf(status), gateway::ShownName(status.owner()),
            gateway::ShownName(status.group()), symlink ? status.special().target() : std::string(),
            status.extended_acl(), status.snapshottable());
}

Task<Status> GetFileInfo(Actor& actor, Decoder& /*arguments*/, Encoder& reply) {
  proto::FileStatus status;
  const Status found = co_await gateway::Stat(actor, &status);
  if (!found && !gateway::IsAbsent(found.error())) co_return found;
  reply.Put(found.has_value());
  if (found) PutStatus(status, reply);
  co_return Status();
}

Task<Status> GetListing(Actor& actor, Decoder& arguments, Encoder& reply) {
  auto start_after = arguments.Take<std::string>();
  const auto located = arguments.Take<bool>();
  proto::ListResponse page;
  PICKET_CO_TRY(co_await gateway::List(actor, std::move(start_after), &page));
  const int count = located ? CountLocated(page) : page.entries_size();
  std::vector<Encoder> blocks(located ? count : 0);
  Status outcome;
  const auto locate = [&](size_t i) {
    const proto::FileStatus& entry = page.entries(static_cast<int>(i));
    const std::string path = page.is_file() ? actor.path : actor.path + "/" + entry.name();
    return PutBlocksOfEntry(&actor, path, entry.type() == proto::REGULAR, &blocks[i], &outcome);
  };
  co_await InLanes(&actor.fs.env(), gateway::kLocateLanes, blocks.size(), locate);
  PICKET_CO_TRY(outcome);

  reply.Put(/*more=*/page.more() || count < page.entries_size(), count);
  for (int i = 0; i < count; ++i) {
    reply.Put(page.is_file() ? std::string_view() : page.entries(i).name());
    PutStatus(page.entries(i), reply);
    if (located) reply.Append(blocks[i]);
  }
  co_return Status();
}

Task<Status> GetBlockLocations(Actor& actor, Decoder& arguments, Encoder& reply) {
  const auto offset = arguments.Take<uint64_t>();
  const auto length = arguments.Take<uint64_t>();
  return PutBlocks(actor, actor.path, offset, length, reply);
}

}  // namespace picket::java
