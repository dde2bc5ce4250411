#include "client/hadoop/java_exception.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>

#include "common/base/ascii.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"

namespace picket::hadoop_rules {
namespace {

constexpr size_t kMaxExceptionBytes = 4096;
constexpr std::string_view kIoException = "java.io.IOException";
constexpr std::string_view kInvalidPathException = "org.apache.hadoop.fs.InvalidPathException";
constexpr std::string_view kNotDirectoryException = "org.apache.hadoop.fs.PathIsNotDirectoryException";
constexpr std::string_view kSnapshotException = "org.apache.hadoop.hdfs.protocol.SnapshotException";
constexpr std::string_view kSnapshotOperations =
    "allowsnapshot disallowsnapshot createsnapshot deletesnapshot renamesnapshot getsnapshotlist getsnapshotlisting "
    "getsnapshotdiff getsnapshotdifflisting getsnapshotdiffreport getsnapshotdiffreportlisting";

std::string_view JavaClassOf(const Error& error) {
  switch (error.code) {
    case Code::kNotFound:
      return "java.io.FileNotFoundException";
    case Code::kAlreadyExists:
    case Code::kIsDirectory:
      if (error.holder.empty()) return "org.apache.hadoop.fs.FileAlreadyExistsException";
      [[fallthrough]];
    case Code::kLeaseConflict:
    case Code::kLockDelayed:
      return "org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException";
    case Code::kNotEmpty:
      return "org.apache.hadoop.fs.PathIsNotEmptyDirectoryException";
    case Code::kNotDirectory:
      return "org.apache.hadoop.fs.ParentNotDirectoryException";
    case Code::kPermissionDenied:
    case Code::kTokenForged:
      return "org.apache.hadoop.security.AccessControlException";
    case Code::kInvalidArgument:
      return "org.apache.hadoop.HadoopIllegalArgumentException";
    case Code::kUnsupported:
      return "java.lang.UnsupportedOperationException";
    case Code::kQuotaExceeded:
      return "org.apache.hadoop.hdfs.protocol.DSQuotaExceededException";
    case Code::kStaleGeneration:
    case Code::kNotLeaseHolder:
      return "org.apache.hadoop.hdfs.server.namenode.LeaseExpiredException";
    case Code::kSafeMode:
    case Code::kReadOnly:
      return "org.apache.hadoop.hdfs.server.namenode.SafeModeException";
    case Code::kWaitingFor:
    case Code::kSuperseded:
    case Code::kOvertaken:
      return "org.apache.hadoop.ipc.RetriableException";
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kConnectionLost:
    case Code::kStaleEpoch:
    case Code::kStaleTimeline:
      return "org.apache.hadoop.ipc.StandbyException";
    default:
      return kIoException;
  }
}

// The words with which HDFS begins a message, which scripts and libraries look for. The first rule that fits counts.
struct Wording {
  Code code;
  ErrorDetail detail;                // kNone: any
  std::string_view operations;       // empty: any
  std::string_view words;            // empty: the message begins with them already
  std::string_view class_name = {};  // empty: that of the code

