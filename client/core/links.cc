#include "client/core/links.h"

#include <utility>

#include "common/base/printable.h"
#include "proto/links.pb.h"

namespace picket::links {
namespace {

template <class Response, class Request>
Task<Result<proto::FileStatus>> ChangeForStatus(FileSystem* files, proto::Method method, Request request) {
  PICKET_CO_ASSIGN(response, co_await files->Change<Response>(method, std::move(request)));
  co_return std::move(*response.mutable_status());
}

}  // namespace

Task<Result<proto::FileStatus>> MakeNode(FileSystem* files, std::string path, proto::SpecialFile special,
                                         NodeOptions options) {
  proto::MakeNodeRequest request;
  request.set_path(std::move(path));
  *request.mutable_special() = std::move(special);
  request.set_mode(options.mode);
  request.set_umasked_bits(options.umasked_bits);
  request.set_owner(files->call().user);
  request.set_group(files->call().group);
  request.set_mtime_ns(options.mtime_ns);
  request.set_overwrite(options.overwrite);
  request.set_parents(options.parents);
  return ChangeForStatus<proto::NewNameResponse>(files, proto::MAKE_NODE, std::move(request));
}

Task<Result<proto::FileStatus>> Link(FileSystem* files, std::string existing, std::string path, bool overwrite) {
  proto::LinkRequest request;
  request.set_existing(std::move(existing));
  request.set_path(std::move(path));
  request.set_overwrite(overwrite);
  return ChangeForStatus<proto::NewNameResponse>(files, proto::LINK, std::move(request));
}

Task<Result<proto::FileStatus>> Resize(FileSystem* files, std::string path, uint64_t length, TruncateOptions options) {
  proto::TruncateRequest request;
  request.set_path(std::move(path));
  request.set_length(length);
  request.set_may_grow(true);
  request.set_holder((options.holder ? options.holder : files->id()).value);
  request.set_writer_id(std::move(options.writer_id));
  *request.mutable_conditions() = std::move(options.conditions);
  return ChangeForStatus<proto::TruncateResponse>(files, proto::TRUNCATE, std::move(request));
}

Error NotASymlink(std::string_view path) {
  return {Code::kInvalidArgument, "'" + Printable(Abbreviated(path)) + "' is not a symbolic link"};
}

}  // namespace picket::links
