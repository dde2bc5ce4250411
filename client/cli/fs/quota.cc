#include <fmt/format.h>

#include <optional>

#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/number.h"
#include "common/obs/bare_size.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Quota;

constexpr std::string_view kNone = "none";

std::string Number(std::optional<uint64_t> value, bool bytes) {
  if (!value) return std::string(kNone);
  return bytes ? HumanBytes(*value) : fmt::format("{}", *value);
}

struct Item {
  const char* key;
  Quota::Amount Quota::* amount;
  std::string_view holder;
  std::string_view effect;
};
constexpr Item kItems[] = {
    {"in_snapshots", &Quota::in_snapshots, "snapshots hold", "this is part of the usage (picket snapshot ls)"},
    {"in_overwrites", &Quota::in_overwrites, "unfinished overwrites hold", "they count once they are closed (picket lease ls)"},
    {"in_trash", &Quota::in_trash, "the trash holds", "this does not count, and is deleted when the room is needed"},
};

Json ItemisedFacts(const Quota& quota) {
  Json facts = FactsOf(quota);
  for (const Item& item : kItems) {
    const auto [names, bytes] = quota.*item.amount;
    if (names > 0 || bytes > 0) facts[item.key] = {{"names", names}, {"bytes", bytes}};
  }
  return facts;
}

// Not on standard output, where scripts expect only the table.
void ShowItems(Context& context, const Quota& quota) {
  for (const Item& item : kItems) {
    const auto [names, bytes] = quota.*item.amount;
    if (names == 0 && bytes == 0) continue;
    context.Warn(quota.path, fmt::format("{} {} and {} name{}; {}", item.holder, HumanBytes(bytes), names,
                                         names == 1 ? "" : "s", item.effect));
  }
}

void Show(Context& context, const std::vector<Quota>& quotas) {
  if (context.options.json) return context.out.PrintJson({{"quotas", JsonOfEach(quotas, ItemisedFacts)}});
  if (quotas.empty()) return context.out.Print("No quota.\n");
  using enum Table::Align;
  Table table({{"NAMES", kRight}, {"OF", kRight}, {"BYTES", kRight}, {"OF", kRight}, {"PATH"}});
  for (const Quota& quota : quotas) {
    table.Add({fmt::format("{}", quota.names), Number(quota.max_names, false), HumanBytes(quota.bytes),
               Number(quota.max_bytes, true), context.out.Name(quota.path)});
  }
  context.out.Write(table.Render());
  for (const Quota& quota : quotas) ShowItems(context, quota);
}

// False: a mistake, which has been reported.
bool Understand(Context& context, const std::string& names, const std::string& bytes, client::QuotaChange* change) {
  if (names == kNone) {
    change->clear_names = true;
  } else if (!names.empty()) {
    change->max_names = ParseNumber<uint64_t>(names);
    if (!change->max_names) {
      context.Fail("", kExitUsage, fmt::format("--names: \"{}\" is neither a number nor none", names));
      return false;
    }
  }
  if (bytes == kNone) {
    change->clear_bytes = true;
  } else if (!bytes.empty()) {
    change->max_bytes = ParseBytes(bytes);
    if (!change->max_bytes) {
      context.Fail("", kExitUsage, fmt::format("--bytes: \"{}\" is neither a size such as 10G nor none", bytes));
      return false;
    }
    if (const std::string mistake = MissingUnitMistake(bytes); !mistake.empty()) {
      context.Fail("", kExitUsage, "--bytes: " + mistake);
      return false;
    }
  }
  return true;
}

}  // namespace

int RunQuota(Context& context, const std::vector<std::string>& args) {
  std::string names;
  std::string bytes;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--names", names, "N", "Maximum number of files and directories, including itself, or \"none\"")
      .Text("--bytes", bytes, "SIZE",
            "Maximum bytes of all replicas, including snapshots, or \"none\"")
      .Words(words, Arguments::kAnyNumber);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (verb != "ls" && words.empty()) return context.UsageError(fmt::format("{}: a directory is missing", verb));
  client::QuotaChange change;
  if (!Understand(context, names, bytes, &change)) return context.Finish();
  if (verb == "clear") change.clear_names = change.clear_bytes = true;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (words.empty()) words.emplace_back("/");
  std::vector<Quota> shown;
  bool reached = false;
  for (const std::string& path : PathsOf(context, *client, words)) {
    if (verb == "ls") {
      auto quotas = client->Quotas(path);
      if (!quotas) {
        context.Fail(path, quotas.error());
        continue;
      }
      for (Quota& quota : *quotas) shown.push_back(std::move(quota));
    } else {
      auto quota = client->SetQuota(path, change);
      if (!quota) {
        context.Fail(path, quota.error());
        continue;
      }
      shown.push_back(std::move(*quota));
    }
    context.Succeed();
    reached = true;
  }
  if (context.options.json || reached) Show(context, shown);
  return context.Finish();
}

}  // namespace picket::cli
