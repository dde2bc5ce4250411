// Access keys, with which S3 clients authenticate at the gateways of a secure cluster. See docs/s3.md.
// The calls are kUnsupported without TLS.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

// The part of its user's rights that a key has. The master enforces it.
struct AccessKeyScope {
  std::string bucket;          // its absolute path
  std::string directory = {};  // relative to the bucket; empty for all of it
  bool may_read = false;
  bool may_list = false;
  bool may_write = false;
  bool may_delete = false;  // also needed to overwrite
};

struct AccessKeyInfo {
  std::string id;
  uint32_t number = 0;  // `token` in the audit log
  std::string owner;
  std::string comment;
  int64_t created_ns = 0;               // since the Unix epoch
  int64_t expires_ns = 0;               // 0: never
  std::vector<std::string> locks = {};  // the paths of the locks that fence it
  std::optional<AccessKeyScope> scope = {};
};

struct AccessKeyOptions {
  std::string user = {};     // empty: the caller. Only a superuser may name another.
  std::string comment = {};  // printable, at most 255 bytes
  uint64_t lifetime_ms = 0;  // 0: unlimited
  // Of held locks. The key then makes every change under them and any inherited ones, and ends with each of them.
  std::vector<std::string> sequencers = {};
  std::optional<AccessKeyScope> scope = {};
};

struct IssuedAccessKey {
  AccessKeyInfo info;
  std::string secret;  // no other call returns it
};
// Needs a user's certificate. The key is durable on return.
Result<IssuedAccessKey> CreateAccessKey(const Options& options = {}, const AccessKeyOptions& key = {});

// The same for a key that an application has already. The ID has 3 to 128 letters, digits and characters of "-_.@", and
// the secret 8 to 128 bytes. kAlreadyExists.
Result<AccessKeyInfo> ImportAccessKey(const Options& options, std::string_view id, std::string_view secret,
                                      const AccessKeyOptions& key = {});

// The keys in force, by owner and number. An empty user is the caller, and "*" stands for all. Only a superuser may
// name others.
Result<std::vector<AccessKeyInfo>> ListAccessKeys(const Options& options = {}, std::string_view user = {});

// For the owner and superusers. kNotFound unless the key is in force. Gateways accept it for up to 5 more seconds.
Result<AccessKeyInfo> RemoveAccessKey(const Options& options, std::string_view id);

}  // namespace picket::client
