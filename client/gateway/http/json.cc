#include "client/gateway/http/json.h"

#include <utility>

#include "common/base/printable.h"
#include "common/base/utf8.h"

namespace picket::gateway {
namespace {

void EscapeInvalidUtf8(Json* json) {
  if (auto* const text = json->get_ptr<std::string*>()) {
    if (!IsUtf8(*text)) *text = WithValidUtf8(*text);
  } else if (json->is_structured()) {
    for (Json& element : *json) EscapeInvalidUtf8(&element);
  }
}

}  // namespace

std::string JsonText(Json json) {
  constexpr std::string_view kShortEscapes = "bfnrt";
  constexpr std::string_view kControls = "\b\f\n\r\t";
  EscapeInvalidUtf8(&json);
  // The characters that are escaped here can occur only inside strings.
  std::string text;
  bool in_escape = false;
  for (const char c : json.dump(-1, ' ', false, Json::error_handler_t::replace)) {
    if (in_escape && kShortEscapes.contains(c)) {
      text.back() = kControls[kShortEscapes.find(c)];  // gets its long escape below
    } else if (c == '<' || c == '>') {
      text += c == '<' ? "\\u003c" : "\\u003e";
    } else {
      text += c;
    }
    in_escape = !in_escape && c == '\\';
  }
  return WithUnicodeEscapes(text);
}

void RespondWithJson(Exchange& http, unsigned status, Json json) {
  http.Respond(status, kJsonType, JsonText(std::move(json)));
}

}  // namespace picket::gateway
