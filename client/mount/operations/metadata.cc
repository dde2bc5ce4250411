#include "client/mount/operations/metadata.h"

#include "client/core/acl.h"
#include "common/base/mutation.h"
#include "common/base/utf8.h"
#include "proto/gateways.pb.h"
#include "proto/links.pb.h"

namespace picket::mount {
namespace {

constexpr uint64_t kNamesWithoutQuota = uint64_t{1} << 32;  // reported as free

// The kernel asks for others, such as security.capability, at every cached write.
bool IsStoredXattr(const std::string& name) {
  return (name.starts_with("user.") || name.starts_with("trusted.")) && IsUtf8(name);
}

bool SetsTimes(const AttributeChange& change) { return change.atime_ns || change.mtime_ns; }

// A change of owner clears set-ID bits, even if the owner stays. Repeating a mode that excludes others still ends
// public reading through S3 (I866).
bool ChangesNothing(const proto::FileStatus& status, const AttributeChange& change) {
  if (SetsTimes(change) || (status.mode() & kSetIdBits) != 0) return false;
  const bool keeps_mode = !change.mode || ((*change.mode & 07777) == status.mode() && (status.mode() & 0004) != 0 &&
                                           !status.extended_acl());
  return keeps_mode && change.owner.value_or(status.owner()) == status.owner() &&
         change.group.value_or(status.group()) == status.group();
}

// utimensat(2): whoever may write a file may set both times to the present, and all else is left to its owner. The
// kernel adds the present modification time to a truncation.
bool NeedsOwner(const AttributeChange& change) {
  return change.atime_ns || change.mtime_ns || (change.atime_now != change.mtime_now && !change.size);
}

}  // namespace

Task<Result<Attributes>> Metadata::Get(Caller caller, NodeId id) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  const bool expired = env_.Now() >= node->valid_until && !PICKET_MUTANT(mount_attributes_expire);
  if ((expired || node->written_elsewhere()) && (!node->removed || node->kept()) && !node->pruned) {
    const Status fetched = co_await revalidation_.Renew(caller, node);
    // fstat(2) needs no rights.
    const bool open = node->active && node->active->handles > 0;
    // A file that was replaced right after its lookup still has the attributes that the lookup found.
    const bool known = !fetched && (node->removed || (open && fetched.error().code == Code::kPermissionDenied) ||
                                    (!expired && IsFenced(fetched.error().code)));
    if (!fetched && !known) {
      // A kernel that checks permissions asks this on its way to an open, which must not end with ESTALE (I947).
      if (!IsFenced(fetched.error().code) || id == kRootNode) co_return Fail(fetched.error());
      if (!files_.MayBeLastWalk(caller.pid) || node->in_snapshot()) {
        files_.NoteStale(caller.pid);
        co_return Fail(fetched.error());
      }
      Attributes last = ReportAttributes(*node, env_.Now());
      last.links = 0;
      co_return last;
    }
  }
  // Whoever sees the new time must not read the old bytes. The kernel drops the pages itself if the size differs.
  if (node->active && node->active->readers > 0 && node->session() == nullptr && !node->written_elsewhere() &&
      node->active->session_turn.waiting() == 0 && node->kernel_length == node->length()) {
    co_await revalidation_.DropStalePages(node);
  }
  co_return ReportAttributes(*node, env_.Now());
}

Task<Result<Attributes>> Metadata::Set(Caller caller, NodeId id, AttributeChange change) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  // No name has led to an open file, and the kernel would not repeat ftruncate(2) after ESTALE.
  if (handles_.Get(change.handle)) caller.by_path.reset();
  PICKET_CO_TRY(fence_.MayChange(caller, *node));
  PICKET_CO_TRY(fence_.Check(node));
  if (NeedsOwner(change) && !attachment_.in_volume()) PICKET_CO_TRY(co_await CheckMaySetTimes(caller.user, node));
  if (change.size) PICKET_CO_TRY(co_await SetSize(caller, node, &change));
  if (change.mode) PICKET_CO_TRY(co_await set_ids_.BeforeSetting(caller, node, *change.mode));
  const bool resizes = change.size.has_value();
  PICKET_CO_TRY(co_await SetOthers(caller, node, std::move(change)));
  if (resizes && CheckWanted(caller)) node->kernel_size.HasGrownTo(node->length());
  co_return ReportAttributes(*node, env_.Now());
}

