// FileService: CREATE, CLOSE and ABANDON.
#include <algorithm>
#include <utility>

#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/files/closing_attributes.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/file_room.h"
#include "master/writing/files/replace_guard.h"
#include "master/writing/files/session_access.h"
#include "master/writing/service/file_service.h"

namespace picket {
namespace {

// Turns the request's flags and options into the rules by which the file gets its name.
Status SetPublishingRules(const proto::CreateRequest& request, OpenFiles::CreateSpec* spec) {
  const RequestRules rules = RulesOfRequest(request);
  if (rules.only_overwrites && (!request.overwrite() || request.replace_now() || !request.writer_id().empty())) {
    return Fail(Code::kInvalidArgument, "an object is written as an overwrite, without replace_now or a writer ID");
  }
  if (request.publish_at_close() && request.replace_now()) {
    return Fail(Code::kInvalidArgument, "publish_at_close and replace_now exclude each other");
  }
  if (!proto::KeepRule_IsValid(request.keep())) {
    return Fail(Error(Code::kUnsupported, "the master does not know this rule for keeping attributes")
                    .WithNextStep("upgrade the master"));
  }
  spec->overwrite = request.overwrite();
  spec->replace_now = request.replace_now();
  spec->publish_at_close = request.publish_at_close() || rules.publishes_at_close;
  spec->bucket_depth = rules.bucket_depth;
  spec->public_read = rules.acl == proto::CANNED_PUBLIC_READ;
  spec->exclusive = request.conditions().if_absent() ||
                    (!request.overwrite() && RulesOfCaller(request.caller()).creation_reserves_name);
  return {};
}

}  // namespace

Result<OpenFiles::CreateSpec> FileService::SpecOf(const proto::CreateRequest& request, const Resolved& at) const {
  PICKET_TRY(CheckOutsideTrash(at.path));
  OpenFiles::CreateSpec spec;
  PICKET_TRY(SetPublishingRules(request, &spec));
  spec.parents = request.parents();
  if (request.has_parents_mode()) spec.parents_mode &= request.parents_mode();
  spec.as = Namespace::Ownership::Of(request, request.mode());
  PICKET_TRY(CheckOwnership(spec.as));
  spec.replication = request.replication();
  spec.chunk_size = request.chunk_size();
  spec.default_replication = options_.default_replication;
  spec.default_chunk_size = options_.default_chunk_size;
  PICKET_TRY(CheckWishes(spec.replication, spec.chunk_size));
  spec.session.holder = ClientId(request.holder());
  spec.session.writer_id = request.writer_id();
  spec.session.limits = request.limits();
  if (RulesOfRequest(request).ends_at_soft_limit && request.limits().hard_ms() == 0) {
    // Nobody can claim a pending object, so a dead gateway's would keep its space and directories until the hard limit.
    spec.session.limits.set_hard_ms(sessions_.LimitsOf(request.limits()).soft_ms());
  }
  spec.session.created = true;
  spec.session.user = SessionUserOf(names_, request.caller());
  sessions_.SetFences(request.caller(), &spec.session);
  spec.expected_bytes = request.expected_bytes();
  PICKET_TRY(sessions_.CheckSpec(spec.session));
  spec.conditions = request.conditions();
  spec.mtime_ns = request.mtime_ns();
  spec.min_chunk_size = request.min_chunk_size();
  PICKET_TRY(kept_.Plan(request, at, &spec));
  return spec;
}

Result<proto::CreateResponse> FileService::Create(const proto::CreateRequest& request, Batch* batch) {
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  PICKET_ASSIGN(spec, SpecOf(request, at));
  PICKET_ASSIGN(created, files_.Create(batch, std::move(spec), &at, &request));
  proto::CreateResponse response;
  *response.mutable_status() = files_.StatusOf(created.entry);
  const record::Inode& made = created.entry.inode;
  PromiseAfterChange(grantor_, request.caller(), *batch, Namespace::ParentId(made), made.name(), &response);
  response.set_generation(created.session.generation.value);
  if (request.publish_at_close()) *response.mutable_name_state() = NameStateOf(at, store_.next_revision());
  response.set_mode(created.session.mode);
  response.set_soft_limit_ms(static_cast<uint32_t>(created.session.soft_limit / 1ms));
  response.set_hard_limit_ms(static_cast<uint32_t>(created.session.hard_limit / 1ms));
  response.set_live_servers(options_.live_servers ? options_.live_servers() : 0);
  response.set_min_write_replicas(std::min(created.entry.inode.replication(), options_.min_write_replicas));
  if (const record::Inode& file = created.entry.inode; request.checks_room()) {
    *response.mutable_room() = RoomAtOpen(names_, InodeId(Quotas::NextOf(file)), file.replication());
  }
  return response;
}

std::optional<FileService::Reserver> FileService::ReserveFor(const proto::CreateRequest& request) const {
  if (!request.reserve() || options_.reserved == nullptr) return std::nullopt;
  return Reserver{ClientId(request.holder()), VerifiedUser(request.caller())};
}

void FileService::AddReservation(const Reserver& writer, std::string* answer) {
  proto::CreateResponse created;
  if (!created.ParseFromString(*answer)) return;
  auto grant = options_.reserved->Reserve(created, writer.holder, writer.user);
  if (!grant) return;
  proto::CreateResponse more;
  *more.mutable_reserved() = std::move(*grant);
  more.AppendToString(answer);  // messages in a row are one
}

Result<proto::CloseResponse> FileService::Close(const proto::CloseRequest& request, Batch* batch) {
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  const InodeId id(request.inode());
  PICKET_TRY(sessions_.CheckWriter(id, Generation(request.generation()), ClientId(request.holder())));
  PICKET_ASSIGN(entry, names_.Get(id));
  PICKET_TRY(files_.CheckAlone(id));
  PICKET_TRY(files_.CheckAllSealed(entry));
  PICKET_TRY(files_.CheckQuotaAtClose(entry, request.checks_room()));
  PICKET_TRY(names_.link_paths().Prepare(entry.inode));
  PICKET_TRY(ApplyClosingAttributes(names_, request.caller(), request.closing(), batch, &entry));
  PICKET_ASSIGN(tagged, OpenFiles::TakeContentTag(request.content_tag(), &entry));
  Replacing replacing{&request.replace()};
  PICKET_ASSIGN(closed, files_.Close(batch, std::move(entry), request.mtime_ns(), EventKind::kClose, &request.caller(),
                                     request.has_replace() ? &replacing : nullptr));
  proto::CloseResponse response;
  if (request.has_replace()) *response.mutable_outcome() = std::move(replacing.outcome);
  *response.mutable_status() = files_.StatusOf(closed);
  if (tagged) *response.mutable_status()->mutable_content_tag() = request.content_tag();
  HideUnlistedName(names_, request.caller(), closed, response.mutable_status());
  return response;
}

Result<proto::AbandonResponse> FileService::Abandon(const proto::AbandonRequest& request, Batch* batch) {
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  PICKET_TRY(
      files_.Abandon(batch, InodeId(request.inode()), Generation(request.generation()), ClientId(request.holder())));
  return proto::AbandonResponse();
}

}  // namespace picket
