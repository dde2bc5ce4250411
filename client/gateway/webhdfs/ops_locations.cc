// The WebHDFS operations that say where a file's blocks are.
#include <string>
#include <utility>
#include <vector>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

std::vector<DataNode> NodesOf(const GatewayActor& actor, const FileBlocks& blocks, uint64_t index) {
  return actor.context.roster.ForRead(actor.client_address(), blocks.ChunkAt(index), blocks.status.replication());
}

std::string DataAddress(const DataNode& node) {
  return Endpoint(node.gateway->ip(), static_cast<uint16_t>(node.gateway->data_port())).ToString();
}

Json StorageTypesJson(size_t nodes) { return std::vector<std::string>(nodes, "DISK"); }

Json BlockLocationJson(const GatewayActor& actor, const FileBlocks& blocks, uint64_t index) {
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
Json LocatedBlockJson(const GatewayActor& actor, const FileBlocks& blocks, uint64_t index) {
  Json nodes = JsonArray(NodesOf(actor, blocks, index), DataNodeJson);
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

// kLocated: in the form that Hadoop up to 3.3 asks for.
template <bool kLocated>
Task<Status> LocationsOp(WebCall& call) {
  const auto offset = static_cast<uint64_t>(call.url.Number("offset", 0, 0));
  const auto length = static_cast<uint64_t>(call.url.Number("length", INT64_MAX, 0));
  PICKET_CO_TRY(call.url.problem());
  FileBlocks blocks;
  const Status located = co_await LocateBlocks(call.actor, call.actor.path, offset, length, &blocks);
  // Java asks this for each entry of a listing with locations, which a special file must not end.
  if (!located && located.error().detail != ErrorDetail::kSpecialFile) co_return located;
  const auto block =
      std::bind_front(kLocated ? LocatedBlockJson : BlockLocationJson, std::cref(call.actor), std::cref(blocks));
  Json items = Json::array();
  for (uint64_t index = blocks.first; index < blocks.end; ++index) items.push_back(block(index));
  if (!kLocated) co_return call.Answer({{"BlockLocations", {{"BlockLocation", std::move(items)}}}});
  co_return call.Answer({{"LocatedBlocks",
                          {{"fileLength", blocks.status.length()},
                           {"isLastBlockComplete", !blocks.last_open},
                           {"isUnderConstruction", blocks.status.open()},
                           {"lastLocatedBlock", blocks.count == 0 ? Json() : block(blocks.count - 1)},
                           {"locatedBlocks", std::move(items)}}}});
}

}  // namespace

void AddLocationOperations(WebOperations* operations) {
  operations->insert({
      {"getfileblocklocations", {"GET", LocationsOp<false>, kRefused}},
      {"get_block_locations", {"GET", LocationsOp<true>, kRefused}},
  });
}

}  // namespace picket::gateway
