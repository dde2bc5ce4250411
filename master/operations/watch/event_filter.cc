#include "master/operations/watch/event_filter.h"

#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/upload_directories.h"

namespace picket {
namespace {

using WireEvent = proto::WatchEvent;
static_assert(static_cast<int>(EventKind::kCreate) == WireEvent::CREATE &&
              static_cast<int>(EventKind::kAppend) == WireEvent::APPEND);
static_assert(kEventDirectory == WireEvent::IS_DIRECTORY && kEventOverwrite == WireEvent::OVERWRITE &&
              kEventMode == WireEvent::MODE && kEventOwner == WireEvent::OWNER && kEventMtime == WireEvent::MTIME &&
              kEventReplication == WireEvent::REPLICATION && kEventXattrSet == WireEvent::XATTR_SET &&
              kEventXattrRemoved == WireEvent::XATTR_REMOVED);

bool IsAtOrBelow(std::string_view path, std::string_view top) {
  return top == "/" || (path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/'));
}

std::string_view DirectoryPart(std::string_view path) { return path.substr(0, std::max<size_t>(path.rfind('/'), 1)); }

std::string_view LastNameIn(std::string_view path) { return path.substr(path.rfind('/') + 1); }

// Whether the entry is a multipart upload or one of its parts.
bool BelongsToUpload(InodeId id, InodeId parent, std::string_view path) {
  return IsUploadNameOf(id, LastNameIn(path)) || IsUploadNameOf(parent, LastNameIn(DirectoryPart(path)));
}

}  // namespace

EventFilter::EventFilter(const Namespace& names, const proto::WatchRequest& request, const Path& path)
    : names_(names),
      request_(request),
      watched_(path),
      watched_text_(path.ToString()),
      superuser_(IsSuperuser(names.superusers(), request.caller())) {}

bool EventFilter::Covers(std::string_view path, EventKind kind) const {
  if (IsAtOrBelow(path, watched_text_)) {
    return request_.recursive() || path == watched_text_ || DirectoryPart(path) == watched_text_;
  }
  return (kind == EventKind::kRename || kind == EventKind::kDelete) && IsAtOrBelow(watched_text_, path);
}

Result<bool> EventFilter::MaySee(InodeId parent, std::string_view path) {
  if (superuser_ || !parent || PICKET_MUTANT(watch_access)) return true;
  // The watcher has stated its own path and those above it, and needs for them only what a stat needs.
  const uint32_t rights = IsAtOrBelow(watched_text_, path) ? kMayEnter : kMayEnter | kMayRead;
  auto key = std::make_tuple(parent, std::string(DirectoryPart(path)), rights);
  if (const auto known = verdicts_.find(key); known != verdicts_.end()) return known->second;
  const auto allowed = MayUse(parent, DirectoryPart(path), rights);
  if (allowed) verdicts_.emplace(std::move(key), *allowed);
  return allowed;
}

// `directory` is the path that `parent` had at the event.
Result<bool> EventFilter::MayUse(InodeId parent, std::string_view directory, uint32_t rights) {
  PICKET_ASSIGN(now, names_.PathOf(parent));
  if (!now) return false;
  PICKET_ASSIGN(entry, names_.Get(parent));
  const proto::Caller& caller = request_.caller();
  if (!Allows(entry.inode, caller, rights) || !IsVisible(names_, caller, *now, watched_)) return false;
  if (now->ToString() == directory || PICKET_MUTANT(watch_former_path)) return true;
  // It has moved, perhaps out of a private directory, whose names the event would give away.
  PICKET_ASSIGN(former, names_.SurvivingPart(directory));
  return IsVisible(names_, caller, former, watched_);
}

Result<proto::WatchEvent*> EventFilter::Deliver(const NamespaceEvent& event, std::string_view path,
                                                proto::WatchResponse* response) {
  const bool rename = event.kind == EventKind::kRename;
  if (event.kind == EventKind::kSilent || (event.kind == EventKind::kAppend && !request_.appends())) return nullptr;
  const bool covers_path = Covers(path, event.kind);
  const bool covers_to = rename && Covers(event.detail, event.kind);
  if (!covers_path && !covers_to) return nullptr;
  if (!rename && BelongsToUpload(event.inode, event.parent, path)) return nullptr;
  PICKET_ASSIGN(sees_path, MaySee(event.parent, path));
  PICKET_ASSIGN(sees_to, rename ? MaySee(event.to_parent, event.detail) : Result<bool>(false));
  if (!(covers_path && sees_path) && !(covers_to && sees_to)) return nullptr;

  WireEvent* out = response->add_events();
  out->set_kind(static_cast<WireEvent::Kind>(event.kind));
  out->set_flags(event.flags & ~kEventPruned);
  out->set_path(std::string(sees_path ? path : event.detail));
  if (!sees_path) {
    out->set_kind(WireEvent::CREATE);
  } else if (sees_to) {
    out->set_to(std::string(event.detail));
  } else if (rename) {
    out->set_kind(WireEvent::DELETE);
    out->set_flags(event.flags & ~kEventOverwrite);
  } else if ((event.flags & kEventAcl) != 0) {
    if (!out->mutable_acl()->ParseFromString(std::string(event.detail))) {
      return Fail(Code::kCorrupt, "the ACL in a stored event does not parse");
    }
  } else if (superuser_) {
    out->set_xattr(std::string(event.detail));
  }
  out->set_inode(event.inode.value);
  out->set_mode(event.mode);
  out->set_owner(std::string(event.owner));
  out->set_group(std::string(event.group));
  out->set_replication(event.replication);
  out->set_chunk_size(event.chunk_size);
  out->set_length(event.length);
  out->set_mtime_ns(event.mtime_ns);
  return out;
}

}  // namespace picket
