// What directories say for the files below them.
#include <fmt/format.h>

#include <charconv>
#include <chrono>
#include <optional>

#include "client/cli/fs/coding_options.h"
#include "client/cli/fs/coding_wait.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/erasure/code.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

using client::Client;
using client::DirectoryDefaults;
using client::DirectoryPolicy;

constexpr std::string_view kInherit = "inherit";

std::string FactorText(uint64_t count) { return std::to_string(count); }
std::string TimeText(uint64_t ms) { return FormatDuration(std::chrono::milliseconds(ms)); }

using Inherited = std::optional<DirectoryPolicy::Inherited>;

std::string InheritedText(const Inherited& inherited, std::string (*format)(uint64_t)) {
  return inherited ? format(inherited->value) : "the cluster's";
}

Json InheritedFacts(const Inherited& inherited) {
  return {{"value", inherited ? Json(inherited->value) : Json()},
          {"from", inherited && !inherited->source.empty() ? Json(inherited->source) : Json()}};
}

void WarnOfSmallChunks(Context& context, const std::string& path, const DirectoryPolicy& effective) {
  if (!effective.coding.policy || !effective.chunk_size) return;
  const auto code = ErasureCode::Parse(effective.coding.policy->code);
  if (!code || FragmentLayout::Applies(*code, effective.chunk_size->value)) return;
  context.Warn(path, fmt::format("new files will stay replicated: their chunk size is {}, and {} needs at least {} MiB",
                                 FormatSize(effective.chunk_size->value), code->Name(), code->data));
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
    entries.push_back({{"path", path},
                       {"replication", InheritedFacts(found->replication)},
                       {"chunk_size", InheritedFacts(found->chunk_size)},
                       {"trash_retention_ms", InheritedFacts(found->trash_retention_ms)},
                       {"coding", CodingPolicyFacts(found->coding)}});
    std::string from;
    for (const Inherited& said : {found->replication, found->chunk_size, found->trash_retention_ms}) {
      if (!from.empty()) from += ", ";
      from += said && !said->source.empty() ? context.out.Name(said->source) : "-";
    }
    const client::CodingInfo& coding = found->coding;
    any_coding = any_coding || coding.policy;
    if (warns && !coding.warning.empty()) context.Warn(path, coding.warning);
    if (warns) WarnOfSmallChunks(context, path, *found);
    rows.push_back({context.out.Name(path), InheritedText(found->replication, FactorText),
                    InheritedText(found->chunk_size, FormatSize), InheritedText(found->trash_retention_ms, TimeText),
                    from, coding.policy ? CodingPolicyText(*coding.policy) : "-",
                    coding.policy ? context.out.Name(coding.directory) : "-"});
  }
  if (context.options.json) {
    context.out.PrintJson({{"entries", std::move(entries)}});
  } else if (!entries.empty()) {
    std::vector<Table::Column> columns = {{"PATH"}, {"REPLICATION"}, {"CHUNK SIZE"}, {"TRASH"}, {"SET ON"}};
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

struct Wishes {
  std::string replication;
  std::string chunk_size;
  std::string trash;
};

// nullopt: a mistake, which has been reported.
std::optional<DirectoryDefaults> Understand(Context& context, const Wishes& wishes) {
  DirectoryDefaults out;
  const auto mistake = [&](std::string_view option, const std::string& text, std::string_view wanted) {
    context.Fail("", kExitUsage, fmt::format("{}: \"{}\" is neither {} nor {}", option, text, wanted, kInherit));
    return std::nullopt;
  };
  if (const std::string& text = wishes.replication; !text.empty()) {
    uint32_t value = 0;
    const auto [end, bad] = std::from_chars(text.data(), text.data() + text.size(), value);
    const bool number = bad == std::errc() && end == text.data() + text.size() && value > 0;
    if (!number && text != kInherit) return mistake("--replication", text, "a number of replicas");
    out.replication = number ? value : 0;
  }
  if (const std::string& text = wishes.chunk_size; !text.empty()) {
    const auto bytes = ParseBytes(text);
    if ((!bytes || *bytes == 0) && text != kInherit) return mistake("--chunk-size", text, "a size such as 64M");
    out.chunk_size = bytes.value_or(0);
  }
  if (const std::string& text = wishes.trash; text == kInherit) {
    out.inherit_trash_retention = true;
  } else if (!text.empty()) {
    const auto time = ParseDuration(text);
    if (!time) return mistake("--trash", text, "a time such as 7d");
    out.trash_retention_ms = static_cast<uint64_t>(*time / std::chrono::milliseconds(1));
  }
  return out;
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
  Wishes wishes;
  CodingOptions coding;
  uint32_t timeout_ms = 0;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--replication", wishes.replication, "N", "Replication factor of new files, or \"inherit\" for the parent's")
      .Text("--chunk-size", wishes.chunk_size, "SIZE", "Chunk size of new files, or \"inherit\"")
      .Text("--trash", wishes.trash, "TIME", "How long the trash keeps what is deleted there, or \"inherit\"")
      .Duration("--timeout", timeout_ms, "Give up after this time, with exit code 6; default: never")
      .Words(words, Arguments::kAnyNumber);
  coding.AddTo(arguments);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (words.empty()) return context.UsageError("a directory is missing");
  const bool wished = !wishes.replication.empty() || !wishes.chunk_size.empty() || !wishes.trash.empty();
  const auto policy = coding.Parse();
  if (!policy) return context.UsageError(policy.error());
  if (verb == "set" && !wished && coding.code.empty()) {
    return context.UsageError("set: give --replication, --chunk-size, --trash or --coding");
  }
  const auto defaults = Understand(context, wishes);
  if (!defaults) return context.Finish();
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
      const auto set = wished ? client->SetPolicy(path, *defaults, *policy) : client->SetCoding(path, *policy);
      if (!set) {
        context.Fail(path, set.error());
        continue;
      }
      if (!set->warning.empty()) context.Warn(path, set->warning);
    } else if (const auto set = client->SetDefaults(path, *defaults); !set) {
      context.Fail(path, set.error());
      continue;
    }
    if (!coding.code.empty() || !wishes.chunk_size.empty()) {
      if (const auto effective = client->GetPolicy(path)) WarnOfSmallChunks(context, path, *effective);
    }
    context.Succeed();
    done.push_back(path);
  }
  if (context.options.json) return Show(context, *client, done, false);
  return context.Finish();
}

}  // namespace picket::cli
