// The console's queries. Each is one read-only request to the master, which judges it as the viewer's own.
// Runs on one executor.
#pragma once

#include <string>

#include "client/core/file_system.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

// How long a page waits for the master before it says that the cluster cannot be reached.
inline constexpr Nanos kConsoleQueryTimeout = 5s;

// The master's response, as by MessageJson. kNotFound for an unknown name; kInvalidArgument for a bad parameter.
Task<Result<std::string>> RunConsoleQuery(FileSystem* fs, std::string name, Url url);

}  // namespace picket::gateway
