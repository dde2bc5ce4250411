// The part of a FileSystem that reads and changes single extended attributes.
#include <fmt/format.h>

#include <algorithm>

#include "client/core/file_system.h"
#include "common/base/printable.h"

namespace picket {
namespace {

proto::XattrRequest XattrChange(proto::XattrRequest::Action action, std::string path, std::string name,
                                proto::Conditions conditions) {
  proto::XattrRequest request;
  request.set_action(action);
  request.set_path(std::move(path));
  request.mutable_xattr()->set_name(std::move(name));
  *request.mutable_conditions() = std::move(conditions);
  return request;
}

// For a master that ignores `must_exist`: checks it here, and makes the change depend on the file's version.
Task<Status> CheckMustExist(FileSystem* fs, proto::XattrRequest* request) {
  const auto status = co_await fs->Stat(request->path());
  if (!status) co_return Fail(status.error());
  if (!request->conditions().has_if_version() && !status->open()) {
    request->mutable_conditions()->set_if_version(status->mod_revision());
  }
  const auto present = co_await fs->GetXattrs(request->path());
  if (!present) co_return Fail(present.error());
  const std::string& name = request->xattr().name();
  const bool exists = std::ranges::count(present->xattrs(), name, &proto::Xattr::name) > 0;
  if (exists == request->must_exist()) co_return Status();
  co_return Fail(Error(exists ? Code::kAlreadyExists : Code::kNotFound,
                       fmt::format("'{}' {} attribute '{}'", request->path(), exists ? "already has the" : "has no",
                                   Abbreviated(name)))
                     .WithDetail(exists ? ErrorDetail::kNone : ErrorDetail::kNoXattr));
}

}  // namespace

Task<Result<proto::XattrResponse>> FileSystem::GetXattrs(std::string path) {
  proto::XattrRequest request;
  request.set_path(std::move(path));
  return Xattr(std::move(request));
}

Task<Status> FileSystem::SetXattr(std::string path, std::string name, std::string value, std::optional<bool> must_exist,
                                  proto::Conditions conditions) {
  proto::XattrRequest request = XattrChange(proto::XattrRequest::SET, path, std::move(name), std::move(conditions));
  request.mutable_xattr()->set_value(std::move(value));
  if (must_exist) {
    request.set_must_exist(*must_exist);
    const auto present = co_await GetXattrs(std::move(path));
    if (!present) co_return Fail(present.error());
    if (!present->knows_must_exist()) PICKET_CO_TRY(co_await CheckMustExist(this, &request));
  }
  PICKET_CO_TRY(co_await Xattr(std::move(request)));
  co_return Status();
}

Task<Status> FileSystem::RemoveXattr(std::string path, std::string name, proto::Conditions conditions) {
  auto removed = co_await Xattr(XattrChange(proto::XattrRequest::REMOVE, path, std::move(name), std::move(conditions)));
  if (removed) co_return Status();
  Error& error = removed.error();
  if (error.code == Code::kNotFound && error.detail == ErrorDetail::kNone) {
    // Masters before release 0.3.0 do not say whether the path or the attribute is missing.
    PICKET_CO_TRY(co_await Stat(std::move(path)));
    error.detail = ErrorDetail::kNoXattr;
  }
  co_return Fail(std::move(error));
}

}  // namespace picket
