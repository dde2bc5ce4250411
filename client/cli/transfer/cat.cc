#include "client/cli/engine/copy/remote_source.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/write_options.h"
#include "client/cli/transfer/cat_file.h"

namespace picket::cli {

client::Result<> ReadPieces(client::Client& client, const std::string& path,
                            const std::function<client::Result<>(std::string_view)>& take) {
  auto reader = client.Open(path);
  if (!reader) return std::unexpected(reader.error());
  uint64_t written = 0;
  while (true) {
    const auto bytes = (*reader)->Next();
    if (!bytes) return std::unexpected(CauseOfFailedRead(client, (*reader)->status(), bytes.error()));
    if (bytes->empty()) break;
    if (auto taken = take(*bytes); !taken) return taken;
    written += bytes->size();
  }
  return CheckUnchanged(client, (*reader)->status(), written, Growth::kAllowed);
}

void CatFile(Context& context, client::Client& client, const std::string& path) {
  const auto read = ReadPieces(client, path, [&context](std::string_view bytes) {
    context.out.WriteBytes(bytes);
    return client::Result<>();
  });
  if (!read) return context.Fail(path, read.error());
  context.Succeed();
}

int ShowFiles(Context& context, const std::vector<std::string>& args,
              void (*show)(Context&, client::Client&, const std::string& path)) {
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files");
  AddHdfsIgnoreCrc(arguments);
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  for (const std::string& argument : paths) {
    for (const client::FileStatus& file : MatchesOf(context, *client, argument)) show(context, *client, file.path);
  }
  return context.Finish();
}

int RunCat(Context& context, const std::vector<std::string>& args) { return ShowFiles(context, args, CatFile); }

}  // namespace picket::cli
