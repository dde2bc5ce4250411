// An authenticated S3 request, as the operations get it. Runs on one executor.
#pragma once

#include <optional>
#include <string>

#include "client/core/bucket.h"
#include "client/gateway/base/context.h"
#include "client/gateway/s3/reply.h"
#include "client/gateway/s3/wire/preconditions.h"
#include "client/gateway/s3/wire/signature.h"

namespace picket::gateway::s3 {

inline constexpr uint64_t kMaxPageEntries = 1000;       // also of a DeleteObjects
inline constexpr size_t kMasterRequestsInFlight = 32;   // for one S3 request
inline constexpr uint64_t kMaxETagReadBytes = 1 << 30;  // likewise; see open_file.h

class FormUpload;

// Must not move, because `bucket` points to `fs`.
struct Call {
  Context& context;
  Reply& reply;
  const Request& request;
  std::optional<SignatureChain> chain;
  FileSystem fs;

  Exchange& http = reply.http;
  const ObjectName& name = request.name;
  Bucket bucket{&fs, PathOfBucket(name.bucket)};
  Preconditions conditions = {};
  std::string document = {};  // the verified body, unless that is an object's content
  Context::StreamSlot slot = {};
  FormUpload* form = nullptr;  // of PostObject
  uint64_t etag_read_budget = kMaxETagReadBytes;

  std::string PathOfBucket(const std::string& bucket_name) const {
    const std::string& root = context.options.s3_root;
    return (root == "/" ? root : root + "/") + bucket_name;
  }
  // Counts the rest of the request against max_streams and memory_budget.
  Task<S3Status> BeginStream(StreamKind kind = StreamKind::kLarge) {
    if (slot && slot.get_deleter().kind >= kind) co_return S3Status();
    slot.reset();
    PICKET_CO_ASSIGN(begun, co_await context.BeginStream(fs.call().user, kind));
    slot = std::move(begun);
    co_return S3Status();
  }
};

}  // namespace picket::gateway::s3
