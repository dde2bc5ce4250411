// The WebHDFS operations on names, and those about the cluster.
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

std::string EntryLines(const proto::ListResponse& page) {
  return JsonLines(page.entries(), [&page](const proto::FileStatus& entry) {
    return StatusJson(entry, page.is_file() ? std::string_view() : entry.name());
  });
}

Task<Status> GetFileStatusOp(WebCall& call) {
  proto::FileStatus status;
  PICKET_CO_TRY(co_await Stat(call.actor, &status));
  if (call.Refused(&status)) co_return Status();
  call.AddETag(status);
  co_return call.Answer({{"FileStatus", StatusJson(status, "")}});
}

// Page by page, so a directory of any size takes bounded memory.
Task<Status> ListStatusOp(WebCall& call) {
  const std::string head = R"({"FileStatuses":{"FileStatus":[)";
  const std::string tail = "]}}";
  proto::ListResponse page;
  PICKET_CO_TRY(co_await List(call.actor, "", &page));
  if (!page.more()) {
    call.http.Respond(200, kJsonType, head + EntryLines(page) + tail);
    co_return Status();
  }
  call.http.Begin(200, kJsonType, std::nullopt);
  PICKET_CO_TRY(co_await call.http.Send(Buffer::Copy(head + EntryLines(page))));
  while (page.more() && !page.entries().empty() && !call.http.head_only()) {
    PICKET_CO_TRY(co_await List(call.actor, page.entries().rbegin()->name(), &page));
    if (!page.entries().empty()) PICKET_CO_TRY(co_await call.http.Send(Buffer::Copy(",\n" + EntryLines(page))));
  }
  PICKET_CO_TRY(co_await call.http.Send(Buffer::Copy(tail)));
  call.http.End();
  co_return Status();
}

Task<Status> ListBatchOp(WebCall& call) {
  proto::ListResponse page;
  PICKET_CO_TRY(co_await List(call.actor, call.url.Text("startafter"), &page));
  const Json listing = {{"FileStatuses", {{"FileStatus", Json::array()}}}};
  co_return call.AnswerInLines(
      {{"DirectoryListing", {{"partialListing", listing}, {"remainingEntries", page.more() ? 1 : 0}}}},
      EntryLines(page));
}

Task<Status> MkdirsOp(WebCall& call) {
  const auto mode = static_cast<uint32_t>(call.url.Number("permission", 0755, 0, 01777, 8));
  const auto unmasked = static_cast<uint32_t>(call.url.Number("unmaskedpermission", 0, 0, 01777, 8));
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_TRY(co_await MakeDirectories(call.actor, mode, unmasked, true));
  co_return call.Answer({{"boolean", true}});
}

Task<Status> CreateSymlinkOp(WebCall& call) {
  const std::string target = call.url.Required("destination");
  const bool parents = call.url.Boolean("createparent", true);
  co_return co_await call.Run(CreateSymlink(call.actor, target, parents));
}

Task<Status> RenameOp(WebCall& call) {
  const std::string to = call.url.Required("destination");
  const std::string options = Lowered(call.url.Text("renameoptions"));
  if (options.empty()) co_return co_await call.Run(Rename(call.actor, to));
  co_return co_await call.Run(RenameExactly(call.actor, to, options.contains("overwrite")));
}

Task<Status> DeleteOp(WebCall& call) {
  const bool recursive = call.url.Boolean("recursive", false);
  co_return co_await call.Run(Delete(call.actor, recursive));
}

Task<Status> TruncateOp(WebCall& call) {
  call.url.Required("newlength");
  const int64_t length = call.url.Number("newlength", -1, 0);
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_TRY(co_await Truncate(call.actor, static_cast<uint64_t>(length), call.actor.fs.id()));
  co_return call.Answer({{"boolean", true}});
}

Task<Status> ConcatOp(WebCall& call) {
  const std::string list = call.url.Required("sources");
  std::vector<std::string> sources;
  for (const auto source : std::views::split(list, ',')) sources.emplace_back(source.begin(), source.end());
  co_return co_await call.Run(hadoop_rules::Concat(call.actor, std::move(sources)));
}

Task<Status> SetReplicationOp(WebCall& call) {
  int64_t replication = call.url.Number("replication", 0, 1, INT16_MAX);
  PICKET_CO_TRY(call.url.problem());
  if (replication == 0) {
    PICKET_CO_ASSIGN(cluster, co_await call.actor.fs.Gateways(/*defaults_only=*/true));
    replication = cluster.default_replication();
  }
  co_return co_await call.Run(SetReplication(call.actor, static_cast<uint64_t>(replication)));
}

