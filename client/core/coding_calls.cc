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

// For masters up to release 0.3.0.
Task<Status> StatAncestors(FileSystem* files, std::string path, proto::InheritedDefaults* defaults) {
  while (true) {
    const auto status = co_await files->Stat(path);
    if (!status) co_return Fail(status.error());
    const auto take = [&path](uint64_t value, proto::InheritedDefaults::Value* to) {
      if (!to->source().empty()) return;
      to->set_value(value);
      to->set_source(path);
    };
    if (status->replication() != 0) take(status->replication(), defaults->mutable_replication());
    if (status->chunk_size() != 0) take(status->chunk_size(), defaults->mutable_chunk_size());
    if (status->has_trash_retention_ms()) take(status->trash_retention_ms(), defaults->mutable_trash_retention_ms());
    const size_t slash = path.rfind('/');
    if (path == "/" || slash == std::string::npos) co_return Status();
    path.resize(std::max<size_t>(slash, 1));
  }
}

// The change that undoes `change` for a directory that was as `before`.
proto::DefaultsChange UndoingDefaults(const proto::DefaultsChange& change, const proto::FileStatus& before) {
  proto::DefaultsChange undo;
  if (change.has_replication()) undo.set_replication(before.replication());
  if (change.has_chunk_size()) undo.set_chunk_size(before.chunk_size());
  if (!change.has_trash_retention_ms() && !change.inherit_trash_retention()) return undo;
  if (before.has_trash_retention_ms()) undo.set_trash_retention_ms(before.trash_retention_ms());
  undo.set_inherit_trash_retention(!before.has_trash_retention_ms());
  return undo;
}

// For masters up to release 0.3.0. The policy comes last, because conversions begin at once and cannot be taken back.
Task<Result<proto::CodingResponse>> SetPolicyInTwoChanges(FileSystem* files, std::string path,
                                                          proto::DefaultsChange defaults,
                                                          std::optional<proto::CodingPolicy> policy) {
  const auto before = co_await files->Stat(path);
  if (!before) co_return Fail(before.error());
  PICKET_CO_TRY(co_await SetDirectoryDefaults(files, path, defaults));
  auto response = co_await SetCodingPolicy(files, path, std::move(policy));
  if (response) co_return response;
  const auto undone = co_await SetDirectoryDefaults(files, path, UndoingDefaults(defaults, *before));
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
                                                    std::optional<proto::CodingPolicy> policy) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  request.set_action(policy ? proto::CodingRequest::SET : proto::CodingRequest::UNSET);
  if (policy) *request.mutable_policy() = std::move(*policy);
  return CallCoding(files, std::move(request));
}

Task<Result<proto::CodingResponse>> RemoveCodingPolicy(FileSystem* files, std::string path) {
  proto::CodingRequest request;
  request.set_path(std::move(path));
  request.set_action(proto::CodingRequest::UNSET);
  request.set_must_exist(true);
  return CallCoding(files, std::move(request));
}

Task<Result<proto::CodingResponse>> GetDirectoryPolicy(FileSystem* files, std::string path) {
  proto::CodingRequest request;
  request.set_path(path);
  request.set_with_defaults(true);
  auto response = co_await CallCoding(files, std::move(request));
  if (!response && response.error().code == Code::kUnsupported) response = proto::CodingResponse();
  if (!response || response->has_defaults()) co_return response;
  PICKET_CO_TRY(co_await StatAncestors(files, std::move(path), response->mutable_defaults()));
  co_return response;
}

Task<Result<proto::FileStatus>> SetDirectoryDefaults(FileSystem* files, std::string path,
                                                     const proto::DefaultsChange& defaults) {
  proto::SetAttributesRequest request;
  PICKET_CHECK(request.ParseFromString(defaults.SerializeAsString()));  // the fields have the same numbers
  request.set_path(std::move(path));
  return files->SetAttributes(std::move(request));
}

Task<Result<proto::CodingResponse>> SetDirectoryPolicy(FileSystem* files, std::string path,
                                                       proto::DefaultsChange defaults,
                                                       std::optional<proto::CodingPolicy> policy) {
  proto::CodingRequest request;
  request.set_path(path);
  request.set_action(proto::CodingRequest::SET_WITH_DEFAULTS);
  *request.mutable_defaults() = defaults;
  if (policy) *request.mutable_policy() = *policy;
  auto response = co_await CallCoding(files, std::move(request));
  if (response || response.error().code != Code::kUnsupported) co_return response;
  co_return co_await SetPolicyInTwoChanges(files, std::move(path), std::move(defaults), std::move(policy));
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
