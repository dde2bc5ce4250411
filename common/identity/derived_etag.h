// The ETag of a file without a content tag. It has the form of a multipart ETag, so that no tool takes it for the MD5
// of the content. Pure.
#pragma once

#include <fmt/format.h>
#include <openssl/evp.h>

#include <array>
#include <cstdint>
#include <string>

namespace picket {

inline std::string DerivedETag(uint64_t inode, uint64_t mod_revision, uint64_t size) {
  const std::string version = fmt::format("{} {} {}", inode, mod_revision, size);
  std::array<unsigned char, 16> digest{};
  const int made = EVP_Digest(version.data(), version.size(), digest.data(), nullptr, EVP_md5(), nullptr);
  if (made != 1) return fmt::format("{:016x}{:016x}-1", inode, mod_revision);  // OpenSSL's policy forbids MD5
  std::string etag;
  for (const unsigned byte : digest) etag += fmt::format("{:02x}", byte);
  return etag + "-1";
}

}  // namespace picket
