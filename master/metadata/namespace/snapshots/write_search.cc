#include "master/metadata/namespace/snapshots/write_search.h"

#include <optional>

#include "master/metadata/namespace/snapshots/past.h"
#include "master/metadata/store/chunk_content.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kReadsPerConversion = 4;

Result<std::optional<record::Chunk>> ChunkShown(MetaStore& store, std::string_view place, uint64_t as_of) {
  PICKET_ASSIGN(id, GetAt(store, place, as_of));
  if (!id.value) return std::nullopt;
  return store.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(*id.value))));
}

}  // namespace

// The conversion of a coded chunk leaves an image too. Its session has ended, so a write would bring a new generation.
Result<bool> WriteSearch::IsOnlyConverted(MetaStore& store, std::string_view place) const {
  PICKET_ASSIGN(before, ChunkShown(store, place, earlier_));
  if (!before || !before->has_coding()) return false;
  PICKET_ASSIGN(after, ChunkShown(store, place, later_));
  return after && after->sealed() && ContentOf(*after) == ContentOf(*before);
}

Result<WriteSearch::Finding> WriteSearch::Step(MetaStore& store, size_t* reads) {
  PICKET_ASSIGN(images, store.Scan(std::string(keys::kImages) + keys::FileChunks(file_), after_, kImagesPerStep));
  *reads += images.size();
  for (const MetaRow& image : images) {
    const uint64_t revision = keys::LastNumber(image.key);
    if (revision <= earlier_ || (later_ != kNow && revision > later_)) continue;
    *reads += kReadsPerConversion;
    PICKET_ASSIGN(converted, IsOnlyConverted(store, keys::ImageOf(image.key)));
    if (!converted) return Finding::kWritten;
  }
  if (images.size() < kImagesPerStep) return Finding::kNotWritten;
  after_ = images.back().key;
  return Finding::kUndecided;
}

}  // namespace picket
