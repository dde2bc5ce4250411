#include <algorithm>

#include "client/cli/output/facts.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/write_options.h"
#include "common/base/error.h"

namespace picket::cli {

int RunSetfacl(Context& context, const std::vector<std::string>& args) {
  using enum client::AclChange;
  struct Choice {
    client::AclChange change;
    const char* names;
    const char* help;
    bool chosen = false;
  };
  Choice choices[] = {{kModify, "-m,--modify", "Add or replace the entries"},
                      {kRemoveEntries, "-x,--remove", "Remove the entries, which are given without rights"},
                      {kSet, "--set", "Replace the access ACL, the default ACL or both by the entries"},
                      {kRemoveDefault, "-k,--remove-default", "Remove the default ACL"},
                      {kRemoveAll, "-b,--remove-all", "Remove all entries but those of the mode"}};
  const auto takes_entries = [&choices] { return choices[0].chosen || choices[1].chosen || choices[2].chosen; };
  bool recursive = false;
  std::vector<std::string> words;
  client::Conditions conditions;
  Arguments arguments(context);
  for (Choice& choice : choices) arguments.Flag(choice.names, choice.chosen, choice.help);
  arguments.Flag("-R,--recursive", recursive, "Include everything below directories")
      .Positionals("words", words, 1, Arguments::kAnyNumber,
                   "Entries such as user:ann:rw-,default:group::r-x, then paths")
      .Kinds([&](size_t index, const std::vector<std::string>&) {
        return index == 0 && takes_entries() ? WordKind::kText : WordKind::kRemotePath;
      });
  AddConditions(arguments, conditions);
  if (auto code = arguments.Parse(args)) return *code;
  if (std::ranges::count_if(choices, &Choice::chosen) != 1) {
    return context.UsageError("give exactly one of -m, -x, --set, -k and -b");
  }
  const client::AclChange change = std::ranges::find_if(choices, &Choice::chosen)->change;
  std::vector<client::AclEntry> entries;
  if (takes_entries()) {
    if (words.size() < 2) return context.UsageError("give the entries, and then at least one path");
    auto parsed = client::ParseAcl(words.front(), change != kRemoveEntries);
    if (!parsed) return context.UsageError(parsed.error().message);
    entries = std::move(*parsed);
    words.erase(words.begin());
  }
  std::vector<client::AclEntry> of_files = entries;
  if (recursive) std::erase_if(of_files, [](const client::AclEntry& entry) { return entry.is_default; });
  if (!FitConditions(context, conditions, recursive ? SIZE_MAX : words.size())) return context.Finish();
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  ForEachNamed(context, *client, words, recursive, [&](const client::FileStatus& status) -> client::Result<Json> {
    const auto& given = status.type == client::FileType::kFile ? of_files : entries;
    if (takes_entries() && given.empty()) return Json();
    PICKET_ASSIGN(changed, client->ChangeAcl(status.path, change, given, OfObject(conditions, status)));
    return FactsOf(changed);
  });
  return context.Finish();
}

}  // namespace picket::cli
