#include "client/core/coding_calls.h"

#include <algorithm>
#include <utility>

namespace picket {
namespace {

Task<Result<proto::CodingResponse>> CallCoding(FileSystem* files, proto::CodingRequest request) {
  const bool changes = request.action() != proto::CodingRequest::GET;
  auto response = co_await files->ChangeIf<proto::CodingResponse>(changes, proto::CODING, request);
  if (response || response.error().code != Code::kUnsupported) co_return response;
  co_return Fail(Error(Code::kUnsupported, "erasure coding needs a master of release 0.3.0 or later")
                     .WithNextStep("upgrade the chunkservers and the master"));
}

// For masters up to release 0.3.0, which have no other defaults than these.
Task<Status> StatAncestors(FileSystem* files, std::string path, proto::CodingResponse* response) {
  while (true) {
    const auto status = co_await files->Stat(path);
    if (!status) co_return Fail(status.error());
    const auto take = [&](const std::string& name, uint64_t value) {
      if (std::ranges::count(response->defaults(), name, &proto::InheritedDefault::name) > 0) return;
      proto::InheritedDefault* const listed = response->add_defaults();
      listed->set_name(name);
      listed->set_value(value);
      listed->set_source(path);
    };
    if (status->replication() != 0) take("replication", status->replication());
    if (status->chunk_size() != 0) take("chunk_size", status->chunk_size());
    if (status->has_trash_retention_ms()) take("trash_retention_ms", status->trash_retention_ms());
    const size_t slash = path.rfind('/');
    if (path == "/" || slash == std::string::npos) co_return Status();
    path.resize(std::max<size_t>(slash, 1));
  }
}

// The change that undoes `change` for a directory that was as `before`.
proto::SetAttributesRequest UndoOf(const proto::SetAttributesRequest& change, const proto::FileStatus& before) {
  proto::SetAttributesRequest undo;
  undo.set_path(change.path());
  if (change.has_replication()) undo.set_replication(before.replication());
  if (change.has_chunk_size()) undo.set_chunk_size(before.chunk_size());
  if (!change.has_trash_retention_ms() && !change.inherit_trash_retention()) return undo;
  if (before.has_trash_retention_ms()) undo.set_trash_retention_ms(before.trash_retention_ms());
  undo.set_inherit_trash_retention(!before.has_trash_retention_ms());
  return undo;
}

Task<Result<proto::CodingResponse>> CallWithDefaults(FileSystem* files, proto::CodingRequest coding,
                                                     proto::SetAttributesRequest defaults) {
  proto::CodingRequest both = coding;
  both.set_action(proto::CodingRequest::SET_WITH_DEFAULTS);
  *both.mutable_defaults() = defaults;
  auto response = co_await CallCoding(files, std::move(both));
  if (response || response.error().code != Code::kUnsupported) co_return response;

  // For masters up to release 0.3.0. The policy comes last, because conversions begin at once and cannot be taken back.
  defaults.set_path(coding.path());
  const auto before = co_await files->Stat(coding.path());
  if (!before) co_return Fail(before.error());
  PICKET_CO_TRY(co_await files->SetAttributes(defaults));
  response = co_await CallCoding(files, std::move(coding));
  if (response) co_return response;
  const auto undone = co_await files->SetAttributes(UndoOf(defaults, *before));
  if (!undone) response.error().message += "; the other attributes remain set: " + undone.error().message;
  co_return response;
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
  if (defaults.ByteSizeLong() == 0) return CallCoding(files, std::move(request));
  return CallWithDefaults(files, std::move(request), std::move(defaults));
}

Task<Result<proto::CodingResponse>> RemoveCodingPolicy(FileSystem* files, std::string path) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  request.set_action(proto::CodingRequest::UNSET);
  request.set_must_exist(true);
  return CallCoding(files, std::move(request));
}

Task<Result<proto::CodingResponse>> GetDirectoryPolicy(FileSystem* files, std::string path) {
  auto response = co_await GetCodingPolicy(files, path);
  if (!response && response.error().code == Code::kUnsupported) response = proto::CodingResponse();
  if (response && !response->lists_defaults()) PICKET_CO_TRY(co_await StatAncestors(files, path, &*response));
  co_return response;
}

Task<Result<std::string>> WhatClusterLacks(FileSystem* files, proto::CodingPolicy policy) {
  proto::CodingRequest request;
  request.set_path("/");
  *request.mutable_policy() = std::move(policy);
  const auto response = co_await CallCoding(files, std::move(request));
  if (!response) co_return Fail(response.error());
  co_return response->warning();
}

Task<Result<proto::SummaryResponse>> SummaryWithCoding(FileSystem* files, std::string path, bool as_charged) {
  proto::SummaryRequest request;
  request.set_path(std::move(path));
  request.set_as_charged(as_charged);
  request.set_with_coding(true);
  co_return co_await files->Ask<proto::SummaryResponse>(proto::SUMMARY, request);
}

}  // namespace picket
