#include "client/core/coding_calls.h"

#include <utility>

namespace picket {
namespace {

Task<Result<proto::CodingResponse>> CallCoding(FileSystem* files, proto::CodingRequest request) {
  const bool changes = request.action() != proto::CodingRequest::GET;
  co_return co_await files->ChangeIf<proto::CodingResponse>(changes, proto::CODING, request);
}

}  // namespace

Task<Result<proto::CodingResponse>> GetCodingPolicy(FileSystem* files, std::string path) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  return CallCoding(files, std::move(request));
}

Task<Result<proto::CodingResponse>> SetCodingPolicy(FileSystem* files, std::string path,
                                                    std::optional<proto::CodingPolicy> policy,
                                                    proto::SetAttributesRequest defaults) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  request.set_action(policy ? proto::CodingRequest::SET : proto::CodingRequest::UNSET);
  if (policy) *request.mutable_policy() = std::move(*policy);
  if (defaults.ByteSizeLong() != 0) {
    request.set_action(proto::CodingRequest::SET_WITH_DEFAULTS);
    *request.mutable_defaults() = std::move(defaults);
  }
  return CallCoding(files, std::move(request));
}

Task<Result<proto::CodingResponse>> RemoveCodingPolicy(FileSystem* files, std::string path) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  request.set_action(proto::CodingRequest::UNSET);
  request.set_must_exist(true);
  return CallCoding(files, std::move(request));
}

Task<Result<std::string>> WhatClusterLacks(FileSystem* files, proto::CodingPolicy policy) {
  proto::CodingRequest request;
  request.set_path("/");
  *request.mutable_policy() = std::move(policy);
  PICKET_CO_ASSIGN(response, co_await CallCoding(files, std::move(request)));
  co_return response.warning();
}

Task<Result<proto::SummaryResponse>> SummaryWithCoding(FileSystem* files, std::string path, bool as_charged) {
  proto::SummaryRequest request;
  request.set_path(std::move(path));
  request.set_as_charged(as_charged);
  request.set_with_coding(true);
  co_return co_await files->Ask<proto::SummaryResponse>(proto::SUMMARY, request);
}

}  // namespace picket
