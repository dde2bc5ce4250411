#include "master/writing/files/lock_marks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMarksPerPage = 48;  // with the longest paths they fit in a listing's response

std::string MarkKey(std::string_view path) { return std::string(keys::kLockMarks).append(path); }

// Of an empty row, by which users list their own marks.
std::string CreatorKey(std::string_view creator, std::string_view path) {
  return fmt::format("{}{}:{}{}", keys::kLockMarks, creator.size(), creator, path);
}

// Of a row with the timeline in which a reset has left a restored file without a mark.
std::string UnmarkedKey(InodeId file) { return fmt::format("{}!{}", keys::kLockMarks, keys::EncodeU64(file.value)); }

std::string CurrentMarksKey(uint64_t timeline) {
  return fmt::format("{}@{}", keys::Counter(keys::kLockMarkCount), timeline);
}

Error TokenRequired(const Path& path) {
  return Error(Code::kPermissionDenied,
               fmt::format("the lock of {} follows an outside leader, and the request has no token", path.Quoted()))
      .WithDetail(ErrorDetail::kTokenRequired)
      .WithNextStep(fmt::format("pass the leader's token (picket lock --token N), or make it an ordinary lock again: "
                                "picket guard reset {}",
                                ShellWord(path.ToString())));
}

Error MarkSuspended(const Path& path) {
  return Error(Code::kStaleLock, fmt::format("the lock of {} is suspended, because a restore of the metadata may have "
                                             "lost its highest token",
                                             path.Quoted()))
      .WithDetail(ErrorDetail::kMarkSuspended)
      .WithNextStep(fmt::format("have its owner run 'picket guard reset {}', and add --token with the present leader's "
                                "token if it follows an outside leader",
                                ShellWord(path.ToString())));
}

// The message leaves out the mark, which a replaced leader must not be tempted to outbid.
Error TokenTooLow(const Path& path, uint64_t token) {
  return Error(Code::kStaleLock,
               fmt::format("the lock of {} has seen a higher token than {}, so there is a newer leader", path.Quoted(),
                           token))
      .WithDetail(ErrorDetail::kTokenTooLow)
      .WithNextStep("win the election again; if the grantor was rebuilt or that token was wrong: picket guard reset " +
                    ShellWord(path.ToString()));
}

Error TokenUsed(const Path& path, uint64_t token) {
  return Error(Code::kStaleLock,
               fmt::format("another holder has already used token {} for the lock of {}", token, path.Quoted()))
      .WithDetail(ErrorDetail::kTokenTooLow)
      .WithNextStep(
          "win the election again; a leader that uses its token twice needs the same --writer-id each time "
          "(--id, for a volume)");
}

// As LockMarks::Judge.
Result<bool> CompareWithMark(const Path& path, const record::LockMark& claim, const record::LockMark& mark) {
  if (claim.token() < mark.token() && !PICKET_MUTANT(mark_compared)) return Fail(TokenTooLow(path, claim.token()));
  if (claim.token() != mark.token() || mark.client() == 0 || PICKET_MUTANT(mark_one_writer)) return true;
  if (claim.user() == mark.user() && claim.writer_id() == mark.writer_id()) {
    if (!claim.writer_id().empty()) return true;
    // The request that raised the mark goes on. Other calls of that client take turns, as they do without a token.
    if (claim.client() == mark.client()) return claim.sequence() == mark.sequence();
  }
  return Fail(TokenUsed(path, claim.token()));
}

bool OwnsLock(const proto::Caller& caller, const Resolved& at, const std::optional<record::LockMark>& mark) {
  if (at.target) return at.target->inode.owner() == caller.user();
  return (mark && mark->creator() == caller.user()) || (at.directory && at.directory->inode.owner() == caller.user());
}

}  // namespace

Result<LockMarks::Row> LockMarks::Read(const Path& path) const {
  return store_.GetAs<record::LockMark>(MarkKey(path.Absolute()));
}

bool LockMarks::IsSuspended(const record::LockMark& mark) const {
  return mark.timeline() != timeline() && !PICKET_MUTANT(mark_suspended);
}

Result<uint64_t> LockMarks::ReadCounter(const std::string& key) const {
  PICKET_ASSIGN(row, store_.Get(key));
  return keys::DecodeU64(row.value_or(""));
}

Result<bool> LockMarks::MayHaveLostMarks() const {
  if (timeline() == 0) return false;
  if (!std::ranges::find(store_.activations(), timeline(), &record::Activation::timeline)->has_lock_marks())
    return false;
  PICKET_ASSIGN(resumed, ReadCounter(keys::Counter(keys::kLocksResumed)));
  return resumed != timeline();
}

