#include "client/blocking/error_map.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {

int RunRmdir(Context& context, const std::vector<std::string>& args) {
  bool ignore_non_empty = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("--ignore-fail-on-non-empty", ignore_non_empty, "A directory that is not empty stays, and is no error")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber, "Empty directories; they do not go to the trash");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  ForEachNamed(context, *client, paths, false, [&](const client::FileStatus& entry) -> client::Result<Json> {
    if (entry.type != client::FileType::kDirectory) {
      return client::PublicFailure(Code::kNotDirectory, "it is a file", "picket rm removes files");
    }
    // The condition keeps a file that has taken the name meanwhile from being removed.
    const auto removed = client->Remove(entry.path, {.skip_trash = true, .conditions = OfObject({}, entry)});
    if (removed) return Json{{"path", entry.path}};
    if (ignore_non_empty && removed.error().kind == client::ErrorKind::kNotEmpty) return Json();
    return std::unexpected(removed.error());
  });
  return context.Finish();
}

}  // namespace picket::cli
