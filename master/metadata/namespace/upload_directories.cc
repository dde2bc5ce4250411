#include "master/metadata/namespace/upload_directories.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"

namespace picket {

bool IsUploadNameOf(InodeId id, std::string_view name) {
  if (!name.starts_with(kUploadNamePrefix) || PICKET_MUTANT(s3_upload_hidden)) return false;
  name.remove_prefix(kUploadNamePrefix.size());
  return IsUploadId(name) && name.starts_with(fmt::format("{:016x}", id.value));
}

bool IsUploadDirectory(const Entry& entry) {
  return entry.inode.has_subdirectories() && entry.inode.subdirectories() == 0 &&
         IsUploadNameOf(entry.id, entry.inode.name());
}

Status CheckNotRenamedToUpload(const Entry& entry, const Path& to) {
  if (!IsUploadNameOf(entry.id, to.name()) || PICKET_MUTANT(s3_upload_name)) return {};
  return Fail(Error(Code::kInvalidArgument, fmt::format("the name {} is reserved for a multipart upload", to.Quoted()))
                  .WithNextStep("choose another name"));
}

Task<Result<std::vector<Entry>>> ListWithoutUploads(const Namespace* names, Entry directory, std::string start_after,
                                                    size_t limit, Deadline* caller) {
  constexpr size_t kFurtherPage = 1024;  // large enough for ListInSteps to yield
  std::vector<Entry> entries;
  for (size_t size = limit; entries.size() < limit; size = kFurtherPage) {
    PICKET_CO_ASSIGN(page, co_await names->ListInSteps(directory, start_after, size, caller));
    if (!page.empty()) start_after = page.back().inode.name();
    for (Entry& entry : page) {
      if (entries.size() < limit && !IsUploadDirectory(entry)) entries.push_back(std::move(entry));
    }
    if (page.size() < size) break;
  }
  co_return entries;
}

}  // namespace picket
