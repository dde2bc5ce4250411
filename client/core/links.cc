#include "client/core/links.h"

#include <algorithm>
#include <utility>

#include "common/base/printable.h"
#include "proto/links.pb.h"

namespace picket::links {
namespace {

Error LinksNotSupported() {
  return Error(Code::kUnsupported, "links, special files and growing a file need a master of release 0.3.0 or later")
      .WithNextStep("upgrade the master");
}

// An older master refuses an unknown method as unsupported, and a greater length as invalid.
template <class Response, class Request>
Task<Result<proto::FileStatus>> ChangeWithLinks(FileSystem* files, proto::Method method, Request request) {
  auto response = co_await files->Change<Response>(method, std::move(request));
  if (response) co_return std::move(*response->mutable_status());
  const Code code = response.error().code;
  if (code == Code::kUnsupported || code == Code::kInvalidArgument) {
    const auto hello = co_await files->Ask<proto::HelloResponse>(proto::HELLO, proto::HelloRequest());
    if (hello && std::ranges::count(hello->features(), proto::HelloResponse::LINKS) == 0) {
      co_return Fail(LinksNotSupported());
    }
  }
  co_return Fail(std::move(response).error());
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
  return ChangeWithLinks<proto::NewNameResponse>(files, proto::MAKE_NODE, std::move(request));
}

Task<Result<proto::FileStatus>> Link(FileSystem* files, std::string existing, std::string path, bool overwrite) {
  proto::LinkRequest request;
  request.set_existing(std::move(existing));
  request.set_path(std::move(path));
  request.set_overwrite(overwrite);
  return ChangeWithLinks<proto::NewNameResponse>(files, proto::LINK, std::move(request));
}

Task<Result<proto::FileStatus>> Resize(FileSystem* files, std::string path, uint64_t length, TruncateOptions options) {
  proto::TruncateRequest request;
  request.set_path(std::move(path));
  request.set_length(length);
  request.set_may_grow(true);
  request.set_holder((options.holder ? options.holder : files->id()).value);
  request.set_writer_id(std::move(options.writer_id));
  *request.mutable_conditions() = std::move(options.conditions);
  return ChangeWithLinks<proto::TruncateResponse>(files, proto::TRUNCATE, std::move(request));
}

Error NotASymlink(std::string_view path) {
  return {Code::kInvalidArgument, "'" + Printable(Abbreviated(path)) + "' is not a symbolic link"};
}

}  // namespace picket::links
