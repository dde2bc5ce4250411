#include "master/metadata/store/metadata_marker.h"

#include <algorithm>

namespace picket {

Task<Result<ExpectedMetadata>> ReadMetadataMarker(Fs* fs, std::string master_dir) {
  PICKET_CO_ASSIGN(names, co_await fs->List(std::move(master_dir)));
  if (std::ranges::contains(names, kMetadataMarker)) co_return ExpectedMetadata::kAcknowledged;
  // The scrubber saves its progress soon after the first start.
  co_return std::ranges::contains(names, "metadata_scrub") ? ExpectedMetadata::kNotEmpty : ExpectedMetadata::kUnknown;
}

Task<Status> WriteMetadataMarker(Fs* fs, std::string master_dir) {
  PICKET_CO_TRY(co_await fs->SyncDir(master_dir));  // the name of meta/ first
  co_return co_await WriteFileAtomic(fs, master_dir + "/" + std::string(kMetadataMarker),
                                     std::string(kMetadataMarkerText));
}

}  // namespace picket
