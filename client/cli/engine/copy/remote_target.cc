#include "client/cli/engine/copy/remote_target.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/directory_steps.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"
#include "common/base/object_names.h"

namespace picket::cli {
namespace {

class RemoteTarget final : public AttributeTarget {
 public:
  RemoteTarget(client::Client& client, const client::FileStatus& status)
      : client_(client),
        path_(status.path),
        same_{.if_revision = status.create_revision},
        has_acl_(status.has_acl),
        symlink_(IsSymlink(status.special)) {
    initial = {status.mode, status.mtime_ns, status.owner, status.group, status.type == client::FileType::kDirectory};
  }

  static client::Result<std::unique_ptr<AttributeTarget>> Open(client::Client& client, const std::string& path) {
    PICKET_ASSIGN(status, client.Stat(path));
    return std::make_unique<RemoteTarget>(client, status);
  }

  client::Result<> SetMode(uint32_t mode) override {
    return symlink_ ? client::Result<>() : Done(client_.SetMode(path_, mode, same_));
  }
  client::Result<> SetTime(int64_t mtime_ns) override { return Done(client_.SetTimes(path_, mtime_ns, same_)); }
  client::Result<> SetOwner(const std::string& name) override { return Done(client_.SetOwner(path_, name, "", same_)); }
  client::Result<> SetGroup(const std::string& name) override { return Done(client_.SetOwner(path_, "", name, same_)); }
  client::Result<std::optional<uint32_t>> SetAcl(const AclEntries& acl) override {
    if (symlink_ || (!has_acl_ && acl.size() == AclOfMode(0).size())) return std::nullopt;
    auto set = client_.ChangeAcl(path_, client::AclChange::kSet, acl, same_);
    if (set && set->has_acl && initial.directory && !acl.back().is_default) {
      set = client_.ChangeAcl(path_, client::AclChange::kRemoveDefault, {}, same_);
    }
    if (!set) return std::unexpected(set.error());
    return set->mode;
  }

 private:
  static client::Result<> Done(const client::Result<client::FileStatus>& changed) {
    return changed ? client::Result<>() : std::unexpected(changed.error());
  }

