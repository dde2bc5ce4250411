#include "chunkserver/add_disk.h"

#include <fmt/format.h>

#include "chunkserver/disk/data_dirs.h"

namespace picket {

Task<Result<std::string>> AddDiskOffline(Env* env, std::string dir, std::string disk) {
  PICKET_CO_ASSIGN(opened, co_await DataDir::Open(env, std::move(dir), cs::kRole));
  std::map<std::string, std::string> files = {{cs::kSecretFile, ""}, {cs::kStateFile, ""}};
  for (auto& file : files) {
    PICKET_CO_ASSIGN(content, co_await ReadFile(&env->fs(), opened.Path(file.first)));
    file.second = std::move(content);
  }
  const DirIdentity& identity = opened.identity();
  PICKET_CO_TRY(co_await InitDataDir(env, disk, cs::kRole, identity.cluster, identity.server, std::move(files)));
  co_return fmt::format("{} now belongs to chunkserver {}; list it in `disks`", disk, ToString(identity.server));
}

}  // namespace picket
