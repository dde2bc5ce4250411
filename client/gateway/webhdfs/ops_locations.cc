// The WebHDFS operations that say where a file's blocks are.
#include <fmt/format.h>

#include "client/gateway/hadoop/file_blocks.h"
#include "client/gateway/hadoop/operations.h"
#include "client/gateway/webhdfs/json.h"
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

std::string StorageTypesJson(size_t nodes) {
  return fmt::format("[{}]", fmt::join(std::vector<std::string_view>(nodes, R"("DISK")"), ","));
}

Task<Status> BlockLocationsOp(WebCall& call) {
  FileBlocks blocks;
  PICKET_CO_TRY(co_await LocateRange(call, &blocks));
  std::vector<std::string> items;
  for (uint64_t index = blocks.first; index < blocks.end; ++index) {
    std::vector<std::string> hosts, names, places;
    for (const DataNode& node : NodesOf(call.actor, blocks, index)) {
      hosts.push_back(JsonString(node.gateway->host()));
      names.push_back(JsonString(DataAddress(node)));
      places.push_back(JsonString(RackPath(node.gateway->rack()) + "/" + DataAddress(node)));
    }
    items.push_back(
        fmt::format(R"({{"cachedHosts":[],"corrupt":false,"hosts":[{}],"length":{},"names":[{}],"offset":{},)"
                    R"("storageTypes":{},"topologyPaths":[{}]}})",
                    fmt::join(hosts, ","), blocks.LengthOf(index), fmt::join(names, ","), blocks.OffsetOf(index),
                    StorageTypesJson(hosts.size()), fmt::join(places, ",")));
  }
  co_return call.Json(fmt::format(R"({{"BlockLocations":{{"BlockLocation":[{}]}}}})", fmt::join(items, ",")));
}

// WebHDFS clients never read a block by its name, so it has no real pool and an empty token.
std::string LocatedBlockJson(const Actor& actor, const FileBlocks& blocks, uint64_t index) {
  std::vector<std::string> nodes;
  for (const DataNode& node : NodesOf(actor, blocks, index)) {
    const proto::GatewayInfo& gateway = *node.gateway;
    nodes.push_back(fmt::format(R"({{"adminState":"NORMAL","hostName":{},"infoPort":{},"ipAddr":{},"ipcPort":{},)"
                                R"("name":{},"networkLocation":{},"storageID":{},"xferPort":{}}})",
                                JsonString(gateway.host()), gateway.http_port(), JsonString(gateway.ip()),
                                gateway.rpc_port(), JsonString(DataAddress(node)), JsonString(RackPath(gateway.rack())),
                                JsonString(node.Uuid()), gateway.data_port()));
  }
  return fmt::format(R"({{"block":{{"blockId":{0},"blockPoolId":"picket","generationStamp":1,"numBytes":{1}}},)"
                     R"("blockToken":{{"urlString":"AAAAAA"}},"cachedLocations":[],"isCorrupt":false,)"
                     R"("locations":[{2}],"startOffset":{0},"storageTypes":{3}}})",
                     blocks.OffsetOf(index), blocks.LengthOf(index), fmt::join(nodes, ","),
                     StorageTypesJson(nodes.size()));
}

// The form that Hadoop up to 3.3 asks for.
Task<Status> LocatedBlocksOp(WebCall& call) {
  FileBlocks blocks;
  PICKET_CO_TRY(co_await LocateRange(call, &blocks));
  std::vector<std::string> items;
  for (uint64_t index = blocks.first; index < blocks.end; ++index)
    items.push_back(LocatedBlockJson(call.actor, blocks, index));
  const std::string last = blocks.count == 0 ? "null" : LocatedBlockJson(call.actor, blocks, blocks.count - 1);
  co_return call.Json(
      fmt::format(R"({{"LocatedBlocks":{{"fileLength":{},"isLastBlockComplete":{},"isUnderConstruction":{},)"
                  R"("lastLocatedBlock":{},"locatedBlocks":[{}]}}}})",
                  blocks.status.length(), !blocks.last_open, blocks.status.open(), last, fmt::join(items, ",")));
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
