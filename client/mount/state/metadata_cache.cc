#include "client/mount/state/metadata_cache.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {
namespace {

bool IsCached(const Node& node) { return !node.in_snapshot() && !node.pruned && !node.owned; }

bool IsCachedName(const Node& parent, const std::string& name) {
  return IsCached(parent) && name != kSnapshotDirectory;
}

}  // namespace

template <class T, class Find>
Task<std::optional<Answer<T>>> MetadataCache::Known(Find find) {
  const bool leased = lease_.Use();
  auto found = find();
  if (found && !leased) {
    const bool obtained = co_await lease_.Obtain();
    found = obtained ? find() : std::nullopt;
  }
  const bool fresh = env_.Now() < nodes_.cache_period().ValidUntil(lease_.noticed());
  if (!found || (!fresh && !PICKET_MUTANT(mount_proof_expires))) co_return std::nullopt;
  co_return Answer<T>{std::move(*found), lease_.noticed()};
}

MetadataCache::Question MetadataCache::Begin(NodeRef directory) {
  Question question{.ticket = lease_.Issue(), .entry_changes = directory->entry_changes, .asked = env_.Now()};
  if (!IsCached(*directory)) question.ticket.period = 0;
  question.directory = std::move(directory);
  return question;
}

bool MetadataCache::MayKeep(const Question& question) const {
  return question.ticket.period != 0 && question.directory->entry_changes == question.entry_changes;
}

template <class Response, class Request>
Task<Result<Response>> MetadataCache::Ask(Caller caller, proto::Method method, Request request, Question* question) {
  while (true) {
    PICKET_CO_TRY(co_await lease_.Admit(caller.by_path, question->directory));
    *question = Begin(question->directory);
    question->Stamp(request.mutable_caller());
    const uint64_t holder = lease_.Stamp(caller, request.mutable_caller());
    const Client client = attachment_.As(caller.user);
    const LostNames::Waiting waiting = lease_.Waits();
    auto response = co_await client->Ask<Response>(method, request);
    if (response || !lease_.WasRefused(holder, response.error())) co_return response;
  }
}

bool MetadataCache::IsWrittenElsewhere(const proto::FileStatus& status) const {
  if (!status.open()) return false;
  const NodeRef node = nodes_.OfInode(status.inode());
  return !node || node->session() == nullptr || node->own_generation != status.generation();
}

// ---- names -----------------------------------------------------------------------------------------

Task<Answer<proto::FileStatus>> MetadataCache::Name(Caller caller, NodeRef parent, std::string name) {
  auto answer = co_await FindName(std::move(caller), parent, std::move(name));
  if (answer.value && answer.value->type() != proto::DIRECTORY) listing_use_.LookedUpFile(parent->id, env_.Now());
  co_return answer;
}

Task<Answer<proto::FileStatus>> MetadataCache::FindName(Caller caller, NodeRef parent, std::string name) {
  if (!IsCachedName(*parent, name)) co_return co_await AskName(std::move(caller), std::move(parent), std::move(name));
  auto known = co_await KnownName(caller.user, parent, name);
  if (!known && parent->asked_lookups >= kLookupsBeforeListing && co_await ListAhead(caller, parent)) {
    known = co_await KnownName(caller.user, parent, name);
  }
  if (!known) co_return co_await AskName(std::move(caller), std::move(parent), std::move(name));
  if (const Status admitted = co_await lease_.Admit(caller.by_path, parent); !admitted) {
    known->value = Fail(admitted.error());
  }
  co_return std::move(*known);
}

Task<bool> MetadataCache::ListAhead(Caller caller, NodeRef directory) {
  const auto after = answers_.ListedTo(caller.user, directory->key.first, kMaxEntriesAhead);
  if (!after || !lease_.Use()) co_return false;
  if (after->empty() && directory->listed != Mono() && env_.Now() < directory->listed + kListingPause) co_return false;
  co_await AskPage(std::move(caller), std::move(directory), *after, after->empty() ? kFirstEntriesAhead : 0,
                   /*for_lookups=*/true);
  co_return true;
}

Task<std::optional<Answer<proto::FileStatus>>> MetadataCache::KnownName(UserRef user, NodeRef parent,
                                                                        std::string name) {
  const uint64_t directory = parent->key.first;
  const auto find = [&]() -> std::optional<Result<proto::FileStatus>> {
    auto status = answers_.FindEntry(user, directory, name);
    if (status && !IsWrittenElsewhere(*status)) return std::move(*status);
    if (!answers_.IsMissing(user, directory, name)) return std::nullopt;
    return Result<proto::FileStatus>(Fail(Code::kNotFound, "the name does not exist"));
  };
  co_return co_await Known<proto::FileStatus>(find);
}

