#include "master/writing/files/status_of_row.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <cstring>

#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace {

using google::protobuf::io::CodedOutputStream;
using Wire = google::protobuf::internal::WireFormatLite;
using From = record::Inode;
using To = proto::FileStatus;

static_assert(kFileInode == proto::REGULAR && kDirectoryInode == proto::DIRECTORY);

constexpr int kRare = 0;
constexpr int kNotShown = -1;
constexpr uint32_t kAclTag = Wire::MakeTag(From::kAclFieldNumber, Wire::WIRETYPE_LENGTH_DELIMITED);
constexpr uint32_t kXattrsTag = Wire::MakeTag(From::kHasXattrsFieldNumber, Wire::WIRETYPE_VARINT);
constexpr uint32_t kPublicTag = Wire::MakeTag(From::kPublicReadFieldNumber, Wire::WIRETYPE_VARINT);
constexpr size_t kFlagBytes = 3;

constexpr int NumberInStatus(int number_in_row) {
  switch (number_in_row) {
    case From::kTypeFieldNumber: return To::kTypeFieldNumber;
    case From::kModeFieldNumber: return To::kModeFieldNumber;
    case From::kOwnerFieldNumber: return To::kOwnerFieldNumber;
    case From::kGroupFieldNumber: return To::kGroupFieldNumber;
    case From::kMtimeNsFieldNumber: return To::kMtimeNsFieldNumber;
    case From::kAtimeNsFieldNumber: return To::kAtimeNsFieldNumber;
    case From::kCtimeNsFieldNumber: return To::kCtimeNsFieldNumber;
    case From::kSubdirectoriesFieldNumber: return To::kSubdirectoriesFieldNumber;
    case From::kReplicationFieldNumber: return To::kReplicationFieldNumber;
    case From::kChunkSizeFieldNumber: return To::kChunkSizeFieldNumber;
    case From::kChunkCountFieldNumber: return To::kChunkCountFieldNumber;
    case From::kLengthFieldNumber: return To::kLengthFieldNumber;
    case From::kNameFieldNumber: return To::kNameFieldNumber;
    case From::kGenerationFieldNumber: return To::kGenerationFieldNumber;
    case From::kCreateRevisionFieldNumber: return To::kCreateRevisionFieldNumber;
    case From::kModRevisionFieldNumber: return To::kModRevisionFieldNumber;
    case From::kStoredBytesFieldNumber: return To::kStoredBytesFieldNumber;
    case From::kImplicitFieldNumber: return To::kImplicitFieldNumber;
    case From::kPublicReadFieldNumber: return To::kPublicByAclFieldNumber;
    case From::kParentFieldNumber:
    case From::kAclFieldNumber:
    case From::kContentTagFieldNumber:
    case From::kContentChangedFieldNumber:
    case From::kMtimeChangedFieldNumber:
    case From::kOwnershipChangedFieldNumber:
    case From::kReliedOnFieldNumber:
    case From::kArrivedNsFieldNumber:
    case From::kClosedToOthersFieldNumber:
    case From::kSourceReplicationFieldNumber:
    case From::kGivenReplicationFieldNumber:
    case From::kBucketOwnerFieldNumber:
    case From::kHasXattrsFieldNumber: return kNotShown;
    default: return kRare;
  }
}

// No field grows by its new number: a status is longer than its row by the id and one flag at most.
constexpr bool TagsDoNotGrow() {
  constexpr int kFirstOfTwoBytes = 16;
  for (int number = 1; number < kFirstOfTwoBytes; ++number) {
    if (NumberInStatus(number) >= kFirstOfTwoBytes) return false;
  }
  return true;
}
static_assert(TagsDoNotGrow());

// These return the end of what they wrote, or null.
uint8_t* CopyVarint(std::string_view* row, uint8_t* out) {
  for (size_t size = 1; size <= row->size(); ++size) {
    if ((*out++ = static_cast<uint8_t>((*row)[size - 1])) >= 0x80) continue;
    row->remove_prefix(size);
    return out;
  }
  return nullptr;
}

uint8_t* CopyBytes(std::string_view* row, size_t size, uint8_t* out) {
  if (size > row->size()) return nullptr;
  std::memcpy(out, row->data(), size);
  row->remove_prefix(size);
  return out + size;
}

// A tag or a length: in a row of this size each has two bytes at most.
std::optional<uint32_t> TakeSmallVarint(std::string_view* row) {
  uint32_t value = 0;
  for (int shift = 0; shift < 14 && !row->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(row->front());
    row->remove_prefix(1);
    value |= (byte & 0x7fu) << shift;
    if (byte < 0x80) return value;
  }
  return std::nullopt;
}

uint8_t* CopyValue(Wire::WireType type, std::string_view* row, uint8_t* out) {
  if (type == Wire::WIRETYPE_VARINT) return CopyVarint(row, out);
  if (type == Wire::WIRETYPE_FIXED64) return CopyBytes(row, sizeof(uint64_t), out);
  const auto size = type == Wire::WIRETYPE_LENGTH_DELIMITED ? TakeSmallVarint(row) : std::nullopt;
  return size ? CopyBytes(row, *size, CodedOutputStream::WriteVarint32ToArray(*size, out)) : nullptr;
}

}  // namespace

bool ShowsNoXattrs(const record::Inode& inode) {
  return !inode.has_xattrs() && !inode.public_read() && !inode.has_bucket_settings() &&
         !Namespace::HasOtherNames(inode);
}

std::optional<std::string_view> StatusOfRow(InodeId id, std::string_view row, StatusBytes* memory) {
  auto* const begin = reinterpret_cast<uint8_t*>(memory->data());
  uint8_t* end = Wire::WriteFixed64ToArray(To::kInodeFieldNumber, id.value, begin);
  if (row.size() > memory->size() - static_cast<size_t>(end - begin) - kFlagBytes) return std::nullopt;
  bool no_xattrs = true;
  while (!row.empty()) {
    const auto tag = TakeSmallVarint(&row);
    const int number = tag ? NumberInStatus(Wire::GetTagFieldNumber(*tag)) : kRare;
    if (number == kRare) return std::nullopt;
    const Wire::WireType type = Wire::GetTagWireType(*tag);
    uint8_t* const after = CopyValue(type, &row, number == kNotShown ? end : Wire::WriteTagToArray(number, type, end));
    if (after == nullptr) return std::nullopt;
    if (number != kNotShown) end = after;
    if (*tag == kAclTag) end = Wire::WriteBoolToArray(To::kExtendedAclFieldNumber, true, end);  // no longer than the ACL
    if (*tag == kXattrsTag || *tag == kPublicTag) no_xattrs = false;
  }
  if (no_xattrs) end = Wire::WriteBoolToArray(To::kNoXattrsFieldNumber, true, end);
  return std::string_view(memory->data(), static_cast<size_t>(end - begin));
}

}  // namespace picket
