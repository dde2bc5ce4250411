// What Hadoop's shell takes from its environment: the user, the locks in its name, and the umask.
#pragma once

#include <string>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Both return the mistake, or "" if there is none.

// Reads HADOOP_USER_NAME and HADOOP_PROXY_USER. Refuses a token file, whose user and locks it could not honour.
std::string TakeHadoopUser(GlobalOptions& options);

// Adds the umask of core-site.xml, or Hadoop's default, to that of this process. Hadoop ignores the latter, but a
// script that has made it stricter must not get public files.
std::string AddHadoopUmask();

}  // namespace picket::cli
