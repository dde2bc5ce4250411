// Picket's errors as the Java exceptions that HDFS would throw (docs/hdfs.md, "Exceptions"). Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/core/request_info.h"
#include "common/base/error.h"

namespace picket::hadoop_rules {

struct JavaException {
  std::string_view class_name;
  std::string message;  // printable and bounded; HDFS's first words, then Picket's code, tokens and next step
};

// Whether `operation`, in any case, is among `names`, which are in lower case and separated by spaces.
bool IsOneOf(std::string_view operation, std::string_view names);

JavaException ToJava(const Error& error, const RequestInfo& request = {});

// kIsDirectory as HDFS reports it to a request for a file's content or lease. Other results pass.
Status AsFileRequest(Status status, std::string_view path);
// The path, or a directory on the way to it, is missing.
inline bool IsAbsent(const Error& error) { return error.code == Code::kNotFound || error.code == Code::kNotDirectory; }

}  // namespace picket::hadoop_rules
