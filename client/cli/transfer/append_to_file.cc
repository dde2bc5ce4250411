#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/quota_check.h"
#include "client/cli/engine/copy/upload.h"
#include "client/cli/output/facts.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

struct AppendFlags {
  bool no_create = false;
  bool sync = false;
  bool no_sync = false;
  bool new_block = false;
  client::Conditions conditions;
  HoldOptions hold;

  client::AppendOptions Options() const {
    client::AppendOptions options{.create = !no_create, .sync_on_close = !no_sync, .conditions = conditions};
    hold.ApplyTo(options);
    return options;
  }
};

}  // namespace

int RunAppendToFile(Context& context, const std::vector<std::string>& args) {
  AppendFlags flags;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("--no-create", flags.no_create, "A missing file is an error")
      .Flag("--sync", flags.sync, "Sync to disk whenever the input pauses (hsync instead of hflush)")
      .Flag("--no-sync", flags.no_sync, "Do not wait for the replicas to sync to disk")
      .Flag("-n", flags.new_block, "As in hdfs; the last chunk is always filled before a new one begins");
  AddConditions(arguments, flags.conditions);
  flags.hold.AddTo(arguments);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber,
                        "Local files, - or nothing for standard input, then the file to append to");
  arguments.Kinds(Arguments::LocalThenRemote);
  if (auto code = arguments.Parse(args)) return *code;

  std::vector<std::string> names(paths.begin(), paths.end() - 1);
  if (names.empty()) names.emplace_back("-");
  // Every local file is opened before the first byte moves.
  std::vector<LocalSource> inputs;
  for (const std::string& name : names) {
    auto input = LocalSource::OfArgument(name);
    if (!input) return context.FinishWith(name, input.error());
    inputs.push_back(std::move(*input));
  }
  std::vector<ByteSource> sources;
  uint64_t known_bytes = 0;
  uint32_t common_mode = 0666;
  for (LocalSource& input : inputs) {
    sources.push_back(ByteSourceOf(&input));
    common_mode &= input.mode();
    known_bytes += input.known_bytes();
  }
  client::Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const auto target = TargetPath(*client, paths.back(), context.options.globbing());
  if (!target) return context.FinishWith(paths.back(), target.error());
  const std::string& path = *target;
  if (auto fits = CheckQuotaForWrite(*client, path, known_bytes); !fits) return context.FinishWith(path, fits.error());
  client::AppendOptions options = flags.Options();
  options.made.mode = NewCopyMode(context.options, {.mode = common_mode}) | client::kApplyUmask;
  options.made.replication = context.options.replication;
  options.made.chunk_size = context.options.chunk_size;
  client::Result<client::FileStatus> appended;
  {
    Progress progress(context.diagnostics);
    progress.SetName(std::string(BaseName(path)));
    appended = Append(context, *client, progress, sources, path, options, flags.sync);
  }
  if (!appended) {
    context.Fail(path, appended.error());
  } else {
    context.Succeed();
    if (context.options.json) context.out.PrintJson(FactsOf(*appended));
  }
  return context.Finish();
}

}  // namespace picket::cli
