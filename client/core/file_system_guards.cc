// The part of a FileSystem that is about guards.
#include <utility>

#include "client/core/file_system.h"

namespace picket {
namespace {

// The master looks for the lock file last, so nothing is created for a directory that cannot get this guard.
Task<Status> CreateLockFile(FileSystem* files, proto::GuardRequest guard, uint32_t allowed_mode) {
  PICKET_CO_TRY(co_await files->Stat(guard.path()));
  const uint32_t mode = 0600 | (0044 & allowed_mode);  // as FileSystem::Lock creates it
  const CreateFileOptions options{.parents = true, .mode = mode, .umasked_bits = 0666 & ~mode};
  auto created = co_await files->WriteFile(guard.lock(), Buffer(), options);
  if (created || created.error().code == Code::kAlreadyExists) co_return Status();
  created.error().message = "the lock file cannot be created: " + created.error().message;
  co_return Fail(std::move(created).error());
}

}  // namespace

Task<Result<proto::GuardResponse>> FileSystem::Guard(proto::GuardRequest request) {
  using Request = proto::GuardRequest;
  const bool sets = request.action() == Request::SET;
  const bool changes = sets || request.action() == Request::CLEAR || request.action() == Request::RESET ||
                       request.action() == Request::RESUME;
  auto response = co_await ChangeIf<proto::GuardResponse>(changes, proto::GUARD, request);
  if (sets && !response && response.error().code == Code::kNotFound) {
    PICKET_CO_TRY(co_await CreateLockFile(this, request, options_.allowed_mode()));
    response = co_await Change<proto::GuardResponse>(proto::GUARD, request);
  }
  co_return response;
}

}  // namespace picket
