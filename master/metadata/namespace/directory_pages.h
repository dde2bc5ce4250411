// The entries of directories, page by page. Pages that were asked for lately are kept until a name in their directory
// changes: LevelDB merges all its levels for each entry, and passes over every name that was removed there lately.
// Runs on the master's executor.
#pragma once

#include <string_view>
#include <vector>

#include "master/metadata/store/meta_store.h"
#include "master/metadata/store/row_cache.h"

namespace picket {

struct ScannedEntries {
  std::vector<InodeId> ids;
  bool met_upload = false;  // the result can then change although no name in the directory does
};
// Up to `limit` entries as they are now, with names > start_after, in byte order. Multipart uploads are left out.
Result<ScannedEntries> ScanDirectory(MetaStore& store, InodeId directory, std::string_view start_after, size_t limit);

// Has the rows loaded that a listing of up to `limit` entries needs. Returns a smaller limit if that takes seconds.
Task<size_t> LoadEntries(Env* env, MetaStore* store, InodeId directory, std::string start_after, size_t limit,
                         Deadline* caller);

class DirectoryPages {
 public:
  explicit DirectoryPages(MetaStore& store);

  // As ScanDirectory.
  Result<std::vector<InodeId>> Get(InodeId directory, std::string_view start_after, size_t limit);

  static constexpr size_t kCacheBytes = 8 << 20;

 private:
  std::string PageKey(InodeId directory, std::string_view start_after, size_t limit);

  MetaStore& store_;
  // A directory has a stamp that no other has had, and its pages are under that: they are all forgotten with it.
  RowCache stamps_{kCacheBytes / 4};
  RowCache pages_{kCacheBytes - kCacheBytes / 4};
  uint64_t last_stamp_ = 0;
};

}  // namespace picket
