#include "master/namespace/access.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "proto/many_names.pb.h"
#include "proto/metadata_backup.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace {

constexpr uint32_t kSticky = 01000;

// One request's caller and what it may do at the paths that the request names.
class Judge {
 public:
  Judge(const Namespace& names, const proto::Caller& caller)
      : names_(names), caller_(caller), superuser_(IsSuperuser(names.superusers(), caller)) {}

  bool superuser() const { return superuser_; }
  const proto::Caller& caller() const { return caller_; }

  struct Spot {
    Entry directory;              // the deepest one on the way that is there
    std::optional<Entry> target;  // what has the name
  };
  // Down to the path, or as far as it is there.
  Result<Spot> Reach(std::string_view text) const {
    auto path = Path::Parse(text);
    if (!path) return Fail(path.error());
    auto at = names_.Get(kRootInode);
    if (!at) return Fail(at.error());
    Spot spot{*at, std::move(*at)};
    for (const std::string& name : path->names()) {
      if (!spot.target->is_directory()) {
        spot.target.reset();
        return spot;
      }
      spot.directory = std::move(*spot.target);
      if (!PICKET_MUTANT(access_enter)) PICKET_TRY(Has(spot.directory, kMayEnter, "enter"));
      auto next = names_.Lookup(spot.directory, name);
      if (!next) return Fail(next.error());
      spot.target = std::move(*next);
      if (!spot.target) return spot;
    }
    return spot;
  }

  Status Has(const Entry& entry, uint32_t rights, std::string_view what) const {
    if (Allows(entry.inode, caller_, rights)) return {};
    return Fail(Denied(entry, fmt::format("{} it", what)));
  }
  Status MayRead(const Entry& entry) const {
    if (PICKET_MUTANT(access_read)) return {};
    return Has(entry, kMayRead, entry.is_directory() ? "list" : "read");
  }
  Status MayWrite(const Entry& entry) const {
    if (PICKET_MUTANT(access_write)) return {};
    return Has(entry, kMayWrite, "write to");
  }
  Status MayMake(const Spot& spot) const {
    if (PICKET_MUTANT(access_make)) return {};
    return Has(spot.directory, kMayWrite, "change the names in");
  }
  // The name goes away, or means something else.
  Status MayRemove(const Spot& spot) const {
    PICKET_TRY(MayMake(spot));
    return spot.target ? PassesSticky(spot.directory, *spot.target) : Status();
  }
  Status PassesSticky(const Entry& directory, const Entry& entry) const {
    if (!IsStickyFor(directory.inode, caller_.user()) || caller_.user() == entry.inode.owner()) return {};
    return Fail(Denied(entry, "take it out of a directory with the sticky bit"));
  }
  Status Owns(const Entry& entry, std::string_view what) const {
    if (caller_.user() == entry.inode.owner() || PICKET_MUTANT(access_owner)) return {};
    return Fail(Denied(entry, what));
  }
  // What is made bears the caller's name.
  Status MayBe(const std::string& owner, const std::string& group) const {
    const bool itself = owner == caller_.user() && (group.empty() || IsGroupMember(caller_, group));
    if (itself || PICKET_MUTANT(access_claim)) return {};
    return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not act as user {} of group {}",
                                                           Quoted(caller_.user()), Quoted(owner), Quoted(group)))
                    .WithNextStep("act under your own name, or ask a superuser"));
  }

  Error Denied(const Entry& entry, std::string_view what) const {
    auto path = names_.PathOf(entry.id);
    const record::Inode& inode = entry.inode;
    return Error(Code::kPermissionDenied,
                 fmt::format("{}: user {} may not {}; owner {}, group {}, mode {:04o}",
                             path && *path ? (*path)->Quoted() : "inode " + ToString(entry.id), Quoted(caller_.user()),
                             what, Quoted(inode.owner()), Quoted(inode.group()), inode.mode()))
        .WithNextStep("ask its owner or a superuser for the right (picket chmod, chown, chgrp)");
  }

 private:
  const Namespace& names_;
  const proto::Caller& caller_;
  const bool superuser_;
};

// What is at the path, if anything is, must allow it.
template <class Check>
Status AtTarget(const Judge& judge, const std::string& path, Check check) {
  auto spot = judge.Reach(path);
  if (!spot) return Fail(spot.error());
  return spot->target ? check(*spot->target) : Status();
}

}  // namespace

bool IsGroupMember(const proto::Caller& caller, std::string_view group) {
  return std::ranges::find(caller.groups(), group) != caller.groups().end();
}

bool IsSuperuser(const Namespace::Superusers& superusers, const proto::Caller& caller) {
  if (caller.verified() && !PICKET_MUTANT(verified_superuser)) return caller.superuser();
  return caller.user() == superusers.user || (!superusers.group.empty() && IsGroupMember(caller, superusers.group));
}

