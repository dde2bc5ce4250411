#include "master/writing/files/open_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/pruning.h"
#include "master/writing/files/publication.h"
#include "master/writing/files/replace_guard.h"

namespace picket {
namespace {

Error Exists(const Path& path, const std::optional<SessionTable::Session>& session) {
  if (!session) {
    return Error(Code::kAlreadyExists, fmt::format("the file {} exists", path.Quoted()))
        .WithNextStep("choose another name, or overwrite it (put -f)");
  }
  return Error(Code::kAlreadyExists,
               fmt::format("the file {} exists and is being written by {}", path.Quoted(), DescribeHolder(*session)))
      .WithTokens(0, session->generation.value)
      .WithHolder(ToString(session->holder()))
      .WithNextStep("choose another name, wait until it is closed, or overwrite it (put -f)");
}

}  // namespace

proto::FileStatus StatusWithSession(const Entry& entry, const std::optional<SessionTable::Session>& session) {
  if (!session) return ToFileStatus(entry, false);
  proto::FileStatus status = ToFileStatus(entry, true, session->holder());
  status.set_published_length(session->published_length);
  return status;
}

bool OpenFiles::InChange(InodeId inode) const {
  const auto session = sessions_.Find(inode);
  return session && (!session->open_chunks.empty() || session->recovering);
}

Status OpenFiles::CheckConditionsAt(const proto::Conditions& conditions, const Resolved& at) const {
  return CheckConditions(conditions, at.path, at.target_or_null(), at.target && InChange(at.id));
}

Status OpenFiles::CheckTarget(const proto::Conditions& conditions, const Resolved& at) const {
  PICKET_TRY(CheckConditionsAt(conditions, at));
  return at.CheckExists();
}

Result<Resolved> OpenFiles::OrInGrace(Result<Resolved> at, const proto::Caller& caller, std::string_view path) const {
  const auto by_inode = at ? std::nullopt : ParseInodePath(path, kAtPathPrefix);
  if (!by_inode || !by_inode->below.empty() || at.error().code != Code::kNotFound) return at;
  auto file = names_.Get(InodeId(by_inode->inode));
  if (!file || !file->is_file() || !ReadGrace(names_).MayRead(caller, *file)) return at;
  file->anonymous = true;
  return Resolved{.path = Path().Child(PathAt(by_inode->inode)), .depth = 1, .id = file->id, .target = std::move(*file)};
}

proto::FileStatus OpenFiles::StatusOf(const Entry& entry) const {
  if (entry.as_of != kNow) return ToFileStatus(entry, false);
  return StatusWithSession(entry, sessions_.Find(entry.id));
}

Result<std::vector<Entry>> OpenFiles::Leftovers(const SessionTable::Spec& writer, InodeId directory,
                                                std::string_view name, const std::optional<Entry>& present) const {
  std::vector<Entry> leftovers;
  if (writer.writer_id.empty()) return leftovers;
  std::set<InodeId> files = sessions_.MayReplace(directory, name);
  if (present) files.insert(present->id);
  for (const InodeId file : files) {
    const auto session = sessions_.Find(file);
    if (!session || !session->IsOf(writer.writer_id)) continue;
    if (!session->created || !session->holders[0].YieldsTo(writer.user)) continue;
    if (present && present->id == file) {
      if (!Namespace::HasOtherNames(present->inode)) leftovers.push_back(*present);
      continue;
    }
    auto entry = names_.Get(file);
    if (!entry) return Fail(entry.error());
    if (entry->inode.replaces() != directory.value || entry->inode.replaces_name() != name) continue;
    leftovers.push_back(std::move(*entry));
  }
  return leftovers;
}

Status OpenFiles::CheckFits(const CreateSpec& spec, const Resolved& at, const Site& site) const {
  if (names_.quotas().all().empty() || spec.charged_already) return {};
  constexpr uint64_t kBeyondAnyFile = uint64_t{1} << 56;  // so that the product does not overflow
  const uint64_t size = PICKET_MUTANT(quota_known_size) ? 0 : std::min(spec.expected_bytes, kBeyondAnyFile);
  const Entry* replaced = at.target_or_null();
  for (const Entry& leftover : site.leftovers) {
    if (Namespace::IsLinked(leftover.inode)) replaced = &leftover;
  }
  return QuotaLimits(names_).CheckRoom(at.directory->id, {1, size * site.layout.replication}, replaced);
}

Status OpenFiles::CheckQuotaAtClose(const Entry& entry, bool accepted) const {
  if (names_.quotas().all().empty() || !sessions_.Find(entry.id)->created) return {};
  return QuotaLimits(names_, accepted).CheckNewFile(entry);
}

Result<FileLayout> OpenFiles::LayoutOf(const CreateSpec& spec, const Entry& directory) const {
  FileLayout layout{spec.replication, spec.chunk_size};
  if (layout.replication != 0 && layout.chunk_size != 0) return layout;
  const auto policy = PolicyAt(names_, directory);
  if (!policy) return Fail(policy.error());
  if (layout.replication == 0) layout.replication = policy->replication.value_or(spec.default_replication);
  if (layout.chunk_size == 0) {
    layout.chunk_size = std::max(policy->chunk_size.value_or(spec.default_chunk_size),
                                 std::bit_ceil(std::min(spec.min_chunk_size, kMaxChunkSize)));
  }
  return layout;
}

Result<OpenFiles::Site> OpenFiles::Survey(const CreateSpec& spec, Resolved* at) const {
  if (at->path.is_root()) return Fail(Code::kIsDirectory, "/ is a directory");
  std::optional<Entry>& present = at->target;
  std::vector<Entry> leftovers;
  if (at->has_parent()) {
    auto left = Leftovers(spec.session, at->directory->id, at->path.name(), present);
    if (!left) return Fail(left.error());
    leftovers = std::move(*left);
  }
  // What its old self was making is not there for this writer.
  if (present && std::ranges::find(leftovers, present->id, &Entry::id) != leftovers.end()) present.reset();
  PICKET_TRY(CheckConditionsAt(spec.conditions, *at));
  if (present && present->is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", at->path.Quoted()));
  if (present && !spec.overwrite) {
    // HDFS clients repeat a create to have an expired lease recovered.
    if (spec.replace_now) sessions_.RequestEviction(present->id);
    return Fail(Exists(at->path, sessions_.Find(present->id)));
  }
  const auto layout = LayoutOf(spec, *at->directory);
  if (!layout) return Fail(layout.error());
  Result<std::vector<Entry>> expired;
  if (spec.exclusive) expired = CheckNotReserved(names_, sessions_, *at, leftovers);
  if (!expired) return Fail(expired.error());
  Site site{std::move(leftovers), *layout, std::move(*expired)};
  PICKET_TRY(CheckFits(spec, *at, site));
  return site;
}

Result<OpenFiles::Created> OpenFiles::Create(Batch* batch, CreateSpec spec, Resolved* at, const proto::CreateRequest* request) {
  auto site = Survey(spec, at);
  if (!site) return Fail(site.error());
  const bool pending = (at->target && !spec.replace_now) || (spec.publish_at_close && !PICKET_MUTANT(s3_pending));
  if (pending) PICKET_TRY(keeper_->Defer(*request, *at, &spec));
  if (pending && site->leftovers.empty()) {
    PICKET_TRY(QuotaLimits(names_).CheckOverwrite(at->directory->id));
  }
  const InodeId existing = at->directory->id;
  PICKET_TRY(MakeParents(batch, spec, at));
  Entry& directory = *at->directory;

  // Nothing can fail from here on: the batch and what is in memory change together. What goes first: the
  // last row of a key counts.
  bool overwrites = at->target.has_value();
  for (Entry& leftover : site->leftovers) {
    overwrites |= Namespace::IsLinked(leftover.inode);
    if (pending && Namespace::IsLinked(leftover.inode)) {
      NoteEvent(batch, EventOf(EventKind::kDelete, leftover), at->path);
      names_.Touch(batch, &directory);
    }
    purge_.Add(batch, std::move(leftover), "a writer with the same writer ID created it again");
  }
  for (Entry& file : site->expired) {
    purge_.Add(batch, std::move(file), "its lease was not renewed (soft_limit), and another writer took its name");
  }
  Created created;
  created.entry = NewFile(batch, directory, spec);
  SessionTable::Spec session = spec.session;
  session.inode = created.entry.id;
  if (pending) session.replaces = keys::Dentry(directory.id, at->path.name());
  created.session = sessions_.Open(batch, session);
  record::Inode& inode = created.entry.inode;
  inode.set_generation(created.session.generation.value);
  inode.set_replication(site->layout.replication);
  inode.set_chunk_size(site->layout.chunk_size);
  if (spec.mtime_ns != 0) inode.set_mtime_ns(spec.mtime_ns);
  if (pending) {
    inode.set_replaces(directory.id.value);
    inode.set_replaces_name(std::string(at->path.name()));
    KeepConditions(spec.conditions, &inode);
    *inode.mutable_publication() = std::move(*spec.publication);
    inode.set_bucket_depth(spec.bucket_depth);
    // Quotas cannot look up parents that this batch creates. It replaces this by the nearest quota.
    if (existing != directory.id && !names_.quotas().all().empty()) inode.set_charged(existing.value);
    if (directory.inode.implicit() && !directory.stays_implicit) names_.PutInode(batch, &directory);
    names_.PutInode(batch, &created.entry);
  } else {
    SwapIn(batch, &directory, at->path.name(), std::move(at->target), &created.entry);
    NoteEvent(batch, EventOf(EventKind::kCreate, created.entry, overwrites ? kEventOverwrite : 0), at->path);
  }
  return created;
}

Status OpenFiles::MakeParents(Batch* batch, const CreateSpec& spec, Resolved* at) {
  if (at->blocked || !spec.parents) PICKET_TRY(at->CheckParent());
  if (!at->has_parent()) {
    auto made = names_.MakeDirectory(batch, at, true, names_.OwnershipOfParents(spec.as, spec.parents_mode, *at->directory), 1);
    if (!made) return Fail(made.error());
    at->directory = std::move(*made);
  }
  return {};
}

UploadTable OpenFiles::uploads() const { return {chunks_.store(), names_, purge_}; }

Result<bool> OpenFiles::TakeContentTag(const proto::ContentTag& tag, Entry* file) {
  if (file->inode.bucket_depth() == 0 || tag.ByteSizeLong() == 0) return false;
  PICKET_TRY(CheckContentTag(tag));
  *file->inode.mutable_content_tag() = tag;
  return true;
}

Entry OpenFiles::NewFile(Batch* batch, const Entry& directory, const CreateSpec& spec, InodeId id) {
  Entry file = names_.NewInodeIn(batch, directory, kFileInode, spec.as, id);
  file.inode.set_public_read(spec.public_read);
  if (spec.xattrs && !spec.xattrs->xattrs().empty()) {
    batch->Put(keys::Xattrs(file.id), *spec.xattrs);
    file.inode.set_has_xattrs(true);
  }
  return file;
}

void OpenFiles::SwapIn(Batch* batch, Entry* directory, std::string_view name, std::optional<Entry> present, Entry* file) {
  if (present) purge_.Add(batch, std::move(*present), "it was replaced by a new file");
  names_.Touch(batch, directory);
  names_.Link(batch, directory->id, name, file);
}

Status OpenFiles::CheckAlone(InodeId inode) const {
  if (sessions_.Find(inode)->holders.size() <= 1) return {};
  return Fail(Error(Code::kConflict, fmt::format("file {} is held by others too and cannot be closed", ToString(inode)))
                  .WithNextStep("release it: the last holder closes it"));
}

Status OpenFiles::CheckAllSealed(const Entry& entry, ChunkId but) const {
  auto session = sessions_.Find(entry.id);
  if (session) std::erase(session->open_chunks, but);
  if (!session || session->open_chunks.empty() || PICKET_MUTANT(close_checks_sealed)) return {};
  auto open = chunks_.Get(session->open_chunks.front());
  if (!open) return Fail(open.error());
  const std::string chunk = ToString(session->open_chunks.front());
  if (!*open) return Fail(Code::kCorrupt, fmt::format("file {} has no record of its chunk {}", ToString(entry.id), chunk));
  // Marks are above the version that its record names: closed like that, no replica of it would count.
  if ((*open)->sealed()) {
    return Fail(Error(Code::kConflict, fmt::format("file {} cannot be closed: the attempt to open its chunk {} ({}) again "
                                                   "has not come to its end",
                                                   ToString(entry.id), (*open)->index(), chunk))
                    .WithTokens((*open)->current(), (*open)->minted())
                    .WithNextStep("ask for the grant again and seal the chunk, or recover the file"));
  }
  return Fail(Error(Code::kConflict, fmt::format("file {} cannot be closed: its chunk {} ({}) is not sealed",
                                                 ToString(entry.id), (*open)->index(), chunk))
                  .WithNextStep("seal the chunk, commit the seal, then close"));
}

Result<Entry> OpenFiles::Close(Batch* batch, Entry entry, int64_t mtime_ns, EventKind event, const proto::Caller* closer,
                               Replacing* replacing) {
  const bool unwritten = entry.inode.length() == 0 && mtime_ns != 0 && mtime_ns == entry.inode.mtime_ns();
  const auto session = sessions_.Find(entry.id);
  SetMtimeAtClose(mtime_ns != 0 ? mtime_ns : env_.WallNanos(), session && session->created, &entry.inode);
  if (entry.inode.replaces() != 0) return Publish(batch, std::move(entry), event, closer, replacing);
  if (replacing != nullptr) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("file {} has its name already, so its close takes no rules for it",
                                                          ToString(entry.id)))
                    .WithNextStep("close it without them"));
  }
  PICKET_TRY(NoteEventOf(names_, batch, event, entry));
  sessions_.Drop(batch, entry.id);
  // A mount ends the session of an unwritten file after close(2) has returned, which must not move the ctime.
  names_.PutInode(batch, &entry, /*keep_ctime=*/unwritten);
  return entry;
}

