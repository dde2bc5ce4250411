// Local files and directories as the destination of a copy.
#pragma once

#include <memory>
#include <string>

#include "client/cli/engine/copy/attributes.h"
#include "client/cli/engine/copy/local_file.h"

namespace picket::cli {

// `fd` must outlive the result.
client::Result<std::unique_ptr<AttributeTarget>> LocalTargetOf(int fd);
// A symbolic link is refused, unless the path ends with a slash.
client::Result<std::unique_ptr<AttributeTarget>> OpenLocalTarget(const std::string& path, bool directory);
// A symbolic link or other special file itself, which is not opened.
client::Result<std::unique_ptr<AttributeTarget>> LocalSpecialTarget(const std::string& path);

// Begins a copy at `path`. It has `new_mode` less the umask, or is private if it is going to replace a file. A device,
// pipe or socket is replaced only with `replace_special`.
client::Result<PendingFile> BeginLocalCopy(const std::string& path, uint32_t new_mode, bool replace_special = false);
// kConflict if `path` is a device, pipe or socket.
client::Result<> CheckNotSpecial(const std::string& path);

// If `path` is a regular file, gives `fd` its user attributes, and with `permissions` its owner, group, mode and ACL.
// Set-ID bits are not kept. If the group cannot be kept, the new one gets no more rights than the others.
client::Result<> InheritLocalAttributes(int fd, const std::string& path, bool permissions);

}  // namespace picket::cli