Task<Answer<proto::FileStatus>> MetadataCache::AskName(Caller caller, NodeRef parent, std::string name) {
  const uint64_t directory = parent->key.first;
  proto::StatRequest request;
  request.set_path(parent->PathOf(name));
  Question question{.directory = parent};
  auto response = co_await Ask<proto::StatResponse>(caller, proto::STAT, request, &question);
  // The directory was renamed while the response was in flight. Its recall found no node to move, so the kernel would
  // keep it at the old place. Ask again instead.
  for (int attempt = 0; attempt < kMaxOvertaken && response && response->status().type() == proto::DIRECTORY &&
                        lease_.promises().IsOvertaken(question.ticket, directory, name);
       ++attempt) {
    response = co_await Ask<proto::StatResponse>(caller, proto::STAT, request, &question);
  }
  const bool keeps = IsCachedName(*parent, name) && MayKeep(question);
  if (!response) {
    if (keeps && response.error().code == Code::kNotFound) {
      parent->asked_lookups += kLookupsPerMiss;
      answers_.KeepMissing(caller.user, directory, name, lease_.promises().EntriesSince(question.ticket, directory));
    }
    co_return Answer<proto::FileStatus>{Fail(std::move(response).error()), question.asked};
  }
  if (keeps) {
    ++parent->asked_lookups;
    answers_.KeepEntry(caller.user, directory, name, response->status(), response->revision(),
                       lease_.promises().Accept(question.ticket, directory, response->promises()));
  }
  co_return Answer<proto::FileStatus>{std::move(*response->mutable_status()), question.asked};
}

void MetadataCache::NoteName(const UserRef& user, const Node& parent, const std::string& name, Node& node) {
  const bool named = IsCachedName(parent, name) && !node.names.empty() && node.names.back().parent == parent.id &&
                     node.names.back().name == name;
  node.named_by = user;
  node.named_under = named && node.invalidations_below == 0
                         ? answers_.PromiseOn(user, parent.key.first, name, node.key.first)
                         : nullptr;
}

void MetadataCache::NoteChange(const UserRef& user, const Question& question, const std::string& name,
                               const proto::FileStatus* status, uint64_t revision, const proto::Promises& granted) {
  const uint64_t directory = question.directory->key.first;
  if (PICKET_MUTANT(mount_applies_own_changes)) return;
  if (!MayKeep(question)) return answers_.ForgetName(directory, name);
  const Promises::Grant grant = lease_.promises().Accept(question.ticket, directory, granted);
  answers_.ForgetName(directory, name, user, grant.entries());
  if (status == nullptr) return answers_.KeepMissing(user, directory, name, grant.entries());
  answers_.KeepEntry(user, directory, name, *status, revision, grant);
  if (!granted.new_entries()) return;
  proto::Promises inside;
  inside.set_entries(true);
  proto::ListResponse empty;
  empty.set_revision(revision);
  constexpr uint32_t kOwnerMayList = 0500;
  if ((status->mode() & kOwnerMayList) != kOwnerMayList) return;
  answers_.KeepPage(user, status->inode(), "", empty,
                    lease_.promises().Accept(question.ticket, status->inode(), inside));
}

void MetadataCache::NoteMoved(const UserRef& user, const Question& question, const std::string& name,
                              const proto::FileStatus& status, uint64_t revision) {
  const uint64_t directory = question.directory->key.first;
  const PromiseRef entries = MayKeep(question) ? lease_.promises().EntriesSince(question.ticket, directory) : nullptr;
  answers_.ForgetStatus(status.inode(), revision);
  answers_.ForgetName(directory, name, user, entries);
  answers_.KeepMissing(user, directory, name, entries);
}

// ---- attributes, listings and rights ---------------------------------------------------------------

Task<Answer<proto::FileStatus>> MetadataCache::Stat(UserRef user, NodeRef node) {
  // This takes no lease: asking the master for an occasional fstat(2) is cheaper than renewing one.
  const bool fresh = env_.Now() < nodes_.cache_period().ValidUntil(lease_.noticed());
  auto known = IsCached(*node) && fresh ? answers_.FindStatus(user, node->key.first) : std::nullopt;
  if (known && !IsWrittenElsewhere(*known)) co_return Answer<proto::FileStatus>{std::move(*known), lease_.noticed()};
  co_return co_await AskStat(std::move(user), std::move(node));
}