// POSIX lets only the owner set a time other than the present. The master cannot tell the two apart, and checks only
// the right to write, so the mount checks the owner.
Task<Status> Metadata::CheckMaySetTimes(UserRef user, NodeRef node) {
  const auto owns = [&] { return node->status.owner() == attachment_.NameOf(user); };
  if (!owns() || env_.Now() >= node->valid_until) PICKET_CO_TRY(co_await revalidation_.Fetch(user, node));
  if (owns()) co_return Status();
  const Client client = attachment_.As(user);
  PICKET_CO_ASSIGN(identity, co_await client->Gateways(/*defaults_only=*/true));
  if (identity.superuser()) co_return Status();
  co_return Refuse(std::errc::operation_not_permitted, "only the owner may set a time other than the present");
}

Task<Status> Metadata::SetSize(Caller caller, NodeRef node, AttributeChange* change) {
  if (node->is_directory()) co_return Refuse(std::errc::is_a_directory, "a directory has no size to set");
  if (const auto handle = handles_.Get(change->handle); handle && (*handle)->flags.write) {
    (*handle)->Authorize(&caller);
    (*handle)->has_written = true;
  } else if (!node->owned) {
    // By inode, the master lets an owner truncate whatever the mode says.
    PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
    PICKET_CO_TRY(co_await revalidation_.CheckRights(caller.user, node, kWriteRight));
  }
  const uint64_t before = node->length();
  PICKET_CO_TRY(co_await lengths_.Truncate(std::move(caller), node, *change->size, /*only_grow=*/false));
  // The master has set the time, and has cleared the set-ID bits.
  if (node->length() != before) change->mtime_now = false;
  // A database may often set the length that its file has already. The new time is then buffered, as for a write.
  if (Session* const session = node->session(); session != nullptr && std::exchange(change->mtime_now, false)) {
    session->Touch(env_.WallNanos());
    write_back_.EndUnlessWritten(node);
  }
  if (change->mode == node->status.mode()) change->mode.reset();
  co_return Status();
}

bool Metadata::IsOwnNewFile(const Caller& caller, const Node& node) const {
  if (!node.active || node.kept() || env_.Now() >= node.valid_until) return false;
  const std::string& user = attachment_.NameOf(caller.user);
  if (!attachment_.in_volume() && node.status.owner() != user) return false;
  const Session* session = node.session();
  if (session == nullptr) return node.active->created && node.active->writers > 0 && caller.locks.empty();
  return session->IsSmall() && node.active->session_turn.waiting() == 0 && Carries(session->client, caller.locks) &&
         (attachment_.in_volume() || session->client->call().user == user);
}

Task<Status> Metadata::StoreOverwrites(Caller caller, NodeRef node, RightsChange change) {
  if (change.ExcludesOthers()) co_return Status();
  const Status stored = co_await write_back_.OnAll(caller, node, WriteEvent::kOpenUp);
  if (stored) co_return stored;
  PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
  PICKET_CO_ASSIGN(acl, co_await GetAcl(caller, node->id));
  co_return change.MayGiveRights(node->status, acl) ? stored : Status();
}

