// What directories say for the files below them.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "client/cli/fs/coding_options.h"
#include "client/cli/fs/coding_wait.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/erasure/code.h"
#include "common/base/number.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

using client::Client;
using client::DirectoryDefaults;
using client::DirectoryPolicy;

constexpr std::string_view kInherit = "inherit";

std::string FactorText(uint64_t count) { return std::to_string(count); }
std::string TimeText(uint64_t ms) { return FormatDuration(std::chrono::milliseconds(ms)); }

// Each fills in `out`, also for "inherit", and returns whether `text` is a value.
bool TakeFactor(const std::string& text, DirectoryDefaults* out) {
  out->replication = ParseNumber<uint32_t>(text).value_or(0);
  return out->replication != 0U;
}
bool TakeChunkSize(const std::string& text, DirectoryDefaults* out) {
  out->chunk_size = ParseBytes(text).value_or(0);
  return out->chunk_size != 0U;
}
bool TakeRetention(const std::string& text, DirectoryDefaults* out) {
  out->inherit_trash_retention = text == kInherit;
  const auto time = ParseDuration(text);
  if (time) out->trash_retention_ms = static_cast<uint64_t>(*time / std::chrono::milliseconds(1));
  return time.has_value();
}

struct DirectoryAttribute {
  const char* name;  // in DirectoryPolicy::defaults and in JSON
  const char* column;
  std::string (*format)(uint64_t);
  bool (*take)(const std::string&, DirectoryDefaults*);
  const char* option;
  const char* metavar;
  const char* expected;
  const char* help;
};
constexpr auto kDirectoryAttributes = std::to_array<DirectoryAttribute>({
    {"replication", "REPLICATION", FactorText, TakeFactor, "--replication", "N", "a number of replicas",
     "Replication factor of new files, or \"inherit\" for the parent's"},
    {"chunk_size", "CHUNK SIZE", FormatSize, TakeChunkSize, "--chunk-size", "SIZE", "a size such as 64M",
     "Chunk size of new files, or \"inherit\""},
    {"trash_retention_ms", "TRASH", TimeText, TakeRetention, "--trash", "TIME", "a time such as 7d",
     "How long the trash keeps what is deleted there, or \"inherit\""},
});

void WarnOfSmallChunks(Context& context, const std::string& path, const DirectoryPolicy& effective) {
  const auto size = effective.defaults.find("chunk_size");
  if (!effective.coding.policy || size == effective.defaults.end()) return;
  const auto code = ErasureCode::Parse(effective.coding.policy->code);
  if (!code || FragmentLayout::Applies(*code, size->second.value)) return;
  context.Warn(path, fmt::format("new files will stay replicated: their chunk size is {}, and {} needs at least {} MiB",
                                 FormatSize(size->second.value), code->Name(), code->data));
}

int Show(Context& context, Client& client, const std::vector<std::string>& paths, bool warns) {
  Json entries = Json::array();
  std::vector<std::vector<std::string>> rows;
  bool any_coding = false;
  for (const std::string& path : paths) {
    const auto found = client.GetPolicy(path);
    if (!found) {
      context.Fail(path, found.error());
      continue;
    }
    context.Succeed();
    Json& entry = entries.emplace_back(Json{{"path", path}});
    std::vector<std::string>& row = rows.emplace_back(1, context.out.Name(path));
    std::string from;
    for (const DirectoryAttribute& attribute : kDirectoryAttributes) {
      const auto said = found->defaults.find(attribute.name);
      const bool is_set = said != found->defaults.end();
      const std::string source = is_set ? said->second.source : "";
      entry[attribute.name] = {{"value", is_set ? Json(said->second.value) : Json()},
                               {"from", source.empty() ? Json() : Json(source)}};
      row.push_back(is_set ? attribute.format(said->second.value) : "the cluster's");
      if (!from.empty()) from += ", ";
      from += source.empty() ? "-" : context.out.Name(source);
    }
    const client::CodingInfo& coding = found->coding;
    any_coding = any_coding || coding.policy;
    if (warns && !coding.warning.empty()) context.Warn(path, coding.warning);
    if (warns) WarnOfSmallChunks(context, path, *found);
    entry["coding"] = CodingPolicyFacts(coding);
    row.insert(row.end(), {from, coding.policy ? CodingPolicyText(*coding.policy) : "-",
                           coding.policy ? context.out.Name(coding.directory) : "-"});
  }
  if (context.options.json) {
    context.out.PrintJson({{"entries", std::move(entries)}});
  } else if (!entries.empty()) {
    std::vector<Table::Column> columns = {{"PATH"}};
    for (const DirectoryAttribute& attribute : kDirectoryAttributes) columns.push_back({attribute.column});
    columns.push_back({"SET ON"});
    if (any_coding) columns.insert(columns.end(), {{"CODING"}, {"CODING SET ON"}});
    Table table(columns);
    for (std::vector<std::string>& row : rows) {
      row.resize(columns.size());
      table.Add(std::move(row));
    }
    context.out.Write(table.Render());
  }
  return context.Finish();
}

