#include "master/metadata/namespace/events.h"

#include <array>

#include "common/base/mutation.h"
#include "master/metadata/namespace/ancestors.h"

namespace picket {
namespace {

Status NoteEventForNames(const Namespace& names, Batch* batch, NamespaceEvent event, const record::Inode& inode) {
  DirectoryPaths directories(names);
  const auto note = [&](uint64_t parent, std::string_view name) -> Status {
    event.parent = InodeId(parent);
    if (const LinkPaths::Chain* prepared = names.link_paths().Find(event.parent)) {
      if (!prepared->deleted()) batch->events().Add(event, std::array{prepared->path.substr(1)}, name);
      return {};
    }
    PICKET_ASSIGN(directory,
                  Namespace::HasOtherNames(inode) ? directories.Of(event.parent) : names.PathOf(event.parent));
    if (const std::optional<Path>& path = directory) batch->events().Add(event, path->names(), name);
    return {};
  };
  if (!Namespace::IsLinked(inode)) return {};
  PICKET_TRY(note(inode.parent(), inode.name()));
  if (PICKET_MUTANT(link_events)) return {};
  for (const record::Inode::Name& other : inode.other_names()) PICKET_TRY(note(other.parent(), other.name()));
  return {};
}

}  // namespace

NamespaceEvent EventOf(EventKind kind, const Entry& entry, uint32_t flags) {
  const record::Inode& inode = entry.inode;
  const bool timed = kind == EventKind::kClose || kind == EventKind::kTruncate || kind == EventKind::kAttributes;
  return {.kind = kind,
          .flags = flags | (entry.is_directory() ? kEventDirectory : 0),
          .inode = entry.id,
          .parent = Namespace::ParentId(inode),
          .to_parent = InodeId(),
          .mode = inode.mode(),
          .replication = inode.replication(),
          .chunk_size = inode.chunk_size(),
          .length = inode.length(),
          .mtime_ns = timed ? inode.mtime_ns() : 0,
          .owner = inode.owner(),
          .group = inode.group(),
          .detail = {}};
}

void NoteEvent(Batch* batch, const NamespaceEvent& event, const Path& path) {
  if (path.anchor().nameless) return;
  const std::span<const std::string> names = path.names();
  batch->events().Add(event, names.first(path.is_root() ? 0 : names.size() - 1), path.name());
}

void NoteEventIn(Batch* batch, EventKind kind, const Entry& entry, std::span<const std::string> directory,
                 uint32_t flags) {
  batch->events().Add(EventOf(kind, entry, flags), directory, entry.inode.name());
}

Status NoteEventOf(const Namespace& names, Batch* batch, EventKind kind, const Entry& entry, uint32_t flags) {
  return NoteEventForNames(names, batch, EventOf(kind, entry, flags), entry.inode);
}

void NoteEventAtEachName(const Namespace& names, Batch* batch, const NamespaceEvent& event, const Entry& entry,
                         const Path& path) {
  // The caller cannot fail any more, so a row that cannot be read costs only the events of the remaining names.
  if (!Namespace::HasOtherNames(entry.inode) || !NoteEventForNames(names, batch, event, entry.inode)) {
    NoteEvent(batch, event, path);
  }
}

}  // namespace picket
