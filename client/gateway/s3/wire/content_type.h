// What browsers make of an object's content type. Pure.
#pragma once

#include <string_view>

namespace picket::gateway::s3 {

// For an object that was stored without a type, by the extension of its name.
std::string_view GuessContentType(std::string_view key);
// Whether a browser that opens such a document may run scripts in it.
bool CanRunScripts(std::string_view content_type);

}  // namespace picket::gateway::s3
