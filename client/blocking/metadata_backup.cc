#include "client/blocking/metadata_backup.h"

#include "client/blocking/error_map.h"
#include "client/blocking/loop_thread.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"

namespace picket::client {

Result<MetadataBackup> BackupMetadata(const Options& options, const std::string& directory, bool replace) {
  auto settings = ResolveSettings(options);
  if (!settings) return PublicFailure(settings.error());
  if (auto good = CheckIdentity(&*settings); !good) return PublicFailure(good.error());
  LoopThread loop(std::move(*settings), options.on_wait);
  auto made = loop.Run<picket::Result<MetadataBackup>>([&](FileSystem& files) {
    return picket::BackupMetadata(&files.env(), files.options(), directory, replace);
  });
  if (!made) return PublicFailure(made.error());
  return std::move(*made);
}

}  // namespace picket::client
