// The expression of `hdfs dfs -find` (-name, -iname, -print, -print0, an implied or explicit -a), -type and -public.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::cli {

class FindExpression {
 public:
  // Moves the expression out of `args`, which keeps the paths and the options. An error is a message for the user.
  static std::expected<FindExpression, std::string> Take(std::vector<std::string>& args);

  // One byte for each time that the entry's path is to be printed: the byte that ends the path.
  std::string Evaluate(const client::FileStatus& entry) const;

 private:
  struct Primary {
    std::optional<char> prints;         // an action; otherwise a test of the name
    std::vector<std::string> patterns;  // one of them must match
    bool ignore_case = false;
    std::optional<char> type = {};  // a test of the type instead
    bool by_acl = false;            // a test for either of these reasons to be public instead
    bool by_policy = false;
  };

  std::vector<Primary> primaries_;
};

}  // namespace picket::cli
