// The settings in Hadoop's XML files, which are in $HADOOP_CONF_DIR.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "picket/client.h"

namespace picket::cli {

// The properties of a file such as "core-site.xml". None if the variable is not set or the file cannot be opened.
client::Result<std::map<std::string, std::string>> ReadHadoopSite(std::string_view name);

}  // namespace picket::cli
