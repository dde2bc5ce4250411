// The extended attributes "user.s3.*", which belong to one version of an object. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"

namespace picket {

using ObjectAttributeList = google::protobuf::RepeatedPtrField<proto::ObjectAttribute>;

// Without the object attributes that describe an earlier content or modification time (I631).
Result<record::Xattrs> XattrsOf(MetaStore& store, const Entry& entry);
// Writes the row, and changes the entry in memory.
void PutXattrs(Batch* batch, const record::Xattrs& xattrs, Entry* entry);

// `xattrs` with these object attributes in place of its own. kInvalidArgument.
Result<record::Xattrs> WithObjectAttributes(record::Xattrs xattrs, const ObjectAttributeList& attributes,
                                            const Path& path);
Status ReadObjectAttributes(MetaStore& store, const Entry& entry, ObjectAttributeList* out);

// Whether the caller may see the entry's content tag and attributes.
bool MayReadObject(const Namespace& names, const proto::Caller& caller, const Entry& entry);
// Fills in the S3 fields of the status, as far as the caller may see them.
Status DescribeObject(MetaStore& store, const Namespace& names, const proto::Caller& caller, const Entry& entry,
                      proto::FileStatus* status);

}  // namespace picket