// Reports and removes the symbolic links among `paths`.
void RefuseSymlinks(Context& context, Client& client, std::vector<std::string>* paths) {
  std::erase_if(*paths, [&](const std::string& path) {
    const auto status = client.Stat(path);
    if (!status || !IsSymlink(status->special)) return false;
    context.Fail(path, kExitUsage,
                 fmt::format("it is a symbolic link to '{}', which is not followed; name its target",
                             Escaped(status->special.target)));
    return true;
  });
}

}  // namespace

int RunAttr(Context& context, const std::vector<std::string>& args) {
  std::array<std::string, kDirectoryAttributes.size()> wishes;
  CodingOptions coding;
  uint32_t timeout_ms = 0;
  std::vector<std::string> words;
  Arguments arguments(context);
  for (size_t i = 0; i < wishes.size(); ++i) {
    const DirectoryAttribute& attribute = kDirectoryAttributes[i];
    arguments.Text(attribute.option, wishes[i], attribute.metavar, attribute.help);
  }
  arguments.Duration("--timeout", timeout_ms, "Give up after this time, with exit code 6; default: never")
      .Words(words, Arguments::kAnyNumber);
  coding.AddTo(arguments);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (words.empty()) return context.UsageError("a directory is missing");
  const auto policy = coding.Parse();
  if (!policy) return context.UsageError(policy.error());
  if (verb == "set" && std::ranges::all_of(wishes, &std::string::empty) && coding.code.empty()) {
    return context.UsageError("set: give --replication, --chunk-size, --trash or --coding");
  }
  DirectoryDefaults defaults;
  for (size_t i = 0; i < wishes.size(); ++i) {
    const DirectoryAttribute& attribute = kDirectoryAttributes[i];
    if (wishes[i].empty() || attribute.take(wishes[i], &defaults) || wishes[i] == kInherit) continue;
    context.Fail("", kExitUsage,
                 fmt::format("{}: \"{}\" is neither {} nor inherit", attribute.option, wishes[i], attribute.expected));
    return context.Finish();
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  std::vector<std::string> paths = PathsOf(context, *client, words);
  if (verb == "wait" || !coding.code.empty()) RefuseSymlinks(context, *client, &paths);
  if (verb == "wait") {
    WaitForCoding(context, *client, paths, timeout_ms);
    return context.Finish();
  }
  if (verb != "set") return Show(context, *client, paths, true);
  std::vector<std::string> done;
  for (const std::string& path : paths) {
    if (!coding.code.empty()) {
      const auto set = client->SetPolicy(path, defaults, *policy);
      if (!set) {
        context.Fail(path, set.error());
        continue;
      }
      if (!set->warning.empty()) context.Warn(path, set->warning);
    } else if (const auto set = client->SetDefaults(path, defaults); !set) {
      context.Fail(path, set.error());
      continue;
    }
    if (!coding.code.empty() || defaults.chunk_size) {
      if (const auto effective = client->GetPolicy(path)) WarnOfSmallChunks(context, path, *effective);
    }
    context.Succeed();
    done.push_back(path);
  }
  if (context.options.json) return Show(context, *client, done, false);
  return context.Finish();
}

}  // namespace picket::cli
