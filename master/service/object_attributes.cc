#include "master/service/object_attributes.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/namespace/access/access.h"
#include "master/service/xattr_service.h"
#include "master/store/keys.h"

namespace picket {

Result<record::Xattrs> XattrsOf(MetaStore& store, const Entry& entry) {
  if (!entry.inode.has_xattrs()) return record::Xattrs();
  auto row = GetAs<record::Xattrs>(store, keys::Xattrs(entry.id), entry.as_of);
  if (!row) return Fail(row.error());
  return *row ? std::move(**row) : record::Xattrs();
}

void PutXattrs(Batch* batch, const record::Xattrs& xattrs, Entry* entry) {
  if (!xattrs.xattrs().empty()) {
    batch->Put(keys::Xattrs(entry->id), xattrs);
  } else if (entry->inode.has_xattrs()) {
    batch->Remove(keys::Xattrs(entry->id));
  }
  entry->inode.set_has_xattrs(!xattrs.xattrs().empty());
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
  auto xattrs = XattrsOf(store, entry);
  if (!xattrs) return Fail(xattrs.error());
  for (record::Xattrs::Xattr& xattr : *xattrs->mutable_xattrs()) {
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
  status->set_implicit(entry.inode.implicit());
  if (!MayReadObject(names, caller, entry)) return {};
  if (entry.inode.has_content_tag()) *status->mutable_content_tag() = entry.inode.content_tag();
  return ReadObjectAttributes(store, entry, status->mutable_object_attributes());
}

}  // namespace picket
