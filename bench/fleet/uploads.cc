#include "bench/fleet/uploads.h"

#include <utility>
#include <vector>

#include "bench/fleet/metadata.h"
#include "client/core/bucket.h"
#include "common/base/object_names.h"
#include "common/env/sync.h"

namespace picket::bench {

Task<Status> MakeLargestUpload(FileSystem* files, std::string key, uint64_t first_file) {
  constexpr uint32_t kRenamesInFlight = 20;
  Bucket bucket(files, "/bench");
  const auto upload = co_await bucket.BeginUpload(key, {});
  if (!upload) co_return Fail(upload.error());
  std::vector<Task<Status>> renames;
  for (uint32_t number = 1; number <= kMaxUploadParts; ++number) {
    const uint64_t file = first_file + number - 1;
    renames.push_back(files->Rename(Shape::Directory(file) + "/" + Shape::File(file),
                                    bucket.PathOf(Bucket::PartKey(key, upload->id(), number)), /*overwrite=*/false));
    if (renames.size() == kRenamesInFlight || number == kMaxUploadParts)
      PICKET_CO_TRY(co_await AllSucceed(&files->env(), std::exchange(renames, {})));
  }
  co_return Status();
}

Task<Status> CompleteLargestUpload(FileSystem* files, std::string key) {
  Bucket bucket(files, "/bench");
  const auto uploads = co_await bucket.ListUploads({.prefix = key});
  if (!uploads) co_return Fail(uploads.error());
  if (uploads->entries.empty()) co_return Fail(Code::kNotFound, "there is no upload of " + key);
  proto::ContentTag tag;
  tag.set_upload_id(uploads->entries.front().id());
  auto parts = co_await bucket.ListParts(key, tag.upload_id(), 0, kMaxUploadParts);
  if (!parts) co_return Fail(parts.error());
  const auto object = co_await bucket.CompleteUpload({key}, std::move(parts->entries), tag);
  if (!object) co_return Fail(object.error());
  if (*object && (*object)->chunk_count() == kMaxUploadParts) co_return Status();
  co_return Fail(Code::kUnsupported, "the master has not shared the chunks of all parts of " + key);
}

}  // namespace picket::bench
