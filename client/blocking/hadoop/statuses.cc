#include "client/blocking/hadoop/statuses.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/core/links.h"
#include "client/hadoop/file_blocks.h"
#include "client/hadoop/operations.h"
#include "common/env/sync.h"

namespace picket::client::hadoop {
namespace {

Task<picket::Result<std::vector<Block>>> BlocksAt(rules::Actor& actor, std::string path, uint64_t offset,
                                                  uint64_t length) {
  rules::FileBlocks file;
  PICKET_CO_TRY(co_await rules::LocateBlocks(actor, std::move(path), offset, length, &file));
  std::vector<Block> blocks;
  for (uint64_t index = file.first; index < file.end; ++index) {
    const proto::ChunkLocation* chunk = file.ChunkAt(index);
    blocks.push_back({.offset = file.OffsetOf(index), .length = file.LengthOf(index), .hole = chunk == nullptr});
    if (chunk == nullptr) continue;
    for (const proto::ReplicaLocation& replica : chunk->replicas()) {
      if (!replica.readable()) continue;
      const Endpoint address(replica.hop().host(), static_cast<uint16_t>(replica.hop().port()));
      blocks.back().servers.push_back({address.host, address.ToString(), rules::RackPath(replica.rack())});
    }
  }
  co_return blocks;
}

Task<> AddBlocks(rules::Actor* actor, Listing::Entry* entry, Status* outcome) {
  if (!*outcome || entry->info.directory) co_return;
  std::string path = actor->PathOfEntry(entry->name);
  auto blocks = co_await BlocksAt(*actor, std::move(path), 0, UINT64_MAX);
  if (blocks) {
    entry->blocks = std::move(*blocks);
  } else if (!rules::IsListedWithoutBlocks(blocks.error())) {
    *outcome = Fail(blocks.error());
  }
}

// How many of its entries one reply has if they come with their blocks.
int CountLocated(const proto::ListResponse& page) {
  int count = 0;
  for (uint64_t blocks = 0; count < page.entries_size() && blocks < rules::kBlocksPerListing; ++count) {
    blocks += page.entries(count).length() / std::max<uint64_t>(page.entries(count).chunk_size(), 1);
  }
  return count;
}

}  // namespace

FileInfo InfoOf(const proto::FileStatus& status) {
  const bool symlink = links::IsSymlink(status);
  const bool file = status.type() == proto::REGULAR && !symlink;
  return {.file_id = status.inode(),
          .length = file ? rules::ShownLength(status) : 0,
          .directory = status.type() != proto::REGULAR,
          .replication = file ? status.replication() : 0,
          .block_size = file ? status.chunk_size() : 0,
          .mtime_ms = static_cast<int64_t>(rules::MillisOf(status)),
          .atime_ms = static_cast<int64_t>(rules::AccessMillisOf(status)),
          .permission = rules::PermissionOf(status),
          .owner = rules::ShownName(status.owner()),
          .group = rules::ShownName(status.group()),
          .link_target = symlink ? status.special().target() : std::string(),
          .has_acl = status.extended_acl(),
          .snapshottable = status.snapshottable()};
}

Task<picket::Result<std::optional<FileInfo>>> FindInfo(rules::Actor& actor) {
  proto::FileStatus status;
  const Status found = co_await rules::Stat(actor, &status);
  if (!found && !rules::IsAbsent(found.error())) co_return Fail(found.error());
  co_return found ? std::optional(InfoOf(status)) : std::nullopt;
}

Task<picket::Result<Listing>> ListInfos(rules::Actor& actor, std::string start_after, bool with_blocks) {
  proto::ListResponse page;
  PICKET_CO_TRY(co_await rules::List(actor, std::move(start_after), &page));
  const int count = with_blocks ? CountLocated(page) : page.entries_size();
  Listing listing{.more = page.more() || count < page.entries_size()};
  for (int i = 0; i < count; ++i) {
    listing.entries.push_back({page.is_file() ? std::string() : page.entries(i).name(), InfoOf(page.entries(i))});
  }
  Status outcome;
  const auto locate = [&](size_t i) { return AddBlocks(&actor, &listing.entries[i], &outcome); };
  if (with_blocks) co_await InLanes(&actor.fs.env(), rules::kLocateLanes, listing.entries.size(), locate);
  PICKET_CO_TRY(outcome);
  co_return listing;
}

Task<picket::Result<std::vector<Block>>> FindBlocks(rules::Actor& actor, uint64_t offset, uint64_t length) {
  return BlocksAt(actor, actor.path, offset, length);
}

}  // namespace picket::client::hadoop
