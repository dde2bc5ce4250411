#include "client/gateway/webhdfs/json.h"

#include <fmt/format.h>

#include "client/core/links.h"
#include "client/gateway/hadoop/operations.h"
#include "common/base/printable.h"

namespace picket::gateway {

std::string JsonString(std::string_view text) {
  std::string escaped;
  for (const char c : WithValidUtf8(text)) {
    if (c == '"' || c == '\\') escaped += '\\';
    if (c == '<' || c == '>') {
      escaped += c == '<' ? "\\u003c" : "\\u003e";
    } else {
      escaped += c;
    }
  }
  return '"' + WithUnicodeEscapes(escaped) + '"';
}

// childrenNum is -1 for a directory, which in Hadoop means unknown: the master keeps no such count.
std::string StatusJson(const proto::FileStatus& status, std::string_view path_suffix) {
  const bool symlink = links::IsSymlink(status);
  const bool directory = status.type() != proto::REGULAR;
  const bool file = !directory && !symlink;
  const std::string target = symlink ? R"(,"symlink":)" + JsonString(status.special().target()) : "";
  const auto mtime = static_cast<int64_t>(MillisOf(status));
  return fmt::format(R"({{"accessTime":{},"blockSize":{},"childrenNum":{},"fileId":{},"group":{},"length":{},)"
                     R"("modificationTime":{},"owner":{},"pathSuffix":{},"permission":"{:o}","replication":{},)"
                     R"("resourceVersion":"{}",{}"storagePolicy":0,"type":"{}"{}{}}})",
                     static_cast<int64_t>(AccessMillisOf(status)), file ? status.chunk_size() : 0, directory ? -1 : 0,
                     status.inode(), JsonString(ShownName(status.group())), file ? ShownLength(status) : 0, mtime,
                     JsonString(ShownName(status.owner())), JsonString(path_suffix), PermissionOf(status),
                     file ? status.replication() : 0, status.mod_revision(),
                     status.snapshottable() ? R"("snapshotEnabled":true,)" : "",
                     file      ? "FILE"
                     : symlink ? "SYMLINK"
                               : "DIRECTORY",
                     target, status.extended_acl() ? R"(,"aclBit":true)" : "");
}

std::string ExceptionJson(const JavaException& exception, std::string_view more) {
  const std::string_view name = exception.class_name.substr(exception.class_name.rfind('.') + 1);
  return fmt::format(R"({{"RemoteException":{{"exception":"{0}","javaClassName":"{1}","message":{2}{3}}}{3}}})", name,
                     exception.class_name, JsonString(exception.message), more);
}

}  // namespace picket::gateway
