#include "master/tools/stopped_master.h"

#include "master/metadata/store/metadata_marker.h"
#include "master/tools/member_copy.h"

namespace picket {

Task<Result<std::unique_ptr<StoppedMaster>>> OpenStopped(Env* env, std::string path, GroupOptions options) {
  PICKET_CO_ASSIGN(dir, co_await DataDir::Inspect(env, std::move(path), "master"));
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), dir.Path(kSecretFile)));
  auto master = std::make_unique<StoppedMaster>(*env, std::move(options), std::move(dir), std::move(secret));
  PICKET_CO_ASSIGN(group, co_await ReadGroupFile(&env->fs(), master->dir.path()));
  master->group = std::move(group);
  co_return master;
}

Task<Status> OpenStore(StoppedMaster* m) {
  PICKET_CO_ASSIGN(expected, co_await ReadMetadataMarker(&m->env.fs(), m->dir.path()));
  if (m->group) PICKET_CO_TRY(co_await InstallMemberCopy(&m->env, m->secret, m->dir.path()));
  PICKET_CO_TRY(co_await m->store.Recover(expected));
  PICKET_CO_TRY(co_await DataDir::Claim(&m->env, &m->dir));
  PICKET_CO_TRY(co_await m->store.PersistRecovered());
  if (m->store.applied().revision == 0) {  // it has never run, and a log must not be empty
    PICKET_CO_ASSIGN(first, m->store.Stand());
    PICKET_CO_TRY(co_await m->store.Follow(std::vector{std::move(first.entry.bytes)}));
  }
  co_return co_await WriteMetadataMarker(&m->env.fs(), m->dir.path());
}

}  // namespace picket
