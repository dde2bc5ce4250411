// One page of LIST_UPLOADS (objects.proto), read in steps. Runs on the master's executor.
#pragma once

#include <string_view>

#include "master/writing/files/upload_table.h"
#include "master/writing/objects/listing_cursor.h"
#include "proto/objects.pb.h"

namespace picket {

proto::Upload DescribeUpload(const StoredUpload& upload, std::string_view key);

class UploadListing {
 public:
  UploadListing(MetaStore& store, const Namespace& names, UploadTable uploads,
                const proto::ListUploadsRequest& request);

  // Returns whether the response is complete.
  Result<bool> Step();
  proto::ListUploadsResponse& response() { return response_; }
  ListingCursor& cursor() { return cursor_; }

 private:
  Status Add(const Path& target, std::string_view key, std::string_view id);

  MetaStore& store_;
  const Namespace& names_;
  const UploadTable uploads_;
  const proto::ListUploadsRequest& request_;
  ListingCursor cursor_;  // its positions are a key, a NUL and an ID
  proto::ListUploadsResponse response_;
};

}  // namespace picket
