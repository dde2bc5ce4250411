// The library's calls and structures for erasure coding and the defaults of directories.
#include <algorithm>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/name_calls.h"
#include "client/core/coding_calls.h"
#include "common/base/erasure/code.h"

namespace picket::client {
namespace {

constexpr std::string_view kNoCode = "none";

std::string CodeText(const proto::ErasureCode& code) {
  return code.data() == 0 ? std::string(kNoCode) : ErasureCode::From(code).Name();
}

picket::Result<std::optional<proto::CodingPolicy>> WirePolicy(const std::optional<CodingPolicy>& policy) {
  if (!policy) return std::nullopt;
  proto::CodingPolicy wire;
  PICKET_ASSIGN(code, policy->code == kNoCode ? ErasureCode() : ErasureCode::Parse(policy->code));
  code.CopyTo(wire.mutable_code());
  if (policy->after_ms) wire.set_after_ms(*policy->after_ms);
  wire.set_share_hosts(policy->share_hosts);
  wire.set_ignore_racks(policy->ignore_racks);
  return wire;
}

proto::SetAttributesRequest WireDefaults(const DirectoryDefaults& defaults) {
  proto::SetAttributesRequest wire;
  if (defaults.replication) wire.set_replication(*defaults.replication);
  if (defaults.chunk_size) wire.set_chunk_size(*defaults.chunk_size);
  if (defaults.trash_retention_ms) wire.set_trash_retention_ms(*defaults.trash_retention_ms);
  wire.set_inherit_trash_retention(defaults.inherit_trash_retention);
  return wire;
}

Result<CodingInfo> PublicCodingInfo(const picket::Result<proto::CodingResponse>& response) {
  if (!response) return PublicFailure(response.error());
  CodingInfo info{.policy = {}, .directory = response->directory(), .warning = response->warning()};
  if (!response->has_policy()) return info;
  const proto::CodingPolicy& wire = response->policy();
  info.policy = {.code = CodeText(wire.code()),
                 .after_ms = wire.has_after_ms() ? std::optional(wire.after_ms()) : std::nullopt,
                 .share_hosts = wire.share_hosts(),
                 .ignore_racks = wire.ignore_racks()};
  return info;
}

}  // namespace

ChunkCoding Public(const proto::Coding& from, uint64_t chunk_length) {
  const ErasureCode code = ErasureCode::From(from.code());
  ChunkCoding to{.code = code.Name(), .data = code.data, .parity = code.parity, .fragments = {}};
  const bool known = FragmentLayout::Applies(code, chunk_length);
  for (const proto::Coding::Fragment& fragment : from.fragments()) {
    to.fragments.push_back({.index = fragment.index(),
                            .id = fragment.id(),
                            .length = known ? FragmentLayout(code, chunk_length).FragmentLength(fragment.index()) : 0});
  }
  std::ranges::sort(to.fragments, {}, &FragmentInfo::index);
  return to;
}

CodingTotals Public(const proto::CodingTotals& from) {
  return {from.chunks(), from.bytes(), from.fragment_bytes(), from.replicated_bytes()};
}

CodingProgress Public(const proto::CodingProgress& from) {
  return {.coded = Public(from.coded()),
          .chunks_to_encode = from.chunks_to_encode(),
          .bytes_to_encode = from.bytes_to_encode(),
          .chunks_to_decode = from.chunks_to_decode(),
          .bytes_to_decode = from.bytes_to_decode(),
          .chunks_with_replicas = from.chunks_with_replicas(),
          .waiting_for = from.waiting_for()};
}

ConversionInfo Public(const proto::RepairStatusResponse::Conversion& from) {
  return {.state = from.state(),
          .running = from.running(),
          .encoded = from.encoded(),
          .decoded = from.decoded(),
          .failed = from.failed(),
          .last_failure = from.last_failure(),
          .progress = from.has_progress() ? std::optional(Public(from.progress())) : std::nullopt};
}

Summary Public(const proto::SummaryResponse& from) {
  return {.directories = from.directories(),
          .files = from.files(),
          .bytes = from.bytes(),
          .stored_bytes = from.stored_bytes(),
          .bytes_with_replicas = from.bytes_with_replicas(),
          .coded = Public(from.coded()),
          .code = from.has_code() ? CodeText(from.code()) : ""};
}

void CodingProgress::Add(const CodingProgress& more) {
  coded.chunks += more.coded.chunks;
  coded.bytes += more.coded.bytes;
  coded.fragment_bytes += more.coded.fragment_bytes;
  coded.replicated_bytes += more.coded.replicated_bytes;
  chunks_to_encode += more.chunks_to_encode;
  bytes_to_encode += more.bytes_to_encode;
  chunks_to_decode += more.chunks_to_decode;
  bytes_to_decode += more.bytes_to_decode;
  chunks_with_replicas += more.chunks_with_replicas;
  if (waiting_for.empty()) waiting_for = more.waiting_for;
}

Result<CodingInfo> NameCalls::GetCoding(std::string_view path) {
  return PublicCodingInfo(
      Run<proto::CodingResponse>(path, [&](FileSystem& files) { return GetCodingPolicy(&files, std::string(path)); }));
}

Result<CodingInfo> NameCalls::SetCoding(std::string_view path, const std::optional<CodingPolicy>& policy) {
  return SetPolicy(path, {}, policy);
}

Result<FileStatus> NameCalls::SetDefaults(std::string_view path, const DirectoryDefaults& defaults) {
  proto::SetAttributesRequest request = WireDefaults(defaults);
  request.set_path(std::string(path));
  return StatusFrom(path, [&](FileSystem& files) { return files.SetAttributes(request); });
}

Result<DirectoryPolicy> NameCalls::GetPolicy(std::string_view path) {
  const auto response =
      Run<proto::CodingResponse>(path, [&](FileSystem& files) { return GetCodingPolicy(&files, std::string(path)); });
  PICKET_ASSIGN(coding, PublicCodingInfo(response));
  DirectoryPolicy policy{.defaults = {}, .coding = std::move(coding)};
  for (const auto& wire : response->defaults()) policy.defaults[wire.name()] = {wire.value(), wire.source()};
  return policy;
}

Result<CodingInfo> NameCalls::SetPolicy(std::string_view path, const DirectoryDefaults& defaults,
                                        const std::optional<CodingPolicy>& coding) {
  PICKET_ASSIGN(wire, Published(WirePolicy(coding)));
  return PublicCodingInfo(Run<proto::CodingResponse>(path, [&](FileSystem& files) {
    return SetCodingPolicy(&files, std::string(path), wire, WireDefaults(defaults));
  }));
}

}  // namespace picket::client
