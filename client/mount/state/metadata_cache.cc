#include "client/mount/state/metadata_cache.h"

namespace picket::mount {
namespace {

bool IsLiveName(const Node& parent, const std::string& name) {
  return !parent.in_snapshot() && name != kSnapshotDirectory;
}

template <class Response, class Request>
Task<Result<Response>> AskAlong(Client client, proto::Method method, Request request, proto::Route route) {
  if (!route.path().empty()) *request.mutable_route() = std::move(route);
  auto response = co_await client->Ask<Response>(method, request);
  if (!response && response.error().detail == ErrorDetail::kNameMoved) response.error().code = Code::kStaleGeneration;
  co_return response;
}

Task<Result<proto::FileStatus>> StatAlong(Client client, std::string path, proto::Route route) {
  proto::StatRequest request;
  request.set_path(std::move(path));
  auto response =
      co_await AskAlong<proto::StatResponse>(std::move(client), proto::STAT, std::move(request), std::move(route));
  if (!response) co_return Fail(std::move(response).error());
  co_return std::move(*response->mutable_status());
}

}  // namespace

template <class T, class Find>
Task<std::optional<Answer<T>>> MetadataCache::Proven(Caller caller, Find find) {
  auto found = find();
  if (!found) co_return std::nullopt;
  if (const Mono needed = stream_.NeededBy(caller.pid); stream_.proven() < needed) {
    if (!co_await stream_.CatchUp(caller.user, needed)) co_return std::nullopt;
    found = find();
    if (!found) co_return std::nullopt;
  }
  co_return Answer<T>{std::move(*found), stream_.proven()};
}

bool MetadataCache::IsWorthPolling(const Node& node) const {
  const bool changed_here = env_.Now() < node.void_until && stream_.proven() + options_.cache_timeout < node.void_until;
  return !node.in_snapshot() && !changed_here;
}

Task<std::optional<Answer<proto::FileStatus>>> MetadataCache::FindName(Caller caller, NodeRef parent,
                                                                       std::string name) {
  if (!IsLiveName(*parent, name)) co_return std::nullopt;
  const uint64_t directory = parent->key.first;
  const auto find = [&]() -> std::optional<Result<proto::FileStatus>> {
    if (auto status = answers_.FindEntry(caller.user, directory, name)) return std::move(*status);
    if (!IsWorthPolling(*parent) || !answers_.IsMissing(caller.user, directory, name)) return std::nullopt;
    return Result<proto::FileStatus>(Fail(Code::kNotFound, "the name does not exist"));
  };
  co_return co_await Proven<proto::FileStatus>(caller, find);
}

Task<bool> MetadataCache::ProvesDirectory(UserRef user, NodeRef parent, std::string name, uint64_t inode, Mono needed) {
  const auto known = [&] { return answers_.HasSubdirectory(user, parent->key.first, name, inode); };
  if (!IsLiveName(*parent, name) || !known()) co_return false;
  const bool current = co_await stream_.CatchUp(user, needed);
  co_return current&& known();
}

bool MetadataCache::ProvesMissing(const UserRef& user, const Node& parent, const std::string& name, Mono needed) {
  return IsLiveName(parent, name) && stream_.proven() >= needed &&
         stream_.new_directories().Lacks(user, parent.key.first, name);
}

void MetadataCache::NoteMade(const UserRef& user, const proto::MkdirResponse& made, uint64_t position) {
  const bool may_enter = (made.status().mode() & 0100) != 0;
  if (may_enter && stream_.Covers(user, position))
    stream_.new_directories().Made(user, made.status().inode(), made.revision());
}

Task<Status> MetadataCache::Confirm(UserRef user, proto::Route route) {
  PICKET_CO_TRY(co_await StatAlong(attachment_.As(user), route.path(), route));
  co_return Status();
}

Task<Answer<proto::FileStatus>> MetadataCache::AskName(UserRef user, NodeRef parent, std::string name,
                                                       proto::Route route) {
  const Mono asked = env_.Now();
  const uint64_t position = stream_.position();
  auto status = co_await StatAlong(attachment_.As(user), parent->PathOf(name), std::move(route));
  const bool answered = status || status.error().code == Code::kNotFound;
  if (answered && IsLiveName(*parent, name) && stream_.Covers(user, position)) {
    if (status) {
      answers_.KeepEntry(user, parent->key.first, name, *status);
    } else {
      answers_.KeepMissing(user, parent->key.first, name);
    }
  }
  co_return Answer<proto::FileStatus>{std::move(status), asked};
}

Task<Answer<proto::FileStatus>> MetadataCache::Stat(Caller caller, NodeRef node) {
  if (IsWorthPolling(*node) && !node->status.open()) {
    const auto find = [&] { return answers_.FindStatus(caller.user, node->key.first); };
    if (auto known = co_await Proven<proto::FileStatus>(caller, find)) co_return std::move(*known);
  }
  co_return co_await AskStat(caller.user, node);
}

Task<Answer<proto::FileStatus>> MetadataCache::AskStat(UserRef user, NodeRef node) {
  const Client client = attachment_.As(user);
  const Mono asked = env_.Now();
  const uint64_t position = stream_.position();
  auto status = co_await client->Stat(node->Path());
  if (status && !node->in_snapshot() && stream_.Covers(user, position)) answers_.KeepStatus(user, *status);
  co_return Answer<proto::FileStatus>{std::move(status), asked};
}

Task<Answer<proto::ListResponse>> MetadataCache::List(Caller caller, NodeRef directory, std::string after,
                                                      uint32_t limit, proto::Route* route, bool may_defer) {
  const uint64_t inode = directory->key.first;
  // Whoever lists a directory again expects news, so one poll serves one listing of it.
  if (after.empty() && directory->listed >= stream_.proven()) stream_.Restart(caller.pid);
  std::optional<Answer<proto::ListResponse>> answer;
  if (IsWorthPolling(*directory) && (route == nullptr || route->path().empty() || may_defer)) {
    const auto entries = static_cast<int>(limit != 0 ? limit : kPageEntries);
    const auto find = [&] { return answers_.FindPage(caller.user, inode, after, entries); };
    answer = co_await Proven<proto::ListResponse>(caller, find);
  }
  if (!answer) {
    const Client client = attachment_.As(caller.user);
    const Mono asked = env_.Now();
    const uint64_t position = stream_.position();
    proto::ListRequest request;
    request.set_path(directory->Path());
    request.set_start_after(after);
    request.set_limit(limit);
    const bool foreign_prefix =
        directory->status.implicit() && directory->status.owner() != attachment_.NameOf(caller.user);
    request.set_ignore_upload_prefixes(foreign_prefix);
    proto::Route sent;
    if (route != nullptr) sent.Swap(route);
    auto page = co_await AskAlong<proto::ListResponse>(client, proto::LIST, std::move(request), std::move(sent));
    // Whether it counts as empty depends on what lies further down, which no poll reports for this directory.
    const bool may_hide = page && foreign_prefix && std::ranges::all_of(page->entries(), &proto::FileStatus::implicit);
    const bool keeps = page && !may_hide && !directory->in_snapshot() && stream_.Covers(caller.user, position);
    if (keeps) answers_.KeepPage(caller.user, inode, after, *page);
    answer.emplace(std::move(page), asked);
  }
  directory->listed = env_.Now();
  directory->listed_by = caller.pid;
  co_return std::move(*answer);
}

Task<Status> MetadataCache::Access(Caller caller, NodeRef node, uint32_t rights) {
  const uint64_t inode = node->key.first;
  // The master refuses other values.
  if (!node->in_snapshot() && rights <= (kReadRight | kWriteRight | kExecuteRight)) {
    const auto find = [&] {
      return answers_.Allows(caller.user, inode, rights) ? std::optional(Status()) : std::nullopt;
    };
    if (co_await Proven<void>(caller, find)) co_return Status();
  }
  const Client client = attachment_.As(caller.user);
  const uint64_t position = stream_.position();
  const Status allowed = co_await client->Access(node->Path(), rights);
  if (allowed && !node->in_snapshot() && stream_.Covers(caller.user, position)) {
    answers_.KeepRights(caller.user, inode, rights);
  }
  co_return allowed;
}

}  // namespace picket::mount
