#include "master/metadata/namespace/snapshots/write_search.h"

#include <optional>

#include "master/metadata/namespace/snapshots/past.h"
#include "master/metadata/store/chunk_content.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kReadsPerConversion = 4;

Result<std::optional<record::Chunk>> ChunkShown(MetaStore& store, std::string_view place, uint64_t as_of) {
  const auto id = GetAt(store, place, as_of);
  if (!id) return Fail(id.error());
  if (!id->value) return std::nullopt;
  return store.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(*id->value))));
}

}  // namespace

// The conversion of a coded chunk leaves an image too. Its session has ended, so a write would bring a new generation.
Result<bool> WriteSearch::IsOnlyConverted(MetaStore& store, std::string_view place) const {
  const auto before = ChunkShown(store, place, earlier_);
  if (!before) return Fail(before.error());
  if (!*before || !(*before)->has_coding()) return false;
  const auto after = ChunkShown(store, place, later_);
  if (!after) return Fail(after.error());
  return *after && (*after)->sealed() && ContentOf(**after) == ContentOf(**before);
}

Result<WriteSearch::Finding> WriteSearch::Step(MetaStore& store, size_t* reads) {
  const auto images = store.Scan(std::string(keys::kImages) + keys::FileChunks(file_), after_, kImagesPerStep);
  if (!images) return Fail(images.error());
  *reads += images->size();
  for (const MetaRow& image : *images) {
    const uint64_t revision = keys::LastNumber(image.key);
    if (revision <= earlier_ || (later_ != kNow && revision > later_)) continue;
    *reads += kReadsPerConversion;
    const auto converted = IsOnlyConverted(store, keys::ImageOf(image.key));
    if (!converted) return Fail(converted.error());
    if (!*converted) return Finding::kWritten;
  }
  if (images->size() < kImagesPerStep) return Finding::kNotWritten;
  after_ = images->back().key;
  return Finding::kUndecided;
}

}  // namespace picket