Result<Entry> OpenFiles::Publish(Batch* batch, Entry file, EventKind event, const proto::Caller* closer,
                                 Replacing* replacing) {
  const auto session = sessions_.Find(file.id);
  const auto writer = session ? session->holders[0].user : std::nullopt;
  proto::CreateRequest request = NotedRequest(file.inode, writer, closer);
  auto at = PlaceToPublish(names_, request, file);
  if (!at) return Fail(at.error());
  if (at->target && at->target->is_directory()) {
    return Fail(Error(Code::kIsDirectory, fmt::format("{} became a directory while it was written", at->path.Quoted()))
                    .WithNextStep("abandon the file and write it elsewhere"));
  }
  std::optional<StoredUpload> completed;
  if (const std::string& id = file.inode.content_tag().upload_id(); !id.empty()) {
    auto upload = uploads().FindToRemove(at->path, id, writer);
    if (!upload) return Fail(upload.error());
    completed = std::move(*upload);
  }
  if (!PICKET_MUTANT(conditions_swap)) PICKET_TRY(CheckConditionsAt(request.conditions(), *at));
  if (at->target && file.inode.publication().exclusive()) return Fail(Exists(at->path, sessions_.Find(at->id)));
  if (!at->target && request.conditions().if_absent()) PICKET_TRY(CheckNotReserved(names_, sessions_, *at, {}));
  const proto::Caller caller = replacing != nullptr ? request.caller() : proto::Caller();
  if (replacing != nullptr) PICKET_TRY(replace_guard_->Check(caller, *at, replacing));
  if (file.inode.has_publication()) PICKET_TRY(keeper_->Apply(batch, std::move(request), *at, &file));
  if (replacing != nullptr) PICKET_TRY(replace_guard_->Apply(batch, caller, &*at, replacing));

  // Nothing can fail from here on.
  sessions_.Drop(batch, file.id);
  file.inode.clear_replaces();
  file.inode.clear_replaces_name();
  file.inode.clear_publication();
  ForgetConditions(&file.inode);
  file.inode.clear_bucket_depth();
  if (completed) uploads().Remove(batch, *completed, &*at->directory);
  const uint32_t flags = at->target ? kEventOverwrite : 0;
  SwapIn(batch, &*at->directory, at->path.name(), std::move(at->target), &file);
  NoteEvent(batch, EventOf(EventKind::kCreate, file, flags), at->path);
  NoteEvent(batch, EventOf(event, file), at->path);
  return file;
}

