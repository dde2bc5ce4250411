#include "picket/buckets.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "client/core/bucket.h"

namespace picket::client {

Result<BucketInfo> CreateBucket(const Options& options, std::string_view path, std::string_view owner) {
  PICKET_TRY(Published(CheckText("path", path)));
  PICKET_TRY(Published(CheckText("owner", owner)));
  const auto call = [&](FileSystem& files) {
    proto::MkdirRequest request;
    request.set_path(std::string(path));
    request.set_mode(0700);
    request.set_owner(owner.empty() ? files.call().user : std::string(owner));
    request.set_group(files.call().group);
    return files.Change<proto::MkdirResponse>(proto::MKDIR, std::move(request));
  };
  PICKET_ASSIGN(made, ConnectAndCall<proto::MkdirResponse>(options, call));
  return BucketInfo{made.status().name(), made.status().owner(), made.status().mode()};
}

Result<std::vector<BucketInfo>> ListBuckets(const Options& options, std::string_view root) {
  PICKET_TRY(Published(CheckText("path", root)));
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  proto::BucketRequest request;
  request.set_action(proto::BucketRequest::LIST);
  request.set_path(std::string(root));
  std::vector<BucketInfo> buckets;
  do {
    const auto call = [&](FileSystem& files) { return CallBucket(&files, request); };
    PICKET_ASSIGN(page, CallOrStop<proto::BucketResponse>(*loop, call));
    for (const proto::BucketSummary& bucket : page.buckets()) {
      buckets.push_back({bucket.status().name(), bucket.status().owner(), bucket.status().mode(),
                         bucket.public_reading(), bucket.public_listing(), bucket.cors_rules(), bucket.expiry_rules()});
    }
    request.set_start_after(page.next());
  } while (!request.start_after().empty());
  return buckets;
}

}  // namespace picket::client
