#include "master/metadata/namespace/snapshots/past.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <ranges>
#include <utility>

#include "master/metadata/store/keys.h"

namespace picket {
namespace {

Result<std::optional<std::string>> RowInImage(const MetaRow& row) {
  record::Row image;
  if (!image.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the image of a metadata row does not parse");
  if (image.remove()) return std::nullopt;
  return std::move(*image.mutable_value());
}

// Whether the key is a place in a file, and the file had no chunk after it then.
Result<bool> EndsFileAt(MetaStore& store, std::string_view key, uint64_t at) {
  if (!key.starts_with(keys::kFileChunks)) return false;
  record::Inode file;
  const auto found = ParseAt(store, keys::Inode(InodeId(keys::NumberBeforeLast(key))), at, &file);
  if (!found) return Fail(found.error());
  return *found && keys::LastNumber(key) >= file.chunk_count();
}

}  // namespace

Result<PastRow> GetAt(MetaStore& store, std::string_view key, uint64_t at) {
  if (at != kNow) {
    auto images = store.Scan(keys::Images(key), keys::Image(key, at), 1);
    if (!images) return Fail(images.error());
    if (!images->empty()) {
      auto value = RowInImage(images->front());
      if (!value) return Fail(value.error());
      return PastRow{std::move(*value), keys::LastNumber(images->front().key)};
    }
  }
  auto value = store.Get(key);
  if (!value) return Fail(value.error());
  return PastRow{std::move(*value), kNoEnd};
}

Result<bool> ParseAt(MetaStore& store, std::string_view key, uint64_t at, google::protobuf::MessageLite* into) {
  const auto parse = [into](const auto& row) -> Result<bool> {
    if (!row || into->ParseFromArray(row->data(), static_cast<int>(row->size()))) return row.has_value();
    return Fail(Code::kCorrupt, "a metadata row does not parse");
  };
  if (at == kNow) {
    const auto row = store.View(key);
    return row ? parse(*row) : Fail(row.error());
  }
  const auto row = GetAt(store, key, at);
  return row ? parse(row->value) : Fail(row.error());
}

Result<PastPage> ScanPageAt(MetaStore& store, std::string_view prefix, std::string_view start_after, size_t limit,
                            uint64_t at) {
  // The rows that there are, and those that were there or not when something changed.
  auto present = store.Scan(prefix, start_after, limit);
  if (!present) return Fail(present.error());
  const std::string images_after = start_after.empty() ? std::string() : keys::Image(start_after, kNoEnd);
  const auto images = store.Scan(std::string(keys::kImages).append(prefix), images_after, limit);
  if (!images) return Fail(images.error());
  PastPage page;
  page.looked = std::max(present->size(), images->size());
  if (present->size() == limit) page.last = present->back().key;
  std::map<std::string, std::optional<std::string>> found;
  for (MetaRow& row : *present) found[std::move(row.key)] = std::move(row.value);
  // Backwards, because the first image above the revision counts.
  for (const MetaRow& image : std::views::reverse(*images)) {
    if (keys::LastNumber(image.key) <= at) continue;
    auto value = RowInImage(image);
    if (!value) return Fail(value.error());
    found[std::string(keys::ImageOf(image.key))] = std::move(*value);
  }
  if (images->size() == limit && (page.last.empty() || keys::ImageOf(images->back().key) <= page.last)) {
    page.last = keys::ImageOf(images->back().key);
    auto row = GetAt(store, page.last, at);  // it may have further images
    if (!row) return Fail(row.error());
    found[page.last] = std::move(row->value);
  }
  for (auto& [key, value] : found) {
    if (!page.last.empty() && key > page.last) break;
    if (!value) continue;
    page.rows.push_back(MetaRow{key, std::move(*value)});
    if (page.rows.size() == limit) page.last = key;
  }
  return page;
}

Result<std::vector<MetaRow>> ScanAt(MetaStore& store, std::string_view prefix, std::string_view start_after,
                                    size_t limit, uint64_t at) {
  if (at == kNow) return store.Scan(prefix, start_after, limit);
  std::vector<MetaRow> out;
  for (std::string last(start_after); out.size() < limit;) {
    auto page = ScanPageAt(store, prefix, last, limit, at);
    if (!page) return Fail(page.error());
    std::ranges::move(page->rows, std::back_inserter(out));
    last = std::move(page->last);
    const Result<bool> ended = last.empty() || out.size() >= limit ? true : EndsFileAt(store, last, at);
    if (!ended) return Fail(ended.error());
    if (*ended) break;
  }
  if (out.size() > limit) out.resize(limit);
  return out;
}

}  // namespace picket
