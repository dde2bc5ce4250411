#include "master/upkeep/coding/closed_files.h"

#include <iterator>
#include <string>

#include "common/base/erasure/code.h"
#include "master/metadata/store/event_rows.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool MayNeedConversion(const NamespaceEvent& event) {
  return (event.kind == EventKind::kClose || event.kind == EventKind::kRename) &&
         event.length >= kErasureCodes.front().data * FragmentLayout::kPieceSize;
}

}  // namespace

void ClosedFiles::Add(InodeId file, int64_t due_ns) {
  due_.emplace(due_ns, file);
  if (due_.size() > kMaxFiles) due_.erase(std::prev(due_.end()));
}

std::optional<InodeId> ClosedFiles::TakeDue(int64_t now_ns) {
  if (due_.empty() || due_.begin()->first > now_ns) return std::nullopt;
  return due_.extract(due_.begin()).value().second;
}

void ClosedFiles::ReadRow(std::string_view row) {
  for (EventRecord record; TakeEventRecord(&row, &record);) {
    if (record.revision <= revision_) continue;  // the row has grown since it was read
    std::string path;
    for (NamespaceEvent event; TakeEvent(&record.events, &event, &path);) {
      if (MayNeedConversion(event)) Add(event.inode, 0);
    }
  }
}

Task<Status> ClosedFiles::ReadEvents() {
  for (const uint64_t end = store_.revision(); revision_ < end; co_await env_.Sleep(0ns)) {
    size_t bytes = 0;
    const MetaStore::Visitor visit = [&](std::string_view key, std::string_view row) {
      if (bytes >= kBytesPerStep) return;
      bytes += key.size() + row.size();
      ReadRow(row);
      revision_ = keys::LastNumber(key);
    };
    PICKET_CO_TRY(store_.Scan(keys::kEvents, keys::Events(revision_), kRowsPerStep, visit));
    if (bytes == 0) revision_ = end;
  }
  co_return Status();
}

}  // namespace picket
