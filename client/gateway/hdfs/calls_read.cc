// The calls that readers make: statuses, listings and block locations.
#include <bit>

#include "client/core/links.h"
#include "client/core/read/chunk_reader.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/secure/block_tokens.h"
#include "common/env/sync.h"

namespace picket::gateway {
namespace {

constexpr uint64_t kBlocksPerOpen = 1000;

// Java opens a file by asking for ten times its configured block size. It would ask for later blocks by path, and get
// those of whatever file is there by then, so it is given them now.
uint64_t BlocksForOpen(uint64_t offset, uint64_t length) {
  const bool opens = offset == 0 && length % (10 << 20) == 0 && std::has_single_bit(length / 10);
  return opens ? kBlocksPerOpen : 0;
}

Task<Status> DescribeLocations(GatewayActor& actor, std::string path, uint64_t offset, uint64_t length,
                               hadoop::LocatedBlocks* out) {
  FileBlocks file;
  PICKET_CO_TRY(co_await LocateBlocks(actor, std::move(path), offset, length, &file, BlocksForOpen(offset, length)));
  const std::string pool = Pool::Of(file.status, actor.user()).ToString();
  const hadoop::Token token = IssueBlockToken(actor, pool, AccessMode::kRead, file.revision);
  const auto describe = [&](uint64_t index, hadoop::LocatedBlock* block) {
    DescribeBlock(pool, file.OffsetOf(index), file.LengthOf(index), kReadStamp, token, block);
    for (const DataNode& node :
         actor.context.roster.ForRead(actor.client_address(), file.ChunkAt(index), file.status.replication()))
      AddNode(node, block);
  };
  for (uint64_t index = file.first; index < file.end; ++index) describe(index, out->add_blocks());
  if (file.count > 0) describe(file.count - 1, out->mutable_last());
  // Java adds the length of an open block itself, which it gets from getReplicaVisibleLength.
  out->set_length(file.last_open ? file.OffsetOf(file.count - 1) : file.status.length());
  out->set_under_construction(file.status.open());
  out->set_last_complete(!file.last_open);
  co_return Status();
}

Task<Status> GetBlockLocationsCall(GatewayActor& actor, const hadoop::PathAndNumbers& request,
                                   hadoop::LocationsResponse* response) {
  return DescribeLocations(actor, actor.path, request.first(), request.second(), response->mutable_locations());
}

// A missing path is an empty response.
template <bool kLocated>
Task<Status> GetFileInfoCall(GatewayActor& actor, const PathRequest&, hadoop::StatusResponse* response) {
  proto::FileStatus status;
  const Status found = co_await Stat(actor, &status);
  if (!found) co_return IsAbsent(found.error()) ? Status() : found;
  Describe(status, response->mutable_status());
  if (!kLocated || status.type() != proto::REGULAR || links::IsSymlink(status)) co_return Status();
  co_return co_await DescribeLocations(actor, actor.path, 0, UINT64_MAX,
                                       response->mutable_status()->mutable_locations());
}

Task<> LocateEntry(GatewayActor* actor, hadoop::FileStatus* entry, Status* outcome) {
  if (entry->type() != 2 || !*outcome) co_return;
  const std::string path = actor->PathOfEntry(entry->name());
  hadoop::LocatedBlocks* locations = entry->mutable_locations();
  Status located = co_await DescribeLocations(*actor, path, 0, UINT64_MAX, locations);
  if (located) co_return;
  if (!IsListedWithoutBlocks(located.error())) *outcome = std::move(located);
  locations->set_length(entry->length());
  locations->set_under_construction(false);
  locations->set_last_complete(true);
}

Task<Status> GetListingCall(GatewayActor& actor, const hadoop::PathAndText& request,
                            hadoop::ListingResponse* response) {
  const bool located = request.flag() != 0;
  proto::ListResponse page;
  const Status listed = co_await List(actor, request.text(), &page);
  if (!listed) co_return IsAbsent(listed.error()) ? Status() : listed;
  hadoop::ListingResponse::Listing* listing = response->mutable_listing();
  uint64_t blocks = 0;
  for (const proto::FileStatus& status : page.entries()) {
    if (located && blocks >= kBlocksPerListing) break;
    blocks += status.length() / std::max<uint64_t>(status.chunk_size(), 1);
    hadoop::FileStatus* entry = listing->add_entries();
    Describe(status, entry);
    if (!page.is_file()) entry->set_name(status.name());
  }
  listing->set_remaining(page.more() || listing->entries_size() < page.entries_size() ? 1 : 0);
  Status outcome;
  if (located) {
    co_await InLanes(&actor.context.env, kLocateLanes, static_cast<size_t>(listing->entries_size()), [&](size_t i) {
      return LocateEntry(&actor, listing->mutable_entries(static_cast<int>(i)), &outcome);
    });
  }
  co_return outcome;
}

template <bool kChunkSize>
Task<Status> FileFactCall(Actor& actor, const PathRequest&, hadoop::Number* response) {
  proto::FileStatus status;
  PICKET_CO_TRY(co_await StatFile(actor, &status));
  response->set_value(kChunkSize ? status.chunk_size() : !status.open());
  co_return Status();
}

Task<Status> VisibleLengthCall(GatewayActor& actor, const hadoop::BlockRequest& request, hadoop::Number* response) {
  PICKET_CO_ASSIGN(access, co_await AuthorizeBlock(actor, request.block()));
  const auto chunks = actor.context.client.As(access.caller).chunks();
  const uint64_t index = request.block().id() / access.pool.chunk_size;
  PICKET_CO_ASSIGN(file, co_await chunks->Locate(access.pool.file, index, 1));
  response->set_value(0);  // if a recovery has dropped the empty chunk
  if (file.chunks().empty() || file.chunks(0).index() != index) co_return Status();
  response->set_value(file.chunks(0).length());
  if (file.chunks(0).sealed()) co_return Status();
  PICKET_CO_ASSIGN(probe, co_await ChunkReader::Read(chunks, access.pool.file, index, 0, 0));
  response->set_value(probe.readable);
  co_return Status();
}

Task<> VerifyInBackground(HdfsContext* hdfs, Task<> verification) {
  co_await std::move(verification);
  hdfs->verifying = false;
}

// The chunkservers check the claim themselves (HDFS-1371), one chunk at a time. Scrubbing finds what is skipped.
Task<Status> ReportBadBlocksCall(RpcActor& actor, const hadoop::BlockResponse& request, hadoop::Empty*) {
  const hadoop::Block& block = request.block().block();
  PICKET_CO_ASSIGN(pool, Pool::Of(block));
  if (std::exchange(actor.hdfs.verifying, true)) co_return Status();
  actor.context.env.Spawn(VerifyInBackground(
      &actor.hdfs, ChunkReader::VerifyReplicas(actor.fs.chunks(), pool.file, block.id() / pool.chunk_size)));
  co_return Status();
}

}  // namespace

void AddReadCalls(Calls* calls) {
  calls->insert({
      {"getBlockLocations", CallOf(GetBlockLocationsCall)},
      {"getFileInfo", CallOf(GetFileInfoCall<false>)},
      {"getFileLinkInfo", CallOf(GetFileInfoCall<false>)},
      {"getLocatedFileInfo", CallOf(GetFileInfoCall<true>)},
      {"getListing", CallOf(GetListingCall)},
      {"getPreferredBlockSize", CallOf(FileFactCall<true>)},
      {"isFileClosed", CallOf(FileFactCall<false>)},
      {"reportBadBlocks", CallOf(ReportBadBlocksCall)},
      {"getReplicaVisibleLength", CallOf(VisibleLengthCall)},
  });
}

}  // namespace picket::gateway
