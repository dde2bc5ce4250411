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
  EscapeInvalidUtf8(&json);
  // The characters that are escaped here can occur only inside strings.
  std::string text = WithUnicodeEscapes(json.dump(-1, ' ', false, Json::error_handler_t::replace));
  if (!text.contains('<') && !text.contains('>')) return text;
  std::string escaped;
  for (const char c : text) {
    if (c == '<' || c == '>') {
      escaped += c == '<' ? "\\u003c" : "\\u003e";
    } else {
      escaped += c;
    }
  }
  return escaped;
}

void RespondWithJson(Exchange& http, unsigned status, Json json) {
  http.Respond(status, kJsonType, JsonText(std::move(json)));
}

}  // namespace picket::gateway
