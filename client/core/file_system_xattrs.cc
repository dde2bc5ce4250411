// The part of a FileSystem that reads and changes single extended attributes.
#include <utility>

#include "client/core/file_system.h"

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

}  // namespace

Task<Result<proto::XattrResponse>> FileSystem::GetXattrs(std::string path) {
  proto::XattrRequest request;
  request.set_path(std::move(path));
  return Xattr(std::move(request));
}

Task<Status> FileSystem::SetXattr(std::string path, std::string name, std::string value, std::optional<bool> must_exist,
                                  proto::Conditions conditions) {
  proto::XattrRequest request =
      XattrChange(proto::XattrRequest::SET, std::move(path), std::move(name), std::move(conditions));
  request.mutable_xattr()->set_value(std::move(value));
  if (must_exist) request.set_must_exist(*must_exist);
  PICKET_CO_TRY(co_await Xattr(std::move(request)));
  co_return Status();
}

Task<Status> FileSystem::RemoveXattr(std::string path, std::string name, proto::Conditions conditions) {
  proto::XattrRequest request =
      XattrChange(proto::XattrRequest::REMOVE, std::move(path), std::move(name), std::move(conditions));
  PICKET_CO_TRY(co_await Xattr(std::move(request)));
  co_return Status();
}

}  // namespace picket
