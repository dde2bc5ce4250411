#include "client/gateway/base/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "client/gateway/base/java_exception.h"

namespace picket::gateway {
namespace {

bool IsRoot(std::string_view path) { return path.find_first_not_of('/') == path.npos; }

bool IsBelow(std::string_view path, std::string_view ancestor) {
  while (ancestor.ends_with('/')) ancestor.remove_suffix(1);
  return path.starts_with(ancestor) && (path.size() == ancestor.size() || path[ancestor.size()] == '/');
}

proto::RenameRequest RenameRequestOf(const Actor& actor, const std::string& to) {
  proto::RenameRequest request;
  request.set_from(actor.path);
  request.set_to(to);
  *request.mutable_conditions() = actor.conditions;
  return request;
}

}  // namespace

std::string ShownName(const std::string& owner_or_group) {
  return owner_or_group.empty() ? "-" : owner_or_group;  // an empty column would break scripts that split listings
}

std::string RackPath(const std::string& rack) {
  if (rack.empty()) return "/default-rack";
  return rack.starts_with('/') ? rack : "/" + rack;
}

uint64_t ChunkSizeFor(uint64_t block_size) {
  return block_size == 0 ? 0 : std::bit_ceil(std::clamp(block_size, uint64_t{1} << 20, uint64_t{1} << 30));
}

Task<Status> Stat(Actor& actor, proto::FileStatus* status) {
  proto::StatRequest request;
  request.set_path(actor.path);
  proto::StatResponse response;
  Status found = co_await actor.Ask(proto::STAT, request, &response);
  if (found) status->Swap(response.mutable_status());
  if (!found && IsAbsent(found.error())) found.error().code = Code::kNotFound;
  co_return found;
}

Task<Status> List(Actor& actor, std::string start_after, proto::ListResponse* page) {
  PICKET_CO_TRY(CheckText("the name", start_after));
  proto::ListRequest request;
  request.set_path(actor.path);
  request.set_start_after(std::move(start_after));
  Status listed = co_await actor.Ask(proto::LIST, request, page);
  if (!listed && IsAbsent(listed.error())) listed.error().code = Code::kNotFound;
  if (listed && IsRoot(actor.path)) {
    auto& entries = *page->mutable_entries();
    const auto trash = std::ranges::find(entries, ".Trash", &proto::FileStatus::name);
    if (trash != entries.end()) entries.erase(trash);
  }
  co_return listed;
}

Task<Status> MakeDirectories(Actor& actor, uint32_t mode, bool parents) {
  proto::MkdirRequest request;
  request.set_path(actor.path);
  request.set_parents(parents);
  request.set_mode(mode);
  request.set_owner(actor.user());
  request.set_group(actor.group());
  if (actor.conditions.ByteSizeLong() > 0) *request.mutable_conditions() = actor.conditions;
  Status made = co_await actor.Change(proto::MKDIR, &request, nullptr);
  if (made || made.error().code != Code::kAlreadyExists) co_return made;
  proto::FileStatus present;
  const Status found = co_await Stat(actor, &present);
  co_return found&& present.type() == proto::DIRECTORY ? Status() : made;
}

Task<Result<bool>> Rename(Actor& actor, std::string to) {
  PICKET_CO_TRY(CheckPath(to));
  if (IsRoot(actor.path)) co_return false;
  proto::RenameRequest request = RenameRequestOf(actor, to);
  request.set_into_directory(true);
  Status renamed = co_await actor.Change(proto::RENAME, &request, nullptr);
  if (renamed) co_return true;
  const Code code = renamed.error().code;
  const bool into_itself = code == Code::kInvalidArgument && IsBelow(to, actor.path);
  if (code == Code::kNotFound || code == Code::kAlreadyExists || into_itself) co_return false;
  co_return Fail(std::move(renamed).error());
}

Task<Status> RenameExactly(Actor& actor, std::string to, bool overwrite) {
  PICKET_CO_TRY(CheckPath(to));
  proto::RenameRequest request = RenameRequestOf(actor, to);
  request.set_overwrite(overwrite);
  request.set_replace_empty_directory(overwrite);
  Status renamed = co_await actor.Change(proto::RENAME, &request, nullptr);
  if (!renamed && renamed.error().code == Code::kInvalidArgument) {
    // HDFS throws an IOException for these, which callers catch.
    if (to == actor.path) {
      renamed.error().code = Code::kAlreadyExists;
    } else if (IsRoot(to) || IsBelow(to, actor.path)) {
      renamed.error().code = Code::kConflict;
    }
  }
  co_return renamed;
}

Task<Result<bool>> Delete(Actor& actor, bool recursive) {
  if (IsRoot(actor.path)) {
    proto::ListResponse page;
    PICKET_CO_TRY(co_await List(actor, "", &page));
    if (!recursive && !page.entries().empty()) co_return Fail(Code::kNotEmpty, "the directory '/' is not empty");
    co_return false;
  }
  proto::DeleteRequest request;
  request.set_path(actor.path);
  request.set_recursive(recursive);
  request.set_skip_trash(!actor.context.options.trash);
  request.set_user(actor.user());
  *request.mutable_conditions() = actor.conditions;
  Status deleted = co_await actor.Change(proto::DELETE, &request, nullptr);
  if (!deleted && !IsAbsent(deleted.error())) co_return Fail(std::move(deleted).error());
  co_return deleted.has_value();
}

Task<Status> Truncate(Actor& actor, uint64_t length, ClientId holder) {
  proto::TruncateRequest request;
  request.set_path(actor.path);
  request.set_length(length);
  request.set_holder(holder.value);
  *request.mutable_conditions() = actor.conditions;
  co_return AsFileRequest(co_await actor.Change(proto::TRUNCATE, &request, nullptr), actor.path);
}

Task<Status> Concat(Actor& actor, std::vector<std::string> sources) {
  proto::ConcatRequest request;
  request.set_target(actor.path);
  for (std::string& source : sources) {
    PICKET_CO_TRY(CheckPath(source));
    request.add_sources(std::move(source));
  }
  *request.mutable_conditions() = actor.conditions;
  co_return AsFileRequest(co_await actor.Change(proto::CONCAT, &request, nullptr), actor.path);
}

Task<Status> GetDefaults(Actor& actor, proto::GatewaysResponse* defaults) {
  proto::GatewaysRequest request;
  request.set_defaults_only(true);
  co_return co_await actor.Ask(proto::GATEWAYS, request, defaults);
}

Capacity CapacityOf(const proto::ClusterReportResponse& report) {
  Capacity capacity;
  for (const proto::ServerReport& server : report.servers()) {
    if (server.state() == "dead") continue;
    capacity.total += server.total_bytes();
    capacity.used += server.replica_bytes();
    capacity.remaining += server.free_bytes();
  }
  return capacity;
}

}  // namespace picket::gateway
