// The calls that writers make. The gateway keeps nothing about a stream: each call finds the session at the master.
#include <fmt/format.h>

#include <set>

#include "client/core/streams.h"
#include "client/gateway/hadoop/coding.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/block_forwarder.h"
#include "client/gateway/hdfs/block_size.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/secure/block_tokens.h"
#include "common/rpc/error_proto.h"

namespace picket::gateway {
namespace {

// Java gives up when the last node of its pipeline fails, so it is shown at least three. Only the first writes.
constexpr size_t kPipelineNodes = 3;
constexpr size_t kMaxNamedNodes = 1024;
constexpr uint32_t kCreateFlag = 1;
constexpr uint32_t kOverwriteFlag = 2;

// By the block if the client has one, which survives a rename; else by the file id, or, for old clients, the path.
Result<proto::StreamName> NameOf(const Actor& actor, const std::string& client, const hadoop::Block& block,
                                 uint64_t file_id = 0) {
  proto::StreamName name;
  name.set_holder(HolderOf(actor.user(), client).value);
  name.set_path(actor.path);
  if (!block.has_pool()) {
    name.set_first_generation(file_id);
    return name;
  }
  PICKET_ASSIGN(pool, Pool::Of(block));
  name.set_inode(pool.file.inode.value);
  name.set_generation(block.stamp());
  return name;
}

Task<Status> CheckStream(Actor& actor, Result<proto::StreamName> name) {
  if (!name) co_return Fail(std::move(name).error());
  co_return co_await AsStatus(streams::Find(&actor.fs, *name));
}

void DescribeWritten(const GatewayActor& actor, const std::string& client, const proto::StreamState& state,
                     uint64_t offset, uint64_t length, uint64_t stamp, hadoop::LocatedBlock* out) {
  const std::string pool = Pool::ForWriter(state.status(), actor.user(), client).ToString();
  DescribeBlock(pool, offset, length, stamp, IssueBlockToken(actor, pool, AccessMode::kWrite, state.revision()), out);
}

std::set<std::string> UuidsOf(const google::protobuf::RepeatedPtrField<hadoop::Node>& nodes) {
  std::set<std::string> uuids;
  for (const hadoop::Node& node : nodes) uuids.insert(node.id().uuid());
  return uuids;
}

// The client echoes the file id, so the session's first generation there tells its streams apart.
Task<Status> DescribeOpened(Actor& actor, const std::string& client, const auto& opened, uint64_t block_size,
                            hadoop::FileStatus* out) {
  Describe(opened.status(), out);
  out->set_file_id(opened.generation());
  out->set_block_size(co_await WriterBlockSize(actor, client, opened.status(), block_size));
  co_return Status();
}

Task<Status> CreateCall(Actor& actor, const hadoop::CreateRequest& request, hadoop::StatusResponse* response) {
  PICKET_CO_TRY(co_await CheckPolicyOfNewFile(actor, request.erasure_coding()));
  PICKET_CO_TRY(CheckStoragePolicy(request.storage_policy()));
  const NewFile file{.may_create = (request.flags() & kCreateFlag) != 0,
                     .overwrite = (request.flags() & kOverwriteFlag) != 0,
                     .parents = request.parents(),
                     .mode = ModeOf(request.permission()),
                     .unmasked = ModeOf(request.unmasked()),
                     .replication = request.replication(),
                     .block_size = request.block_size()};
  PICKET_CO_ASSIGN(created, co_await Create(actor, HolderOf(actor.user(), request.client()), file));
  co_return co_await DescribeOpened(actor, request.client(), created, request.block_size(), response->mutable_status());
}

// Answered without a block, so the client starts one at the end of the file.
Task<Status> AppendCall(Actor& actor, const hadoop::PathAndText& request, hadoop::AppendResponse* response) {
  const auto opened = co_await actor.fs.AppendFor(HolderOf(actor.user(), request.text()), actor.path);
  if (!opened) co_return AsFileRequest(Fail(opened.error()), actor.path);
  const uint64_t chunk_size = opened->status().chunk_size();
  co_return co_await DescribeOpened(actor, request.text(), *opened, chunk_size, response->mutable_status());
}

Task<Status> AddBlockCall(GatewayActor& actor, const hadoop::AddBlockRequest& request,
                          hadoop::BlockResponse* response) {
  const hadoop::Block& previous = request.previous();
  PICKET_CO_ASSIGN(name, NameOf(actor, request.client(), previous, request.file_id()));
  PICKET_CO_ASSIGN(state, co_await streams::FindToGrow(&actor.fs, name));
  const uint64_t length = state.status().length();
  if (state.chunk_open() || (request.has_previous() && previous.id() + previous.length() != length)) {
    co_return Fail(
        Error(Code::kConflict,
              fmt::format("the previous block of '{}' was not finished: {} bytes are sealed", actor.path, length))
            .WithNextStep("write the file again"));
  }
  DescribeWritten(actor, request.client(), state, length, 0, state.generation(), response->mutable_block());
  // HBase starts a new log whenever its pipeline is shorter than the replication factor.
  const size_t count = std::max<size_t>(kPipelineNodes, state.status().replication());
  const auto nodes = actor.context.roster.ForWrite(actor.client_address(), count, {}, UuidsOf(request.excluded()));
  for (const DataNode& node : nodes) AddNode(node, response->mutable_block());
  SetWritingGateway(*nodes.front().gateway, response->mutable_block());
  co_return Status();
}

Task<Status> AdditionalNodeCall(GatewayActor& actor, const hadoop::AdditionalNodeRequest& request,
                                hadoop::BlockResponse* response) {
  if (static_cast<size_t>(request.existing_size()) + request.count() > kMaxNamedNodes) {
    co_return Fail(Code::kInvalidArgument, fmt::format("a pipeline has at most {} nodes", kMaxNamedNodes));
  }
  const hadoop::Block& block = request.block();
  PICKET_CO_ASSIGN(name, NameOf(actor, request.client(), block));
  PICKET_CO_ASSIGN(state, co_await streams::Find(&actor.fs, name));
  hadoop::LocatedBlock* out = response->mutable_block();
  DescribeWritten(actor, request.client(), state, block.id(), block.length(), block.stamp(), out);
  for (const hadoop::Node& node : request.existing()) {
    *out->add_nodes() = node;
    AddStorage(out);
  }
  for (const DataNode& node : actor.context.roster.ForWrite(actor.client_address(), request.count(),
                                                            UuidsOf(request.existing()), UuidsOf(request.excluded()))) {
    AddNode(node, out);
  }
  co_return Status();
}

Task<Status> UpdateBlockCall(GatewayActor& actor, const hadoop::BlockRequest& request,
                             hadoop::BlockResponse* response) {
  const hadoop::Block& block = request.block();
  PICKET_CO_ASSIGN(name, NameOf(actor, request.second(), block));
  PICKET_CO_ASSIGN(state, co_await streams::TakeOver(&actor.fs, name));
  // A client calls this after a failed write, whose acknowledgement has no room for a cause. If the file cannot grow,
  // this is where the application learns why. Only Go calls it after every block, also the last one.
  if (!IsGoClient(request.second())) {
    const uint64_t size = std::max<uint64_t>(state.status().chunk_size(), 1);
    const uint64_t length = state.status().length();
    const bool needs_quota = (length % size == 0 || state.over_quota()) && length < block.id() + size;
    const Status grows = co_await AsStatus(streams::FindToGrow(&actor.fs, name));
    if (!grows && (grows.error().code != Code::kQuotaExceeded || needs_quota)) co_return grows;
  }
  DescribeWritten(actor, request.second(), state, block.id(), block.length(), state.generation(),
                  response->mutable_block());
  co_return Status();
}

Task<Status> UpdatePipelineCall(Actor& actor, const hadoop::UpdatePipelineRequest& request, hadoop::Empty*) {
  return CheckStream(actor, NameOf(actor, request.client(), request.new_block()));
}

Task<Status> AbandonBlockCall(Actor& actor, const hadoop::BlockRequest& request, hadoop::Empty*) {
  PICKET_CO_TRY(actor.About(request.second()));
  co_return co_await CheckStream(actor, NameOf(actor, request.third(), request.block()));
}

// Java calls this for hsync(UPDATE_LENGTH), and after the first flush of each block.
Task<Status> FsyncCall(Actor& actor, const hadoop::FsyncRequest& request, hadoop::Empty*) {
  const auto name = NameOf(actor, request.client(), {}, request.file_id());
  if (!name || request.last_block_length() <= 0) co_return co_await CheckStream(actor, name);
  co_return co_await streams::PublishLength(&actor.fs, *name, static_cast<uint64_t>(request.last_block_length()));
}

Task<Status> CompleteCall(Actor& actor, const hadoop::CompleteRequest& request, hadoop::Number* response) {
  PICKET_CO_ASSIGN(name, NameOf(actor, request.client(), request.last(), request.file_id()));
  std::optional<uint64_t> length;
  // Go also calls this after a failed write, with a length that was never stored.
  if (request.has_last()) length = request.last().id() + request.last().length();
  response->set_value(1);
  proto::CloseResponse answer;
  Status closed = co_await AsStatus(streams::Close(&actor.fs, name, length), &answer);
  if (answer.has_over_quota()) co_return Fail(FromProto(answer.over_quota()));
  if (closed || closed.error().code != Code::kNotLeaseHolder) co_return closed;
  // HBase repeats this as a new call if the answer is lost. A recovery would have changed the generation.
  const auto file = co_await actor.fs.Stat(actor.path);
  const bool repeated = file && !file->open() && file->generation() == name.generation() && file->length() == length;
  co_return repeated ? Status() : closed;
}

// The only renewal of these sessions: a gateway that renewed by itself would keep a paused writer's lease for ever.
Task<Status> RenewLeaseCall(RpcActor& actor, const hadoop::Text& request, hadoop::Empty*) {
  constexpr Nanos kAtMostEvery = 5s;  // Go renews every second
  constexpr size_t kMaxRemembered = 16384;
  const ClientId holder = HolderOf(actor.user(), request.value());
  const Mono now = actor.context.env.Now();
  auto& renewed = actor.hdfs.renewed;
  if (const auto last = renewed.find(holder); last != renewed.end() && now - last->second < kAtMostEvery) {
    co_return Status();
  }
  PICKET_CO_TRY(co_await streams::RenewAll(&actor.fs, holder));
  if (renewed.size() >= kMaxRemembered) renewed.clear();
  if (!IsJavaClient(request.value())) renewed[holder] = now;
  co_return Status();
}

}  // namespace

void AddWriteCalls(Calls* calls) {
  calls->insert({
      {"create", CallOf(CreateCall, kMutates)},
      {"append", CallOf(AppendCall, kMutates)},
      {"addBlock", CallOf(AddBlockCall)},
      {"getAdditionalDatanode", CallOf(AdditionalNodeCall)},
      {"updateBlockForPipeline", CallOf(UpdateBlockCall, kMutates)},
      {"updatePipeline", CallOf(UpdatePipelineCall)},
      {"abandonBlock", CallOf(AbandonBlockCall)},
      {"fsync", CallOf(FsyncCall)},
      {"complete", CallOf(CompleteCall, kMutates)},
      {"renewLease", CallOf(RenewLeaseCall)},
      {"recoverLease", CallTo(RecoverLease, kMutates)},
  });
}

}  // namespace picket::gateway
