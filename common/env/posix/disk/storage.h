// Finds out from the kernel what lies below a path: its file system, and whether that is encrypted. Every call may
// block.
#pragma once

#include <string>

#include "common/base/error.h"
#include "common/env/volume.h"

namespace picket::posix {

// See VolumeFs::InspectStorage.
Result<StorageInfo> InspectStorageOf(const std::string& path);

// `device` is a block device's directory in sysfs. kLuks only if every way down from it meets a LUKS mapping.
Encryption EncryptionOfDevice(const std::string& device);
// The same for all devices in a directory of sysfs. kUnknown if it has none.
Encryption EncryptionOfDevicesIn(const std::string& directory);

// kIoError if `path` is in a directory for which fscrypt lacks the key, or is such a directory. The names in it are
// then scrambled, so every file seems to be absent.
Status CheckUnlocked(const std::string& path);

}  // namespace picket::posix
