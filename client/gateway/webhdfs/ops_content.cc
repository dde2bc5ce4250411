// The WebHDFS operations on file content. Each takes two requests: the first changes nothing and redirects, and the
// second, which has `datanode=true`, moves the bytes.
#include <fmt/format.h>

#include <cstring>

#include "client/gateway/base/whole_upload.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/http/byte_range.h"
#include "client/gateway/http/client_origin.h"
#include "client/gateway/webhdfs/web_call.h"
#include "client/gateway/webhdfs/web_credential.h"
#include "common/base/hex.h"

namespace picket::gateway {
namespace {

// `data=true` is how clients of HttpFS send the content at once.
bool IsSecondStep(WebCall& call) { return call.url.Boolean("datanode", false) || call.url.Boolean("data", false); }

// A certificate is presented again in the second step. Clients do not reliably repeat their other credentials.
bool NeedsTicket(const WebCall& call) {
  return call.actor.context.options.secure() && call.actor.fs.call().authentication != proto::Caller::CERTIFICATE;
}

// To this gateway under the name that the client has used, unless `other` is set and no proxy is in between.
Task<Status> Redirect(WebCall& call, const proto::GatewayInfo* other = nullptr) {
  const bool as_json = call.url.Boolean("noredirect", false);
  PICKET_CO_TRY(call.url.problem());
  const proto::GatewayInfo& self = call.actor.context.roster.self();
  ClientOrigin origin = ClientOrigin::Of(call.http.request(), call.actor.context.options);
  if ((other != nullptr && !origin.proxied) || origin.host.empty()) {
    const proto::GatewayInfo& to = other != nullptr ? *other : self;
    origin.host = Endpoint(to.host(), static_cast<uint16_t>(to.http_port())).ToString();
  }
  std::string location =
      fmt::format("{}{}{}?datanode=true", origin.ToString(), kWebHdfsPrefix, PercentEncoded(call.actor.request.path));
  const auto add = [&](std::string_view name, const std::string& value) {
    if (!value.empty()) location += fmt::format("&{}={}", name, PercentEncoded(value));
  };
  if (NeedsTicket(call)) {
    PICKET_CO_ASSIGN(ticket, co_await call.actor.context.authenticator->IssueTicket(
                                 call.actor.fs.call(), call.actor.request.path, TicketModeOf(call.url).value()));
    add(kTicketParameter, ticket);
    call.http.AddHeader("Cache-Control", "no-store");
  }
  if (TicketModeOf(call.url) == AccessMode::kWrite) {
    for (const std::string& sequencer : call.actor.fs.call().sequencers) add("sequencer", sequencer);
  }
  add("ifmatch", call.conditions.if_match);
  add("ifnonematch", call.conditions.if_none_match);
  add("resourceVersion", call.conditions.resource_version);
  for (const std::string_view name :
       {"op", "user.name", "doas", "overwrite", "createflag", "createparent", "permission", "unmaskedpermission",
        "replication", "blocksize", "length", "offset"}) {
    add(name, call.url.Text(name));
  }
  if (as_json) co_return call.Answer({{"Location", location}});
  call.http.AddHeader("Location", location);
  call.http.Respond(307, kBytesType, "");
  co_return Status();
}

// A gateway beside a replica of the block; null if this one will do.
const proto::GatewayInfo* GatewayBeside(const WebCall& call, const proto::ChunkLocation* chunk) {
  const Roster& roster = call.actor.context.roster;
  if (chunk == nullptr) return nullptr;
  const auto has_replica = [&](const proto::GatewayInfo& gateway) {
    return std::ranges::any_of(chunk->replicas(), [&](const proto::ReplicaLocation& replica) {
      return replica.readable() && (replica.hop().host() == gateway.host() || replica.hop().host() == gateway.ip());
    });
  };
  if (has_replica(roster.self())) return nullptr;
  const proto::GatewayInfo* best = roster.ForRead(call.actor.client_address(), chunk).front().gateway;
  return has_replica(*best) ? best : nullptr;
}

Error BeyondTheEnd(const WebCall& call, uint64_t offset, uint64_t length) {
  return Error(Code::kShort,
               fmt::format("Offset={} out of the range [0, {}); OPEN, path={}", offset, length, call.actor.path));
}

// An overwrite removes the old file under its reader. The path still exists, so the client must not be told 404.
Error WhileReading(const WebCall& call, Error error) {
  if (error.code != Code::kNotFound) return error;
  return Error(Code::kSuperseded, fmt::format("'{}' was replaced or deleted while it was being read", call.actor.path))
      .WithNextStep("try again");
}

struct Opened {
  proto::FileStatus status;
  uint64_t length = 0;  // readable now
};
Task<Result<Opened>> OpenForReading(WebCall& call) {
  const auto reader = co_await call.actor.fs.Open(call.actor.path);
  if (!reader) co_return Fail(AsFileRequest(Fail(reader.error()), call.actor.path).error());
  const auto length = co_await (*reader)->Length();
  if (!length) co_return Fail(WhileReading(call, length.error()));
  co_return Opened{(*reader)->status(), *length};
}

Status RefuseRange(const WebCall& call, uint64_t length) {
  const Error error(Code::kShort,
                    fmt::format("'{}': the Range is outside its {} bytes", call.actor.request.path, length));
  call.http.AddHeader("Content-Range", fmt::format("bytes */{}", length));
  call.Refuse(416, error);
  return {};
}

// A Range header selects from the bytes that `offset` and `length` select.
Task<Status> OpenOp(WebCall& call) {
  const auto offset = static_cast<uint64_t>(call.url.Number("offset", 0, 0));
  const auto wanted = static_cast<uint64_t>(call.url.Number("length", INT64_MAX, 0));
  const bool second = IsSecondStep(call);
  PICKET_CO_TRY(call.url.problem());
  if (!second) {
    // Some clients do not look at the status of the second step, so this one finds what it can.
    FileBlocks blocks;
    PICKET_CO_TRY(co_await LocateBlocks(call.actor, call.actor.path, offset, 1, &blocks));
    if (call.Refused(&blocks.status)) co_return Status();
    const uint64_t length = blocks.status.length();
    if (offset > length && !blocks.last_open) co_return Fail(BeyondTheEnd(call, offset, length));
    co_return co_await Redirect(call, GatewayBeside(call, blocks.ChunkAt(blocks.first)));
  }
  PICKET_CO_ASSIGN(slot, co_await call.actor.context.BeginStream(call.actor.fs.call().user, StreamKind::kDownload));
  constexpr int kOpenAttempts = 5;
  for (int attempt = 1;; ++attempt) {
    const auto file = co_await OpenForReading(call);
    if (!file && file.error().code == Code::kSuperseded && attempt < kOpenAttempts) continue;
    if (!file) co_return Fail(file.error());
    if (call.Refused(&file->status)) co_return Status();
    if (offset > file->length) co_return Fail(BeyondTheEnd(call, offset, file->length));
    const uint64_t length = std::min(wanted, file->length - offset);
    const auto part = RequestedRange(call.http.request(), length, ETagOf(file->status));
    const auto [begin, end] = part.value_or(HttpRange{0, length});
    if (part && begin == end) co_return RefuseRange(call, length);
    const PieceStream::Range sent{offset + begin, offset + (call.http.head_only() ? begin : end)};
    PieceStream range = call.actor.context.ReadRange(call.actor.fs, file->status, sent);
    Result<ChunkBytes> piece;
    if (!range.done()) piece = co_await range.Next();
    if (!piece && piece.error().code == Code::kNotFound && attempt < kOpenAttempts) continue;  // it was just replaced
    if (!piece) co_return Fail(WhileReading(call, piece.error()));
    call.AddETag(file->status);
    call.http.AddHeader("Content-Disposition", "attachment");
    call.http.AddHeader("Accept-Ranges", "bytes");
    if (part) call.http.AddHeader("Content-Range", fmt::format("bytes {}-{}/{}", begin, end - 1, length));
    call.http.Begin(part ? 206 : 200, kBytesType, end - begin);
    for (;;) {
      call.actor.context.counters.bytes_read += piece->data.size();
      PICKET_CO_TRY(co_await call.http.Send(std::move(piece->data)));
      if (range.done()) break;
      piece = co_await range.Next();
      if (!piece) co_return Fail(piece.error());
    }
    call.http.End();
    co_return Status();
  }
}

Task<Status> ChecksumOp(WebCall& call) {
  const bool second = IsSecondStep(call);
  PICKET_CO_ASSIGN(file, co_await OpenForReading(call));
  if (call.Refused(&file.status)) co_return Status();
  PICKET_CO_TRY(CheckHasChecksum(file.status, call.actor.path));
  if (!second) co_return co_await Redirect(call);
  PICKET_CO_ASSIGN(slot, co_await call.actor.context.BeginStream(call.actor.fs.call().user, StreamKind::kDownload));
  const auto read = [&](PieceStream::Range range) {
    return call.actor.context.ReadRange(call.actor.fs, file.status, range);
  };
  const auto checksum =
      co_await ComputeFileChecksum(call.actor.path, file.length, file.status.chunk_size(), /*composite=*/false, read);
  if (!checksum) co_return Fail(WhileReading(call, checksum.error()));
  const auto& [md5, unit, units] = *checksum;
  const std::string algorithm = fmt::format("MD5-of-{}MD5-of-{}{}", units, unit, unit > 0 ? "CRC32C" : "CRC32");
  const std::string bytes = fmt::format("{:08x}{:016x}{}", unit, units, BytesToHex(md5));
  co_return call.Answer({{"FileChecksum", {{"algorithm", algorithm}, {"bytes", bytes}, {"length", 28}}}});
}

// Refuses a body that is not simply the bytes to store. RFC 9110 §14.5 requires 400 for a partial PUT.
Status CheckPlainBody(WebCall& call) {
  const HttpRequest& request = call.http.request();
  if (request.headers.contains("content-range")) {
    return Fail(Error(Code::kInvalidArgument, "an upload with Content-Range is not supported")
                    .WithNextStep("send the whole file, or the rest with op=APPEND, without that header"));
  }
  if (const std::string coding = Lowered(request.Header("content-encoding")); !coding.empty() && coding != "identity") {
    return Fail(Error(Code::kInvalidArgument, "an upload with Content-Encoding is not supported")
                    .WithNextStep("send the bytes that the file is to have, without that header"));
  }
  return {};
}

Task<Status> CopyBody(WebCall& call, FileWriter* writer) {
  writer->set_reserve(call.actor.context.FurtherBuffers());
  for (;;) {
    PICKET_CO_ASSIGN(piece, co_await call.http.ReadBody());
    if (piece.empty()) co_return Status();
    call.actor.context.counters.bytes_written += piece.size();
    PICKET_CO_TRY(co_await writer->Write(std::move(piece)));
  }
}

// A body that breaks off leaves no new file, and an old one as it was.
Task<Result<proto::FileStatus>> Upload(WebCall& call, CreateFileOptions options) {
  FileSystem& fs = call.actor.fs;
  const std::optional<uint64_t> length = call.http.request().length;
  const ReserveBuffers reserve = call.actor.context.FurtherBuffers();
  if (length && ReserveWholeFile(reserve, *length)) {
    const Buffer content = call.actor.context.env.Allocate(*length);
    for (size_t filled = 0; filled < *length;) {
      PICKET_CO_ASSIGN(piece, co_await call.http.ReadBody());
      std::memcpy(content.data() + filled, piece.data(), piece.size());
      filled += piece.size();
    }
    call.actor.context.counters.bytes_written += *length;
    co_return co_await fs.WriteFile(call.actor.path, content, std::move(options));
  }
  options.expected_bytes = length.value_or(0);
  PICKET_CO_ASSIGN(writer, co_await fs.Create(call.actor.path, std::move(options)));
  const Status copied = co_await CopyBody(call, writer.get());
  Result<proto::FileStatus> closed = Fail(copied ? Error() : copied.error());
  if (copied) closed = co_await writer->Close();
  // If this fails too, the master recovers the file at its hard limit.
  if (!closed) [[maybe_unused]]
    const Status abandoned = co_await writer->Abandon();
  co_return closed;
}

void ChoosePublishing(WebCall& call, CreateFileOptions* options) {
  // The default mode would publish a file that not everybody may read, so such a file passes its attributes on.
  if (options->overwrite && !call.url.Has("permission")) options->keep = proto::KEEP_IF_PRIVATE;
  // A body without a length may be Hadoop's output stream, whose file others can see while it is open.
  options->publish_at_close = call.http.request().length || IsUnderLock(call.actor.fs.call());
}

Task<Status> CreateOp(WebCall& call) {
  PICKET_CO_TRY(CheckPlainBody(call));
  if (call.url.Number("offset", 0, 0) != 0) {
    co_return Fail(Error(Code::kInvalidArgument, "op=CREATE cannot write at an offset")
                       .WithNextStep("send the whole file, or the rest with op=APPEND"));
  }
  CreateFileOptions options;
  options.overwrite =
      call.url.Boolean("overwrite", false) || Lowered(call.url.Text("createflag")).contains("overwrite");
  options.parents = call.url.Boolean("createparent", true);
  options.mode = static_cast<uint32_t>(call.url.Number("permission", 0644, 0, 01777, 8));
  options.umasked_bits = static_cast<uint32_t>(call.url.Number("unmaskedpermission", 0, 0, 01777, 8)) & ~options.mode;
  options.replication = static_cast<uint32_t>(call.url.Number("replication", 0, 1, INT16_MAX));
  options.chunk_size = ChunkSizeFor(static_cast<uint64_t>(call.url.Number("blocksize", 0, 1)));
  options.session.conditions = call.actor.conditions;
  if (!IsSecondStep(call)) co_return co_await Redirect(call);
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_ASSIGN(slot, co_await call.actor.context.BeginStream(call.actor.fs.call().user, StreamKind::kUpload));
  ChoosePublishing(call, &options);
  const auto created = co_await Upload(call, std::move(options));
  // An overwrite may inherit permissions, so it would not have undone those that the request states.
  const bool overwritten =
      !created && created.error().detail == ErrorDetail::kOverwritten && !call.url.Has("permission");
  if (!created && !overwritten) co_return Fail(created.error());
  const proto::GatewayInfo& self = call.actor.context.roster.self();
  if (created) call.AddETag(*created);
  call.http.AddHeader("Location", "hdfs://" + Endpoint(self.host(), static_cast<uint16_t>(self.rpc_port())).ToString() +
                                      PercentEncoded(call.actor.request.path));
  call.http.Respond(201, kBytesType, "");
  co_return Status();
}

// What arrived of a body that breaks off stays, as in HDFS.
Task<Status> AppendOp(WebCall& call) {
  PICKET_CO_TRY(CheckPlainBody(call));
  if (!IsSecondStep(call)) {
    proto::FileStatus status;
    PICKET_CO_TRY(co_await Stat(call.actor, &status));
    if (status.type() != proto::REGULAR) co_return AsFileRequest(Fail(Code::kIsDirectory, ""), call.actor.path);
    co_return co_await Redirect(call);
  }
  PICKET_CO_ASSIGN(slot, co_await call.actor.context.BeginStream(call.actor.fs.call().user, StreamKind::kUpload));
  AppendFileOptions options;
  options.session.conditions = call.actor.conditions;
  const auto writer = co_await call.actor.fs.OpenForAppend(call.actor.path, std::move(options));
  if (!writer) co_return AsFileRequest(Fail(writer.error()), call.actor.path);
  const Status copied = co_await CopyBody(call, writer->get());
  const auto closed = co_await (*writer)->Close();
  PICKET_CO_TRY(copied);
  if (!closed) co_return Fail(closed.error());
  call.AddETag(*closed);
  co_return call.Done();
}

}  // namespace

void AddContentOperations(WebOperations* operations) {
  operations->insert({
      {"open", {"GET", OpenOp, kOwn}},
      {"getfilechecksum", {"GET", ChecksumOp, kOwn}},
      {"create", {"PUT", CreateOp}},
      {"append", {"POST", AppendOp}},
  });
}

}  // namespace picket::gateway
