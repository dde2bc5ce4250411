#include "chunkserver/archive/archive_service.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/security/sealed_keys.h"

namespace picket::cs {

Task<Result<proto::WriteArchiveResponse>> ArchiveService::Write(proto::WriteArchiveRequest request, Mono /*deadline*/) {
  const bool fenced = !PICKET_MUTANT(archive_fenced);
  if (fenced) PICKET_CO_TRY(co_await gate_.Admit(request.header()));
  const FifoLock::Ticket turn = co_await turn_.Lock();
  if (fenced) PICKET_CO_TRY(gate_.Judge(request.header()));
  if (!request.has_append()) co_return co_await Update(&request);
  PICKET_CO_TRY(co_await Append(&request));
  co_return proto::WriteArchiveResponse();
}

Task<Status> ArchiveService::Append(const proto::WriteArchiveRequest* request) {
  using Kind = ArchiveName::Kind;
  const proto::WriteArchiveRequest::Append& append = request->append();
  const std::optional<ArchiveName> parsed = ArchiveName::Parse(append.name());
  if (!parsed || parsed->kind == Kind::kBase || (append.completes() && parsed->kind != Kind::kPartialBase) ||
      parsed->timeline != request->header().timeline() || parsed->epoch != request->header().epoch().number() ||
      append.data().size() > kMaxArchiveWrite) {
    co_return Fail(Code::kInvalidArgument, "a master can append only to its own files of the metadata archive");
  }
  const ArchiveName name = *parsed;
  if (name.kind == Kind::kPartialBase) {
    ArchiveName base = name;
    base.kind = Kind::kBase;
    const ArchiveFiles::Listing files = co_await files_.List();
    if (files.contains(base)) co_return Status();  // a repeated request
    if (append.offset() == 0) {
      co_await RemoveIf([name](const ArchiveName& other) { return other.kind == Kind::kPartialBase && other < name; });
    }
  }
  PICKET_CO_TRY(co_await files_.Append(name, append.offset(), Buffer::Copy(append.data())));
  if (append.completes()) PICKET_CO_TRY(co_await files_.Complete(name));
  if (append.completes() || (name.kind == Kind::kPartialBase && PICKET_MUTANT(archive_base_stays))) {
    co_await RemoveIf([name](const ArchiveName& other) {
      return other < name && (other.timeline == name.timeline || PICKET_MUTANT(archive_timeline_stays));
    });
  }
  co_return Status();
}

Task<Result<proto::WriteArchiveResponse>> ArchiveService::Update(const proto::WriteArchiveRequest* request) {
  proto::WriteArchiveResponse response;
  *response.mutable_directory() = co_await files_.LoadDirectory();
  const proto::ArchiveDirectory& directory = request->directory();
  if (request->has_directory() && directory.SerializeAsString() != response.directory().SerializeAsString()) {
    // A new master must still learn of the files on a full disk. It sends the directory again within a minute.
    const Status saved = co_await files_.SaveDirectory(directory);
    if (!saved && saved.error().code != Code::kNoSpace) co_return Fail(saved.error());
  }
  if (request->complete()) {
    const uint64_t timeline = request->header().timeline();
    const bool listed = std::ranges::count(directory.servers(), gate_.self().server.value, &proto::Hop::server) > 0;
    // The master may not know the age. A timeline's number is the time at which it began.
    const bool expired = request->has_timeline_age_ns() && !PICKET_MUTANT(archive_timeline_age)
                             ? Nanos(request->timeline_age_ns()) >= quarantined_for_
                             : static_cast<int64_t>(timeline) <= ages_.Read().CutoffNs(quarantined_for_);
    co_await RemoveIf([=](const ArchiveName& name) { return name.timeline < timeline ? expired : !listed; });
  }
  co_await files_.Describe(response.mutable_files());
  co_return response;
}

Task<> ArchiveService::RemoveIf(std::function<bool(const ArchiveName&)> obsolete) {
  const ArchiveFiles::Listing files = co_await files_.List();
  // The oldest first, so that no base is left without the log that follows it.
  for (const auto& [name, disk] : files) {
    if (!obsolete(name)) continue;
    if (const Status removed = co_await files_.Remove(name, disk); !removed) {
      PICKET_LOG(env_, kWarning, "an old file of the metadata archive stays: {}", removed.error().ToString());
    }
  }
}

Task<Result<proto::ReadArchiveResponse>> ArchiveService::Read(proto::ReadArchiveRequest request, Mono /*deadline*/) {
  proto::ReadArchiveResponse response;
  if (request.name().empty()) {
    const FifoLock::Ticket turn = co_await turn_.Lock();
    co_await files_.Describe(response.mutable_files());
    *response.mutable_directory() = co_await files_.LoadDirectory();
    response.set_seen_revision(state_.mark().revision);
    response.set_settled_revision(state_.SettledRevision());
    co_return response;
  }
  const std::optional<ArchiveName> name = ArchiveName::Parse(request.name());
  if (!name || request.size() > kMaxArchiveRead) {
    co_return Fail(Code::kInvalidArgument, "that is no file of the metadata archive, or too much of one");
  }
  PICKET_CO_ASSIGN(data, co_await files_.Read(*name, request.offset(), request.size()));
  response.set_data(std::move(data));
  co_return response;
}

Task<Result<proto::ReadSealedKeysResponse>> ArchiveService::ReadSealedKeys(const ClusterSecret* secret,
                                                                           const SecurityView* security) {
  proto::ReadSealedKeysResponse response;
  response.set_state(EncryptAuthorities(env_, *secret, security->state()));
  *response.mutable_directory() = co_await files_.LoadDirectory();
  co_return response;
}

}  // namespace picket::cs
