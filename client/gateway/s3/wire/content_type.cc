#include "client/gateway/s3/wire/content_type.h"

#include <array>
#include <string>
#include <utility>

#include "client/gateway/http/http_parser.h"

namespace picket::gateway::s3 {

std::string_view GuessContentType(std::string_view key) {
  static constexpr auto kTypes = std::to_array<std::pair<std::string_view, std::string_view>>({
      {"avif", "image/avif"},
      {"bmp", "image/bmp"},
      {"css", "text/css"},
      {"csv", "text/csv"},
      {"flac", "audio/flac"},
      {"gif", "image/gif"},
      {"gz", "application/gzip"},
      {"heic", "image/heic"},
      {"htm", "text/html"},
      {"html", "text/html"},
      {"ico", "image/vnd.microsoft.icon"},
      {"jpeg", "image/jpeg"},
      {"jpg", "image/jpeg"},
      {"js", "text/javascript"},
      {"json", "application/json"},
      {"jxl", "image/jxl"},
      {"log", "text/plain"},
      {"m3u8", "application/vnd.apple.mpegurl"},
      {"m4a", "audio/mp4"},
      {"md", "text/markdown"},
      {"mjs", "text/javascript"},
      {"mov", "video/quicktime"},
      {"mp3", "audio/mpeg"},
      {"mp4", "video/mp4"},
      {"ogg", "audio/ogg"},
      {"otf", "font/otf"},
      {"pdf", "application/pdf"},
      {"png", "image/png"},
      {"svg", "image/svg+xml"},
      {"tar", "application/x-tar"},
      {"tif", "image/tiff"},
      {"tiff", "image/tiff"},
      {"ttf", "font/ttf"},
      {"txt", "text/plain"},
      {"vtt", "text/vtt"},
      {"wasm", "application/wasm"},
      {"wav", "audio/wav"},
      {"webm", "video/webm"},
      {"webp", "image/webp"},
      {"woff", "font/woff"},
      {"woff2", "font/woff2"},
      {"xhtml", "application/xhtml+xml"},
      {"xml", "application/xml"},
      {"zip", "application/zip"},
  });
  const std::string extension = key.contains('.') ? Lowered(key.substr(key.rfind('.') + 1)) : "";
  for (const auto& [known, type] : kTypes) {
    if (known == extension) return type;
  }
  return "application/octet-stream";
}

// All of the text is searched, because a browser takes the last type of a list.
bool CanRunScripts(std::string_view content_type) {
  const std::string type = Lowered(content_type);
  return type.contains("html") || type.contains("/xml") || type.contains("+xml") || type.contains("xsl") ||
         type.contains("multipart/");
}

}  // namespace picket::gateway::s3
