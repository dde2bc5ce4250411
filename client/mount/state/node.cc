#include "client/mount/state/node.h"

#include <algorithm>

#include "common/base/inode_path.h"
#include "common/base/printable.h"

namespace picket::mount {
namespace {

constexpr uint64_t kStatBlockBytes = 512;

using KindPair = std::pair<Kind, proto::SpecialFile::Kind>;
constexpr KindPair kSpecialKinds[] = {
    {Kind::kSymlink, proto::SpecialFile::SYMLINK},
    {Kind::kFifo, proto::SpecialFile::FIFO},
    {Kind::kSocket, proto::SpecialFile::SOCKET},
    {Kind::kCharacterDevice, proto::SpecialFile::CHARACTER_DEVICE},
    {Kind::kBlockDevice, proto::SpecialFile::BLOCK_DEVICE},
};

Kind KindOf(const proto::FileStatus& status) {
  if (status.has_special()) {
    const auto* const found = std::ranges::find(kSpecialKinds, status.special().kind(), &KindPair::second);
    if (found != std::end(kSpecialKinds)) return found->first;
  }
  return status.type() == proto::DIRECTORY ? Kind::kDirectory : Kind::kFile;
}

// A directory has 1 if the number is not known, as on ext4. Those of snapshots may show other entries than were
// counted.
uint32_t LinksOf(const proto::FileStatus& status, const Node::Key& key) {
  if (status.has_subdirectories() && key.second == 0) return 2 + status.subdirectories();
  return status.has_link_count() ? status.link_count() : 1;
}

uint64_t StatBlocks(uint64_t bytes) { return (bytes + kStatBlockBytes - 1) / kStatBlockBytes; }

}  // namespace

uint64_t Node::length() const {
  if (const Session* own = session()) return own->length;
  return written_elsewhere() ? std::max({status.length(), status.published_length(), readable_length})
                             : status.length();
}

ContentVersion Node::content() const {
  if (session() != nullptr) return {own_generation, UINT64_MAX};
  return {status.generation(), status.length()};
}

std::string Node::Describe() const {
  return "file '" + Abbreviated(names.empty() ? status.name() : names.back().name) + "' (inode " +
         std::to_string(key.first) + ")";
}

std::string Node::Path() const {
  if (pruned) return pruned->parent->PathOf(pruned->name);
  return in_snapshot() ? snapshot_path : PathAt(key.first);
}

std::string Node::PathOf(std::string_view name) const { return Path().append("/").append(name); }

void Node::Update(proto::FileStatus fresh, Mono until) {
  if (fresh.mod_revision() < status.mod_revision() || fresh.generation() < status.generation()) return;
  const bool other_session = fresh.generation() != status.generation();
  if (other_session) readable_length = 0;
  if (other_session || fresh.length() != status.length() || fresh.open() != status.open()) {
    ++content_changes;
    locations_from = std::max(locations_from, fresh.mod_revision());
  }
  if (fresh.name().empty()) fresh.mutable_name()->swap(*status.mutable_name());  // it was asked for by inode
  status = std::move(fresh);
  kernel_size.MayBecome(length());  // the kernel also learns a size from a short read
  if (until > void_until) valid_until = std::max(valid_until, until);
}

uint64_t InodeNumber(const Node::Key& key) {
  const auto [inode, as_of] = key;
  if (as_of == 0) return inode;
  // Live inodes never have the top bit, and files of one snapshot never share a number.
  return (inode + as_of * 0x9e3779b97f4a7c15) | uint64_t{1} << 63;
}

proto::SpecialFile::Kind SpecialKindOf(Kind kind) {
  const auto* const found = std::ranges::find(kSpecialKinds, kind, &KindPair::first);
  return found != std::end(kSpecialKinds) ? found->second : proto::SpecialFile::UNKNOWN;
}

Attributes AttributesOf(const proto::FileStatus& status, const Node::Key& key) {
  const Kind kind = KindOf(status);
  return {.inode = InodeNumber(key),
          .kind = kind,
          .mode = status.mode(),
          .links = LinksOf(status, key),
          .owner = status.owner(),
          .group = status.group(),
          .size = kind == Kind::kSymlink ? status.special().target().size() : status.length(),
          .blocks = StatBlocks(status.stored_bytes()),
          .atime_ns = status.has_atime_ns() ? status.atime_ns() : status.mtime_ns(),
          .mtime_ns = status.mtime_ns(),
          .ctime_ns = status.ctime_ns() != 0 ? status.ctime_ns() : status.mtime_ns(),
          .device_major = status.special().device_major(),
          .device_minor = status.special().device_minor(),
          .in_volume = status.in_volume()};
}

Attributes ReportAttributes(Node& node, Mono now) {
  Attributes attributes = AttributesOf(node.status, node.key);
  if (attributes.kind == Kind::kFile) attributes.size = node.kernel_length = node.length();
  node.kernel_size.MayBecome(attributes.size);
  // cp and tar take a file with too few blocks for a sparse one.
  if (attributes.kind == Kind::kFile && (node.status.open() || node.session() != nullptr)) {
    attributes.blocks = StatBlocks(attributes.size);
  }
  if (const Session* session = node.session()) {
    attributes.mtime_ns = session->mtime_ns;
    attributes.ctime_ns = node.owned ? session->ctime_ns : std::max(attributes.ctime_ns, session->written_ns);
  }
  if (node.removed) attributes.links = 0;
  attributes.valid_for = std::max(node.valid_until - now, Nanos(0));
  return attributes;
}

}  // namespace picket::mount
