#include "client/cli/tree/differences.h"

#include <fmt/format.h>

#include <utility>

#include "client/cli/copy/local_acl.h"
#include "client/cli/copy/local_file.h"
#include "client/cli/copy/remote_tree.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/tree/local_tree.h"

namespace picket::cli {
namespace {

const char* TypeOf(const TreeEntry& entry) {
  if (entry.other_type != nullptr) return entry.other_type;
  return entry.item.directory ? "a directory" : "a file";
}

// Each function returns whether the walk is to go on.
class DifferenceWalker {
 public:
  DifferenceWalker(const DifferenceOptions& options, const Sink& sink) : options_(options), sink_(sink) {}

  bool Visit(TreeEntry& source, std::string_view directory, const TreeEntry* existing) {
    if (existing != nullptr && IsUnchanged(source, *existing)) return true;
    return VisitAs(source, JoinPath(directory, BaseName(source.item.source)), existing, /*root=*/false);
  }

  bool VisitAs(TreeEntry& source, std::string target, const TreeEntry* existing, bool root) {
    PlannedItem& item = source.item;
    if (source.error) return sink_.Fail(item.source, *source.error);
    if (source.other_type != nullptr) return sink_.Skip(item.source, source.other_type);
    if (existing != nullptr && existing->error) return sink_.Fail(target, *existing->error);
    client::Result<std::vector<TreeEntry>> entries;
    if (item.directory) entries = options_.list_source(item.source);
    if (!entries) return sink_.Fail(item.source, entries.error());
    if (existing != nullptr && (existing->other_type != nullptr || existing->item.directory != item.directory)) {
      if (!options_.replaced || root) return sink_.Fail(target, TypeConflict(source, *existing, root));
      if (sink_.context != nullptr) target = options_.replaced(*existing);
      existing = nullptr;
    }
    item.target = target;
    if (existing != nullptr) item.existing = existing->item.attributes();
    if (!item.directory) {
      if (existing != nullptr && IsUnchanged(source, *existing)) return true;
      item.present = existing != nullptr && MayBeSame(source, *existing);
      return sink_.add(std::move(item));
    }
    item.present = existing != nullptr;
    client::Result<std::vector<TreeEntry>> there;
    if (item.present) there = options_.list_target(target);
    if (!there) return sink_.Fail(target, there.error());
    return sink_.add(std::move(item)) && Merge(*entries, target, *there);
  }

 private:
  static bool IsFile(const TreeEntry& entry) {
    return !entry.error && entry.other_type == nullptr && !entry.item.directory;
  }

  static bool MayBeSame(const TreeEntry& a, const TreeEntry& b) {
    return IsFile(a) && IsFile(b) && !a.open && !b.open && a.item.length == b.item.length;
  }

  bool IsUnchanged(const TreeEntry& source, const TreeEntry& existing) const {
    const PlannedItem& a = source.item;
    const PlannedItem& b = existing.item;
    if (options_.checksum || !MayBeSame(source, existing) || a.mtime_ns != b.mtime_ns) return false;
    return !options_.attributes || (a.mode == b.mode && a.owner == b.owner && a.group == b.group);
  }

  bool Merge(std::vector<TreeEntry>& entries, const std::string& directory, const std::vector<TreeEntry>& there) {
    size_t next = 0;
    for (TreeEntry& entry : entries) {
      const std::string_view name = BaseName(entry.item.source);
      int order = 1;
      while (next < there.size() && (order = BaseName(there[next].item.source).compare(name)) < 0) {
        if (!Drop(there[next++])) return false;
      }
      if (!Visit(entry, directory, order == 0 ? &there[next++] : nullptr)) return false;
    }
    while (next < there.size()) {
      if (!Drop(there[next++])) return false;
    }
    return !Interrupted();
  }

  // The source has nothing of that name.
  bool Drop(const TreeEntry& entry) {
    if (Interrupted()) return false;
    if (options_.obsolete && sink_.context != nullptr) options_.obsolete(entry);
    return true;
  }

  static client::Error TypeConflict(const TreeEntry& source, const TreeEntry& existing, bool root) {
    return {.kind = client::ErrorKind::kConflict,
            .code = "CONFLICT",
            .message = fmt::format("it is {}, and {} is {}", TypeOf(existing), source.item.source, TypeOf(source)),
            .next_step = root ? "move it away" : "move it away, or replace it with --delete"};
  }

  const DifferenceOptions& options_;
  const Sink& sink_;
};

}  // namespace

TreeEntry LocalEntry(const std::string& path, bool follow_symlink, bool owners, bool is_source) {
  const auto status = StatLocal(path, follow_symlink);
  if (!status) return {.item = {path, ""}, .error = status.error()};
  TreeEntry entry{.item = ItemOf(*status, path, "", owners)};
  if (status->type == LocalStatus::Type::kSymlink) entry.other_type = "a symbolic link";
  if (status->type == LocalStatus::Type::kSpecial) entry.other_type = status->type_name;
  if (is_source && entry.other_type == nullptr) entry.item.mode = ModeWithoutLocalAcl(path, status->mode);
  return entry;
}

client::Result<std::vector<TreeEntry>> ListLocalEntries(const std::string& directory, bool owners, bool is_source) {
  const auto names = ListLocal(directory);
  if (!names) return std::unexpected(names.error());
  std::vector<TreeEntry> entries;
  entries.reserve(names->size());
  for (const std::string& name : *names) {
    entries.push_back(LocalEntry(JoinPath(directory, name), /*follow_symlink=*/false, owners, is_source));
  }
  return entries;
}

TreeEntry RemoteEntry(client::Client& client, const client::FileStatus& status, bool is_source) {
  auto item = is_source ? SourceItemOf(client, status, "") : ItemOf(status, "");
  if (!item) return {.item = {status.path, ""}, .error = item.error()};
  return {.item = std::move(*item), .open = status.open, .identity = status.create_revision};
}

client::Result<std::vector<TreeEntry>> ListRemoteEntries(client::Client& client, const std::string& directory,
                                                         bool is_source) {
  const auto statuses = ListRemote(client, directory);
  if (!statuses) return std::unexpected(statuses.error());
  std::vector<TreeEntry> entries;
  entries.reserve(statuses->size());
  for (const client::FileStatus& status : *statuses) {
    if (status.path != "/.Trash") entries.push_back(RemoteEntry(client, status, is_source));
  }
  return entries;
}

Walk DifferenceWalk(TreeEntry source, std::string target, std::optional<TreeEntry> existing,
                    DifferenceOptions options) {
  return [source = std::move(source), target = std::move(target), existing = std::move(existing),
          options = std::move(options)](const Sink& sink) {
    TreeEntry root = source;
    return DifferenceWalker(options, sink).VisitAs(root, target, existing ? &*existing : nullptr, /*root=*/true);
  };
}

}  // namespace picket::cli
