// The calls about the cluster as a whole, and the names of those that are refused.
#include <algorithm>
#include <array>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "common/base/hex.h"
#include "proto/fsck.pb.h"

namespace picket::gateway {
namespace {

Task<Status> ServerDefaultsCall(GatewayActor& actor, const hadoop::Empty&, hadoop::DefaultsResponse* response) {
  PICKET_CO_ASSIGN(cluster, co_await actor.fs.Gateways(/*defaults_only=*/true));
  hadoop::DefaultsResponse::Defaults* defaults = response->mutable_defaults();
  defaults->set_block_size(cluster.default_chunk_size());
  defaults->set_bytes_per_checksum(kCrcUnit);
  defaults->set_packet_size(kWritePacketBytes);
  defaults->set_replication(cluster.default_replication());
  defaults->set_buffer_size(kFileBufferBytes);
  defaults->set_encrypt_data_transfer(actor.verified != nullptr);
  defaults->set_checksum_type(static_cast<uint32_t>(CrcType::kCrc32c));
  defaults->set_storage_policy(kHotPolicyId);
  co_return Status();
}

// Java reads this as -1, which is what Hadoop's client returns for a figure that the NameNode does not give.
uint64_t CountedOrUnknown(const proto::ClusterReportResponse& report, uint64_t count) {
  return report.counting() ? UINT64_MAX : count;
}

Task<Status> FsStatsCall(Actor& actor, const hadoop::Empty&, hadoop::SixNumbers* response) {
  PICKET_CO_ASSIGN(report, co_await actor.fs.Report());
  const Capacity capacity = CapacityOf(report);
  response->set_first(capacity.total);
  response->set_second(capacity.used);
  response->set_third(capacity.remaining);
  response->set_fourth(CountedOrUnknown(report, report.chunks_under_goal()));
  response->set_fifth(0);  // a chunk with only corrupt replicas counts as missing
  response->set_sixth(CountedOrUnknown(report, report.chunks_missing()));
  co_return Status();
}

// To Hadoop a coded chunk is an ordinary block, so the counts of block groups are all zero.
template <bool kReplicated>
Task<Status> BlockStatsCall(Actor& actor, const hadoop::Empty&, hadoop::SixNumbers* response) {
  proto::ClusterReportResponse report;
  if (kReplicated) PICKET_CO_TRY(co_await AsStatus(actor.fs.Report(), &report));
  response->set_first(CountedOrUnknown(report, report.chunks_under_goal()));
  response->set_second(0);  // corrupt: counted as under-replicated or missing
  response->set_third(CountedOrUnknown(report, report.chunks_missing()));
  response->set_fourth(0);  // missing with a replication factor of 1: not counted separately
  response->set_fifth(0);   // from the future: quarantined
  response->set_sixth(CountedOrUnknown(report, report.garbage_chunks()));
  co_return Status();
}

// The files with a chunk that cannot be read. Java stops at the first empty page, so this goes on until it finds one.
Task<Status> CorruptFilesCall(GatewayActor& actor, const hadoop::PathAndText& request,
                              hadoop::CorruptFilesResponse* response) {
  constexpr char kLastCookie[] = "end";
  hadoop::CorruptFilesResponse::Page* out = response->mutable_page();
  out->set_cookie(kLastCookie);
  if (request.text() == kLastCookie) co_return Status();
  auto cursor = BytesFromHex(request.text());
  if (!cursor)
    co_return Fail(Code::kInvalidArgument, "the cookie is not from an earlier answer; start again without it");
  PICKET_CO_ASSIGN(report, co_await actor.fs.Report());
  // Saves the walk on a healthy cluster. A master that is still counting reports no chunks.
  if (report.chunk_count() > 0 && report.chunks_missing() == 0) co_return Status();
  Env& env = actor.context.env;
  for (const Mono end = env.Now() + actor.context.options.operation_timeout; env.Now() < end;) {
    const auto page = co_await actor.fs.admin().FsckPage(actor.path, *cursor);
    if (!page) co_return IsAbsent(page.error()) ? Status() : Fail(page.error());
    for (const proto::FsckFile& file : page->files()) {
      if (file.state() >= proto::Health::MISSING) out->add_paths(actor.names.Shown(file.path()));
    }
    cursor = page->cursor();
    if (cursor->empty()) co_return Status();
    if (out->paths().empty()) continue;
    out->set_cookie(BytesToHex(*cursor));
    co_return Status();
  }
  co_return Fail(
      Error(Code::kUnsupported, "'" + actor.request.path + "' is too large to search within operation_timeout")
          .WithNextStep("ask for a subdirectory, or run picket fsck"));
}

// The chunkservers, because they have the capacity.
Task<Status> DatanodeReportCall(GatewayActor& actor, const hadoop::Number& request, hadoop::NodesResponse* response) {
  enum Type : uint8_t { kAll = 1, kLive = 2, kDead = 3, kDecommissioning = 4, kInMaintenance = 6 };
  constexpr std::array<std::string_view, 5> kAdminStates = {"in service", "decommissioning", "decommissioned", "",
                                                            "maintenance"};
  PICKET_CO_ASSIGN(report, co_await actor.fs.ReportServers());
  const uint64_t type = request.value();
  for (const proto::ServerReport& server : report.servers()) {
    const bool wanted = type == kAll || type == (server.state() == "dead" ? kDead : kLive) ||
                        (type == kDecommissioning && server.duty() == "decommissioning") ||
                        (type == kInMaintenance && server.duty() == "maintenance");
    if (!wanted) continue;
    hadoop::Node* node = response->add_nodes();
    hadoop::NodeId* id = node->mutable_id();
    id->set_ip(server.hop().host());
    id->set_host(server.hop().host());
    id->set_uuid(ToHex(server.hop().server()));
    id->set_data_port(server.hop().port());
    id->set_http_port(0);
    id->set_rpc_port(0);
    node->set_capacity(server.total_bytes());
    node->set_used(server.replica_bytes());
    node->set_pool_used(server.replica_bytes());
    node->set_remaining(server.free_bytes());
    node->set_last_update_ms(
        static_cast<uint64_t>(actor.context.env.WallNanos() / 1'000'000 - server.last_heartbeat_ms_ago()));
    node->set_location(RackPath(server.rack()));
    const auto* const state = std::ranges::find(kAdminStates, server.duty());
    node->set_admin_state(state == kAdminStates.end() ? 0 : static_cast<uint32_t>(state - kAdminStates.begin()));
    node->set_blocks(static_cast<uint32_t>(server.replica_count()));
  }
  co_return Status();
}

// True only if changes are refused. Picket's safe mode after a start accepts them.
Task<Status> SafeModeCall(Actor& actor, const hadoop::Number& request, hadoop::Number* response) {
  using Request = proto::SafeModeRequest;
  constexpr std::array kActions = {Request::LEAVE, Request::ENTER, Request::GET, Request::FORCE_EXIT};
  if (request.value() - 1 >= kActions.size())
    co_return Fail(Code::kInvalidArgument, "there is no such safe mode action");
  PICKET_CO_ASSIGN(state, co_await actor.fs.admin().SetSafeMode(kActions[request.value() - 1]));
  response->set_value(state.mode() == proto::SafeModeResponse::MANUAL ? 1 : 0);
  co_return Status();
}

Task<Status> OpenFilesCall(Actor& actor, const hadoop::OpenFilesRequest& request, hadoop::OpenFilesResponse* response) {
  response->set_more(false);
  // No open file blocks a decommissioning: the master moves open chunks.
  if (!request.types().empty() && std::ranges::count(request.types(), 1) == 0) co_return Status();
  PICKET_CO_ASSIGN(leases, co_await actor.fs.LeasePage(actor.path, request.after()));
  for (const proto::LeaseInfo& lease : leases.leases()) {
    hadoop::OpenFilesResponse::File* file = response->add_files();
    file->set_id(lease.inode());
    file->set_path(lease.path().empty() ? lease.replaces() : lease.path());
    file->set_client(lease.holders().empty() ? "" : ToHex(lease.holders(0).client()));
    file->mutable_machine();
  }
  response->set_more(leases.more());
  co_return Status();
}

Task<Status> ActiveCall(Actor&, const hadoop::Empty&, hadoop::Number* response) {
  response->set_value(1);
  co_return Status();
}

Task<Status> EnclosingRootCall(Actor&, const hadoop::Empty&, hadoop::Text* response) {
  response->set_value("/");
  co_return Status();
}

// An empty last page has the same fields in every batched list.
Task<Status> EmptyListCall(Actor&, const hadoop::Empty&, hadoop::OpenFilesResponse* response) {
  response->set_more(false);
  co_return Status();
}

Task<Status> EmptyCall(Actor&, const hadoop::Empty&, hadoop::Empty*) { co_return Status(); }

struct Feature {
  std::string_view name;
  std::string_view methods;  // each between spaces
};
constexpr auto kRefusedFeatures = std::to_array<Feature>({
    {"caching",
     " addCacheDirective modifyCacheDirective removeCacheDirective addCachePool modifyCachePool removeCachePool "},
    {"encryption", " createEncryptionZone reencryptEncryptionZone listReencryptionStatus "},
    {"changing the list of erasure coding policies",
     " addErasureCodingPolicies removeErasureCodingPolicy disableErasureCodingPolicy "},
    {"batched listings", " getBatchedListing "},
    {"NameNode administration; use `picket admin` and `picket fsck`",
     " getDatanodeStorageReport saveNamespace rollEdits restoreFailedStorage refreshNodes"
     " finalizeUpgrade upgradeStatus rollingUpgrade metaSave setBalancerBandwidth "},
});

}  // namespace

std::string_view RefusedFeature(std::string_view method) {
  const std::string word = " " + std::string(method) + " ";
  const auto* const feature =
      std::ranges::find_if(kRefusedFeatures, [&](const Feature& f) { return f.methods.contains(word); });
  return feature == kRefusedFeatures.end() ? "" : feature->name;
}

void AddClusterCalls(Calls* calls) {
  calls->insert({
      {"getServerDefaults", CallOf(ServerDefaultsCall)},
      {"getFsStats", CallOf(FsStatsCall)},
      {"getFsReplicatedBlockStats", CallOf(BlockStatsCall<true>)},
      {"getFsECBlockGroupStats", CallOf(BlockStatsCall<false>)},
      {"listCorruptFileBlocks", CallOf(CorruptFilesCall)},
      {"getDatanodeReport", CallOf(DatanodeReportCall)},
      {"setSafeMode", CallOf(SafeModeCall, kMutates)},
      {"listOpenFiles", CallOf(OpenFilesCall)},
      {"getHAServiceState", CallOf(ActiveCall)},
      {"getEnclosingRoot", CallOf(EnclosingRootCall)},
      // Every read is up to date, and no path has a zone.
      {"msync", CallOf(EmptyCall)},
      {"getEZForPath", CallOf(EmptyCall)},
      {"listEncryptionZones", CallOf(EmptyListCall)},
      // As HDFS answers when these features are not in use.
      {"getSlowDatanodeReport", CallOf(EmptyCall)},
      {"listCachePools", CallOf(EmptyListCall)},
      {"listCacheDirectives", CallOf(EmptyListCall)},
  });
}

}  // namespace picket::gateway
