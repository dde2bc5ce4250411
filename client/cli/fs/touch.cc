#include <chrono>

#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

using client::Client;
using client::ErrorKind;
using client::Result;

int64_t NowNs() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::nanoseconds>(now).count();
}

Result<> MakeEmpty(Client& client, const std::string& path, const client::Conditions& conditions) {
  auto writer = client.Create(path, {.conditions = conditions});
  if (!writer) return std::unexpected(writer.error());
  if (auto closed = (*writer)->Close(); !closed) return std::unexpected(closed.error());
  return {};
}

Result<> Touch(Client& client, const std::string& path, bool create, const client::Conditions& conditions) {
  auto set = client.SetTimes(path, NowNs(), conditions);
  if (set) return {};
  if (set.error().kind != ErrorKind::kNotFound) return std::unexpected(set.error());
  if (!create) return {};
  auto made = MakeEmpty(client, path, conditions);
  // Somebody else was faster: then it is there, and new.
  if (!made && made.error().kind == ErrorKind::kAlreadyExists) return {};
  return made;
}

// What touchz demands of a path that exists.
Result<> CheckEmptyFile(Client& client, const std::string& path) {
  const auto status = client.Stat(path);
  if (!status) return status.error().kind == ErrorKind::kNotFound ? Result<>() : std::unexpected(status.error());
  if (status->type == client::FileType::kDirectory) {
    return std::unexpected(client::Error{ErrorKind::kIsDirectory, "IS_DIRECTORY", "it is a directory"});
  }
  if (status->length == 0 && !status->open) return {};
  return std::unexpected(client::Error{ErrorKind::kNotEmpty, "NOT_EMPTY",
                                       status->open ? "the file is open for writing" : "not a zero-length file",
                                       "picket touch sets the time of any file"});
}

int TouchPaths(Context& context, const std::vector<std::string>& args, bool only_empty) {
  bool no_create = false;
  client::Conditions conditions;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-c,--no-create", no_create, "Leave alone what does not exist");
  AddConditions(arguments, conditions);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files");
  if (auto code = arguments.Parse(args)) return *code;
  if (!FitConditions(context, conditions, paths.size())) return context.Finish();
  Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  for (const std::string& argument : paths) {
    // Brackets and braces alone are more likely part of a new name than a pattern.
    const bool is_name = context.options.no_glob || argument.find_first_of("*?") == std::string::npos;
    const auto matches = NameOrMatches(*client, argument, is_name);
    if (!matches) {
      context.Fail(argument, matches.error());
      continue;
    }
    if (!FitConditions(context, conditions, matches->size())) continue;
    for (const std::string& path : *matches) {
      Result<> touched = only_empty ? CheckEmptyFile(*client, path) : Result<>();
      if (touched) touched = Touch(*client, path, !no_create, conditions);
      if (!touched) {
        context.Fail(path, touched.error());
      } else {
        context.Succeed();
      }
    }
  }
  return context.Finish();
}

}  // namespace

int RunTouch(Context& context, const std::vector<std::string>& args) { return TouchPaths(context, args, false); }

int RunTouchz(Context& context, const std::vector<std::string>& args) { return TouchPaths(context, args, true); }

}  // namespace picket::cli