bool Allows(const record::Inode& inode, const proto::Caller& caller, uint32_t rights) {
  const uint32_t mode = inode.mode();
  uint32_t given = mode;
  if (caller.user() == inode.owner()) {
    given = mode >> 6;
  } else if (IsGroupMember(caller, inode.group())) {
    given = mode >> 3;
  }
  return (given & rights) == rights;
}

Status CheckListing(const Namespace& names, const proto::Caller& caller, const Entry& directory) {
  const Judge judge(names, caller);
  if (judge.superuser()) return {};
  return judge.Has(directory, kMayRead | kMayEnter, "list");
}

Status CheckEmptying(const Namespace& names, const proto::Caller& caller, const Entry& directory) {
  const Judge judge(names, caller);
  if (judge.superuser() || PICKET_MUTANT(access_tree)) return {};
  return judge.Has(directory, kMayRead | kMayWrite | kMayEnter, "delete what is in");
}

bool IsStickyFor(const record::Inode& directory, const std::string& user) {
  return (directory.mode() & kSticky) != 0 && user != directory.owner() && !PICKET_MUTANT(access_sticky);
}

Status CheckSticky(const Namespace& names, const proto::Caller& caller, const Entry& directory, const Entry& entry) {
  const Judge judge(names, caller);
  return judge.superuser() ? Status() : judge.PassesSticky(directory, entry);
}

// ---- names -----------------------------------------------------------------------------------------

Status CheckAccess(const Namespace& names, const proto::MkdirRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  auto spot = judge.Reach(request.path());
  if (!spot) return Fail(spot.error());
  if (spot->target) return {};
  PICKET_TRY(judge.MayMake(*spot));
  return judge.MayBe(request.owner(), request.group());
}

Status CheckAccess(const Namespace& names, const proto::MkdirManyRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.directory(), [&](const Entry& directory) -> Status {
    PICKET_TRY(judge.Has(directory, kMayEnter, "enter"));
    PICKET_TRY(judge.MayMake({directory, std::nullopt}));
    return judge.MayBe(request.owner(), request.group());
  });
}

Status CheckAccess(const Namespace& names, const proto::CreateRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  auto spot = judge.Reach(request.path());
  if (!spot) return Fail(spot.error());
  if (spot->target && request.overwrite()) PICKET_TRY(judge.MayWrite(*spot->target));
  PICKET_TRY(spot->target && request.overwrite() ? judge.MayRemove(*spot) : judge.MayMake(*spot));
  return judge.MayBe(request.owner(), request.group());
}

Status CheckAccess(const Namespace& names, const proto::RenameRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  auto from = judge.Reach(request.from());
  if (!from) return Fail(from.error());
  PICKET_TRY(judge.MayRemove(*from));
  auto to = judge.Reach(request.to());
  if (!to) return Fail(to.error());
  PICKET_TRY(judge.MayRemove(*to));
  // A new parent gives the tree other defaults, quotas and snapshots. Linux asks for `w` too.
  const std::optional<Entry>& moved = from->target;
  if (!moved || !moved->is_directory() || moved->inode.trashed() || from->directory.id == to->directory.id) return {};
  if (moved->inode.owner() == request.caller().user() || PICKET_MUTANT(access_move_directory)) return {};
  return judge.Has(*moved, kMayWrite, "move");
}

Status CheckAccess(const Namespace& names, const proto::DeleteRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  auto spot = judge.Reach(request.path());
  if (!spot) return Fail(spot.error());
  PICKET_TRY(judge.MayRemove(*spot));
  return request.user().empty() ? Status() : judge.MayBe(request.user(), "");
}

Status CheckAccess(const Namespace& names, const proto::SetAttributesRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) -> Status {
    const bool gives = request.has_owner() && request.owner() != entry.inode.owner();
    if (gives && !PICKET_MUTANT(access_give)) return Fail(judge.Denied(entry, "give it to another owner"));
    if (request.has_mode()) PICKET_TRY(judge.Owns(entry, "set its mode"));
    if (request.has_group() && request.group() != entry.inode.group()) {
      PICKET_TRY(judge.Owns(entry, "set its group"));
      if (!IsGroupMember(judge.caller(), request.group()) && !PICKET_MUTANT(access_group)) {
        return Fail(judge.Denied(entry, fmt::format("give it to group {}, being no member", Quoted(request.group()))));
      }
    }
    // Also a request that changes no value raises the version, which others' conditions compare.
    if (judge.caller().user() != entry.inode.owner()) PICKET_TRY(judge.MayWrite(entry));
    const bool others = request.has_replication() || request.has_chunk_size() || request.has_trash_retention_ms() ||
                        request.inherit_trash_retention();
    if (others && entry.is_directory() && !PICKET_MUTANT(access_defaults)) {
      return judge.Owns(entry, "set its replication factor, chunk size or trash retention");
    }
    return others ? judge.MayWrite(entry) : Status();
  });
}

