#include "master/writing/files/kept_files.h"

#include <set>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"

namespace picket {

Result<size_t> KeptFiles::Release(Batch* batch, uint64_t attachment, std::span<const uint64_t> files) const {
  std::vector<Entry> kept;  // handed over when nothing can fail any more
  for (const uint64_t id : std::set(files.begin(), files.end())) {
    PICKET_ASSIGN(file, names_.Find(InodeId(id)));
    if (!file || file->inode.kept_for() == 0) continue;
    if (file->inode.kept_for() == attachment || PICKET_MUTANT(kept_release)) kept.push_back(std::move(*file));
  }
  for (Entry& file : kept) purge_.AddForGood(batch, std::move(file), "it was deleted");
  return kept.size();
}

Result<std::vector<uint64_t>> KeptFiles::NextPage(uint64_t attachment, size_t limit, InodeId* after) const {
  std::vector<uint64_t> files;
  PICKET_TRY(store_.Scan(keys::KeptFiles(attachment), keys::KeptFile(attachment, after != nullptr ? *after : InodeId()),
                         limit,
                         [&](std::string_view key, std::string_view) { files.push_back(keys::LastNumber(key)); }));
  if (after != nullptr && !files.empty()) *after = InodeId(files.back());
  return files;
}

Result<size_t> KeptFiles::ReleaseSome(Batch* batch, uint64_t attachment, InodeId* after) const {
  PICKET_ASSIGN(files, NextPage(attachment, kMaxPerBatch, after));
  return Release(batch, attachment, files);
}

Result<uint64_t> KeptFiles::Count(uint64_t attachment, InodeId* after) const {
  PICKET_ASSIGN(files, NextPage(attachment, kMaxCounted, after));
  return files.size();
}

}  // namespace picket