  bool Fits(const Error& error, const RequestInfo& request) const {
    return code == error.code && (detail == ErrorDetail::kNone || detail == error.detail) &&
           (operations.empty() || IsOneOf(request.operation, operations)) &&
           !(words.contains("{user}") && request.user.empty()) && !(words.contains("{path}") && request.path.empty());
  }
};
constexpr ErrorDetail kAnyDetail = ErrorDetail::kNone;
constexpr auto kWordings = std::to_array<Wording>({
    {Code::kConflict, kAnyDetail, kSnapshotOperations, "", kSnapshotException},
    {Code::kConflict, kAnyDetail, "delete", "The directory {path} cannot be deleted", kSnapshotException},
    {Code::kConflict, kAnyDetail, "unseterasurecodingpolicy unsetecpolicy", "",
     "org.apache.hadoop.hdfs.protocol.NoECPolicySetException"},
    {Code::kAlreadyExists, kAnyDetail, "createsnapshot", "Failed to add snapshot", kSnapshotException},
    {Code::kAlreadyExists, kAnyDetail, kSnapshotOperations, "", kSnapshotException},
    {Code::kQuotaExceeded, kAnyDetail, kSnapshotOperations, "", kSnapshotException},
    {Code::kNotDirectory, kAnyDetail, kSnapshotOperations, "`{path}': Is not a directory", kNotDirectoryException},
    {Code::kNotFound, ErrorDetail::kNotAFile, "", ""},
    {Code::kNotFound, ErrorDetail::kNoXattr, "setxattr", "XAttr does not exist. The CREATE flag must be specified.",
     kIoException},
    {Code::kNotFound, ErrorDetail::kNoXattr, "removexattr", "No matching attributes found for remove operation",
     kIoException},
    {Code::kNotFound, ErrorDetail::kNoXattr, "", "At least one of the attributes provided was not found.",
     "org.apache.hadoop.hdfs.protocol.XAttrNotFoundException"},
    {Code::kNotFound, ErrorDetail::kNoParent, "rename rename2", "rename destination parent not found."},
    {Code::kNotFound, ErrorDetail::kNoParent, "", "Parent directory doesn't exist: {parent}"},
    {Code::kNotFound, kAnyDetail, "rename rename2", "rename source {path} is not found."},
    {Code::kNotFound, kAnyDetail, "setquota allowsnapshot disallowsnapshot", "Directory does not exist: {path}"},
    {Code::kNotFound, kAnyDetail, "createsnapshot", "Directory/File does not exist {path}"},
    {Code::kNotFound, kAnyDetail, "getquotausage getstoragepolicy setstoragepolicy",
     "File/Directory does not exist: {path}"},
    {Code::kNotFound, kAnyDetail, "", "File does not exist: {path}"},
    {Code::kAlreadyExists, kAnyDetail, "setxattr", "XAttr already exists. The REPLACE flag must be specified.",
     kIoException},
    {Code::kAlreadyExists, kAnyDetail, "mkdirs", "Path is not a directory: {path}"},
    {Code::kAlreadyExists, kAnyDetail, "rename rename2", "rename destination already exists"},
    {Code::kAlreadyExists, kAnyDetail, "create", "{path} already exists"},
    {Code::kIsDirectory, kAnyDetail, "create", "{path} already exists as a directory"},
    {Code::kLeaseConflict, kAnyDetail, "create", "Failed to CREATE_FILE {path}"},
    {Code::kLeaseConflict, kAnyDetail, "append", "Failed to APPEND_FILE {path}"},
    {Code::kLeaseConflict, kAnyDetail, "truncate", "Failed to TRUNCATE_FILE {path}"},
    {Code::kLeaseConflict, kAnyDetail, "concat", "concat: a file is under construction",
     "org.apache.hadoop.HadoopIllegalArgumentException"},
    {Code::kNotEmpty, kAnyDetail, "rename rename2", "rename destination directory is not empty", kIoException},
    {Code::kNotEmpty, kAnyDetail, "", "`{path} is non empty': Directory is not empty"},
    {Code::kNotDirectory, kAnyDetail, "setquota", "`{path}': Is not a directory", kNotDirectoryException},
    {Code::kNotDirectory, kAnyDetail, "create mkdirs", "Parent path is not a directory: {parent}"},
    {Code::kPermissionDenied, ErrorDetail::kInvalidToken, "", "",
     "org.apache.hadoop.security.token.SecretManager$InvalidToken"},
    {Code::kPermissionDenied, ErrorDetail::kProxyDenied, "", "",
     "org.apache.hadoop.security.authorize.AuthorizationException"},
    {Code::kPermissionDenied, ErrorDetail::kInSnapshot, "", "Modification on a read-only snapshot is disallowed",
     "org.apache.hadoop.hdfs.protocol.SnapshotAccessControlException"},
    {Code::kPermissionDenied, kAnyDetail, "setquota setsafemode",
     "Access denied for user {user}. Superuser privilege is required"},
    {Code::kPermissionDenied, kAnyDetail, "", "Permission denied: user={user}, path=\"{path}\", client={host}"},
    {Code::kPermissionDenied, kAnyDetail, "", "Permission denied"},
    {Code::kInvalidArgument, ErrorDetail::kInvalidAcl, "", "", "org.apache.hadoop.hdfs.protocol.AclException"},
    {Code::kInvalidArgument, ErrorDetail::kInvalidPath, "rename rename2 concat", "Invalid path name",
     kInvalidPathException},
    {Code::kInvalidArgument, ErrorDetail::kInvalidPath, "", "Invalid path name {path}", kInvalidPathException},
    {Code::kInvalidArgument, ErrorDetail::kNameTooLong, "", "The maximum path component name limit is exceeded",
     "org.apache.hadoop.hdfs.protocol.FSLimitException$PathComponentTooLongException"},
    {Code::kInvalidArgument, ErrorDetail::kBeyondEnd, "", "Cannot truncate to a larger file size."},
    {Code::kQuotaExceeded, ErrorDetail::kNameQuota, "", "The NameSpace quota (directories and files) is exceeded",
     "org.apache.hadoop.hdfs.protocol.NSQuotaExceededException"},
    {Code::kQuotaExceeded, kAnyDetail, "getdelegationtoken", "Too many delegation tokens", kIoException},
    {Code::kQuotaExceeded, kAnyDetail, "", "The DiskSpace quota is exceeded"},
    {Code::kUnsupported, ErrorDetail::kSpecialFile, "", "", kIoException},
    {Code::kSafeMode, kAnyDetail, "", "Name node is in safe mode."},
});

}  // namespace

bool IsOneOf(std::string_view operation, std::string_view names) {
  const auto same = [operation](const auto& name) { return SameIgnoringCase(operation, {name.data(), name.size()}); };
  return std::ranges::any_of(std::views::split(names, ' '), same);
}

JavaException ToJava(const Error& error, const RequestInfo& request) {
  JavaException exception{JavaClassOf(error), error.ToString()};
  const auto* const rule = std::ranges::find_if(kWordings, [&](const Wording& w) { return w.Fits(error, request); });
  if (rule != kWordings.end() && !rule->class_name.empty()) exception.class_name = rule->class_name;
  if (rule != kWordings.end() && rule->words.empty()) {
    exception.message = error.message + (error.next_step.empty() ? "" : "; " + error.next_step);
  } else if (rule != kWordings.end()) {
    const std::string parent = request.path.substr(0, request.path.rfind('/'));
    const std::string words =
        fmt::format(fmt::runtime(rule->words), fmt::arg("user", request.user), fmt::arg("path", request.path),
                    fmt::arg("parent", parent), fmt::arg("host", request.host));
    exception.message = fmt::format("{} ({})", words, exception.message);
  }
  exception.message = Printable(AbbreviatedMessage(HideSequencers(exception.message), kMaxExceptionBytes));
  return exception;
}

Status AsFileRequest(Status status, std::string_view path) {
  if (status) return status;
  if (status.error().code == Code::kNotDirectory) status.error().code = Code::kNotFound;
  if (status.error().code != Code::kIsDirectory) return status;
  return Fail(Error(Code::kNotFound, fmt::format("Path is not a file: {}", path)).WithDetail(ErrorDetail::kNotAFile));
}

}  // namespace picket::hadoop_rules
