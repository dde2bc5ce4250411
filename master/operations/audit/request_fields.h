// Which fields of a request appear in the audit log.
//
// Fields are chosen by name from a list, so that a secret in a new field is never logged by accident.
#pragma once

#include <google/protobuf/message.h>

#include <string_view>
#include <vector>

#include "common/obs/audit_log.h"

namespace picket {

class Namespace;

class RequestFields {
 public:
  explicit RequestFields(const google::protobuf::Descriptor& type);

  // Adds the fields that are set. Unless `names` is null, what is named by an inode gets its present path.
  // REQUIRES: the request is of that type.
  void Describe(const google::protobuf::Message& request, const Namespace* names, AuditFields* out) const;
  // A request that lists names has a line for each of them.
  int CountItems(const google::protobuf::Message& request) const;
  void DescribeItem(const google::protobuf::Message& request, int index, const Namespace* names,
                    AuditFields* out) const;

  static bool IsLogged(const google::protobuf::FieldDescriptor& field);

 private:
  struct Field {
    const google::protobuf::FieldDescriptor* descriptor = nullptr;
    std::string_view key = {};
    std::vector<Field> inner = {};  // of a message whose fields are logged as the request's own
  };
  static void Describe(const google::protobuf::Message& message, const std::vector<Field>& fields,
                       const Namespace* names, AuditFields* out);

  std::vector<Field> fields_;
  Field items_;
  // Of a request that names its file by either.
  const google::protobuf::FieldDescriptor* path_;
  const google::protobuf::FieldDescriptor* inode_;
};

}  // namespace picket
