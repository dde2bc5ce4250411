#include "master/writing/service/object_attributes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"
#include "master/writing/service/xattr_service.h"

namespace picket {
namespace {

// Its value has one line "name:value" for each header.
constexpr std::string_view kHeadersXattr = "user.s3.headers";
// Where S3 tools store a file's modification time, which they prefer to Last-Modified.
constexpr auto kMtimeHeaders = std::to_array<std::string_view>(
    {"x-amz-meta-mtime:", "x-amz-meta-file-mtime:", "x-amz-meta-mc-attrs:", "x-amz-meta-s3cmd-attrs:"});

std::string WithoutMtimeHeaders(std::string_view headers) {
  std::string kept;
  for (const auto piece : std::views::split(headers, '\n')) {
    const std::string_view line(piece.begin(), piece.end());
    const auto begins_line = [line](std::string_view name) { return line.starts_with(name); };
    if (!line.empty() && std::ranges::none_of(kMtimeHeaders, begins_line)) kept.append(line) += '\n';
  }
  return kept;
}

record::Xattrs WithoutOutdated(record::Xattrs stored, const Entry& entry) {
  const bool changed = entry.is_file() && (entry.inode.content_changed() || entry.inode.mtime_changed());
  if (!changed || PICKET_MUTANT(s3_attributes_outdated)) return stored;
  record::Xattrs current;
  for (record::Xattrs::Xattr& xattr : *stored.mutable_xattrs()) {
    if (entry.inode.content_changed() && xattr.name().starts_with(kObjectAttributePrefix)) continue;
    if (xattr.name() == kHeadersXattr) xattr.set_value(WithoutMtimeHeaders(xattr.value()));
    *current.add_xattrs() = std::move(xattr);
  }
  return current;
}

}  // namespace

Result<record::Xattrs> XattrsOf(MetaStore& store, const Entry& entry) {
  if (!entry.inode.has_xattrs()) return record::Xattrs();
  PICKET_ASSIGN(row, GetAs<record::Xattrs>(store, keys::Xattrs(entry.id), entry.as_of));
  return row ? WithoutOutdated(std::move(*row), entry) : record::Xattrs();
}

void PutXattrs(Batch* batch, const record::Xattrs& xattrs, Entry* entry) {
  if (!xattrs.xattrs().empty()) {
    batch->Put(keys::Xattrs(entry->id), xattrs);
  } else if (entry->inode.has_xattrs()) {
    batch->Remove(keys::Xattrs(entry->id));
  }
  entry->inode.set_has_xattrs(!xattrs.xattrs().empty());
  entry->inode.clear_content_changed();
  entry->inode.clear_mtime_changed();
}

Result<record::Xattrs> WithObjectAttributes(record::Xattrs xattrs, const ObjectAttributeList& attributes,
                                            const Path& path) {
  std::map<std::string, std::string> sorted;
  for (record::Xattrs::Xattr& kept : *xattrs.mutable_xattrs()) {
    if (kept.name().starts_with(kObjectAttributePrefix) && !PICKET_MUTANT(s3_attributes_replaced)) continue;
    sorted[kept.name()] = std::move(*kept.mutable_value());
  }
  for (const proto::ObjectAttribute& attribute : attributes) {
    if (std::cmp_greater(sorted.size(), XattrService::kMaxXattrs)) break;
    const std::string name = std::string(kObjectAttributePrefix) + attribute.name();
    PICKET_TRY(CheckXattrName(name));
    if (!sorted.emplace(name, attribute.value()).second) {
      return Fail(Code::kInvalidArgument, fmt::format("{}: {} is given twice", path.Quoted(), Quoted(name)));
    }
  }
  xattrs.Clear();
  for (auto& [name, value] : sorted) {
    record::Xattrs::Xattr* const added = xattrs.add_xattrs();
    added->set_name(name);
    added->set_value(std::move(value));
  }
  PICKET_TRY(CheckXattrLimits(path, xattrs));
  return xattrs;
}

Status ReadObjectAttributes(MetaStore& store, const Entry& entry, ObjectAttributeList* out) {
  PICKET_ASSIGN(xattrs, XattrsOf(store, entry));
  for (record::Xattrs::Xattr& xattr : *xattrs.mutable_xattrs()) {
    if (!xattr.name().starts_with(kObjectAttributePrefix)) continue;
    proto::ObjectAttribute* const attribute = out->Add();
    attribute->set_name(xattr.name().substr(kObjectAttributePrefix.size()));
    attribute->set_value(std::move(*xattr.mutable_value()));
  }
  return {};
}

bool MayReadObject(const Namespace& names, const proto::Caller& caller, const Entry& entry) {
  return Allows(entry.inode, caller, kMayRead) || IsSuperuser(names.superusers(), caller) ||
         PICKET_MUTANT(s3_tag_needs_read);
}

Status DescribeObject(MetaStore& store, const Namespace& names, const proto::Caller& caller, const Entry& entry,
                      proto::FileStatus* status) {
  if (!MayReadObject(names, caller, entry)) return {};
  status->set_arrived_ns(entry.inode.arrived_ns());
  if (entry.inode.has_content_tag()) *status->mutable_content_tag() = entry.inode.content_tag();
  return ReadObjectAttributes(store, entry, status->mutable_object_attributes());
}

}  // namespace picket
