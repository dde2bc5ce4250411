// The headers and tags that are stored with an object, and their form in extended attributes. Users can also set those
// directly, so what is read from them is checked again. Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/s3/wire/request.h"
#include "client/gateway/s3/wire/xml.h"

namespace picket::gateway::s3 {

inline constexpr size_t kMaxMetadataBytes = 2 << 10;       // of x-amz-meta-*
inline constexpr size_t kMaxContentHeaderBytes = 8 << 10;  // of the other stored headers
inline constexpr size_t kMaxObjectTags = 10;
inline constexpr size_t kMaxBucketTags = 50;

// Whether S3 stores this standard header, and lets a response-* parameter replace it.
bool IsContentHeader(std::string_view name);
// Those of the request's headers that are stored, as lines of `name:value`.
S3Result<std::string> EncodeHeaders(const Fields& headers);
// Leaves out what could not have been stored.
Fields DecodeHeaders(std::string_view stored);
// A value of x-amz-meta-* for a response: unchanged if it is ASCII, and otherwise as encoded words (RFC 2047).
std::string MetadataForReply(std::string_view value);

// Tags are stored in the form of x-amz-tagging, which ParseQuery reads.
S3Result<std::string> EncodeTags(const Fields& tags, size_t max_tags);
S3Result<Fields> ParseTagging(std::string_view document);

}  // namespace picket::gateway::s3
