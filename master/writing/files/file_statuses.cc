#include "master/writing/files/file_statuses.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/rpc/message_bytes.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/status_of_row.h"

namespace picket {
namespace {

// An entry whose status is made after the page has been read. A page may list a file several times. It holds only IDs,
// but in the order of their names.
struct DeferredStatus {
  Entry entry;
  std::vector<std::string> names;  // those still to come, the next one last
  std::optional<proto::FileStatus> status = {};
};

std::vector<std::string> NamesAfter(Entry file, InodeId directory, std::string_view start_after) {
  std::vector<std::string> names;
  for (int index = 0; index <= file.inode.other_names_size(); ++index) {
    Namespace::SelectName(&file, index);
    if (Namespace::ParentId(file.inode) == directory && file.inode.name() > start_after) names.push_back(file.inode.name());
  }
  std::ranges::sort(names, std::greater());
  return names;
}

}  // namespace

FileStatuses::FileStatuses(const Namespace& names, const SessionTable& sessions, const OpenFiles& files,
                           const Trash& trash)
    : names_(names), store_(names.store()), sessions_(sessions), files_(files), trash_(trash) {}

proto::FileStatus FileStatuses::Of(const Entry& entry) const {
  proto::FileStatus status = files_.StatusOf(entry);
  trash_.Describe(entry, &status);
  status.set_snapshottable(entry.as_of == kNow && files_.IsSnapshottable(entry.id));
  return status;
}

Result<proto::FileStatus> FileStatuses::Complete(const Entry& entry) const {
  PublicLookup lookup(names_);
  return Complete(entry, &lookup);
}

Result<proto::FileStatus> FileStatuses::Complete(const Entry& entry, PublicLookup* lookup) const {
  const auto reasons = lookup->Of(entry);
  if (!reasons) return Fail(reasons.error());
  proto::FileStatus status = Of(entry);
  reasons->ShowIn(&status);
  if (!ShowsNoXattrs(entry.inode)) return status;
  // Under a policy, the rename of a directory can make it public, of which a mount gets no notice.
  const bool asks = entry.as_of == kNow && !entry.snapshots && Namespace::IsLinked(entry.inode);
  const auto under_policy = asks ? lookup->IsUnderPolicy(Namespace::ParentId(entry.inode)) : Result<bool>(false);
  if (!under_policy) return Fail(under_policy.error());
  status.set_no_xattrs(!*under_policy);
  return status;
}

Status FileStatuses::Append(InodeId id, std::string_view name, int number, std::string* message) {
  const auto row = store_.View(keys::Inode(id));
  if (!row) return Fail(row.error());
  const auto entry = AppendRow(id, *row, names_.may_have_bucket_settings(), number, message);
  if (!entry) return Fail(entry.error());
  if (!*entry) return {};
  auto status = Complete(**entry);
  if (!status) return Fail(status.error());
  if (Namespace::HasOtherNames((*entry)->inode)) status->set_name(std::string(name));
  AppendField(number, status->SerializeAsString(), message);
  return {};
}

Result<bool> FileStatuses::AppendEntries(InodeId directory, std::string_view start_after, size_t limit, int number,
                                         std::string* message) {
  PublicLookup lookup(names_);
  const auto under_policy = lookup.IsUnderPolicy(directory);
  if (!under_policy) return Fail(under_policy.error());
  auto entries = pages_.Get(directory, start_after, limit + 1);
  if (!entries) return Fail(entries.error());
  const bool more = entries->size() > limit;
  std::vector<uint64_t> ids(std::min(entries->size(), limit));
  std::ranges::transform(std::span(*entries).first(ids.size()), ids.begin(), &InodeId::value);
  std::map<uint64_t, DeferredStatus> deferred;
  std::vector<std::pair<size_t, DeferredStatus*>> gaps;  // with their offsets in the message
  PICKET_TRY(store_.GetEach(keys::kInodes, ids, [&](uint64_t id, auto row) -> Status {
    auto file = deferred.find(id);
    if (file == deferred.end()) {
      auto entry = AppendRow(InodeId(id), row, *under_policy, number, message);
      if (!entry) return Fail(entry.error());
      if (!*entry) return {};
      std::vector<std::string> names = NamesAfter(**entry, directory, start_after);
      file = deferred.emplace(id, DeferredStatus{std::move(**entry), std::move(names)}).first;
    }
    gaps.emplace_back(message->size(), &file->second);
    return {};
  }));
  if (gaps.empty()) return more;

  const std::string others = std::exchange(*message, {});
  size_t copied = 0;
  for (const auto& [offset, file] : gaps) {
    auto& [entry, names, status] = *file;
    message->append(others, copied, offset - copied);
    copied = offset;
    if (names.empty()) return Fail(Code::kCorrupt, "a name is missing in the row of inode " + ToHex(entry.id.value));
    if (!status) {
      auto made = Complete(entry, &lookup);
      if (!made) return Fail(made.error());
      status = std::move(*made);
    }
    if (!PICKET_MUTANT(link_listed_name)) status->set_name(std::move(names.back()));
    names.pop_back();
    AppendField(number, status->SerializeAsString(), message);
  }
  message->append(others, copied);
  return more;
}

Result<std::optional<Entry>> FileStatuses::AppendRow(InodeId id, std::optional<std::string_view> row, bool under_policy,
                                                     int number, std::string* message) const {
  if (!row) return Fail(Code::kCorrupt, "a name means inode " + ToString(id) + ", which does not exist");
  StatusBytes memory;
  const bool row_suffices = !under_policy && !sessions_.IsOpen(id) && !files_.IsSnapshottable(id);
  if (const auto status = row_suffices ? StatusOfRow(id, *row, &memory) : std::nullopt) {
    AppendField(number, *status, message);
    return {};
  }
  Entry entry{id};
  if (!entry.inode.ParseFromArray(row->data(), static_cast<int>(row->size()))) {
    return Fail(Code::kCorrupt, "inode " + ToString(id) + " does not parse");
  }
  if (under_policy || entry.inode.has_bucket_settings() || Namespace::HasOtherNames(entry.inode)) return entry;
  proto::FileStatus status = Of(entry);
  status.set_no_xattrs(ShowsNoXattrs(entry.inode));
  AppendField(number, status.SerializeAsString(), message);
  return {};
}

}  // namespace picket
