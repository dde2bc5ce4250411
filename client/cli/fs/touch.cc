#include <fmt/format.h>

#include <chrono>
#include <optional>

#include "client/cli/output/text.h"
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

struct TouchOptions {
  bool no_create = false;
  bool access = false;
  bool modification = false;
  std::optional<int64_t> time_ns;  // unset: now
  client::CreateOptions create;

  // There are no access times, so -a alone only creates.
  bool sets_time() const { return modification || !access; }
};

Result<> MakeEmpty(Client& client, const std::string& path, const TouchOptions& options) {
  auto writer = client.Create(path, options.create);
  if (!writer) return std::unexpected(writer.error());
  auto status = (*writer)->Close();
  if (status && options.time_ns && options.sets_time()) {
    status = client.SetTimes(path, *options.time_ns, OfObject({}, *status));
  }
  if (!status) return std::unexpected(status.error());
  return {};
}

Result<> Touch(Client& client, const std::string& path, const TouchOptions& options) {
  auto set = options.sets_time() ? client.SetTimes(path, options.time_ns.value_or(NowNs()), options.create.conditions)
                                 : client.Stat(path);
  if (set) return {};
  if (set.error().kind != ErrorKind::kNotFound) return std::unexpected(set.error());
  if (options.no_create) return {};
  auto made = MakeEmpty(client, path, options);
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
  TouchOptions options;
  options.create.replication = context.options.replication;
  options.create.chunk_size = context.options.chunk_size;
  client::Conditions& conditions = options.create.conditions;
  std::string time;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-c,--no-create", options.no_create, "Do not create missing files");
  if (!only_empty) {
    arguments.Flag("-m", options.modification, "Set the modification time, which is the default")
        .Flag("-a", options.access, "As in hdfs; access times are ignored, so without -m files are only created")
        .Text("-t", time, "TIMESTAMP", "Use this local time, written yyyyMMdd:HHmmss, instead of now");
  }
  AddConditions(arguments, conditions);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files");
  if (auto code = arguments.Parse(args)) return *code;
  if (!time.empty()) {
    options.time_ns = ParseLocalTimestamp(time);
    if (!options.time_ns) {
      return context.UsageError(fmt::format("\"{}\" is not a time from 1970 to 2261 written yyyyMMdd:HHmmss", time));
    }
  }
  if (!FitConditions(context, conditions, paths.size())) return context.Finish();
  Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  for (const std::string& argument : paths) {
    // Brackets and braces alone are more likely part of a new name than a pattern.
    const bool is_name = !context.options.hadoop_shell && argument.find_first_of("*?") == std::string::npos;
    const auto matches = NameOrMatches(*client, argument, is_name ? Globbing::kOff : context.options.globbing());
    if (!matches) {
      context.Fail(argument, matches.error());
      continue;
    }
    if (!FitConditions(context, conditions, matches->size())) continue;
    for (const std::string& path : *matches) {
      Result<> touched = only_empty ? CheckEmptyFile(*client, path) : Result<>();
      if (touched) touched = Touch(*client, path, options);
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
