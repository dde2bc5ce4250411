#include "master/writing/files/status_of_row.h"

#include <gtest/gtest.h>

#include "common/base/rng.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace {

using google::protobuf::FieldDescriptor;

void SetToAnything(const FieldDescriptor* field, Rng& rng, record::Inode* inode) {
  const auto* const set = inode->GetReflection();
  const uint64_t number = rng.Below(UINT64_MAX) >> rng.Below(64);
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL: return set->SetBool(inode, field, true);
    case FieldDescriptor::CPPTYPE_UINT32: return set->SetUInt32(inode, field, static_cast<uint32_t>(number));
    case FieldDescriptor::CPPTYPE_UINT64: return set->SetUInt64(inode, field, number);
    case FieldDescriptor::CPPTYPE_INT64: return set->SetInt64(inode, field, static_cast<int64_t>(number));
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return static_cast<void>(field->is_repeated() ? set->AddMessage(inode, field) : set->MutableMessage(inode, field));
    default: return set->SetString(inode, field, std::string(rng.Below(256), 'x'));
  }
}

// Of whatever fields inodes have: also of one that is added some day.
TEST(StatusOfRow, SaysWhatToFileStatusSays) {
  Rng rng(1);
  const auto* const fields = record::Inode::descriptor();
  int made = 0;
  for (uint64_t id = 1; id < 5000; ++id) {
    Entry entry{InodeId(id)};
    for (int i = 0; i < 4; ++i) {
      SetToAnything(fields->field(static_cast<int>(rng.Below(fields->field_count()))), rng, &entry.inode);
    }
    entry.inode.set_type(rng.Chance(0.5) ? kFileInode : kDirectoryInode);
    StatusBytes memory;
    const auto bytes = StatusOfRow(entry.id, entry.inode.SerializeAsString(), &memory);
    if (!bytes) continue;
    ++made;
    ASSERT_FALSE(entry.inode.trashed()) << "the trash has more to say";
    proto::FileStatus status;
    ASSERT_TRUE(status.ParseFromString(std::string(*bytes)));
    proto::FileStatus expected = ToFileStatus(entry, false);
    expected.set_no_xattrs(ShowsNoXattrs(entry.inode));
    ASSERT_EQ(status.DebugString(), expected.DebugString());
  }
  EXPECT_GT(made, 300);
}

TEST(StatusOfRow, StaysInItsMemory) {
  record::Inode inode;
  StatusBytes memory;
  for (size_t size = 0; size < 2 * memory.size(); ++size) {
    inode.set_owner(std::string(size, 'x'));
    ASSERT_LE(StatusOfRow(InodeId(1), inode.SerializeAsString(), &memory).value_or("").size(), memory.size());
  }
}

TEST(StatusOfRow, TakesNoRowThatEndsInAField) {
  record::Inode inode;
  inode.set_name(std::string(200, 'x'));
  inode.set_generation(7);
  inode.set_stored_bytes(1 << 30);
  StatusBytes memory;
  for (std::string row = inode.SerializeAsString(); !row.empty(); row.pop_back()) {
    ASSERT_EQ(StatusOfRow(InodeId(1), row, &memory).has_value(), inode.ParseFromString(row)) << row.size();
  }
}

}  // namespace
}  // namespace picket
