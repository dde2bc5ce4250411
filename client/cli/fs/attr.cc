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
using client::FileStatus;

constexpr std::string_view kInherit = "inherit";

std::string TimeText(uint64_t ms) { return FormatDuration(std::chrono::milliseconds(ms)); }

// A value and the directory that says it.
struct Said {
  Json value;
  std::string text;
  std::string from;
};
struct Effective {
  Said replication{Json(), "the cluster's", ""};
  Said chunk_size{Json(), "the cluster's", ""};
  Said trash{Json(), "the cluster's", ""};
  client::CodingInfo coding;
};

client::Result<Effective> Look(Client& client, std::string path) {
  Effective out;
  if (auto coding = client.GetCoding(path)) {
    out.coding = std::move(*coding);
  } else if (coding.error().kind != client::ErrorKind::kUnsupported) {
    return std::unexpected(coding.error());
  }
  while (true) {
    const auto status = client.Stat(path);
    if (!status) return std::unexpected(status.error());
    if (out.replication.from.empty() && status->replication != 0) {
      out.replication = {status->replication, fmt::format("{}", status->replication), path};
    }
    if (out.chunk_size.from.empty() && status->chunk_size != 0) {
      out.chunk_size = {status->chunk_size, FormatSize(status->chunk_size), path};
    }
    if (out.trash.from.empty() && status->trash_retention_ms) {
      out.trash = {*status->trash_retention_ms, TimeText(*status->trash_retention_ms), path};
    }
    if (path == "/") return out;
    path = ParentPath(path);
  }
}

void WarnOfSmallChunks(Context& context, const std::string& path, const Effective& effective) {
  if (!effective.coding.policy || effective.chunk_size.from.empty()) return;
  const auto code = ErasureCode::Parse(effective.coding.policy->code);
  if (!code || FragmentLayout::Applies(*code, effective.chunk_size.value.get<uint64_t>())) return;
  context.Warn(path, fmt::format("new files will stay replicated: their chunk size is {}, and {} needs at least {} MiB",
                                 effective.chunk_size.text, code->Name(), code->data));
}

int Show(Context& context, Client& client, const std::vector<std::string>& paths, bool warns) {
  Json entries = Json::array();
  std::vector<std::vector<std::string>> rows;
  bool any_coding = false;
  for (const std::string& path : paths) {
    const auto found = Look(client, path);
    if (!found) {
      context.Fail(path, found.error());
      continue;
    }
    context.Succeed();
    const auto facts = [](const Said& said) {
      return Json{{"value", said.value}, {"from", said.from.empty() ? Json() : Json(said.from)}};
    };
    entries.push_back({{"path", path},
                       {"replication", facts(found->replication)},
                       {"chunk_size", facts(found->chunk_size)},
                       {"trash_retention_ms", facts(found->trash)},
                       {"coding", CodingPolicyFacts(found->coding)}});
    std::string from;
    for (const Said* said : {&found->replication, &found->chunk_size, &found->trash}) {
      if (!from.empty()) from += ", ";
      from += said->from.empty() ? "-" : context.out.Name(said->from);
    }
    const client::CodingInfo& coding = found->coding;
    any_coding = any_coding || coding.policy;
    if (warns && !coding.warning.empty()) context.Warn(path, coding.warning);
    if (warns) WarnOfSmallChunks(context, path, *found);
    rows.push_back({context.out.Name(path), found->replication.text, found->chunk_size.text, found->trash.text, from,
                    coding.policy ? CodingPolicyText(*coding.policy) : "-",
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

// The change that undoes `change` for a directory that was as `before`.
DirectoryDefaults UndoingDefaults(const DirectoryDefaults& change, const FileStatus& before) {
  DirectoryDefaults undo;
  if (change.replication) undo.replication = before.replication;
  if (change.chunk_size) undo.chunk_size = before.chunk_size;
  if (change.trash_retention_ms || change.inherit_trash_retention) {
    undo.trash_retention_ms = before.trash_retention_ms;
    undo.inherit_trash_retention = !before.trash_retention_ms;
  }
  return undo;
}

// Sets both or neither. The policy comes last, because conversions begin at once and cannot be taken back.
client::Result<client::CodingInfo> SetDefaultsAndCoding(Context& context, Client& client, const std::string& path,
                                                        const DirectoryDefaults& defaults,
                                                        const std::optional<client::CodingPolicy>& policy) {
  const auto before = client.Stat(path);
  if (!before) return std::unexpected(before.error());
  if (const auto set = client.SetDefaults(path, defaults); !set) return std::unexpected(set.error());
  auto coding = client.SetCoding(path, policy);
  if (coding) return coding;
  if (const auto undone = client.SetDefaults(path, UndoingDefaults(defaults, *before)); !undone) {
    context.Warn(path, "the other attributes remain set: " + undone.error().ToString());
  }
  return coding;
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
      const auto set =
          wished ? SetDefaultsAndCoding(context, *client, path, *defaults, *policy) : client->SetCoding(path, *policy);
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
      if (const auto effective = Look(*client, path)) WarnOfSmallChunks(context, path, *effective);
    }
    context.Succeed();
    done.push_back(path);
  }
  if (context.options.json) return Show(context, *client, done, false);
  return context.Finish();
}

}  // namespace picket::cli
