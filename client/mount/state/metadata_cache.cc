#include "client/mount/state/metadata_cache.h"

#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"

namespace picket::mount {
namespace {

bool IsLiveName(const Node& parent, const std::string& name) {
  return !parent.in_snapshot() && name != kSnapshotDirectory;
}

// Whether an open that finds this goes on to ask the master for the name (Files::Prepare). With any other answer it
// could miss a file that was just closed.
bool IsCheckedByOpen(const Result<proto::FileStatus>& entry) {
  return entry && entry->type() == proto::REGULAR && !entry->has_special() && entry->link_count() <= 1;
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

Task<bool> MetadataCache::OnlyProbes(Caller caller) {
  if (PICKET_MUTANT(mount_answers_for_probes)) co_return true;
  for (int attempt = 0; attempt < kIntentAttempts && options_.intent_of && CheckWanted(caller); ++attempt) {
    const Intent intent = options_.intent_of(caller.pid);
    if (intent != Intent::kNotYetKnown) co_return intent == Intent::kProbe;
    co_await env_.Sleep(kIntentDelay);
  }
  co_return false;
}

Task<std::optional<Answer<proto::FileStatus>>> MetadataCache::FindName(Caller caller, NodeRef parent,
                                                                       std::string name) {
  // The kernel asks for a name that it has cached only to be sure, as before an exclusive creation.
  const NodeRef cached = nodes_.Child(*parent, name);
  if (!IsLiveName(*parent, name) || (cached && env_.Now() < cached->name_valid_until)) co_return std::nullopt;
  const uint64_t directory = parent->key.first;
  const auto find = [&]() -> std::optional<Result<proto::FileStatus>> {
    if (auto status = answers_.FindEntry(caller.user, directory, name)) return std::move(*status);
    if (!IsWorthPolling(*parent) || !answers_.IsMissing(caller.user, directory, name)) return std::nullopt;
    return Result<proto::FileStatus>(Fail(Code::kNotFound, "the name does not exist"));
  };
  const auto known = find();
  if (!known) co_return std::nullopt;
  const bool needs_probe = !IsCheckedByOpen(*known);
  if (needs_probe && !co_await OnlyProbes(caller)) co_return std::nullopt;
  auto answer = co_await Proven<proto::FileStatus>(caller, find);
  // Another call may have replaced it meanwhile.
  if (answer && !needs_probe && !IsCheckedByOpen(answer->value)) answer.reset();
  co_return answer;
}

Task<Answer<proto::FileStatus>> MetadataCache::Lookup(Caller caller, NodeRef parent, std::string name) {
  if (auto known = co_await FindName(caller, parent, name)) co_return std::move(*known);
  const Client client = attachment_.As(caller.user);
  const Mono asked = env_.Now();
  const uint64_t position = stream_.position();
  auto status = co_await client->Stat(parent->PathOf(name));
  const bool answered = status || status.error().code == Code::kNotFound;
  if (answered && IsLiveName(*parent, name) && stream_.Covers(caller.user, position)) {
    if (status) {
      answers_.KeepEntry(caller.user, parent->key.first, name, *status);
    } else {
      answers_.KeepMissing(caller.user, parent->key.first, name);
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
                                                      uint32_t limit) {
  const uint64_t inode = directory->key.first;
  // Whoever lists a directory again expects news, so one poll serves one listing of it.
  if (after.empty() && directory->listed >= stream_.proven()) stream_.Restart(caller.pid);
  std::optional<Answer<proto::ListResponse>> answer;
  if (IsWorthPolling(*directory)) {
    const auto entries = static_cast<int>(limit != 0 ? limit : kPageEntries);
    const auto find = [&] { return answers_.FindPage(caller.user, inode, after, entries); };
    answer = co_await Proven<proto::ListResponse>(caller, find);
  }
  if (!answer) {
    const Client client = attachment_.As(caller.user);
    const Mono asked = env_.Now();
    const uint64_t position = stream_.position();
    auto page = co_await client->List(directory->Path(), after, limit);
    const bool keeps = page && !directory->in_snapshot() && stream_.Covers(caller.user, position);
    if (keeps) answers_.KeepPage(caller.user, inode, after, *page);
    answer.emplace(std::move(page), asked);
  }
  directory->listed = env_.Now();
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
