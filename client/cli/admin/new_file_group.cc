#include "client/cli/admin/new_file_group.h"

namespace picket::cli {

int RunNewFileGroup(Context& context, std::string_view word) {
  using enum client::NewFileGroup;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  std::optional<client::NewFileGroup> wanted;
  if (word == "directory") wanted = kDirectory;
  if (word == "creator") wanted = kCreator;
  const auto rule = client->NewFileGroupRule(wanted);
  if (!rule) {
    context.Fail("", rule.error());
  } else if (const char* const name = *rule == kDirectory ? "directory" : "creator"; context.options.json) {
    context.out.PrintJson({{"new_file_group", name}});
  } else {
    context.out.Print("What Hadoop clients create takes the group of its {}\n", name);
  }
  return context.Finish();
}

}  // namespace picket::cli
