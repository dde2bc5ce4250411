#include <fmt/format.h>

#include <algorithm>

#include "client/blocking/mirror_calls.h"
#include "client/cli/engine/copy/destination.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/copy/quota_check.h"
#include "client/cli/engine/copy/remote_tree.h"
#include "client/cli/engine/tree/cp_steps.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/cluster_pair.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/uri.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;

struct CpOptions {
  bool force = false;
  bool preserve = false;
  bool hadoop_shell = false;  // its -p leaves ACLs out
  bool no_reflink = false;
  std::string attributes;         // the letters of hdfs's -ptopax
  uint32_t threads = 0;           // 0: not given
  client::Conditions conditions;  // of the target

  bool replace() const { return force || conditions.if_version || conditions.if_revision; }
  Preserved preserved() const {
    const auto has = [this](char letter) { return preserve || attributes.contains(letter); };
    return {.time = has('t'),
            .mode = has('p') || has('a'),
            .owner = has('o'),
            .xattrs = attributes.contains('x'),
            .acl = attributes.contains('a') || (preserve && !hadoop_shell)};
  }
};

// A copy of /a/a to /a would write /a/a/a over the source itself.
bool CopiesOverItself(Client& client, const std::string& source, const std::string& target) {
  return IsWithin(source, target) && client.Stat(JoinPath(source, source.substr(JoinPath(target, "").size())));
}

void AddSources(Context& context, Client& client, const std::string& argument, const Destination& destination,
                bool same_cluster, std::vector<RemoteRoot>* roots) {
  const auto found = Expand(client, argument, context.options.globbing());
  if (!found) return context.Fail(argument, found.error());
  if (found->size() > 1 && !destination.is_directory) {
    return context.Fail(destination.path, kExitFailure, "with several sources, the destination must be a directory");
  }
  for (const FileStatus& source : *found) {
    const std::string target = destination.For(BaseName(source.path));
    if (same_cluster && (IsWithin(target, source.path) || CopiesOverItself(client, source.path, target))) {
      context.Fail(source.path, kExitUsage, fmt::format("cannot be copied onto or into itself ({})", target));
    } else {
      roots->push_back({source, target});
    }
  }
}

client::Result<uint32_t> ReplicationOfNewFiles(Client& client, const Destination& destination) {
  const std::string directory = destination.is_directory ? destination.path : ParentPath(destination.path);
  const auto policy = client.GetPolicy(directory);
  if (!policy) return std::unexpected(policy.error());
  const auto set = policy->defaults.find("replication");
  if (set != policy->defaults.end()) return static_cast<uint32_t>(set->second.value);
  return client::DefaultReplication(client, directory);
}

constexpr std::string_view kAttributeLetters = "topax";

// Turns hdfs's -ptopax into --attributes=topax. "-pp" and "-pt 4" stay bundles of short options.
std::string RespellPreserve(const std::string& arg, const std::string& next, size_t /*positionals*/) {
  const bool letters =
      arg.size() > 2 && arg.starts_with("-p") && arg.find_first_not_of(kAttributeLetters, 2) == std::string::npos;
  const bool threads = arg == "-pt" && !next.empty() && next.find_first_not_of("0123456789") == std::string::npos;
  return letters && !threads && arg != "-pp" ? "--attributes=" + arg.substr(2) : arg;
}

bool IsFileUri(const std::string& word) {
  const auto uri = ParseUri(word);
  return uri && uri->is_file();
}