Task<Answer<proto::FileStatus>> MetadataCache::AskStat(UserRef user, NodeRef node) {
  proto::StatRequest request;
  request.set_path(node->Path());
  Question question{.directory = node};
  auto response = co_await Ask<proto::StatResponse>({.user = user}, proto::STAT, std::move(request), &question);
  if (!response) co_return Answer<proto::FileStatus>{Fail(std::move(response).error()), question.asked};
  if (question.ticket.period != 0 && node->is_directory()) {
    answers_.KeepStatus(user, response->status(), response->revision(),
                        lease_.promises().Accept(question.ticket, node->key.first, response->promises()).entries());
  }
  co_return Answer<proto::FileStatus>{std::move(*response->mutable_status()), question.asked};
}

Task<Answer<proto::ListResponse>> MetadataCache::List(Caller caller, NodeRef directory, std::string after,
                                                      uint32_t limit) {
  const auto find = [&] {
    auto page = answers_.FindPage(caller.user, directory->key.first, after,
                                  static_cast<int>(limit != 0 ? limit : kPageEntries));
    const auto grows = [this](const proto::FileStatus& status) { return IsWrittenElsewhere(status); };
    if (page && std::ranges::any_of(page->entries(), grows)) page.reset();
    return page;
  };
  std::optional<Answer<proto::ListResponse>> known;
  if (IsCached(*directory)) known = co_await Known<proto::ListResponse>(find);
  if (!known) {
    co_return co_await AskPage(std::move(caller), std::move(directory), std::move(after), limit,
                               listing_use_.UsesFiles(env_.Now()));
  }
  if (const Status admitted = co_await lease_.Admit(caller.by_path, directory); !admitted) {
    known->value = Fail(admitted.error());
  }
  co_return std::move(*known);
}

Task<Answer<proto::ListResponse>> MetadataCache::AskPage(Caller caller, NodeRef directory, std::string after,
                                                         uint32_t limit, bool for_lookups) {
  const uint64_t inode = directory->key.first;
  proto::ListRequest request;
  request.set_path(directory->Path());
  request.set_start_after(after);
  request.set_limit(limit);
  const bool foreign_prefix =
      directory->status.implicit() && directory->status.owner() != attachment_.NameOf(caller.user);
  request.set_ignore_upload_prefixes(foreign_prefix);
  directory->asked_lookups = 0;
  if (for_lookups) directory->listed = env_.Now();
  request.mutable_caller()->mutable_name_holder()->set_without_brief(!for_lookups);
  Question question{.directory = directory};
  auto page = co_await Ask<proto::ListResponse>(caller, proto::LIST, std::move(request), &question);
  if (!page && directory->pruned && page.error().code == Code::kNotFound) page = proto::ListResponse();
  // The master lists another user's prefix as empty if there are only unfinished uploads below it. That depends on
  // deeper directories, which no promise on this one covers, so such a page is not cached.
  const bool may_hide = page && foreign_prefix && std::ranges::all_of(page->entries(), &proto::FileStatus::implicit);
  if (page && !may_hide && MayKeep(question)) {
    answers_.KeepPage(caller.user, inode, after, *page,
                      lease_.promises().Accept(question.ticket, inode, page->promises()));
  }
  co_return Answer<proto::ListResponse>{std::move(page), question.asked};
}

Task<Status> MetadataCache::Access(UserRef user, NodeRef node, uint32_t rights) {
  const uint64_t inode = node->key.first;
  // The master refuses other values.
  const bool cached = IsCached(*node) && rights <= (kReadRight | kWriteRight | kExecuteRight);
  const auto find = [&] { return answers_.Allows(user, inode, rights) ? std::optional(Status()) : std::nullopt; };
  if (cached && co_await Known<void>(find)) co_return Status();
  const Client client = attachment_.As(user);
  const uint64_t revision = client->master().newest_revision();
  const Status allowed = co_await client->Access(node->Path(), rights);
  if (allowed && cached) answers_.KeepRights(user, inode, rights, revision);
  co_return !allowed && node->pruned && allowed.error().code == Code::kNotFound ? Status() : allowed;
}

}  // namespace picket::mount
