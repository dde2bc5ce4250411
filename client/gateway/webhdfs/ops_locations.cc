// The WebHDFS operations that say where a file's blocks are.
#include <string>
#include <utility>
#include <vector>

#include "client/gateway/hadoop/file_blocks.h"
#include "client/gateway/hadoop/operations.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

Task<Status> LocateRange(WebCall& call, FileBlocks* blocks) {
  const auto offset = static_cast<uint64_t>(call.url.Number("offset", 0, 0));
  const auto length = static_cast<uint64_t>(call.url.Number("length", INT64_MAX, 0));
  PICKET_CO_TRY(call.url.problem());
  Status located = co_await LocateBlocks(call.actor, call.actor.path, offset, length, blocks);
  // Java asks this for each entry of a listing with locations, which a special file must not end.
  co_return !located && located.error().detail == ErrorDetail::kSpecialFile ? Status() : located;
}

std::vector<DataNode> NodesOf(const Actor& actor, const FileBlocks& blocks, uint64_t index) {
  return actor.context.roster.ForRead(actor.client_address(), blocks.ChunkAt(index), blocks.status.replication());
}

std::string DataAddress(const DataNode& node) {
  return Endpoint(node.gateway->ip(), static_cast<uint16_t>(node.gateway->data_port())).ToString();
}

Json StorageTypesJson(size_t nodes) { return std::vector<std::string>(nodes, "DISK"); }

Json BlockLocationJson(const Actor& actor, const FileBlocks& blocks, uint64_t index) {
  std::vector<std::string> hosts, names, places;
  for (const DataNode& node : NodesOf(actor, blocks, index)) {
    hosts.push_back(node.gateway->host());
    names.push_back(DataAddress(node));
    places.push_back(RackPath(node.gateway->rack()) + "/" + DataAddress(node));
  }
  return {{"cachedHosts", Json::array()},
          {"corrupt", false},
          {"hosts", hosts},
          {"length", blocks.LengthOf(index)},
          {"names", names},
          {"offset", blocks.OffsetOf(index)},
          {"storageTypes", StorageTypesJson(hosts.size())},
          {"topologyPaths", places}};
}

Task<Status> BlockLocationsOp(WebCall& call) {
  FileBlocks blocks;
  PICKET_CO_TRY(co_await LocateRange(call, &blocks));
  Json items = Json::array();
  for (uint64_t index = blocks.first; index < blocks.end; ++index)
    items.push_back(BlockLocationJson(call.actor, blocks, index));
  co_return call.Answer({{"BlockLocations", {{"BlockLocation", std::move(items)}}}});
}

Json DataNodeJson(const DataNode& node) {
  const proto::GatewayInfo& gateway = *node.gateway;
  return {{"adminState", "NORMAL"},
          {"hostName", gateway.host()},
          {"infoPort", gateway.http_port()},
          {"ipAddr", gateway.ip()},
          {"ipcPort", gateway.rpc_port()},
          {"name", DataAddress(node)},
          {"networkLocation", RackPath(gateway.rack())},
          {"storageID", node.Uuid()},
          {"xferPort", gateway.data_port()}};
}

// WebHDFS clients never read a block by its name, so it has no real pool and an empty token.
Json LocatedBlockJson(const Actor& actor, const FileBlocks& blocks, uint64_t index) {
  Json nodes = Json::array();
  for (const DataNode& node : NodesOf(actor, blocks, index)) nodes.push_back(DataNodeJson(node));
  const size_t count = nodes.size();
  const uint64_t offset = blocks.OffsetOf(index);
  return {
      {"block",
       {{"blockId", offset}, {"blockPoolId", "picket"}, {"generationStamp", 1}, {"numBytes", blocks.LengthOf(index)}}},
      {"blockToken", {{"urlString", "AAAAAA"}}},
      {"cachedLocations", Json::array()},
      {"isCorrupt", false},
      {"locations", std::move(nodes)},
      {"startOffset", offset},
      {"storageTypes", StorageTypesJson(count)}};
}

// The form that Hadoop up to 3.3 asks for.
Task<Status> LocatedBlocksOp(WebCall& call) {
  FileBlocks blocks;
  PICKET_CO_TRY(co_await LocateRange(call, &blocks));
  Json items = Json::array();
  for (uint64_t index = blocks.first; index < blocks.end; ++index)
    items.push_back(LocatedBlockJson(call.actor, blocks, index));
  Json last = blocks.count == 0 ? Json() : LocatedBlockJson(call.actor, blocks, blocks.count - 1);
  co_return call.Answer({{"LocatedBlocks",
                          {{"fileLength", blocks.status.length()},
                           {"isLastBlockComplete", !blocks.last_open},
                           {"isUnderConstruction", blocks.status.open()},
                           {"lastLocatedBlock", std::move(last)},
                           {"locatedBlocks", std::move(items)}}}});
}

}  // namespace

void AddLocationOperations(WebOperations* operations) {
  using enum WebOperation::Conditions;
  operations->insert({
      {"getfileblocklocations", {"GET", BlockLocationsOp, kRefused}},
      {"get_block_locations", {"GET", LocatedBlocksOp, kRefused}},
  });
}

}  // namespace picket::gateway
