// The target of an HTTP request: its path and parameters. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"

namespace picket::gateway {

class Url {
 public:
  // kInvalidArgument for a bad percent escape.
  static Result<Url> Parse(std::string_view target);

  const std::string& path() const { return path_; }
  // Names are in lower case. A parameter with an empty value counts as missing, and the last one of a name counts.
  std::string Text(std::string_view name, std::string_view fallback = "") const;
  std::vector<std::string> All(std::string_view name) const;
  bool Has(std::string_view name) const { return !Text(name).empty(); }
  // It was given, with an empty value.
  bool IsEmpty(std::string_view name) const;
  // Removes a parameter, and returns all its values, including empty ones.
  std::vector<std::string> Take(std::string_view name);
  void Add(std::string name, std::string value) { parameters_.emplace_back(std::move(name), std::move(value)); }
  // These keep the first bad value for problem(), and return the fallback.
  bool Boolean(std::string_view name, bool fallback);
  int64_t Number(std::string_view name, int64_t fallback, int64_t least, int64_t most = INT64_MAX, int base = 10);
  std::string Required(std::string_view name);
  const Status& problem() const { return problem_; }

 private:
  void Refuse(std::string_view name, std::string_view expected);

  std::string path_;
  std::vector<std::pair<std::string, std::string>> parameters_;
  Status problem_;
};

// Escapes everything but letters, digits, "-._~" and, optionally, '/'.
std::string PercentEncoded(std::string_view text, bool keep_slashes = true);
// An error quotes `label`, because a parameter's value may be a secret.
Result<std::string> PercentDecoded(std::string_view text, bool plus_is_space, std::string_view label);
// Removes what comes before the first `separator`, and that, from `text`.
std::string_view TakeUntil(char separator, std::string_view* text);

}  // namespace picket::gateway