Status OpenFiles::Abandon(Batch* batch, InodeId inode, Generation generation, ClientId holder) {
  auto entry = names_.Get(inode);
  if (!entry) {
    if (entry.error().code == Code::kNotFound) return {};
    return Fail(entry.error());
  }
  PICKET_TRY(sessions_.CheckWriter(inode, generation, holder));
  if (!sessions_.Find(inode)->created && !PICKET_MUTANT(abandon_created)) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("file {} was there before this write session", ToString(inode)))
                    .WithNextStep("close it, or delete it by its name"));
  }
  if (Namespace::HasOtherNames(entry->inode)) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("file {} has got further names and cannot be abandoned", ToString(inode)))
                    .WithNextStep("close it, or delete it by its names"));
  }
  if (Namespace::IsLinked(entry->inode)) {
    auto directory = names_.ParentOf(*entry);
    if (!directory) return Fail(directory.error());
    PICKET_TRY(NoteEventOf(names_, batch, EventKind::kDelete, *entry));
    names_.Touch(batch, &*directory);
  }
  Pruning pruning(names_, sessions_, purge_);
  if (entry->inode.bucket_depth() != 0) PICKET_TRY(pruning.PlanForPending(*entry));
  const std::string why = holder == kRecoveryHolder ? "the overwrite was abandoned: " + sessions_.Find(inode)->reason
                                                    : "its writer abandoned it";
  purge_.Add(batch, std::move(*entry), why);
  pruning.Apply(batch);
  return {};
}

}  // namespace picket
