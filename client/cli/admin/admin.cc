#include <fmt/format.h>

#include <algorithm>

#include "client/cli/admin/backup.h"
#include "client/cli/admin/events.h"
#include "client/cli/admin/masters.h"
#include "client/cli/admin/new_file_group.h"
#include "client/cli/admin/safe_clock.h"
#include "client/cli/admin/top.h"
#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/security.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

void PrintReport(Output& out, const client::ClusterInfo& cluster) {
  out.Print("Cluster {} at {}: {}\n", cluster.cluster_id, cluster.master, cluster.state);
  Table facts({{""}, {""}});
  auto fact = [&facts](std::string name, std::string value) { facts.Add({std::move(name), std::move(value)}); };
  fact("Software", cluster.software);
  fact("Epoch", fmt::format("{} (nonce {})", cluster.epoch, HexId(cluster.epoch_nonce)));
  fact("Revision", fmt::format("{}", cluster.revision));
  fact("Uptime", DurationText(cluster.uptime_ms / 1000));
  fact("Files and directories", fmt::format("{} ({} being written)", cluster.inode_count, cluster.open_files));
  const auto chunks = [&cluster](uint64_t count) { return cluster.chunks_counted ? std::to_string(count) : "unknown"; };
  fact("Chunks", chunks(cluster.chunk_count));
  fact("  under-replicated", chunks(cluster.chunks_under_goal));
  if (cluster.chunks_misplaced > 0) fact("  misplaced", chunks(cluster.chunks_misplaced));
  fact("  missing", chunks(cluster.chunks_missing));
  fact("  pending deletion", chunks(cluster.garbage_chunks));
  if (cluster.coded.chunks > 0) fact("  erasure coded", CodedText(cluster.coded));
  out.Write(facts.Render());
  out.Print("Servers ({}):\n", cluster.servers.size());
  if (cluster.servers.empty()) return;

  using enum Table::Align;
  Table servers({{"SERVER"},
                 {"ADDRESS"},
                 {"RACK"},
                 {"STATE"},
                 {"ADMIN STATE"},
                 {"SIZE", kRight},
                 {"FREE", kRight},
                 {"REPLICAS", kRight},
                 {"USED", kRight},
                 {"HEARTBEAT", kRight},
                 {"SOFTWARE"}});
  for (const client::ServerInfo& server : cluster.servers) {
    servers.Add({server.id, server.address, out.Name(server.rack), server.state, server.duty,
                 HumanBytes(server.total_bytes), HumanBytes(server.free_bytes), fmt::format("{}", server.replica_count),
                 HumanBytes(server.replica_bytes), fmt::format("{:.1f} s ago", server.last_heartbeat_ms_ago / 1000.0),
                 server.software});
  }
  out.Write(servers.Render());
}

void Report(Context& context, client::Client& client) {
  const auto cluster = client.Report();
  if (!cluster) {
    context.Fail("", cluster.error());
  } else if (context.options.json) {
    context.out.PrintJson(FactsOf(*cluster));
  } else {
    PrintReport(context.out, *cluster);
  }
}

// What becomes of replicas that this cluster's history did not make.
void Decide(Context& context, client::Client& client, bool discard, bool dry_run, const std::vector<uint64_t>& chunks) {
  const auto report = client.Adopt(discard, dry_run, chunks);
  if (!report) return context.Fail("", report.error());
  context.Succeed();
  if (context.options.json) {
    Json facts = FactsOf(*report);
    // What concerns a whole chunk or file has no server.
    facts["steps"] = Json::array();
    for (Json& item : std::exchange(facts["replicas"], Json::array())) {
      facts[item["server"] == "0000000000000000" ? "steps" : "replicas"].push_back(std::move(item));
    }
    facts["dry_run"] = dry_run;
    context.out.PrintJson(facts);
    return;
  }
  Output& out = context.out;
  if (report->history_lost) {
    out.Print(
        "The master's metadata is older than what the chunkservers have seen, so it has stopped writes, repairs and "
        "deletions.\n"
        "{} in epoch {}, higher than any they have seen{}\n",
        dry_run ? "After adoption it would serve" : "It will serve", report->epoch,
        dry_run ? ""
                : ".\nRestart a single master now; a group needs no restart. Then adopt or discard the newer replicas");
  }
  if (report->replicas.empty()) {
    return out.Write(
        chunks.empty()
            ? "No replica is newer than the master's metadata\n"
            : "Nothing to do: none of these chunks is frozen or has replicas newer than the master's metadata\n");
  }
  using enum Table::Align;
  std::vector<client::AdoptItem> replicas = report->replicas;
  if (report->history_lost) {
    Table servers({{"SERVER"}, {dry_run ? "PLANNED ACTION" : "ACTION"}});
    const auto of_a_server = [](const client::AdoptItem& item) { return item.chunk == 0; };
    for (const client::AdoptItem& item : replicas) {
      if (of_a_server(item)) servers.Add({item.server, out.Name(item.action)});
    }
    out.Write(servers.Render());
    std::erase_if(replicas, of_a_server);
    if (replicas.empty()) return;
  }
  Table table({{"CHUNK"},
               {"SERVER"},
               {"VERSION", kRight},
               {"LAST ISSUED", kRight},
               {"BYTES", kRight},
               {"STATE"},
               {dry_run ? "PLANNED ACTION" : "ACTION"},
               {"PATH"}});
  for (const client::AdoptItem& item : replicas) {
    table.Add({HexId(item.chunk), item.server, TokenText(item.version), TokenText(item.minted),
               fmt::format("{}", item.length), item.state, out.Name(item.action), out.Name(item.path)});
  }
  out.Write(table.Render());
}

