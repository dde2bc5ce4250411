// Where this machine's etcd program is, and whether its version will do.
#pragma once

#include <optional>
#include <string>

#include "client/cli/launch/result.h"
#include "common/base/etcd_version.h"

namespace picket::cli::dev {

// $PICKET_ETCD_PROGRAM, or else `etcd` on the PATH.
DevResult<std::string> FindEtcdProgram();
// What the program says its version is, possibly followed by further lines. Empty if it does not say.
std::string VersionOfEtcdProgram(const std::string& program);
// The text of an environment file, with the names that this version of etcd has for its settings. Pure.
std::string SettingsForEtcdVersion(std::string settings, const std::string& version);
// Asks the program for its version. The text is a whole message, with the next step. Nothing if it does not say.
std::optional<EtcdShortcoming> ShortcomingOfEtcdProgram(const std::string& program);

}  // namespace picket::cli::dev
