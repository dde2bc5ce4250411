// Who may do what with a name: the judge of every request about a path. Pure, but that it reads the tree.
//
// 1. Of a mode one class of three bits counts: the owner's for the owner, else the group's for its members, else the
//    last. Superusers, the one that runs the master and the members of its supergroup, may do everything.
//    An ACL adds named users and groups (acl.h).
// 2. The way to a path needs `x` on each directory.
// 3. What is needed at its end:
//      read a file, list a directory, its extended attributes                                  r
//      write, append, truncate, lock (shared too), recover a lease, set a goal or attributes   w
//      make a name, rename, delete, or replace a file by a new one                             w on the directory
//        and in one with the sticky bit only the owner's own, or the directory's               (not to make)
//      set mode, ACL or group                                   the owner, of a group that he is in
//      set a directory's defaults, or a sticky one's attributes  the owner
//      move a directory to another parent                       also w on it, or its owner
//      take or remove a snapshot                                the owner
//        of a file that is not at its path any more (to remove)  the directory's owner, or its creator
//      set the owner, limit a directory, back up the metadata   superusers
//      give a file a further name                               its owner, or r and w; and w on the directory
//      make a device                                            superusers
//    By an inode alone ("at:INODE"), the owner may read and write a file whatever its mode.
//    Moving a directory asks nothing of what is in it; for deleting one see removal_check.h. In a snapshot the modes
//    count that it shows. An answer names only paths that the caller could find by listing (visibility.h).
// 4. What is made belongs to whoever asks.
// 5. Operators' calls (safe mode, quarantine, adoption, disks, servers' duties, balance, scrubbing) answer questions for
//    everybody; whatever else they do is for superusers.
// 6. Guards bind superusers too (guards/guard_check.h), and so do the scopes of access keys (scope.h).
// 7. Modes count for nothing inside a volume: its mount may do everything there, and whoever gets in may read
//    (guards/volume_check.h).
// Without TLS the caller is who the request says, which keeps users from mistakes only. With TLS it is `verified`
// (master/operations/gate/caller_gate.h), and is a superuser only if its row says so.
// A refusal is kPermissionDenied and names path, user, the missing right, and the owner.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "master/metadata/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {
namespace proto {
class AclRequest;
class AdoptRequest;
class BalanceRequest;
class BucketRequest;
class CodingRequest;
class DisksRequest;
class ExplainRequest;
class FsckRequest;
class FailoverRequest;
class LinkRequest;
class MakeNodeRequest;
class MetadataBackupRequest;
class MendChunkRequest;
class MkdirManyRequest;
class AgeClockRequest;
class NewFileGroupRequest;
class QuarantineRequest;
class QuotaRequest;
class RestoreStatusRequest;
class SafeModeRequest;
class ScrubRequest;
class ServerAdminRequest;
class SnapshotRequest;
class StatFileSystemRequest;
class UploadRequest;
class XattrRequest;
}  // namespace proto

enum Right : uint32_t { kMayEnter = 1, kMayWrite = 2, kMayRead = 4 };

bool IsSuperuser(const Namespace::Superusers& superusers, const proto::Caller& caller);
// The user to whom tokens and reservations are bound; empty for a caller without TLS.
inline std::string VerifiedUser(const proto::Caller& caller) { return caller.verified() ? caller.user() : std::string(); }
bool IsGroupMember(const proto::Caller& caller, std::string_view group);
// Of the mode and the ACL alone.
bool Allows(const record::Inode& inode, const proto::Caller& caller, uint32_t rights);
// The right r, or x if the kernel reads the file to run it (I948). For requests by inode.
bool AllowsReading(const record::Inode& file, const proto::Caller& caller);

