#include "master/files/file_statuses.h"

#include <algorithm>

#include "common/rpc/message_bytes.h"
#include "master/files/status_of_row.h"
#include "master/store/keys.h"

namespace picket {

FileStatuses::FileStatuses(MetaStore& store, const SessionTable& sessions, const OpenFiles& files, const Trash& trash)
    : store_(store), sessions_(sessions), files_(files), trash_(trash) {}

proto::FileStatus FileStatuses::Of(const Entry& entry) const {
  proto::FileStatus status = files_.StatusOf(entry);
  trash_.Describe(entry, &status);
  status.set_snapshottable(entry.as_of == kNow && files_.IsSnapshottable(entry.id));
  return status;
}

Status FileStatuses::Append(InodeId id, int number, std::string* message) {
  const auto row = store_.View(keys::Inode(id));
  if (!row) return Fail(row.error());
  return AppendRow(id, *row, number, message);
}

Result<bool> FileStatuses::AppendEntries(InodeId directory, std::string_view start_after, size_t limit, int number,
                                         std::string* message) {
  auto entries = pages_.Get(directory, start_after, limit + 1);
  if (!entries) return Fail(entries.error());
  std::vector<uint64_t> ids(std::min(entries->size(), limit));
  std::ranges::transform(std::span(*entries).first(ids.size()), ids.begin(), &InodeId::value);
  PICKET_TRY(store_.GetEach(keys::kInodes, ids,
                            [&](uint64_t id, auto row) { return AppendRow(InodeId(id), row, number, message); }));
  return entries->size() > limit;
}

Status FileStatuses::AppendRow(InodeId id, std::optional<std::string_view> row, int number, std::string* message) const {
  if (!row) return Fail(Code::kCorrupt, "a name means inode " + ToString(id) + ", which does not exist");
  StatusBytes memory;
  const bool row_suffices = !sessions_.IsOpen(id) && !files_.IsSnapshottable(id);
  if (const auto status = row_suffices ? StatusOfRow(id, *row, &memory) : std::nullopt) {
    AppendField(number, *status, message);
    return {};
  }
  Entry entry{id};
  if (!entry.inode.ParseFromArray(row->data(), static_cast<int>(row->size()))) {
    return Fail(Code::kCorrupt, "inode " + ToString(id) + " does not parse");
  }
  AppendField(number, Of(entry).SerializeAsString(), message);
  return {};
}

}  // namespace picket
