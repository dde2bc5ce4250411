// S3 buckets, which are the directories in the s3_root of the gateways (GatewayInfo). See docs/s3.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct BucketInfo {
  std::string name;
  std::string owner;
  uint32_t mode = 0;
  bool public_reading = false;  // of some or all objects, by its policy
  bool public_listing = false;
  uint32_t cors_rules = 0;
  uint32_t expiry_rules = 0;
};

// Makes a directory of mode 0700 in one step, durable on return. An empty owner is the caller, and only a superuser may
// name another. kAlreadyExists.
Result<BucketInfo> CreateBucket(const Options& options, std::string_view path, std::string_view owner = {});

// Those that the caller owns or may list, by name.
Result<std::vector<BucketInfo>> ListBuckets(const Options& options = {}, std::string_view root = "/");

}  // namespace picket::client
