// JSON for HTTP responses.
#pragma once

#include <functional>
#include <nlohmann/json.hpp>
#include <string>

#include "client/gateway/http/exchange.h"

namespace picket::gateway {

using Json = nlohmann::ordered_json;

// Control characters and the characters of markup are written as \uNNNN, and invalid UTF-8 in a value is shown as \xNN.
// Use this instead of Json::dump, which throws on such bytes.
std::string JsonText(Json json);
void RespondWithJson(Exchange& http, unsigned status, Json json);

Json JsonArray(const auto& items, const auto& convert) {
  Json array = Json::array();
  for (const auto& item : items) array.push_back(std::invoke(convert, item));
  return array;
}

// One element to a line, for tools such as grep, and without the brackets.
std::string JsonLines(const auto& items, const auto& convert) {
  std::string lines;
  for (const auto& item : items) lines += (lines.empty() ? "" : ",\n") + JsonText(convert(item));
  return lines;
}

}  // namespace picket::gateway