// The lock may have got its file and its first token in the part of the history that was lost.
Status LockMarks::CheckNoMarkWasLost(const Path& path, InodeId file) const {
  PICKET_ASSIGN(doubtful, MayHaveLostMarks());
  if (!doubtful) return {};
  PICKET_ASSIGN(reset, store_.GetAs<record::LockMark>(UnmarkedKey(file)));
  return reset && !IsSuspended(*reset) ? Status() : Fail(MarkSuspended(path));
}

Status LockMarks::CheckNoTokenIsNeeded(const Path& path, InodeId file) const {
  PICKET_ASSIGN(row, Read(path));
  if (row.has_value()) return PICKET_MUTANT(mark_required) ? Status() : Fail(TokenRequired(path));
  // Locks that belong to no guard must go on working after a restore.
  return names_.guards().IsLock(file) && !PICKET_MUTANT(mark_lost_of_guard) ? CheckNoMarkWasLost(path, file) : Status();
}

Status LockMarks::Resume(Batch* batch, const proto::Caller& caller) const {
  if (!IsSuperuser(names_.superusers(), caller)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not resume all locks", Quoted(caller.user())))
                    .WithNextStep("ask a superuser, or reset your own lock with 'picket guard reset'"));
  }
  batch->Put(keys::Counter(keys::kLocksResumed), keys::EncodeU64(timeline()));
  return {};
}

std::string LockMarks::DescribeSuspension(bool refused) const {
  if (timeline() == 0) return "";
  const auto all = ReadCounter(keys::Counter(keys::kLockMarkCount));
  const auto current = ReadCounter(CurrentMarksKey(timeline()));
  const auto doubtful = MayHaveLostMarks();
  if (!all || !current || !doubtful) return "the marks of the locks cannot be read";
  std::string found;
  if (*doubtful && (*all > 0 || !names_.guards().empty() || refused)) {
    found =
        "since a restore, tokens and the locks of guards are refused unless they have been reset ('picket guard ls /' "
        "shows which), and guards that were set after the restored revision are lost";
  }
  if (*all <= *current) return found;
  return fmt::format("{}{}a restore has suspended the marks of locks, {} in all", found, found.empty() ? "" : "; ",
                     *all - *current);
}

Status LockMarks::CountCurrent(Batch* batch, int change) const {
  if (timeline() == 0) return {};
  PICKET_ASSIGN(before, ReadCounter(CurrentMarksKey(timeline())));
  batch->Put(CurrentMarksKey(timeline()), keys::EncodeU64(before + static_cast<uint64_t>(change)));
  return {};
}

// All names of a file are one lock, so a hard link would be a way round the mark.
Status LockMarks::CheckOtherNames(const Path& path, const Entry& file) const {
  if (!Namespace::HasOtherNames(file.inode) || PICKET_MUTANT(mark_other_names)) return {};
  PICKET_TRY(names_.link_paths().Prepare(file.inode));
  PICKET_ASSIGN(paths, names_.PathsOf(file.id));
  for (const Path& other : paths) {
    PICKET_ASSIGN(mark, Read(other));
    if (other == path || !mark.has_value()) continue;
    return Fail(
        Error(Code::kPermissionDenied, path.Quoted() + " is a hard link to a lock that follows an outside leader")
            .WithDetail(ErrorDetail::kTokenRequired)
            .WithNextStep("lock it by its other name, or remove the link"));
  }
  return {};
}

Result<bool> LockMarks::Judge(Batch* batch, const proto::OpenRequest& request, const Path& path,
                              const Entry* file) const {
  if (file != nullptr) PICKET_TRY(CheckOtherNames(path, *file));
  const InodeId id = file != nullptr ? file->id : InodeId();
  if (!request.has_outside_token()) {
    PICKET_TRY(CheckNoTokenIsNeeded(path, id));
    return false;
  }
  PICKET_ASSIGN(mark, Read(path));
  if (!mark && !PICKET_MUTANT(mark_maybe_lost)) PICKET_TRY(CheckNoMarkWasLost(path, id));
  record::LockMark claim;
  claim.set_token(request.outside_token());
  claim.set_user(request.caller().user());
  claim.set_writer_id(request.writer_id());
  claim.set_client(request.holder());
  claim.set_sequence(request.mutation().sequence());
  if (mark) {
    if (IsSuspended(*mark)) return Fail(MarkSuspended(path));
    auto outranks = CompareWithMark(path, claim, *mark);
    if (!outranks || (claim.token() == mark->token() && mark->client() != 0)) return outranks;
  }
  PICKET_TRY(Put(batch, request.caller(), path, mark, std::move(claim)));
  return true;
}

Status LockMarks::Put(Batch* batch, const proto::Caller& caller, const Path& path, const Row& old,
                      record::LockMark mark) const {
  const uint64_t limit = IsSuperuser(names_.superusers(), caller) ? kMaxMarks : kMaxMarksOfUser;
  if (!old) {
    PICKET_TRY(Count(batch, caller.user(), /*added=*/true, limit));
    batch->Put(CreatorKey(caller.user(), path.Absolute()), "");
  }
  if (!old || old->timeline() != timeline()) PICKET_TRY(CountCurrent(batch, 1));
  mark.set_creator(old ? old->creator() : caller.user());
  mark.set_timeline(timeline());
  batch->Put(MarkKey(path.Absolute()), mark);
  return {};
}

