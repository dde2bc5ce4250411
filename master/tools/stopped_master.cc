#include "master/tools/stopped_master.h"

#include "master/metadata/store/metadata_marker.h"
#include "master/tools/member_copy.h"

namespace picket {

Task<Result<std::unique_ptr<StoppedMaster>>> OpenStopped(Env* env, std::string path, GroupOptions options) {
  auto dir = co_await DataDir::Inspect(env, std::move(path), "master");
  if (!dir) co_return Fail(dir.error());
  auto secret = co_await LoadClusterSecret(&env->fs(), dir->Path(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  auto master = std::make_unique<StoppedMaster>(*env, std::move(options), std::move(*dir), std::move(*secret));
  auto group = co_await ReadGroupFile(&env->fs(), master->dir.path());
  if (!group) co_return Fail(group.error());
  master->group = std::move(*group);
  co_return master;
}

Task<Status> OpenStore(StoppedMaster* m) {
  const auto expected = co_await ReadMetadataMarker(&m->env.fs(), m->dir.path());
  if (!expected) co_return Fail(expected.error());
  if (m->group) PICKET_CO_TRY(co_await InstallMemberCopy(&m->env, m->secret, m->dir.path()));
  PICKET_CO_TRY(co_await m->store.Recover(*expected));
  PICKET_CO_TRY(co_await DataDir::Claim(&m->env, &m->dir));
  PICKET_CO_TRY(co_await m->store.PersistRecovered());
  if (m->store.applied().revision == 0) {  // it has never run, and a log must not be empty
    auto first = m->store.Stand();
    if (!first) co_return Fail(first.error());
    PICKET_CO_TRY(co_await m->store.Follow(std::vector{std::move(first->entry.bytes)}));
  }
  co_return co_await WriteMetadataMarker(&m->env.fs(), m->dir.path());
}

}  // namespace picket
