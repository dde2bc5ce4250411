// The part of a Bucket that lists keys, uploads and parts.
#include <algorithm>
#include <concepts>
#include <utility>

#include "client/core/bucket.h"
#include "common/base/number.h"
#include "common/base/object_names.h"
#include "common/rpc/methods.h"

namespace picket {
namespace {

// The master bounds the size of each response, so a page can take several. One entry beyond it tells that more follow.
template <proto::Method kMethod, class Item>
Task<Result<KeyPage<Item>>> FillKeyPage(FileSystem* files, std::string path, KeyQuery query) {
  constexpr bool kOfUploads = std::same_as<Item, proto::Upload>;
  typename proto::Messages<kMethod>::Request request;
  request.set_path(std::move(path));
  request.set_prefix(std::move(query.prefix));
  request.set_delimiter(std::move(query.delimiter));
  request.set_start_after(std::move(query.start_after));
  if constexpr (kOfUploads) request.set_start_after_id(std::move(query.start_after_id));
  KeyPage<Item> page;
  while (page.entries.size() <= query.limit) {
    request.set_limit(query.limit + 1 - static_cast<uint32_t>(page.entries.size()));
    PICKET_CO_ASSIGN(response, co_await files->Ask<typename proto::Messages<kMethod>::Response>(kMethod, request));
    for (Item& entry : *response.mutable_entries()) page.entries.push_back(std::move(entry));
    if (!response.more() || response.entries().empty()) break;
    request.set_start_after(page.entries.back().key());
    if constexpr (kOfUploads) request.set_start_after_id(page.entries.back().id());
  }
  page.more = page.entries.size() > query.limit;
  if (page.more) page.entries.resize(query.limit);
  co_return page;
}

}  // namespace

Task<Result<KeyPage<proto::KeyEntry>>> Bucket::List(KeyQuery query) {
  return FillKeyPage<proto::LIST_KEYS, proto::KeyEntry>(files_, path_, std::move(query));
}

Task<Result<KeyPage<proto::Upload>>> Bucket::ListUploads(KeyQuery query) {
  return FillKeyPage<proto::LIST_UPLOADS, proto::Upload>(files_, path_, std::move(query));
}

Task<Result<KeyPage<UploadedPart>>> Bucket::ListParts(std::string key, std::string id, uint32_t after_number,
                                                      uint32_t limit) {
  PICKET_CO_TRY(CheckUploadId(id));
  Bucket directory(files_, PathOf(UploadKey(key, id)));
  KeyQuery query{.start_after = UploadPartName(std::min(after_number, kMaxUploadParts)), .limit = limit};
  auto names = co_await directory.List(std::move(query));
  if (!names) {
    if (names.error().detail == ErrorDetail::kNoBucket) names.error().detail = ErrorDetail::kNoUpload;
    co_return Fail(std::move(names).error());
  }
  KeyPage<UploadedPart> page;
  page.more = names->more;
  for (proto::KeyEntry& entry : names->entries) {
    const std::string& name = entry.key();
    const auto number = ParseNumber<uint32_t>(name);
    // Other interfaces can put anything there.
    if (!number || *number > kMaxUploadParts || UploadPartName(*number) != name) continue;
    page.entries.push_back({*number, std::move(*entry.mutable_status())});
  }
  co_return page;
}

}  // namespace picket
