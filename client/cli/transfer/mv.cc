#include <fmt/format.h>

#include <map>

#include "client/cli/engine/copy/destination.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

// `source_of`: what this command has moved so far, by its new path.
void Move(Context& context, client::Client& client, const std::string& argument, const Destination& destination,
          bool force, const client::Conditions& conditions, std::map<std::string, std::string>* source_of) {
  const auto found = Expand(client, argument, context.options.globbing());
  if (!found) return context.Fail(argument, found.error());
  if (!FitConditions(context, conditions, found->size())) return;
  if (found->size() > 1 && !destination.is_directory) {
    return context.Fail(destination.path, kExitFailure, "with several sources, the destination must be a directory");
  }
  for (const client::FileStatus& source : *found) {
    const std::string target = destination.For(BaseName(source.path));
    if (const auto earlier = source_of->find(target); earlier != source_of->end()) {
      context.Fail(source.path, kExitConflict,
                   fmt::format("CONFLICT: not moved: {} is also the destination of {}", target, earlier->second));
    } else if (auto moved = client.Rename(source.path, target, force, conditions); !moved) {
      context.Fail(source.path, moved.error());
    } else {
      context.Succeed();
      source_of->emplace(target, source.path);
    }
  }
}

}  // namespace

int RunMv(Context& context, const std::vector<std::string>& args) {
  bool force = false;
  client::Conditions conditions;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-f,--force", force, "Replace an existing file");
  AddConditions(arguments, conditions);
  arguments.Positionals("paths", paths, 2, Arguments::kAnyNumber,
                        "Sources, then the destination; --if-absent tests the destination, the other conditions the source");
  if (auto code = arguments.Parse(args)) return *code;
  if (!FitConditions(context, conditions, paths.size() - 1)) return context.Finish();
  client::Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const auto destination = RemoteDestination(*client, paths.back(), paths.size() - 1, context.options.globbing());
  if (!destination) return context.FinishWith(paths.back(), destination.error());
  paths.pop_back();
  std::map<std::string, std::string> source_of;
  for (const std::string& argument : paths)
    Move(context, *client, argument, *destination, force, conditions, &source_of);
  return context.Finish();
}

}  // namespace picket::cli
