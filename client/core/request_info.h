// What an error message or a log line says about its request. Pure.
#pragma once

#include <string>
#include <string_view>

namespace picket {

// A part that is not known is empty.
struct RequestInfo {
  std::string_view operation = {};  // the protocol's name for it; a literal
  std::string user = {};
  std::string path = {};  // as the client gave it
  std::string host = {};  // the client's; known if the user is
};

}  // namespace picket