// Hadoop's own trash is a directory into which the client renames; Picket's takes no renames.
template <bool kTrash>
Task<Status> HomeOp(WebCall& call) {
  co_return call.Answer({{"Path", "/user/" + call.actor.user() + (kTrash ? "/.Trash" : "")}});
}

// Adds the user's trash directory, if it exists and the caller may see it.
Task<Status> AddTrashRoot(Actor& actor, std::string user, Json* roots) {
  PICKET_CO_TRY(actor.About("/user/" + user + "/.Trash"));
  proto::FileStatus status;
  const Status found = co_await Stat(actor, &status);
  if (!found) co_return IsAbsent(found.error()) || found.error().code == Code::kPermissionDenied ? Status() : found;
  if (status.type() != proto::DIRECTORY) co_return Status();
  roots->push_back({{"group", ShownName(status.group())},
                    {"isdir", true},
                    {"length", 0},
                    {"modification_time", MillisOf(status)},
                    {"owner", ShownName(status.owner())},
                    {"path", actor.request.path}});
  co_return Status();
}

Task<Status> TrashRootsOp(WebCall& call) {
  const bool all_users = call.url.Boolean("allusers", false);
  PICKET_CO_TRY(call.url.problem());
  Json roots = Json::array();
  if (!all_users) PICKET_CO_TRY(co_await AddTrashRoot(call.actor, call.actor.user(), &roots));
  proto::ListResponse homes;
  for (bool more = all_users; more; more = homes.more() && !homes.entries().empty()) {
    PICKET_CO_TRY(call.actor.About("/user"));
    const std::string after = homes.entries().empty() ? "" : homes.entries().rbegin()->name();
    const Status listed = co_await List(call.actor, after, &homes);
    if (!listed && IsAbsent(listed.error())) break;
    PICKET_CO_TRY(listed);
    for (const proto::FileStatus& home : homes.entries()) {
      PICKET_CO_TRY(co_await AddTrashRoot(call.actor, home.name(), &roots));
    }
  }
  co_return call.Answer({{"Paths", std::move(roots)}});
}

Task<Status> ServerDefaultsOp(WebCall& call) {
  PICKET_CO_ASSIGN(cluster, co_await call.actor.fs.Gateways(/*defaults_only=*/true));
  co_return call.Answer({{"FsServerDefaults",
                          {{"blockSize", cluster.default_chunk_size()},
                           {"bytesPerChecksum", kCrcUnit},
                           {"checksumType", static_cast<uint32_t>(CrcType::kCrc32c)},
                           {"defaultStoragePolicyId", kHotPolicyId},
                           {"encryptDataTransfer", false},
                           {"fileBufferSize", kFileBufferBytes},
                           {"keyProviderUri", ""},
                           {"replication", cluster.default_replication()},
                           {"trashInterval", 0},
                           {"writePacketSize", kWritePacketBytes}}}});
}

Task<Status> FsStatusOp(WebCall& call) {
  PICKET_CO_ASSIGN(report, co_await call.actor.fs.ReportServers());
  const Capacity capacity = CapacityOf(report);
  co_return call.Answer(
      {{"FsStatus", {{"capacity", capacity.total}, {"remaining", capacity.remaining}, {"used", capacity.used}}}});
}

}  // namespace

void AddNamespaceOperations(WebOperations* operations) {
  operations->insert({
      {"getfilestatus", {"GET", GetFileStatusOp, kOwn}},
      {"getfilelinkstatus", {"GET", GetFileStatusOp, kOwn}},
      {"liststatus", {"GET", ListStatusOp, kRefused}},
      {"liststatus_batch", {"GET", ListBatchOp, kRefused}},
      {"mkdirs", {"PUT", MkdirsOp}},
      {"createsymlink", {"PUT", CreateSymlinkOp, kRefused}},
      {"getlinktarget", {"GET", OpTo(GetLinkTarget), kRefused}},
      {"rename", {"PUT", RenameOp}},
      {"delete", {"DELETE", DeleteOp}},
      {"truncate", {"POST", TruncateOp}},
      {"concat", {"POST", ConcatOp}},
      {"setreplication", {"PUT", SetReplicationOp}},
      {"gethomedirectory", {"GET", HomeOp<false>, kRefused}},
      {"gettrashroot", {"GET", HomeOp<true>, kRefused}},
      {"gettrashroots", {"GET", TrashRootsOp, kRefused}},
      {"getserverdefaults", {"GET", ServerDefaultsOp, kRefused}},
      {"getstatus", {"GET", FsStatusOp, kRefused}},
  });
}

}  // namespace picket::gateway
