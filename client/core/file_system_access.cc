// FileSystem::Access, and its substitute for masters of releases 0.1.0 and 0.2.0, which have only mode bits.
#include <fmt/format.h>

#include <algorithm>

#include "client/core/file_system.h"
#include "proto/gateways.pb.h"
#include "proto/metadata_backup.pb.h"

namespace picket {
namespace {

Task<Status> AccessByModeBits(FileSystem* fs, std::string path, uint32_t rights) {
  const auto status = co_await fs->Stat(path);
  if (!status) co_return Fail(status.error());
  if (status->as_of() != 0 && (rights & 2) != 0) {
    co_return Fail(Code::kPermissionDenied, path + ": a snapshot is read-only");
  }
  auto user = co_await fs->Gateways(/*defaults_only=*/true);
  if (!user && user.error().code == Code::kUnsupported) {
    // Release 0.1.0 tells only a superuser that a backup does not exist. This request starts none.
    proto::MetadataBackupRequest request;
    request.set_offset(1);
    const auto piece = co_await fs->Ask<proto::MetadataBackupResponse>(proto::METADATA_BACKUP, request);
    if (!piece && IsRetryable(piece.error().code)) co_return Fail(piece.error());
    user = proto::GatewaysResponse();
    user->set_superuser(!piece && piece.error().code == Code::kNotFound);
    *user->mutable_groups() = CallerOf(fs->call()).groups();
  }
  if (!user) co_return Fail(user.error());
  const bool member = std::ranges::count(user->groups(), status->group()) > 0;
  const uint32_t given = status->mode() >> (status->owner() == fs->call().user ? 6 : member ? 3 : 0);
  if (user->superuser() || (given & rights & 7) == rights) co_return Status();
  co_return Fail(Code::kPermissionDenied,
                 fmt::format("{}: user '{}' lacks the requested permission (owner '{}', group '{}', mode {:04o})", path,
                             fs->call().user, status->owner(), status->group(), status->mode()));
}

}  // namespace

Task<Status> FileSystem::Access(std::string path, uint32_t rights) {
  proto::AccessRequest request;
  request.set_path(path);
  request.set_rights(rights);
  const auto answer = co_await Ask<proto::AccessResponse>(proto::ACCESS, request);
  if (answer) co_return Status();
  if (answer.error().code != Code::kUnsupported) co_return Fail(answer.error());
  co_return co_await AccessByModeBits(this, std::move(path), rights);
}

}  // namespace picket
