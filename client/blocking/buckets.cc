#include "picket/buckets.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "client/core/bucket.h"

namespace picket::client {

Result<BucketInfo> CreateBucket(const Options& options, std::string_view path, std::string_view owner) {
  for (const picket::Status& valid : {CheckText("path", path), CheckText("owner", owner)}) {
    if (!valid) return PublicFailure(valid.error());
  }
  const auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  const auto made = RunOrStop<picket::Result<proto::MkdirResponse>>(**loop, [&](FileSystem& files) {
    proto::MkdirRequest request;
    request.set_path(std::string(path));
    request.set_mode(0700);
    request.set_owner(owner.empty() ? files.call().user : std::string(owner));
    request.set_group(files.call().group);
    return files.Change<proto::MkdirResponse>(proto::MKDIR, std::move(request));
  });
  if (!made) return PublicFailure(made.error());
  return BucketInfo{made->status().name(), made->status().owner(), made->status().mode()};
}

Result<std::vector<BucketInfo>> ListBuckets(const Options& options, std::string_view root) {
  if (const auto valid = CheckText("path", root); !valid) return PublicFailure(valid.error());
  const auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  proto::BucketRequest request;
  request.set_action(proto::BucketRequest::LIST);
  request.set_path(std::string(root));
  std::vector<BucketInfo> buckets;
  do {
    const auto page = RunOrStop<picket::Result<proto::BucketResponse>>(
        **loop, [&](FileSystem& files) { return CallBucket(&files, request); });
    if (!page) return PublicFailure(page.error());
    for (const proto::BucketSummary& bucket : page->buckets()) {
      buckets.push_back({bucket.status().name(), bucket.status().owner(), bucket.status().mode(),
                         bucket.public_reading(), bucket.public_listing(), bucket.cors_rules(), bucket.expiry_rules()});
    }
    request.set_start_after(page->next());
  } while (!request.start_after().empty());
  return buckets;
}

}  // namespace picket::client
