#include "master/namespace/past.h"

#include <algorithm>
#include <map>
#include <utility>

#include "master/store/keys.h"

namespace picket {

Result<PastRow> GetAt(MetaStore& store, std::string_view key, uint64_t at) {
  if (at != kNow) {
    auto images = store.Scan(keys::Images(key), keys::Image(key, at), 1);
    if (!images) return Fail(images.error());
    if (!images->empty()) {
      record::Row image;
      if (!image.ParseFromString(images->front().value)) {
        return Fail(Code::kCorrupt, "the image of a metadata row does not parse");
      }
      PastRow row{std::nullopt, keys::LastNumber(images->front().key)};
      if (!image.remove()) row.value = std::move(*image.mutable_value());
      return row;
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

Result<std::vector<MetaRow>> ScanAt(MetaStore& store, std::string_view prefix, std::string_view start_after,
                                    size_t limit, uint64_t at) {
  if (at == kNow) return store.Scan(prefix, start_after, limit);
  std::vector<MetaRow> out;
  std::string last(start_after);
  for (bool more = true; more && out.size() < limit;) {
    // The rows that there are, and those that were there or not when something changed.
    auto present = store.Scan(prefix, last, limit);
    if (!present) return Fail(present.error());
    const std::string images_after = last.empty() ? std::string() : keys::Image(last, kNoEnd);
    auto images = store.Scan(std::string(keys::kImages).append(prefix), images_after, limit);
    if (!images) return Fail(images.error());
    std::map<std::string, std::optional<std::string>> found;  // nothing: to be looked up
    std::optional<std::string> end;                           // both pages reach it
    if (present->size() == limit) end = present->back().key;
    if (images->size() == limit) {
      const std::string_view reached = keys::ImageOf(images->back().key);
      if (!end || reached < *end) end = reached;
    }
    for (MetaRow& row : *present) found[std::move(row.key)] = std::move(row.value);
    for (const MetaRow& image : *images) found[std::string(keys::ImageOf(image.key))].reset();
    for (auto& [key, value] : found) {
      if ((end && key > *end) || out.size() == limit) break;
      if (!value) {
        auto row = GetAt(store, key, at);
        if (!row) return Fail(row.error());
        value = std::move(row->value);
      }
      if (value) out.push_back(MetaRow{key, std::move(*value)});
    }
    more = end.has_value();
    if (more) last = std::move(*end);
  }
  return out;
}

}  // namespace picket
