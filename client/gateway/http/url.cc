#include "client/gateway/http/url.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/printable.h"

namespace picket::gateway {

Result<std::string> PercentDecoded(std::string_view text, bool plus_is_space, std::string_view label) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      decoded += plus_is_space && text[i] == '+' ? ' ' : text[i];
      continue;
    }
    const auto byte = ParseNumber<unsigned char>(text.substr(i + 1, 2), 16);
    if (text.size() - i < 3 || !byte) {
      return Fail(Error(Code::kInvalidArgument,
                        fmt::format("'{}' has a '%' without two hex digits", Printable(Abbreviated(label))))
                      .WithNextStep("write '%' as %25"));
    }
    decoded += static_cast<char>(*byte);
    i += 2;
  }
  return decoded;
}

std::string_view TakeUntil(char separator, std::string_view* text) {
  const std::string_view taken = text->substr(0, text->find(separator));
  text->remove_prefix(std::min(taken.size() + 1, text->size()));
  return taken;
}

Result<Url> Url::Parse(std::string_view target) {
  Url url;
  const std::string_view encoded_path = TakeUntil('?', &target);
  PICKET_ASSIGN(path, PercentDecoded(encoded_path, false, encoded_path));
  url.path_ = std::move(path);
  while (!target.empty()) {
    std::string_view parameter = TakeUntil('&', &target);
    const std::string_view encoded_name = TakeUntil('=', &parameter);
    PICKET_ASSIGN(name, PercentDecoded(encoded_name, true, encoded_name));
    PICKET_ASSIGN(value, PercentDecoded(parameter, true, encoded_name));
    url.parameters_.emplace_back(Lowered(name), std::move(value));
  }
  return url;
}

std::vector<std::string> Url::All(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [key, value] : parameters_) {
    if (key == name && !value.empty()) values.push_back(value);
  }
  return values;
}

std::string Url::Text(std::string_view name, std::string_view fallback) const {
  for (size_t i = parameters_.size(); i-- > 0;) {
    if (parameters_[i].first == name && !parameters_[i].second.empty()) return parameters_[i].second;
  }
  return std::string(fallback);
}

bool Url::IsEmpty(std::string_view name) const {
  return !Has(name) && std::ranges::count(parameters_, name, &std::pair<std::string, std::string>::first) > 0;
}

std::vector<std::string> Url::Take(std::string_view name) {
  std::vector<std::string> values;
  for (auto& [key, value] : parameters_) {
    if (key == name) values.push_back(std::move(value));
  }
  std::erase_if(parameters_, [name](const auto& parameter) { return parameter.first == name; });
  return values;
}

void Url::Refuse(std::string_view name, std::string_view expected) {
  if (!problem_) return;
  problem_ = Fail(Code::kInvalidArgument, fmt::format("Invalid value for webhdfs parameter \"{}\": '{}' is not {}",
                                                      name, Printable(Abbreviated(Text(name))), expected));
}

bool Url::Boolean(std::string_view name, bool fallback) {
  const std::string value = Lowered(Text(name));
  if (value == "true" || value == "false") return value == "true";
  if (!value.empty()) Refuse(name, "true or false");
  return fallback;
}

int64_t Url::Number(std::string_view name, int64_t fallback, int64_t least, int64_t most, int base) {
  const std::string text = Text(name);
  if (text.empty()) return fallback;
  if (const auto value = ParseNumber<int64_t>(text, base); value && *value >= least && *value <= most) return *value;
  Refuse(name, base == 8 ? fmt::format("an octal number up to {:o}", most)
                         : fmt::format("a number from {} to {}", least, most));
  return fallback;
}

std::string Url::Required(std::string_view name) {
  if (!Has(name) && problem_)
    problem_ = Fail(Code::kInvalidArgument, fmt::format("the parameter \"{}\" is missing", name));
  return Text(name);
}

std::string PercentEncoded(std::string_view text, bool keep_slashes) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/";
  std::string encoded;
  for (const char c : text) {
    if (kPlain.contains(c) && (keep_slashes || c != '/')) {
      encoded += c;
    } else {
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

}  // namespace picket::gateway
