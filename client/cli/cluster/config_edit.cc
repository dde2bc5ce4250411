#include "client/cli/cluster/config_edit.h"

#include <fmt/format.h>

#include "common/obs/toml.h"

namespace picket::cli::setup {

DevResult<std::string> WithSettings(std::string text, const std::map<std::string, std::string>& settings,
                                    const std::string& path) {
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  for (const auto& [key, toml] : settings) {
    const auto values = ParseToml(text, path);
    if (!values) return DevFail(kExitUsage, "", values.error().message);
    size_t begin = text.size();
    size_t end = text.size();
    if (const auto present = values->find(key); present != values->end()) {
      begin = 0;
      for (uint32_t line = 1; line < present->second.line; ++line) begin = text.find('\n', begin) + 1;
      // An array may have several lines.
      end = text.find('\n', begin) + 1;
      while (end < text.size() && !ParseToml(text.substr(begin, end - begin), path)) end = text.find('\n', end) + 1;
    }
    text.replace(begin, end - begin, fmt::format("{} = {}\n", key, toml));
    const auto edited = ParseToml(text, path);
    if (!edited || !edited->contains(key) || edited->size() < values->size()) {
      return DevFail(kExitUsage, path, fmt::format("cannot be changed; write {} = {} there yourself", key, toml));
    }
  }
  return text;
}

}  // namespace picket::cli::setup
