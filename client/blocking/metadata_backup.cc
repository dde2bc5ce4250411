#include "client/blocking/metadata_backup.h"

#include "client/blocking/private_loop.h"

namespace picket::client {

Result<MetadataBackup> BackupMetadata(const Options& options, const std::string& directory, bool replace) {
  return ConnectAndCall<MetadataBackup>(options, [&](FileSystem& files) {
    return picket::BackupMetadata(&files.env(), files.options(), directory, replace);
  });
}

}  // namespace picket::client
