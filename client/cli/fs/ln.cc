// ln and readlink.
#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/destination.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {

int RunLn(Context& context, const std::vector<std::string>& args) {
  bool symbolic = false;
  bool force = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("-s,--symbolic", symbolic, "Create a symbolic link; its target is stored as it is written")
      .Flag("-f,--force", force, "Replace an existing file or link, atomically")
      .Positionals("paths", words, 2, 2, "What the link leads to, then the new name or its directory");
  arguments.Kinds([&symbolic](size_t index, const std::vector<std::string>&) {
    return index == 0 && symbolic ? WordKind::kText : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const auto destination = RemoteDestination(*client, words[1], 1);
  if (!destination) return context.FinishWith(words[1], destination.error());
  const std::string target = symbolic ? words[0] : ResolvePath(words[0], client->user());
  const std::string path =
      destination->For(BaseName(std::string_view(target).substr(0, target.find_last_not_of('/') + 1)));
  const auto made = symbolic ? client->Symlink(target, path, {.overwrite = force}) : client->Link(target, path, force);
  if (!made) {
    context.Fail(path, made.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"entries", Json::array({FactsOf(*made)})}});
  }
  return context.Finish();
}

int RunReadlink(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "Symbolic links");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  ForEachNamed(context, *client, paths, false, [&](const client::FileStatus& entry) -> client::Result<Json> {
    if (!IsSymlink(entry.special)) {
      return client::PublicFailure(Code::kUnsupported,
                                   fmt::format("it is {}, not a symbolic link", NamesOf(entry).phrase));
    }
    if (!context.options.json) context.out.Print("{}\n", context.out.Name(entry.special.target));
    return FactsOf(entry);
  });
  return context.Finish();
}

}  // namespace picket::cli