Task<Status> Metadata::SetOthers(Caller caller, NodeRef node, AttributeChange change) {
  const bool chooses_time = change.mtime_ns.has_value();
  const int64_t now = env_.WallNanos();
  if (change.atime_now) change.atime_ns = now;
  if (change.mtime_now) change.mtime_ns = now;
  if (!change.mode && !change.owner && !change.group && !SetsTimes(change)) co_return Status();
  // tar and cp -p set the times of a file that they have just written, and then the owner that it has already.
  if (IsOwnNewFile(caller, *node)) {
    if (ChangesNothing(node->status, change)) co_return Status();
    const bool only_times = change.mtime_ns && !change.mode && !change.owner && !change.group;
    if (only_times) {
      const bool stored = co_await write_back_.EndWithTimes(node, change.atime_ns, *change.mtime_ns);
      if (stored) co_return Status();
      PICKET_CO_TRY(fence_.Check(node));
    }
  }
  // The master gives a file the present time when it seals a chunk or recovers a session (I1009).
  if (chooses_time && !PICKET_MUTANT(mount_chosen_time_stays)) {
    PICKET_CO_TRY(co_await write_back_.On(caller, node, WriteEvent::kSettle));
  }
  const RightsChange rights{.mode = change.mode, .owner = change.owner, .group = change.group};
  PICKET_CO_TRY(co_await StoreOverwrites(caller, node, rights));
  proto::SetAttributesRequest request;
  if (change.mode) request.set_mode(*change.mode & 07777);
  if (change.owner) request.set_owner(*change.owner);
  if (change.group) request.set_group(*change.group);
  if (change.mtime_ns) request.set_mtime_ns(*change.mtime_ns);
  if (change.atime_ns) {
    request.set_atime_ns(*change.atime_ns);
  } else if (change.mtime_ns && !node->status.has_atime_ns()) {
    request.set_atime_ns(node->status.mtime_ns());  // it would follow the modification time
  }
  request.set_path(node->Path());

  // Closing the session sets the modification time, so the two must not overlap.
  const NodeTable::Use use(nodes_, node);
  FifoLock::Ticket turn;
  if (change.mtime_ns) turn = co_await node->active->session_turn.Lock();
  const Mono asked = env_.Now();
  auto answer = co_await fence_.Change<proto::SetAttributesResponse>(caller, node, proto::SET_ATTRIBUTES, request);
  if (!answer) co_return FailOfNode(std::move(answer).error());
  nodes_.Update(*node, std::move(*answer->mutable_status()), asked);
  if (node->owned && node->session() != nullptr) nodes_.Expire(*node);
  if (change.mtime_ns && node->session() != nullptr) {
    node->session()->SetTime(*change.mtime_ns);
    node->session()->stored_mtime_ns = *change.mtime_ns;
  }
  co_return Status();
}

Task<Status> Metadata::Access(Caller caller, NodeId id, uint32_t rights) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  if ((rights & kWriteRight) != 0) PICKET_CO_TRY(fence_.CheckWritable(*node));
  Status allowed = co_await cache_.Access(caller.user, node, rights);
  // The file has been replaced. The kernel would look the name up again only once, and that file may be gone too.
  const Node::Name* const last = node->names.empty() ? node->lost_name.get() : &node->names.back();
  if (!allowed && allowed.error().code == Code::kNotFound && last != nullptr) {
    const Node::Name name = *last;
    if (const auto parent = nodes_.Get(name.parent)) {
      const Client client = attachment_.As(caller.user);
      allowed = co_await client->Access((*parent)->PathOf(name.name), rights);
    }
  }
  if (!allowed) co_return FailOfNode(allowed.error());
  // The master grants a superuser everything, but POSIX lets nobody execute a file without any x bit.
  if ((rights & kExecuteRight) != 0 && !node->is_directory() && (node->status.mode() & 0111) == 0) {
    co_return Fail(Code::kPermissionDenied, "the file is not executable");
  }
  co_return Status();
}

Task<Result<std::string>> Metadata::ReadLink(NodeId id) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  const proto::SpecialFile& special = node->status.special();
  if (special.kind() != proto::SpecialFile::SYMLINK)
    co_return Refuse(std::errc::invalid_argument, "not a symbolic link");
  co_return special.target();
}

Task<Result<Space>> Metadata::StatFileSystem(Caller caller) {
  PICKET_CO_ASSIGN(root, nodes_.Get(kRootNode));
  proto::StatFileSystemRequest request;
  request.set_path(root->in_snapshot() ? "/" : root->Path());
  uint64_t uncounted = 0;
  if (attachment_.in_volume()) uncounted = co_await room_.UncountedSize();
  const Client client = attachment_.As(caller.user);
  const auto answer = co_await client->Ask<proto::StatFileSystemResponse>(proto::STAT_FILE_SYSTEM, request);
  if (!answer) co_return FailOfNode(answer.error());
  const uint64_t names = answer->has_max_names() ? answer->max_names() : answer->used_names() + kNamesWithoutQuota;
  co_return Space{.total_bytes = answer->total_bytes(),
                  .free_bytes = answer->free_bytes() - std::min(uncounted, answer->free_bytes()),
                  .total_names = names,
                  .free_names = names - std::min(names, answer->used_names())};
}

// ---- extended attributes ---------------------------------------------------------------------------

Task<Result<std::string>> Metadata::GetXattr(Caller caller, NodeId id, std::string name) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  if (IsStoredXattr(name)) {
    proto::XattrRequest request;
    request.set_path(node->Path());
    request.mutable_xattr()->set_name(std::move(name));
    const Client client = attachment_.As(caller.user);
    const auto answer = co_await client->Xattr(std::move(request));
    if (!answer) co_return FailOfNode(answer.error());
    if (answer->xattrs_size() > 0) co_return answer->xattrs(0).value();
  }
  co_return Fail(Error(Code::kNotFound, "no such attribute").WithDetail(ErrorDetail::kNoXattr));
}