// A copy from or to a file: URI is a put or a get.
int CopyLocal(Context& context, const CpOptions& options, const std::vector<std::string>& paths) {
  const bool download = IsFileUri(paths.back());
  const auto local = static_cast<size_t>(std::ranges::count_if(paths, IsFileUri));
  if (local != (download ? 1 : paths.size() - 1)) {
    return context.UsageError("either all sources or only the destination can be file: URIs");
  }
  const client::Conditions& conditions = options.conditions;
  if (!options.attributes.empty() || conditions.if_absent || conditions.if_revision || conditions.if_version) {
    return context.UsageError("-p with letters and conditions are for copies within the store; use picket put or get");
  }
  std::vector<std::string> args;
  if (options.threads != 0) args.push_back(fmt::format("--threads={}", options.threads));
  if (options.force) args.emplace_back("-f");
  if (options.preserve) args.emplace_back("-p");
  args.emplace_back("--");
  args.insert(args.end(), paths.begin(), paths.end());
  return download ? RunGet(context, args) : RunPut(context, args);
}

}  // namespace

int RunCp(Context& context, const std::vector<std::string>& args) {
  CpOptions options;
  options.hadoop_shell = context.options.hadoop_shell;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-f,--force", options.force, "Replace existing files")
      .Flag("-p,--preserve", options.preserve, "Keep modes, ACLs, modification times, owners and groups")
      .Text(
          "--attributes", options.attributes, "LETTERS",
          "Keep t times, o owners and groups, p modes, a modes and ACLs, x extended attributes (also spelled -ptopax)")
      .Flag("--no-reflink", options.no_reflink, "Write new replicas also where a copy could share those of its source")
      .Rewrite(RespellPreserve)
      .Number("-t,--threads", options.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)");
  PairCredentials credentials;
  credentials.AddTo(arguments);
  AddRecursive(arguments);
  AddHdfsDirect(arguments);
  AddHdfsQueueSize(arguments);
  AddConditions(arguments, options.conditions);
  arguments.Positionals("paths", paths, 2, Arguments::kAnyNumber,
                        "Sources (directories with all in them), then the destination");
  arguments.Kinds([](size_t index, const std::vector<std::string>& words) {
    return IsFileUri(words[index]) ? WordKind::kText : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (options.attributes.find_first_not_of(kAttributeLetters) != std::string::npos) {
    return context.UsageError(fmt::format("\"{}\" has letters other than t, o, p, a and x", options.attributes));
  }
  if (std::ranges::any_of(paths, IsFileUri)) return CopyLocal(context, options, paths);
  const auto clusters = ConnectPair(context, credentials, /*for_writing=*/true);
  if (!clusters) return context.Finish();
  Client* client = clusters->target.client;
  Client& from = *clusters->source.client;
  const auto destination = RemoteDestination(*client, paths.back(), paths.size() - 1, context.options.globbing());
  if (!destination) return context.FinishWith(paths.back(), destination.error());
  paths.pop_back();
  // Hadoop's copy is a new file like any other, also if its source has only one replica.
  if (options.hadoop_shell && context.options.replication == 0) {
    const auto replication = ReplicationOfNewFiles(*client, *destination);
    if (!replication) return context.FinishWith(destination->path, replication.error());
    context.options.replication = *replication;
  }

  std::vector<RemoteRoot> roots;
  for (const std::string& argument : paths) AddSources(context, from, argument, *destination, !clusters->apart(), &roots);
  const Walk walk = [&, sources = RemoteWalk(from, std::move(roots))](const Sink& sink) {
    return sources({sink.context, [&](PlannedItem&& item) {
                      if (context.options.replication != 0) item.replication = context.options.replication;
                      return sink.add(std::move(item));
                    }});
  };
  if (!FitConditions(context, options.conditions, walk)) return context.Finish();
  if (auto fits = CheckQuotaForCopy(*client, *destination, walk, options.replace()); !fits) {
    return context.FinishWith(destination->path, fits.error());
  }
  const PlanSteps steps = CpSteps(context, *client,
                                  {.create = {.overwrite = options.replace(), .conditions = options.conditions},
                                   .rules = {.preserved = options.preserved(), .source = &from},
                                   .reflink = !options.no_reflink && !clusters->apart()});
  PrintCopied(context, RunPlan(context, walk, steps, options.threads));
  return context.Finish();
}

}  // namespace picket::cli