Status CheckAccess(const Namespace& names, const proto::StatRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [](const Entry&) { return Status(); });
}

Status CheckAccess(const Namespace& names, const proto::ListRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(),
                  [&](const Entry& entry) { return entry.is_directory() ? judge.MayRead(entry) : Status(); });
}

Status CheckAccess(const Namespace& names, const proto::SummaryRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  // What is in it is judged on the way (CheckListing).
  return AtTarget(judge, request.path(), [](const Entry&) { return Status(); });
}

Status CheckAccess(const Namespace& names, const proto::XattrRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) {
    if (request.action() == proto::XattrRequest::GET) return judge.MayRead(entry);
    if (entry.is_directory() && IsStickyFor(entry.inode, request.caller().user())) {
      return judge.Owns(entry, "change the extended attributes of a directory with the sticky bit");
    }
    return judge.MayWrite(entry);
  });
}

Status CheckAccess(const Namespace& names, const proto::QuotaRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) -> Status {
    if (request.action() == proto::QuotaRequest::LIST) return judge.MayRead(entry);
    if (PICKET_MUTANT(access_quota)) return {};
    return Fail(judge.Denied(entry, "limit it, which only superusers do"));
  });
}

Status CheckAccess(const Namespace& names, const proto::SnapshotRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) -> Status {
    if (request.action() == proto::SnapshotRequest::LIST) return judge.MayRead(entry);
    return judge.Owns(entry, "take or remove snapshots of it");
  });
}

// ---- content ---------------------------------------------------------------------------------------

Status CheckAccess(const Namespace& names, const proto::OpenRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  auto spot = judge.Reach(request.path());
  if (!spot) return Fail(spot.error());
  if (spot->target) {
    // A shared lock keeps writers out, so read permission is not enough (Chubby §2.4).
    if (request.mode() == proto::SHARED_LOCK && PICKET_MUTANT(access_shared_lock)) return {};
    return judge.MayWrite(*spot->target);
  }
  if (!request.create()) return {};
  PICKET_TRY(judge.MayMake(*spot));
  return judge.MayBe(request.owner(), request.group());
}

Status CheckAccess(const Namespace& names, const proto::TruncateRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) { return judge.MayWrite(entry); });
}

Status CheckAccess(const Namespace& names, const proto::ConcatRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  PICKET_TRY(AtTarget(judge, request.target(), [&](const Entry& entry) { return judge.MayWrite(entry); }));
  for (const std::string& source : request.sources()) {
    auto spot = judge.Reach(source);
    if (!spot) return Fail(spot.error());
    if (spot->target) PICKET_TRY(judge.MayRead(*spot->target));
    PICKET_TRY(judge.MayRemove(*spot));
  }
  return {};
}

Status CheckAccess(const Namespace& names, const proto::GetFileRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  if (!request.path().empty()) {
    return AtTarget(judge, request.path(),
                    [&](const Entry& entry) { return entry.is_directory() ? Status() : judge.MayRead(entry); });
  }
  auto file = names.Get(InodeId(request.inode()), request.as_of());
  // A writer asks where the chunks are that it goes on in.
  if (!file || Allows(file->inode, request.caller(), kMayWrite)) return {};
  return judge.MayRead(*file);
}

Status CheckAccess(const Namespace& names, const proto::RecoverLeaseRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [&](const Entry& entry) { return judge.MayWrite(entry); });
}

Status CheckAccess(const Namespace& names, const proto::ListLeasesRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.under().empty() ? "/" : request.under(),
                  [&](const Entry& entry) { return judge.MayRead(entry); });
}

Status CheckAccess(const Namespace& names, const proto::ShowLeaseRequest& request) {
  const Judge judge(names, request.caller());
  if (judge.superuser()) return {};
  return AtTarget(judge, request.path(), [](const Entry&) { return Status(); });
}

Status CheckAccess(const Namespace& names, const proto::MetadataBackupRequest& request) {
  if (IsSuperuser(names.superusers(), request.caller()) || PICKET_MUTANT(access_backup)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("{} may not read all metadata, which a backup does",
                                                         request.caller().user().empty() ? "a user without a name"
                                                                                         : request.caller().user()))
                  .WithNextStep(request.caller().verified()
                                    ? "ask a superuser"
                                    : "ask as the user that runs the master, or as a member of its supergroup"));
}

}  // namespace picket