// Newer versions of ls -l list the attributes of each file.
Task<bool> Metadata::LacksXattrs(Caller caller, NodeRef node) {
  // A volume's holder does not fetch a status again after its own change.
  if (!node->status.no_xattrs() || (node->owned && node->changed_here)) co_return false;
  if (env_.Now() >= node->valid_until && !co_await revalidation_.Renew(caller, node)) co_return false;
  co_return node->status.no_xattrs();
}

Task<Result<std::vector<std::string>>> Metadata::ListXattrs(Caller caller, NodeId id) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  std::vector<std::string> names;
  if (co_await LacksXattrs(caller, node)) co_return names;
  const Client client = attachment_.As(caller.user);
  const auto answer = co_await client->GetXattrs(node->Path());
  // listxattr(2) needs no right to read the file. It leaves out what the caller may not see.
  if (!answer && answer.error().code == Code::kPermissionDenied) co_return names;
  if (!answer) co_return FailOfNode(answer.error());
  for (const proto::Xattr& xattr : answer->xattrs()) {
    if (IsStoredXattr(xattr.name())) names.push_back(xattr.name());
  }
  co_return names;
}

Task<Status> Metadata::ChangeXattr(Caller caller, NodeId id, std::string name, std::optional<std::string> value,
                                   XattrMode mode) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  PICKET_CO_TRY(fence_.MayChange(caller, *node));
  if (!IsStoredXattr(name)) {
    co_return Refuse(std::errc::operation_not_supported, "only user.* and trusted.* attributes are stored");
  }
  proto::XattrRequest request;
  request.set_action(value ? proto::XattrRequest::SET : proto::XattrRequest::REMOVE);
  request.set_path(node->Path());
  request.mutable_xattr()->set_name(std::move(name));
  if (value) request.mutable_xattr()->set_value(std::move(*value));
  if (mode != XattrMode::kCreateOrReplace) request.set_must_exist(mode == XattrMode::kReplace);
  const auto answer = co_await fence_.Change<proto::XattrResponse>(caller, node, proto::XATTR, std::move(request));
  if (!answer) co_return FailOfNode(answer.error());
  nodes_.Expire(*node);
  co_return Status();
}

Task<Result<proto::Acl>> Metadata::GetAcl(Caller caller, NodeId id) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  if (!node->status.extended_acl()) co_return proto::Acl();
  const Client client = attachment_.As(caller.user);
  auto answer = co_await CallAcl(client.get(), node->Path(), proto::AclRequest::GET);
  // A kernel that checks permissions asks this too on its way to an open, and then walks the path once more (I947).
  if (!answer && answer.error().code == Code::kNotFound) files_.NoteStale(caller.pid);
  if (!answer) co_return FailOfNode(std::move(answer).error());
  co_return std::move(*answer->mutable_acl());
}

Task<Status> Metadata::SetAcl(Caller caller, NodeId id, bool defaults, proto::Acl entries) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  PICKET_CO_TRY(fence_.MayChange(caller, *node));
  if (entries.entries().empty() && !defaults) {
    // As on Linux, the mode stays.
    PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
    entries = AclOfMode(node->status.mode());
  }
  const RightsChange rights{.acl = entries};
  if (!defaults) PICKET_CO_TRY(co_await StoreOverwrites(caller, node, rights));
  proto::AclRequest request;
  request.set_action(entries.entries().empty() ? proto::AclRequest::REMOVE_DEFAULT : proto::AclRequest::SET);
  request.set_path(node->Path());
  *request.mutable_acl() = std::move(entries);
  const Mono asked = env_.Now();
  auto answer = co_await fence_.Change<proto::AclResponse>(caller, node, proto::ACL, std::move(request));
  if (!answer) co_return FailOfNode(std::move(answer).error());
  nodes_.Update(*node, std::move(*answer->mutable_status()), asked);
  if (node->owned) nodes_.Expire(*node);
  if (node->is_directory() && !defaults) cache_.RightsChanged(node->status.mod_revision());
  co_await revalidation_.Invalidate(id, -1, 0);  // the kernel has the old mode
  co_return Status();
}

}  // namespace picket::mount