Status LockMarks::Count(Batch* batch, const std::string& creator, bool added, uint64_t limit_of_user) const {
  const auto count = [&](const std::string& key, uint64_t limit, const std::string& whose) -> Status {
    PICKET_ASSIGN(before, ReadCounter(key));
    if (added && before >= limit) {
      return Fail(
          Error(Code::kNoSpace, fmt::format("{} has reached the limit of {} locks with outside tokens", whose, limit))
              .WithNextStep("remove the marks of unused locks with 'picket guard reset'"));
    }
    if (added || before > 1) {
      batch->Put(key, keys::EncodeU64(added ? before + 1 : before - 1));
    } else {
      batch->Remove(key);
    }
    return {};
  };
  const std::string total = keys::Counter(keys::kLockMarkCount);
  PICKET_TRY(count(total, kMaxMarks, "the cluster"));
  return count(total + "/" + creator, limit_of_user, "user " + Quoted(creator));
}

Result<std::optional<LockMarks::Info>> LockMarks::Find(const Path& path) const {
  PICKET_ASSIGN(row, Read(path));
  if (const Row& mark = row) return Info{path.Absolute(), mark->token(), IsSuspended(*mark)};
  return std::nullopt;
}

Result<std::optional<LockMarks::Info>> LockMarks::Reset(Batch* batch, const proto::Caller& caller,
                                                        std::string_view path, std::optional<uint64_t> token) const {
  PICKET_ASSIGN(at, names_.Resolve(&caller, path, Purpose::kExempt));
  PICKET_ASSIGN(old, Read(at.path));
  if (!old && !token) PICKET_TRY(at.CheckExists());
  if (!old && at.target && at.target->is_directory()) {
    return Fail(Error(Code::kIsDirectory, at.path.Quoted() + " is a directory").WithNextStep("name the lock's file"));
  }
  if (!IsSuperuser(names_.superusers(), caller) && !OwnsLock(caller, at, old) && !PICKET_MUTANT(mark_reset_owner)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user {} does not own the lock {}, and so may not reset it",
                                                           Quoted(caller.user()), at.path.Quoted()))
                    .WithDetail(ErrorDetail::kNotOwner)
                    .WithNextStep("ask its owner or a superuser"));
  }
  if (token) {
    record::LockMark mark;
    mark.set_token(*token);
    PICKET_TRY(Put(batch, caller, at.path, old, std::move(mark)));
  } else {
    PICKET_TRY(Remove(batch, at.path));
    if (at.target) NoteNewLock(batch, at.id);
  }
  return Find(at.path);  // the batch is not staged yet
}

Status LockMarks::Remove(Batch* batch, const Path& path) const {
  PICKET_ASSIGN(mark, Read(path));
  if (!mark) return {};
  PICKET_TRY(Count(batch, mark->creator(), /*added=*/false, kMaxMarks));
  if (mark->timeline() == timeline()) PICKET_TRY(CountCurrent(batch, -1));
  batch->Remove(MarkKey(path.Absolute()));
  batch->Remove(CreatorKey(mark->creator(), path.Absolute()));
  return {};
}

void LockMarks::NoteNewLock(Batch* batch, InodeId file) const {
  if (!MayHaveLostMarks().value_or(true)) return;
  record::LockMark unmarked;
  unmarked.set_timeline(timeline());
  batch->Put(UnmarkedKey(file), unmarked);
}

Result<LockMarks::Page> LockMarks::List(const proto::Caller& caller, std::string_view under,
                                        std::string_view start_after) const {
  PICKET_ASSIGN(at, names_.Resolve(&caller, under, Purpose::kId));
  // A scan of all marks would put paths that the caller may not see into `next`.
  const bool all = IsSuperuser(names_.superusers(), caller);
  const std::string prefix = all ? MarkKey("") : CreatorKey(caller.user(), "");
  const std::string after = start_after.empty() ? "" : prefix + std::string(start_after);
  PICKET_ASSIGN(rows, store_.Scan(prefix + at.path.Absolute(), after, kMarksPerPage));
  Page page;
  for (const MetaRow& row : rows) {
    PICKET_ASSIGN(path, Path::ParseUnlimited(std::string_view(row.key).substr(prefix.size())));
    PICKET_ASSIGN(found, Find(path));
    if (const std::optional<Info>& mark = found; mark && path.IsWithin(at.path)) page.marks.push_back(*mark);
  }
  if (rows.size() == kMarksPerPage) page.next = rows.back().key.substr(prefix.size());
  return page;
}

}  // namespace picket
