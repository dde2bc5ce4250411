#include "master/file_statuses.h"

#include "common/rpc/message_bytes.h"
#include "master/keys.h"

namespace picket {

FileStatuses::FileStatuses(MetaStore& store, const Namespace& names, const SessionTable& sessions,
                           const OpenFiles& files, const Trash& trash)
    : store_(store), names_(names), sessions_(sessions), files_(files), trash_(trash) {
  store_.AddLedger([this](Batch* batch) {
    for (const Batch::Row& row : batch->rows()) {
      if (row.key.starts_with(keys::kInodes)) made_.Forget(row.key);
    }
  });
  store_.OnFailure([this] { made_.Clear(); });
}

proto::FileStatus FileStatuses::Of(const Entry& entry) const {
  proto::FileStatus status = files_.StatusOf(entry);
  trash_.Describe(entry, &status);
  return status;
}

Status FileStatuses::Append(InodeId id, int number, std::string* message) {
  auto status = Serialized(id);
  if (!status) return Fail(status.error());
  AppendField(number, *status, message);
  return {};
}

Result<bool> FileStatuses::AppendEntries(InodeId directory, std::string_view start_after, size_t limit, int number,
                                         std::string* message) {
  auto entries = pages_.Get(directory, start_after, limit + 1);
  if (!entries) return Fail(entries.error());
  const bool more = entries->size() > limit;
  if (more) entries->pop_back();
  for (const InodeId entry : *entries) PICKET_TRY(Append(entry, number, message));
  return more;
}

Result<std::string_view> FileStatuses::Serialized(InodeId id) {
  const std::string key = keys::Inode(id);
  // Who holds a file, and whether, is not in its row.
  const bool open = sessions_.IsOpen(id);
  if (const auto* made = open ? nullptr : made_.Find(key)) return **made;
  auto entry = names_.Get(id);
  if (!entry) return Fail(entry.error());
  unkept_ = Of(*entry).SerializeAsString();
  return open ? std::string_view(unkept_) : **made_.Put(key, unkept_);
}

}  // namespace picket
