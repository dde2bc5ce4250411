// The commands of `hdfs dfsadmin` that scripts use, with the output that they look for.
#include <fmt/format.h>

#include <chrono>
#include <map>

#include "client/cli/hdfs/dfsadmin_report.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/subcommands.h"
#include "client/cli/shell/wait_notice.h"
#include "common/base/number.h"

namespace picket::cli {
namespace {

using client::Client;
using client::SafeModeAction;
using Words = std::vector<std::string>;  // the command without its dash, then its arguments

constexpr std::chrono::milliseconds kSafeModePollPeriod{500};

constexpr std::pair<const char*, const char*> kRefusedAdminOptions[] = {
    {"-enteringmaintenance", "use -inmaintenance; picket server show tells whether a server may be stopped"},
    {"-evictWriters", "use picket lease recover or picket server decommission"},
    {"-fetchImage", "use picket admin backup DIRECTORY"},
    {"-getDatanodeInfo", "use picket explain SERVER"},
    {"-getVolumeReport", "use picket disk ls SERVER"},
    {"-listOpenFiles", "use picket lease ls"},
    {"-metasave", "use picket admin repair status"},
    {"-printTopology", "picket admin report shows the rack of each server"},
    {"-refreshNodes", "use picket server decommission, maintenance or recommission"},
    {"-rollEdits", "there is no edit log to roll; picket admin backup DIRECTORY copies the metadata"},
    {"-saveNamespace", "no checkpoint is needed; picket admin backup DIRECTORY copies the metadata"},
    {"-setBalancerBandwidth", "use picket balance --bandwidth"},
    {"-storageType", "there are no storage types; leave it out to limit all bytes"},
};

int ReportAsHdfs(Context& context, const ReportGroups& groups) {
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (const auto cluster = client->Report(); !cluster) {
    context.Fail("", cluster.error());
  } else if (context.options.json) {
    context.out.PrintJson(FactsOf(*cluster));
  } else if (const auto safe_mode = client->SafeMode(); !safe_mode) {
    context.Fail("", safe_mode.error());
  } else {
    const auto now_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
    context.out.Write(DfsAdminReport(*cluster, safe_mode->mode != "off", groups, now_ms));
  }
  return context.Finish();
}

int SafeModeAsHdfs(Context& context, const Words& words) {
  static const std::map<std::string, SafeModeAction> kActions{{"get", SafeModeAction::kGet},
                                                              {"wait", SafeModeAction::kGet},
                                                              {"enter", SafeModeAction::kEnter},
                                                              {"leave", SafeModeAction::kLeave},
                                                              {"forceExit", SafeModeAction::kForceExit}};
  const auto action = words.size() == 2 ? kActions.find(words[1]) : kActions.end();
  if (action == kActions.end()) return context.UsageError("-safemode takes one of get, wait, enter, leave, forceExit");
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  auto info = client->SafeMode(action->second);
  if (action->first == "wait") {
    const Deferral deferral;
    WaitNotice notice(context, "");
    for (; info && info->mode != "off"; info = client->SafeMode()) {
      notice.Set(fmt::format("the master at {} to leave safe mode: {}", client->master(), info->reason));
      if (!WaitFor(kSafeModePollPeriod)) return context.Finish();
    }
  }
  if (!info) {
    context.Fail("-safemode " + action->first, info.error());
  } else if (context.options.json) {
    context.out.PrintJson(FactsOf(*info));
  } else {
    context.out.Print("Safe mode is {}\n", info->mode == "off" ? "OFF" : "ON");
  }
  return context.Finish();
}

int ChangeQuotas(Context& context, const Words& words) {
  const std::string& verb = words.front();
  const size_t first_path = verb.starts_with("set") ? 2 : 1;
  if (words.size() <= first_path) return context.UsageError(fmt::format("-{}: a directory is missing", verb));
  client::QuotaChange change;
  change.clear_names = verb == "clrQuota";
  change.clear_bytes = verb == "clrSpaceQuota";
  const std::string& limit = words[1];
  if (verb == "setSpaceQuota") {
    change.max_bytes = ParseBytes(limit);
    if (!change.max_bytes) return context.UsageError(fmt::format("\"{}\" is not a size such as 10g", limit));
  } else if (verb == "setQuota") {
    change.max_names = ParseNumber<uint64_t>(limit);
    if (!change.max_names) return context.UsageError(fmt::format("\"{}\" is not a number", limit));
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  Json quotas = Json::array();
  for (size_t i = first_path; i < words.size(); ++i) {
    if (const auto set = client->SetQuota(ResolvePath(words[i], client->user()), change); set) {
      context.Succeed();
      quotas.push_back(FactsOf(*set));
    } else {
      context.Fail(words[i], set.error());
    }
  }
  if (context.options.json) context.out.PrintJson({{"quotas", std::move(quotas)}});
  return context.Finish();
}

int AllowSnapshot(Context& context, const Words& words) {
  if (words.size() != 2) return context.UsageError(fmt::format("-{} takes one directory", words[0]));
  const bool allow = words[0] == "allowSnapshot";
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (const auto status = client->Stat(ResolvePath(words[1], client->user())); !status) {
    context.Fail(words[1], status.error());
  } else if (status->type != client::FileType::kDirectory) {
    context.Fail(words[1], kExitFailure, "NOT_DIRECTORY: it is a file");
  } else if (const auto marked = client->MarkSnapshottable(status->path, allow); !marked) {
    context.Fail(words[1], marked.error());
  } else if (context.options.json) {
    context.out.PrintJson(FactsOf(*status));
  } else {
    context.out.Print("{} snapshot on {} succeeded\n", allow ? "Allowing" : "Disallowing", context.out.Name(words[1]));
  }
  return context.Finish();
}

}  // namespace

int RunDfsAdmin(Context& context, const std::vector<std::string>& args) {
  ReportGroups groups;
  Words words;
  Arguments arguments(context);
  arguments.Flag("--live", groups.live, "List the live servers")
      .Flag("--dead", groups.dead, "List the dead servers")
      .Flag("--decommissioning", groups.decommissioning, "List the servers that are being decommissioned")
      .Flag("--inmaintenance", groups.maintenance, "List the servers in maintenance")
      .Words(words, Arguments::kAnyNumber);
  for (const Subcommand* subcommand : SubcommandsOf(context.command.name)) {
    arguments.Spelling(fmt::format("-{}", subcommand->name), std::string(subcommand->name));
  }
  for (const std::string group : {"-live", "-dead", "-decommissioning", "-inmaintenance"}) {
    arguments.Spelling(group, "-" + group);
  }
  for (const auto& [option, advice] : kRefusedAdminOptions) arguments.Refuse(option, advice);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string& verb = words.front();
  if (verb == "report") {
    if (words.size() > 1) return context.UsageError(fmt::format("-report takes no argument \"{}\"", words[1]));
    return ReportAsHdfs(context, groups);
  }
  if (verb == "safemode") return SafeModeAsHdfs(context, words);
  return verb.ends_with("allowSnapshot") ? AllowSnapshot(context, words) : ChangeQuotas(context, words);
}

}  // namespace picket::cli
