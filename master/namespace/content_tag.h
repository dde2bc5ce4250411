// A file's content tag describes its present content, or is absent (I571). Pure.
#pragma once

#include "common/base/error.h"
#include "common/base/mutation.h"
#include "proto/records.pb.h"

namespace picket {

// For the batch that first allows readers to see other content.
inline void DropContentTag(record::Inode* file) {
  if (!PICKET_MUTANT(s3_tag_dropped)) file->clear_content_tag();
}

inline Status CheckContentTag(const proto::ContentTag& tag) {
  constexpr size_t kMaxFieldBytes = 128;
  constexpr size_t kMaxBytes = 3 * kMaxFieldBytes;  // also bounds unknown fields
  const bool fits = tag.etag().size() <= kMaxFieldBytes && tag.checksum().size() <= kMaxFieldBytes;
  if (fits && tag.ByteSizeLong() <= kMaxBytes) return {};
  return Fail(Code::kInvalidArgument, "the ETag and the checksum of a content tag are limited to 128 bytes each");
}

}  // namespace picket