const char* AdminForceHelp(const std::vector<std::string>& args) {
  for (const std::string& word : args) {
    if (word == "require") return "Proceed even if this locks out clients and servers that have no certificate";
    if (word == "accept") return "Proceed even if most hosts do not confirm the master's clock";
    if (word == "retire-ca") return "Proceed even if this locks out users and servers that still depend on the old CA";
  }
  return "Replace an older backup in the directory";
}

}  // namespace

int RunAdmin(Context& context, const std::vector<std::string>& args) {
  bool dry_run = false;
  bool force = false;
  uint32_t timeout_ms = 0;
  std::string to;
  SecurityArguments security;
  EventsArguments events;
  std::vector<std::string> ids;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("--dry-run", dry_run, "Show what would be done, and change nothing")
      .Texts("--chunk", ids, "ID", "Only this chunk; may be repeated")
      .Flag("--force", force, AdminForceHelp(args))
      .Duration("--timeout", timeout_ms, "Give up after this time, with exit code 6")
      .Text("--to", to, "ADDRESS", "The standby that takes over (default: the one with the least lag)")
      .Text("--secret", security.secret_file, "FILE", "The master's cluster.secret")
      .Text("--superuser", security.superuser, "NAME", "The first superuser (default: you, with your groups)")
      .Text("--out", security.out, "DIR", "Store the superuser's credentials here, instead of logging in")
      .Flag("--leaked", security.leaked, "A key has leaked: earlier keys must no longer restore the cluster")
      .Flag("--follow", events.follow, "Keep printing new events")
      .Flag("--no-grants", events.no_grants, "Only takeovers and refusals")
      .Words(words, 3);
  arguments.Kinds([](size_t index, const std::vector<std::string>& typed) {
    if (typed.front() == "events" && index > 0) return WordKind::kRemotePath;
    if (index == 2 && typed[1] == "confirm-key") return WordKind::kLocalPath;
    return typed.front() == "backup" ? WordKind::kLocalPath : WordKind::kText;
  });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string& verb = words[0];
  if (verb != "security" && words.size() > 2) return context.UsageError(fmt::format("{}: too many arguments", verb));
  if (timeout_ms == 0) timeout_ms = (verb == "failover" || verb == "security" ? 1 : 10) * 60 * 1000;
  const bool has_to =
      std::ranges::any_of(args, [](const std::string& arg) { return arg == "--to" || arg.starts_with("--to="); });
  if (has_to && to.empty())
    return context.UsageError("--to: give the address of a standby, as in picket admin masters");
  // What it would stop waiting for is what it waits for now.
  if (dry_run && verb == "safemode") return RunSafeMode(context, "get", timeout_ms);
  if (verb == "events") {
    if (words.size() > 1) events.under = words[1];
    return RunEvents(context, events);
  }
  if (verb == "safemode") return RunSafeMode(context, words.size() > 1 ? words[1] : "get", timeout_ms);
  if (verb == "security") {
    security.words.assign(words.begin() + 1, words.end());
    security.force = force;
    security.timeout_ms = timeout_ms;
    return RunSecurity(context, security);
  }
  if (verb == "new-file-group") return RunNewFileGroup(context, words.size() > 1 ? words[1] : "get");
  if (verb == "clock") return RunSafeClock(context, words.size() > 1 ? words[1] : "show", force);
  if (verb == "repair") return RunRepair(context);
  if (verb == "backup") {
    if (words.size() < 2)
      return context.UsageError("backup: a local directory is required; it is created if it is missing");
    return RunBackup(context, words[1], force);
  }
  if (words.size() > 1) return context.UsageError(fmt::format("{}: takes no argument \"{}\"", verb, words[1]));
  if (verb == "top") return RunTop(context);
  if (verb == "masters") return RunMasters(context);
  if (verb == "failover") return RunFailover(context, to, timeout_ms);
  std::vector<uint64_t> chunks;
  for (const std::string& id : ids) {
    const auto chunk = ParseHexId(id);
    if (!chunk) return context.UsageError(fmt::format("\"{}\" is not the id of a chunk: 16 hex digits", id));
    chunks.push_back(*chunk);
  }
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (verb == "report") {
    Report(context, *client);
  } else {
    Decide(context, *client, verb == "discard", dry_run, chunks);
  }
  return context.Finish();
}

}  // namespace picket::cli
