// JSON for HTTP responses.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "client/gateway/http/exchange.h"

namespace picket::gateway {

using Json = nlohmann::ordered_json;

// Control characters and the characters of markup are escaped, and invalid UTF-8 in a value is shown as \xNN. Use this
// instead of Json::dump, which throws on such bytes.
std::string JsonText(Json json);
void RespondWithJson(Exchange& http, unsigned status, Json json);

}  // namespace picket::gateway
