#include "client/blocking/metadata_backup.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"

namespace picket::client {

Result<MetadataBackup> BackupMetadata(const Options& options, const std::string& directory, bool replace) {
  const auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  auto made = RunOrStop<picket::Result<MetadataBackup>>(**loop, [&](FileSystem& files) {
    return picket::BackupMetadata(&files.env(), files.options(), directory, replace);
  });
  if (!made) return PublicFailure(made.error());
  return std::move(*made);
}

}  // namespace picket::client
