#include "master/writing/objects/sorted_entries.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"

namespace picket {

Status SortedEntries::Resume(std::string_view position) {
  const std::string_view first = position.substr(0, std::min(position.find('/'), kMaxNameBytes));
  for (size_t size = 1; size <= first.size(); ++size) {
    if (size < position.size() && static_cast<unsigned char>(position[size]) > '/') continue;
    if (size < first.size() && PICKET_MUTANT(s3_list_resumes)) continue;
    const std::string_view name = first.substr(0, size);
    if (name == kSnapshotsName || name.contains('\0')) continue;
    ++*cost_;
    PICKET_ASSIGN(entry, names_.Lookup(directory_, name));
    if (entry && entry->is_directory()) held_.push_back(std::move(*entry));
  }
  return {};
}

Status SortedEntries::ReadPage(std::string_view position, size_t size) {
  constexpr size_t kOtherNamesPerRow = 8;  // so many take as long to parse as a row
  PICKET_ASSIGN(page, names_.ListPage(directory_, std::max<std::string_view>(scanned_, position), size));
  *cost_ += 1 + page.looked;
  for (Entry& entry : page.entries) {
    *cost_ += static_cast<size_t>(entry.inode.other_names_size()) / kOtherNamesPerRow;
    page_.push_back(std::move(entry));
  }
  scanned_ = std::move(page.last);
  complete_ = scanned_.empty();
  if (page_.empty() && !complete_) page_.emplace_back().inode.set_name(scanned_);
  return {};
}

Result<std::optional<Entry>> SortedEntries::Next(std::string_view position, size_t page_size) {
  for (;;) {
    if (page_.empty() && !complete_) PICKET_TRY(ReadPage(position, page_size));
    if (!held_.empty() && (page_.empty() || held_.back().inode.name() + '/' < page_.front().inode.name() ||
                           PICKET_MUTANT(s3_list_order))) {
      Entry directory = std::move(held_.back());
      held_.pop_back();
      return directory;
    }
    if (page_.empty()) return std::nullopt;
    Entry entry = std::move(page_.front());
    page_.pop_front();
    if (!entry.is_directory()) return entry;
    held_.push_back(std::move(entry));
  }
}

}  // namespace picket