  client::Client& client_;
  const std::string path_;
  const client::Conditions same_;
  const bool has_acl_;
  const bool symlink_;
};

// Under a default ACL, the group bits of a new copy only limit what that ACL grants, so the source's mask is right.
Attributes ModelOfNewCopy(client::Client& client, const PlannedItem& item) {
  Attributes model = item.attributes();
  if (item.acl.empty() || item.mode == item.mode_with_acl) return model;
  const auto inherited = client.GetAcl(ParentPath(item.target));
  if (inherited && std::ranges::any_of(*inherited, &client::AclEntry::is_default))
    model.mode |= item.mode_with_acl & 0070;
  return model;
}

std::vector<client::Result<bool>> MakeRemoteDirectories(client::Client& client, const std::vector<std::string>& paths,
                                                        uint32_t mode) {
  const auto made = client.MkdirMany(paths, /*parents=*/false, mode | client::kApplyUmask);
  std::vector<client::Result<bool>> results(paths.size(), true);
  for (size_t i = 0; i < paths.size(); ++i) {
    if (made[i]) continue;
    results[i] = std::unexpected(made[i].error());
    if (made[i].error().kind != client::ErrorKind::kAlreadyExists) continue;
    const auto there = client.Stat(paths[i]);
    if (there && there->type == client::FileType::kDirectory) results[i] = false;
  }
  return results;
}

client::Result<> MakeRemoteLink(client::Client& client, const client::CreateOptions& create, bool keep_time,
                                const PlannedItem& item) {
  if (create.conditions.if_revision || create.conditions.if_version) {
    return client::PublicFailure(Code::kInvalidArgument, "a link cannot be created under a condition on the revision",
                                 "use -f instead");
  }
  const bool overwrite = create.overwrite && !create.conditions.if_absent;
  const client::NodeOptions node{
      .overwrite = overwrite, .mode = ModeForAnyGroup(item.mode), .mtime_ns = keep_time ? item.mtime_ns : 0};
  const auto made = item.link_to.empty() ? client.MakeNode(item.target, item.special, node)
                                         : client.Link(item.link_to, item.target, overwrite);
  return made ? client::Result<>() : std::unexpected(made.error());
}

client::Result<> CopyRemoteXattrs(client::Client& client, const CopyRules& rules, const PlannedItem& item,
                                  const std::string& target) {
  if (rules.mirror && IsSpecial(item.special)) return {};
  PICKET_ASSIGN(xattrs, (rules.source != nullptr ? *rules.source : client).Xattrs(item.source));
  if (rules.mirror && item.existing) {
    PICKET_ASSIGN(present, client.Xattrs(target));
    for (const client::Xattr& xattr : present) {
      if (std::ranges::count(xattrs, xattr.name, &client::Xattr::name) > 0) continue;
      if (auto removed = client.RemoveXattr(target, xattr.name); !removed) return removed;
    }
  }
  for (const client::Xattr& xattr : xattrs) {
    if (xattr.name == kPublicAttribute) continue;  // setting it has no effect
    if (auto set = client.SetXattr(target, xattr); !set) return set;
  }
  return {};
}

}  // namespace

PlanSteps RemoteTargetSteps(Context& context, client::Client& client, const CopyRules& rules,
                            const client::CreateOptions& create) {
  const auto preserver = std::make_shared<Preserver>(context, rules, client.user());
  PlanSteps steps = DirectorySteps(context,
                                   {.make = std::bind_front(MakeRemoteDirectories, std::ref(client)),
                                    .open = std::bind_front(RemoteTarget::Open, std::ref(client)),
                                    .user = client.user(),
                                    .model = std::bind_front(ModelOfNewCopy, std::ref(client))},
                                   preserver);
  steps.make_link = std::bind_front(MakeRemoteLink, std::ref(client), create, rules.preserved.time);
  const bool all_files = steps.finish_directory != nullptr;
  if (all_files || rules.preserved.time) {
    steps.finish_file = [&client, preserver, all_files](const PlannedItem& file) -> client::Result<> {
      // A file is created with its time, but there 0 means "now".
      if (!all_files && file.mtime_ns != 0) return {};
      PICKET_ASSIGN(target, RemoteTarget::Open(client, file.target));
      return preserver->Apply(*target, file.target, file.attributes());
    };
  }
  if (!rules.preserved.xattrs) return steps;
  for (auto* step : {&steps.finish_file, &steps.finish_directory}) {
    *step = [&client, rules, rest = *step](const PlannedItem& item) {
      // Directories are finished after they have taken the place of what they replace.
      const auto path = item.directory && rules.final_path ? rules.final_path(item.target) : item.target;
      const auto copied = path ? CopyRemoteXattrs(client, rules, item, *path) : client::Result<>();
      const auto finished = rest ? rest(item) : client::Result<>();
      return copied ? finished : copied;
    };
  }
  return steps;
}

std::vector<client::Result<client::CreateOptions>> OptionsForCopies(const Context& context, client::Client& client,
                                                                    const CopyRules& rules,
                                                                    const client::CreateOptions& base,
                                                                    const Items& files) {
  const Preserved& preserved = rules.preserved;
  const bool as_new = !rules.keep_existing || context.options.hadoop_shell;
  std::vector<client::Result<client::CreateOptions>> results(files.size(), base);
  std::vector<std::string> paths;
  std::vector<size_t> indices;
  for (size_t i = 0; i < files.size(); ++i) {
    const PlannedItem& file = *files[i];
    client::CreateOptions& create = *results[i];
    create.expected_bytes = file.length;
    create.keep_attributes = false;  // unless one of the rules below applies
    // Setting an extended attribute needs write permission.
    create.mode = preserved.mode
                      ? ModeForAnyGroup(file.mode) | (preserved.xattrs ? 0200 : 0)
                      : NewCopyMode(context.options, ModelOfNewCopy(client, file), rules.mirror) | client::kApplyUmask;
    if (preserved.time) create.mtime_ns = file.mtime_ns;
    // Others may follow or continue a stream. But after losing a lock, the command could not remove half a file.
    const bool stream = file.source == "-" || !base.writer_id.empty();
    if (!stream || client.IsUnderLock()) create.publish_at_close = true;
    // A sparse file is written under another name, and a read-only one is writable while it is replaced.
    const bool read_only = file.existing && (file.existing->mode & 0200) == 0;
    if (base.overwrite && !preserved.owner && !file.sparse && !read_only) {
      create.keep_attributes = !as_new;
      create.keep_mode = !as_new && !preserved.mode;
      create.keep_restrictions = as_new && !preserved.mode;
    }
    if (!base.overwrite || (rules.mirror && !file.existing)) continue;
    paths.push_back(file.target);
    indices.push_back(i);
  }
  if (paths.empty()) return results;
  const auto statuses = client.StatMany(paths);
  for (size_t k = 0; k < indices.size(); ++k) {
    const auto& old = statuses[k];
    if (!old && old.error().kind != client::ErrorKind::kNotFound) results[indices[k]] = std::unexpected(old.error());
    if (!old || old->type != client::FileType::kFile || IsSpecial(old->special)) continue;
    client::CreateOptions& create = *results[indices[k]];
    if (create.replication == 0) create.replication = old->replication;
    if (create.chunk_size == 0) create.chunk_size = old->chunk_size;
    if (create.keep_mode || create.keep_restrictions) continue;  // the master decides when it publishes
    // No mode can stand in for an ACL, so a file that has one keeps its attributes.
    if (as_new && (preserved.mode || !old->has_acl)) {
      // The result is a new file, as with mv or Hadoop's shell, but a private file does not become public by that.
      if (preserved.mode) continue;
      create.mode = WithoutUmask(*create.mode) & (old->mode | 0700);
      // Rights that depend on the old group must not pass to the caller's.
      create.keep_attributes = !preserved.owner && (*create.mode & 0077 & ~ModeForAnyGroup(old->mode)) != 0;
      // The caller does not become the owner then, so those who may still read keep their right to write.
      if (create.keep_attributes) *create.mode |= old->mode & ((*create.mode & 0044) >> 1);
      continue;
    }
    if (!preserved.mode) create.mode = old->mode & ~kSetIdBits;
    // An owner who is about to lose the file must not see the new content.
    create.keep_attributes = !preserved.owner || old->owner == files[indices[k]]->owner || old->owner == client.user();
    if (old->has_acl && !create.keep_attributes) *create.mode &= 0700;
  }
  return results;
}

}  // namespace picket::cli
