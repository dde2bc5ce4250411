#include "master/writing/service/truncate_service.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/inode_path.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/session_access.h"
#include "master/writing/files/session_claim.h"
#include "master/writing/service/open_service.h"
#include "master/writing/write/add_chunk.h"

namespace picket {

void TruncateService::Register(RpcServer* server) {
  server->Handle<proto::TRUNCATE>([this](auto request, Mono deadline) { return Run(std::move(request), deadline); });
}

Result<TruncateService::Step> TruncateService::Look(const proto::TruncateRequest& request,
                                                    const SessionTable::Spec& spec, Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  const Path& path = at->path;
  PICKET_TRY(CheckOutsideTrash(path));
  PICKET_TRY(files_.CheckTarget(request.conditions(), *at));
  const auto session = sessions_.Find(at->id);
  Step step;
  step.entry = std::move(*at->target);
  record::Inode& inode = step.entry.inode;
  if (step.entry.is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", path.Quoted()));
  auto claim = JudgeClaim(path, session ? &*session : nullptr, spec, env_.Now());
  if (!claim) return Fail(claim.error());
  if (claim->way == Claim::Way::kAwait || (session && !session->open_chunks.empty())) {
    step.recover = claim->reason.empty() ? "lease recovery for " + DescribeUser(spec.user)
                                         : claim->reason + ", to truncate the file";
    return step;
  }
  if (request.may_grow() && request.length() > AddChunk::kMaxFileBytes) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} cannot have {} bytes; the limit is {}", path.Quoted(),
                                                          request.length(), AddChunk::kMaxFileBytes))
                    .WithDetail(ErrorDetail::kTooLarge));
  }
  if (request.length() > inode.length() && !request.may_grow()) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} has {} bytes and cannot be cut to {}", path.Quoted(),
                                                          inode.length(), request.length()))
                    .WithDetail(ErrorDetail::kBeyondEnd)
                    .WithNextStep("to make it longer, write beyond its end: picket write --offset"));
  }
  if (request.length() == inode.length()) {
    if (ClearSetIdOnWrite(names_, request.caller(), &inode)) names_.PutInode(batch, &step.entry);
    return step;
  }
  const bool cuts_a_chunk = request.length() < inode.length() && request.length() % inode.chunk_size() != 0;
  if (cuts_a_chunk && check_not_lost_) {
    // A lost block stops the truncation only if it is the one to cut, which the recovery finds out.
    const Status present = check_not_lost_(step.entry.id, request.length() / inode.chunk_size());
    if (!present && present.error().code != Code::kCorrupt) return Fail(present.error());
  }
  PICKET_TRY(QuotaLimits(names_).CheckTruncation(step.entry, request.length()));
  ClearSetIdOnWrite(names_, request.caller(), &inode);
  inode.clear_write_clears_set_id();
  DropContentTag(&inode);
  sessions_.NoteEnd(step.entry.id, claim->reason + ", to truncate the file");
  sessions_.Drop(batch, step.entry.id, !claim->own_writer);
  SessionTable::Spec own = spec;
  own.inode = step.entry.id;
  sessions_.Open(batch, own);
  const SessionTable::Session fenced = sessions_.BeginRecovery(
      batch, step.entry.id, fmt::format("it is cut to {} bytes", request.length()), /*by_holder=*/true);
  inode.set_generation(fenced.generation.value);
  inode.set_truncate_to(request.length());
  if (request.length() > inode.length()) {
    inode.set_length(request.length());  // the recovery then finds nothing to cut, and closes the file
    names_.PutInode(batch, &step.entry);
  } else {
    names_.PutUnchanged(batch, step.entry);
  }
  step.begun = true;
  return step;
}

Task<Result<proto::TruncateResponse>> TruncateService::Run(proto::TruncateRequest request, Mono deadline) {
  SessionTable::Spec spec;
  spec.holder = ClientId(request.holder());
  spec.writer_id = request.writer_id();
  spec.user = SessionUserOf(names_, request.caller());
  sessions_.SetFences(request.caller(), &spec);
  const Status good = sessions_.CheckSpec(spec);
  for (;;) {
    auto admitted = co_await changes_.Admit<proto::TruncateResponse>(request, proto::TRUNCATE, deadline);
    if (!admitted) co_return Fail(admitted.error());
    Mutation& mutation = admitted->mutation;
    if (admitted->answer) co_return co_await Ended(&mutation, request, std::move(*admitted->answer));
    proto::TruncateResponse response;
    auto step = mutation.Apply([&](Batch* batch) {
      Result<Step> found = good ? Look(request, spec, batch) : Fail(good.error());
      if (!found || !found->recover.empty()) return found;
      if (found->begun) {
        response.mutable_status()->set_inode(found->entry.id.value);
      } else {
        *response.mutable_status() = files_.StatusOf(found->entry);
      }
      mutation.Remember(batch, &response);
      return found;
    });
    if (!step) co_return Fail(co_await mutation.Refuse(step.error()));
    if (step->recover.empty()) {
      PICKET_CO_TRY(co_await mutation.Durable());
      co_return co_await Ended(&mutation, request, std::move(response));
    }
    Recoverer::Ask ask;
    ask.inode = step->entry.id;
    ask.reason = std::move(step->recover);
    ask.deadline = deadline;
    ask.mutation = mutation.ForJob(request);
    auto closed = co_await recover_(std::move(ask));
    if (!closed && closed.error().code != Code::kNotFound) {
      auto refusal = co_await mutation.Refuse(closed.error());
      co_return Fail(std::move(refusal));
    }
  }
}

Task<Result<proto::TruncateResponse>> TruncateService::Ended(const Mutation* mutation, proto::TruncateRequest request,
                                                             proto::TruncateResponse begun) {
  if (begun.status().type() != proto::FILE_TYPE_UNKNOWN) co_return begun;
  const InodeId inode(begun.status().inode());
  auto entry = names_.Get(inode);
  // The file's first name may be one that the caller does not know.
  const auto for_caller = [by_inode = request.path().starts_with(kAtPathPrefix)](Entry file) {
    file.anonymous = by_inode || Namespace::HasOtherNames(file.inode);
    return file;
  };
  if (entry && entry->inode.has_truncate_to()) {
    Recoverer::Ask ask;
    ask.inode = inode;
    ask.reason = fmt::format("it is cut to {} bytes", entry->inode.truncate_to());
    ask.truncate_to = entry->inode.truncate_to();
    ask.deadline = mutation->deadline();
    ask.then = [for_caller, job = mutation->ForJob(request)](Batch* batch, Entry* closed) -> Status {
      proto::TruncateResponse response;
      *response.mutable_status() = ToFileStatus(for_caller(*closed), false);
      job->Remember(batch, &response);
      return {};
    };
    entry = co_await recover_(std::move(ask));
    if (entry && entry->inode.length() > request.length()) {
      co_return Fail(Error(Code::kCorrupt, fmt::format("{} was not cut, because its block at byte {} is damaged",
                                                       Quoted(request.path()), request.length()))
                         .WithNextStep("cut it at a multiple of 64 KiB, or see 'picket explain' for the file"));
    }
  }
  if (!entry) co_return Fail(entry.error());
  // The recovery may have given the truncation up before this repetition of the request.
  if (entry->inode.length() > request.length() && request.length() % entry->inode.chunk_size() != 0 && check_not_lost_) {
    PICKET_CO_TRY(check_not_lost_(inode, request.length() / entry->inode.chunk_size()));
  }
  *begun.mutable_status() = files_.StatusOf(for_caller(*entry));
  begun.set_revision(std::max(begun.revision(), store_.revision()));
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return begun;
}

}  // namespace picket
