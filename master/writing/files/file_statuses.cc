#include "master/writing/files/file_statuses.h"

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "common/base/mutation.h"
#include "common/rpc/message_bytes.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/status_of_row.h"

namespace picket {
namespace {

// A file that a page may list several times. Pages hold only IDs, but in the order of their names.
struct SeveralNames {
  proto::FileStatus status;
  std::vector<std::string> names;  // those still to come, the next one last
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

FileStatuses::FileStatuses(MetaStore& store, const SessionTable& sessions, const OpenFiles& files, const Trash& trash)
    : store_(store), sessions_(sessions), files_(files), trash_(trash) {}

proto::FileStatus FileStatuses::Of(const Entry& entry) const {
  proto::FileStatus status = files_.StatusOf(entry);
  trash_.Describe(entry, &status);
  status.set_snapshottable(entry.as_of == kNow && files_.IsSnapshottable(entry.id));
  return status;
}

Status FileStatuses::Append(InodeId id, std::string_view name, int number, std::string* message) {
  const auto row = store_.View(keys::Inode(id));
  if (!row) return Fail(row.error());
  const auto several = AppendRow(id, *row, number, message);
  if (!several) return Fail(several.error());
  if (!*several) return {};
  proto::FileStatus status = Of(**several);
  status.set_name(std::string(name));
  AppendField(number, status.SerializeAsString(), message);
  return {};
}

Result<bool> FileStatuses::AppendEntries(InodeId directory, std::string_view start_after, size_t limit, int number,
                                         std::string* message) {
  auto entries = pages_.Get(directory, start_after, limit + 1);
  if (!entries) return Fail(entries.error());
  std::vector<uint64_t> ids(std::min(entries->size(), limit));
  std::ranges::transform(std::span(*entries).first(ids.size()), ids.begin(), &InodeId::value);
  std::map<uint64_t, SeveralNames> linked;
  PICKET_TRY(store_.GetEach(keys::kInodes, ids, [&](uint64_t id, auto row) -> Status {
    auto file = linked.find(id);
    if (file == linked.end()) {
      const auto several = AppendRow(InodeId(id), row, number, message);
      if (!several) return Fail(several.error());
      if (!*several) return {};
      file = linked.emplace(id, SeveralNames{Of(**several), NamesAfter(**several, directory, start_after)}).first;
    }
    auto& [status, names] = file->second;
    if (names.empty()) return Fail(Code::kCorrupt, "a name is missing in the row of inode " + ToHex(id));
    if (!PICKET_MUTANT(link_listed_name)) status.set_name(std::move(names.back()));
    names.pop_back();
    AppendField(number, status.SerializeAsString(), message);
    return {};
  }));
  return entries->size() > limit;
}

Result<std::optional<Entry>> FileStatuses::AppendRow(InodeId id, std::optional<std::string_view> row, int number,
                                                     std::string* message) const {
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
  if (Namespace::HasOtherNames(entry.inode)) return entry;
  AppendField(number, Of(entry).SerializeAsString(), message);
  return {};
}

}  // namespace picket