// Resolve the request's paths and check its rule, in one go with what it does. What is not there is no refusal of theirs.
Result<Resolved> CheckAccess(const Namespace& names, const proto::MkdirRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::MkdirManyRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::CreateRequest& request);
// The same when a pending file gets its name. Its session stands for the lock of a guard (I671).
Result<Resolved> CheckAccessAtClose(const Namespace& names, const proto::CreateRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::MakeNodeRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::UploadRequest& request);
// Not for LIST and GET_RULES.
Result<Resolved> CheckAccess(const Namespace& names, const proto::BucketRequest& request);
// The existing file first.
Result<std::pair<Resolved, Resolved>> CheckAccess(const Namespace& names, const proto::LinkRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::StatFileSystemRequest& request);
// These three, and GetFileRequest with a path, also refuse special files.
Result<Resolved> CheckAccess(const Namespace& names, const proto::OpenRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::TruncateRequest& request);
Result<std::vector<Resolved>> CheckAccess(const Namespace& names, const proto::ConcatRequest& request);  // target first
Result<Resolved> CheckAccess(const Namespace& names, const proto::StatRequest& request);
// One path of STAT or STAT_MANY. See Namespace::ResolveAfter for `known`.
Result<Resolved> CheckStat(const Namespace& names, const proto::Caller& caller, std::string_view path,
                           const Resolved& known, std::string_view known_path);
Result<Resolved> CheckAccess(const Namespace& names, const proto::AccessRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::ListRequest& request);
Result<std::pair<Resolved, Resolved>> CheckAccess(const Namespace& names, const proto::RenameRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::DeleteRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::SetAttributesRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::GetFileRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::SummaryRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::RecoverLeaseRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::ListLeasesRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::ShowLeaseRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::QuotaRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::XattrRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::AclRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::CodingRequest& request);
Status CheckAccess(const Namespace& names, const proto::MetadataBackupRequest& request);
Status CheckAccess(const Namespace& names, const proto::FailoverRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::SnapshotRequest& request);
Result<Resolved> CheckAccess(const Namespace& names, const proto::ExplainRequest& request);
// Looking needs what listing does; giving a file up is deleting it.
Result<Resolved> CheckAccess(const Namespace& names, const proto::FsckRequest& request);
// Operators' calls.
Status CheckAccess(const Namespace& names, const proto::AgeClockRequest& request);  // of ACCEPT
Status CheckAccess(const Namespace& names, const proto::NewFileGroupRequest& request);
Status CheckAccess(const Namespace& names, const proto::SafeModeRequest& request);
Status CheckAccess(const Namespace& names, const proto::QuarantineRequest& request);
Status CheckAccess(const Namespace& names, const proto::AdoptRequest& request);
Status CheckAccess(const Namespace& names, const proto::MendChunkRequest& request);
Status CheckAccess(const Namespace& names, const proto::RestoreStatusRequest& request);
Status CheckAccess(const Namespace& names, const proto::DisksRequest& request);
Status CheckAccess(const Namespace& names, const proto::ServerAdminRequest& request);
Status CheckAccess(const Namespace& names, const proto::BalanceRequest& request);
Status CheckAccess(const Namespace& names, const proto::ScrubRequest& request);
Status CheckSnapshotOwner(const Namespace& names, const proto::Caller& caller, const Entry& subject);
// A writer's chmod that at most removes set-ID bits, as the kernel sends it for a mount before a write.
bool OnlyClearsSetId(const proto::SetAttributesRequest& request, const record::Inode& file);
// A directory that a walk has come to.
Status CheckEntering(const Namespace& names, const proto::Caller& caller, const Resolved& at);
Status CheckListing(const Namespace& names, const proto::Caller& caller, const Entry& directory);

// A directory whose entries are all to be deleted: it needs rwx.
Status CheckEmptying(const Namespace& names, const proto::Caller& caller, const Entry& directory);
// Whether the sticky bit of the directory keeps this user from removing the entries of others.
bool IsStickyFor(const record::Inode& directory, const std::string& user);
// The sticky bit alone, for an entry of `directory` that is deleted or replaced.
Status CheckSticky(const Namespace& names, const proto::Caller& caller, const Entry& directory, const Entry& entry);

}  // namespace picket
