// The JSON of WebHDFS. Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/hadoop/java_exception.h"
#include "proto/client_master.pb.h"

namespace picket::gateway {

// With its quotes. Control characters and the characters of markup are escaped; invalid UTF-8 is shown as \xNN.
std::string JsonString(std::string_view text);
std::string StatusJson(const proto::FileStatus& status, std::string_view path_suffix);
// `more`: further members, each after a comma. They go beside the exception and into it.
std::string ExceptionJson(const JavaException& exception, std::string_view more = "");

}  // namespace picket::gateway
