// The policy of a form upload, and the PUT that a form stands for.
//
// I851  A form stores only what its signed policy allows. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

struct FormPolicy {
  static constexpr size_t kMaxBytes = 32 << 10;
  static constexpr size_t kMaxConditions = 256;

  struct Condition {
    std::string field;  // in lower case
    std::string value;
    bool prefix = false;
  };

  // From JSON in Base64. InvalidPolicyDocument if any part of it is not understood.
  static S3Result<FormPolicy> Parse(std::string encoded);
  // AccessDenied after the expiry, if a condition fails, or if the bucket or a field has no condition.
  S3Status Check(Fields form, const std::string& bucket, int64_t now_seconds) const;

  int64_t expiry_seconds = 0;
  std::vector<Condition> conditions;
  uint64_t min_bytes = 0;  // of the file
  uint64_t max_bytes = UINT64_MAX;
};

// Its headers are the form's fields. Those of `post` are not signed, so only its conditions are kept.
S3Result<Request> PutRequestOfForm(const Request& post, const Fields& form);

}  // namespace picket::gateway::s3
