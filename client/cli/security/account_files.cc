#include "client/cli/security/account_files.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "common/base/error.h"
#include "common/base/number.h"
#include "common/base/text_input.h"

namespace picket::cli {
namespace {

using AccountFields = std::vector<std::string_view>;

AccountFields SplitAccountText(std::string_view text, char separator) {
  AccountFields fields;
  for (size_t end = 0; end != std::string_view::npos; text.remove_prefix(end + 1)) {
    end = text.find(separator);
    fields.push_back(TrimSpace(text.substr(0, end)));
  }
  return fields;
}

// Each entry has a name, a password, `ids` numbers and further fields.
std::expected<std::vector<AccountFields>, std::string> AccountEntries(std::string_view text, std::string_view database,
                                                                      size_t field_count, size_t ids) {
  std::vector<AccountFields> entries;
  size_t number = 0;
  for (const std::string_view line : SplitAccountText(text, '\n')) {
    ++number;
    if (line.empty() || line.starts_with('#')) continue;
    const AccountFields& fields = entries.emplace_back(SplitAccountText(line, ':'));
    // A spreadsheet puts quotes around lines, which would make every user a new one.
    bool valid = fields.size() == field_count && !fields[0].empty() && !fields[0].starts_with('"');
    for (size_t i = 0; valid && i < ids; ++i) valid = ParseNumber<int64_t>(fields[2 + i]).has_value();
    if (valid) continue;
    return std::unexpected(
        fmt::format("line {0} of the {1} file is malformed; give the output of: getent {1}", number, database));
  }
  if (!entries.empty()) return entries;
  return std::unexpected(fmt::format("the {0} file is empty; give the output of: getent {0}", database));
}

}  // namespace

std::expected<std::vector<client::Account>, std::string> ParseAccountFiles(std::string_view passwd,
                                                                           std::string_view group, uint32_t min_uid) {
  PICKET_ASSIGN(users, AccountEntries(passwd, "passwd", 7, 2));
  PICKET_ASSIGN(groups, AccountEntries(group, "group", 4, 1));

  std::map<int64_t, std::string_view> group_names;
  std::map<std::string_view, std::set<std::string_view>> memberships;  // sorted, since a directory's order varies
  for (const AccountFields& entry : groups) {
    group_names.try_emplace(*ParseNumber<int64_t>(entry[2]), entry[0]);
    for (const std::string_view member : SplitAccountText(entry[3], ',')) memberships[member].insert(entry[0]);
  }
  std::vector<client::Account> accounts;
  for (const AccountFields& entry : users) {
    if (*ParseNumber<int64_t>(entry[2]) < min_uid) continue;
    const auto named = group_names.find(*ParseNumber<int64_t>(entry[3]));
    const std::string_view primary = named != group_names.end() ? named->second : entry[3];
    accounts.push_back({std::string(entry[0]), {std::string(primary)}});
    for (const std::string_view name : memberships[entry[0]]) {
      if (name != primary) accounts.back().groups.emplace_back(name);
    }
  }
  return accounts;
}

}  // namespace picket::cli
