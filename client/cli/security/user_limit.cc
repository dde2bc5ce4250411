#include "client/cli/security/user_limit.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/cli/output/table.h"
#include "common/base/number.h"
#include "picket/security.h"

namespace picket::cli {
namespace {

std::optional<double> ParseWeight(const std::string& text) {
  const double weight = ParseNumber<double>(text).value_or(0);
  return weight >= 0.01 && weight <= 100 ? std::optional(weight) : std::nullopt;
}

// Above 100 if it is no percentage.
uint32_t ParseDiskPercent(std::string_view text) {
  constexpr uint32_t kInvalid = 101;
  if (text.ends_with('%')) text.remove_suffix(1);
  return std::min(ParseNumber<uint32_t>(text).value_or(kInvalid), kInvalid);
}

void ShowUserLimits(Context& context, const std::vector<client::UserLimit>& limits) {
  if (context.options.json) return context.out.PrintJson({{"limits", UserLimitsAsJson(limits)}});
  PrintUserLimits(context.out, limits);
}

// Only a secure cluster knows its users. Names in parentheses are background work.
void WarnOfUnknownUser(Context& context, const std::string& user) {
  if (user.starts_with('(')) return;
  const auto known = client::ListPrincipals(context.ClientOptions());
  if (!known || known->empty() || std::ranges::count(*known, user, &client::Principal::name) > 0) return;
  context.Warn(user, "the cluster has no such user yet; see: picket user ls");
}

void ListUserLimits(Context& context, const std::optional<std::string>& user) {
  auto top = client::GetTopUsers(context.ClientOptions());
  if (!top) return context.Fail("", top.error());
  std::erase_if(top->limits, [&](const client::UserLimit& limit) { return user && limit.user != *user; });
  if (!top->limits.empty() || context.options.json) return ShowUserLimits(context, top->limits);
  context.out.Write(top->all_users ? "No limits\n" : "No limits to show; only superusers see those of other users\n");
}

}  // namespace

Json UserLimitsAsJson(const std::vector<client::UserLimit>& limits) {
  const auto or_null = [](const auto& value) { return value ? Json(*value) : Json(); };
  Json rows = Json::array();
  for (const client::UserLimit& limit : limits) {
    rows.push_back({{"user", limit.user},
                    {"weight", or_null(limit.weight)},
                    {"requests", or_null(limit.requests)},
                    {"disk_percent", or_null(limit.disk_percent)},
                    {"streams", or_null(limit.streams)}});
  }
  return rows;
}

void PrintUserLimits(Output& out, const std::vector<client::UserLimit>& limits) {
  using enum Table::Align;
  const auto text = [](const auto& value) { return value ? fmt::format("{}", *value) : "-"; };
  Table table({{"USER"}, {"WEIGHT", kRight}, {"REQUESTS/S", kRight}, {"DISK %", kRight}, {"STREAMS", kRight}});
  for (const client::UserLimit& limit : limits) {
    table.Add({out.Name(limit.user), text(limit.weight), text(limit.requests), text(limit.disk_percent),
               text(limit.streams)});
  }
  out.Write(table.Render());
}

void UserLimitCommand::AddTo(Arguments& arguments) {
  const auto take_percent = [this](const std::string& text) { disk_percent_ = ParseDiskPercent(text); };
  arguments.Texts("--weight", weights_, "N", "The user's share while others wait, from 0.01 to 100 (default: 1)")
      .Number("--requests", requests_, 0, 10'000'000, "At most so many requests a second to the master; 0: no cap")
      .Each("--disk-percent", take_percent, "N", "At most this share of each disk's time; 0: no cap")
      .Number("--streams", streams_, 0, 16'000, "At most so many transfers at a time at each gateway; 0: no cap")
      .Flag("--clear", clear_, "Remove the weight and the caps that are not given");
}

int UserLimitCommand::Run(Context& context, const std::optional<std::string>& user) const {
  client::UserLimit change{.user = user.value_or("")};
  if (clear_) change = {change.user, 0.0, 0U, 0U, 0U};
  if (requests_ != kNotGiven) change.requests = requests_;
  if (disk_percent_ != kNotGiven) change.disk_percent = disk_percent_;
  if (change.disk_percent > 100U) return context.UsageError("--disk-percent: give a whole number from 0 to 100");
  if (streams_ != kNotGiven) change.streams = streams_;
  for (const std::string& text : weights_) {
    change.weight = ParseWeight(text);
    if (!change.weight) return context.UsageError("--weight: give a number from 0.01 to 100");
  }
  const bool changes = change.weight || change.requests || change.disk_percent || change.streams;
  if (change.user.empty() && (changes || user)) return context.UsageError("limit: give a name");
  if (!changes) {
    ListUserLimits(context, user);
  } else if (const auto limit = client::SetUserLimit(context.ClientOptions(), change)) {
    if (!clear_) WarnOfUnknownUser(context, change.user);
    ShowUserLimits(context, {*limit});
  } else {
    context.Fail("", limit.error());
  }
  return context.Finish();
}

}  // namespace picket::cli
