#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "client/cli/dev/cluster.h"
#include "client/cli/dev/etcd.h"
#include "client/cli/engine/copy/accounts.h"
#include "client/cli/launch/restore_report.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/wait_notice.h"
#include "client/gateway/http/url.h"
#include "common/env/posix/net/socket_dir.h"

namespace picket::cli {
namespace {

using dev::Cluster;
using dev::MemberStatus;

constexpr uint32_t kGatewaysUnchanged = UINT32_MAX;

struct DevOptions {
  std::string directory;
  uint32_t chunkservers = 0;
  uint32_t gateways = kGatewaysUnchanged;
  uint32_t masters = 0;
  uint32_t etcd_members = 0;
  bool secure = false;
  std::string admit;
  std::vector<std::string> settings;
};

int Fail(Context& context, const dev::DevError& error) {
  context.Fail(error.object, error.code, error.text);
  return context.Finish();
}

// "ROLE.KEY=VALUE"; the key may have dots of its own.
bool ParseSetting(const std::string& text, dev::UpOptions* into) {
  const size_t dot = text.find('.');
  const size_t equals = text.find('=');
  if (dot == std::string::npos || equals == std::string::npos || dot + 1 >= equals) return false;
  const std::string role = text.substr(0, dot);
  if (role != "master" && role != "chunkserver" && role != "gateway" && role != "etcd") return false;
  into->settings[role][text.substr(dot + 1, equals - dot - 1)] = text.substr(equals + 1);
  return true;
}

std::string_view Overall(const std::vector<MemberStatus>& members) {
  const auto running = std::ranges::count(members, MemberStatus::Run::kRunning, &MemberStatus::run);
  if (running == std::ssize(members)) return "running";
  return running == 0 ? "stopped" : "degraded";
}

const dev::Member* FirstGateway(const std::vector<MemberStatus>& members) {
  const auto found = std::ranges::find_if(members, &dev::Member::is_gateway, &MemberStatus::member);
  return found == members.end() ? nullptr : &found->member;
}

// For a cluster whose Status has just been read.
dev::State StateOf(const Cluster& cluster) { return dev::LoadState(cluster.layout()).value_or(dev::State()); }

std::string GatewaySetting(const dev::State& state, const std::string& key, const std::string& otherwise = "") {
  const auto settings = state.settings.find("gateway");
  return settings != state.settings.end() && settings->second.contains(key) ? settings->second.at(key) : otherwise;
}

// Null if there is no gateway, or it does not serve S3.
Json S3UrlOf(const dev::State& state, const dev::Member* gateway) {
  if (gateway == nullptr || gateway->s3_port == 0) return Json();
  const std::string address = GatewaySetting(state, "s3", gateway->s3_address());
  return address.empty() ? Json() : Json((state.secure ? "https://" : "http://") + address);
}

void PrintHowToConnect(Context& context, const Cluster& cluster, const std::vector<MemberStatus>& members) {
  const dev::Member* gateway = FirstGateway(members);
  const dev::State state = StateOf(cluster);
  if (state.owner_only) {
    context.out.Write("Only its owner and root can connect; picket dev up --admit all changes that\n");
  } else if (!state.secure) {
    context.out.Write("Every account of this machine can act as any user; picket dev up --admit owner changes that\n");
  }
  if (state.secure) {
    const std::string credentials = cluster.layout().credentials();
    context.out.Print("The cluster is secure. Its superuser's credentials are in {}\n", credentials);
    context.out.Print("To see it in a browser: picket console\n");
    if (gateway == nullptr) return;
    context.out.Print("HDFS clients connect to hdfs://{}, with the files of picket gateway config --auth token and picket token create\n",
                      gateway->address());
    context.out.Print("WebHDFS clients need a token or a certificate:\n  curl --cert {} --cacert {} 'https://{}/webhdfs/v1/?op=LISTSTATUS'\n",
                      ShellQuoted(credentials + "/identity.pem"), ShellQuoted(credentials + "/ca.pem"),
                      gateway->http_address());
  } else if (gateway != nullptr) {
    context.out.Print("HDFS clients connect to hdfs://{}, WebHDFS clients to http://{}\n", gateway->address(),
                      gateway->http_address());
    context.out.Print("The console is at http://{}/?user.name={}\n", gateway->http_address(),
                      picket::gateway::PercentEncoded(LocalUserName(::geteuid())));
  }
  if (const Json s3 = S3UrlOf(state, gateway); !s3.is_null() && !GatewaySetting(state, "s3_certificate").empty()) {
    context.out.Write("S3 clients connect by a name in s3_certificate; picket s3 key create prints the URL\n");
  } else if (!s3.is_null()) {
    context.out.Print("S3 clients connect to {}, with the settings from picket s3 key create\n", s3.get<std::string>());
  }
}

int PrintStatus(Context& context, const Cluster& cluster) {
  const auto members = cluster.Status();
  if (!members) return Fail(context, members.error());
  const std::string_view overall = Overall(*members);
  const std::set<std::string> active = cluster.ActiveMasters(*members);
  const dev::State state = StateOf(cluster);
  const bool secure = state.secure;
  const std::string scheme = secure ? "https://" : "http://";
  if (context.options.json) {
    Json processes = Json::array();
    for (const MemberStatus& status : *members) {
      const bool known = status.run != MemberStatus::Run::kStopped;
      processes.push_back({{"name", status.member.name},
                           {"role", status.member.role},
                           {"state", RunName(status.run)},
                           {"pid", known ? Json(status.process.pid) : Json()},
                           {"address", status.member.address()},
                           {"port", status.member.port},
                           {"http", status.member.http_port == 0 ? Json() : Json(status.member.http_address())},
                           {"log", cluster.layout().log(status.member.name)},
                           {"data", cluster.layout().data(status.member.name)}});
      if (status.member.is_gateway()) {
        processes.back()["data"] = nullptr;
        processes.back()["data_address"] = status.member.data_address();
        processes.back()["s3"] = S3UrlOf(state, &status.member);
      }
      if (status.member.role == "master") processes.back()["active"] = active.contains(status.member.name);
      if (status.member.is_etcd()) processes.back()["peer_address"] = status.member.data_address();
    }
    const dev::Member* gateway = FirstGateway(*members);
    const bool serves_hadoop = !secure || !GatewaySetting(state, "hadoop_users").empty();
    context.out.PrintJson({{"directory", cluster.layout().directory()},
                           {"state", overall},
                           {"master", dev::MasterAddresses(*members)},
                           {"hdfs", gateway != nullptr && serves_hadoop ? Json("hdfs://" + gateway->address()) : Json()},
                           {"secure_hdfs", gateway != nullptr && secure ? Json("hdfs://" + gateway->address()) : Json()},
                           {"webhdfs", gateway != nullptr ? Json(scheme + gateway->http_address()) : Json()},
                           {"s3", S3UrlOf(state, gateway)},
                           {"client_config", cluster.layout().client_config()},
                           {"secure", secure},
                           {"admit", state.owner_only ? dev::kAdmitOwner : dev::kAdmitAll},
                           {"credentials", secure ? Json(cluster.layout().credentials()) : Json()},
                           {"processes", std::move(processes)}});
  } else {
    context.out.Print("{}: {}\n", cluster.layout().directory(), overall);
    Table table({{"PROCESS"}, {"STATE"}, {"PID", Table::Align::kRight}, {"ADDRESS"}, {"METRICS AND HEALTH"}, {"LOG"}});
    for (const MemberStatus& status : *members) {
      const bool known = status.run != MemberStatus::Run::kStopped;
      table.Add({status.member.name, std::string(RunName(status.run)),
                 known ? fmt::format("{}", status.process.pid) : "-", status.member.address(),
                 status.member.http_port == 0 ? "-" : scheme + status.member.http_address(),
                 cluster.layout().log(status.member.name)});
    }
    context.out.Write(table.Render());
    if (overall != "stopped" && std::ranges::any_of(*members, &dev::Member::is_etcd, &MemberStatus::member)) {
      context.out.Print("Active master: {}\n", active.empty() ? "none" : *active.begin());
    }
    PrintHowToConnect(context, cluster, *members);
  }
  context.out.Flush();
  return overall == "running" ? kExitOk : overall == "stopped" ? kExitUnavailable : kExitPartial;
}

int Up(Context& context, Cluster& cluster, const DevOptions& options) {
  dev::UpOptions up{.chunkservers = options.chunkservers, .masters = options.masters, .etcd_members = options.etcd_members};
  if (options.etcd_members != 0 && options.etcd_members % 2 == 0) {
    return context.UsageError("--etcd-members: give 1, 3 or 5; an even number tolerates no more failures than one fewer");
  }
  if (!options.admit.empty() && options.admit != dev::kAdmitOwner && options.admit != dev::kAdmitAll) {
    return context.UsageError(fmt::format("--admit {}: give owner or all", options.admit));
  }
  up.secure = options.secure;
  up.admit = options.admit;
  if (options.gateways != kGatewaysUnchanged) up.gateways = options.gateways;
  for (const std::string& setting : options.settings) {
    if (!ParseSetting(setting, &up)) {
      return context.UsageError(
          fmt::format("--set {}: should be master.KEY=VALUE, chunkserver.KEY=VALUE or gateway.KEY=VALUE", setting));
    }
    if (setting.starts_with("gateway.listen=") || setting.starts_with("gateway.data=") ||
        setting.starts_with("gateway.http=")) {
      return context.UsageError(fmt::format(
          "--set {}: picket dev chooses each gateway's addresses; for fixed ones, run picket-gateway yourself", setting));
    }
  }
  if (const auto etcd = up.settings.find("etcd"); etcd != up.settings.end()) {
    for (const auto& [flag, value] : etcd->second) {
      const bool number = !value.empty() && value.find_first_not_of("0123456789") == std::string::npos;
      if (number && std::ranges::find(dev::kEtcdSettings, flag) != dev::kEtcdSettings.end()) continue;
      return context.UsageError(fmt::format("--set etcd.{}={}: give a whole number for one of {}", flag, value,
                                            fmt::join(dev::kEtcdSettings, ", ")));
    }
  }
  if (auto done = cluster.Up(up); !done) return Fail(context, done.error());
  if (context.options.json) return PrintStatus(context, cluster);

  const dev::Layout& layout = cluster.layout();
  const bool found_by_itself = layout.directory() == dev::DefaultDirectory();
  const std::string dir = found_by_itself ? "" : fmt::format(" --dir {}", ShellQuoted(layout.directory()));
  context.out.Print("The cluster is up. Logs, data and configuration are in {}\n", layout.directory());
  if (!found_by_itself) context.out.Print("  export PICKET_CONFIG={}\n", ShellQuoted(layout.client_config()));
  context.out.Write(
      "  picket put FILE /FILE      copy a file into it\n"
      "  picket ls /                see what is there\n"
      "  picket chunk show /FILE    see its chunks and replicas\n");
  context.out.Print(
      "  picket dev status{0}\n  picket dev down{0}         stop it; dev up starts it again with all its data\n", dir);
  if (const auto members = cluster.Status()) PrintHowToConnect(context, cluster, *members);
  return context.Finish();
}

int Down(Context& context, Cluster& cluster) {
  const auto in_time = cluster.Down();
  if (!in_time) return Fail(context, in_time.error());
  if (!*in_time) context.Warn("", "some processes did not stop in time and were killed");
  return context.Finish();
}

}  // namespace

int RunDev(Context& context, const std::vector<std::string>& args) {
  DevOptions options;
  RestoreSource restore;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments
      .Text("--dir", options.directory, "DIR",
            "The cluster's directory (default: PICKET_DEV_DIR, ~/.local/share/picket/dev)")
      .Number("--chunkservers", options.chunkservers, 1, 64, "Number of chunkservers (default: unchanged, or 3)")
      .Number("--gateways", options.gateways, 0, 64, "Number of HDFS gateways (default: unchanged, or 0)")
      .Number("--masters", options.masters, 1, 9, "Number of masters; more than one need etcd (default: unchanged, or 1)")
      .Number("--etcd-members", options.etcd_members, 1, 5, "With several masters: the size of etcd, 1, 3 or 5 (default: 1)")
      .Flag("--secure", options.secure, "For a new cluster: require TLS and certificates, and log you in as its superuser")
      .Text("--admit", options.admit, "owner|all",
            "Which accounts may connect (default: unchanged, or owner; with --secure, all)")
      .Texts("--set", options.settings, "ROLE.KEY=VALUE",
             "A persistent setting for master, chunkserver, gateway or etcd; may be repeated")
      .Text("--from", restore.backup, "DIR", "A backup, which is used if no archive is newer")
      .Flag("--backup-only", restore.backup_only, "Use the backup even if the archive is newer")
      .Flag("--accept-loss", restore.accept_loss, "Go on although newer metadata have existed than can be read")
      .Words(words, 1);
  if (auto code = arguments.Parse(args)) return *code;
  unsetenv("PICKET_CREDENTIALS");  // they may be of another cluster
  // For the servers. The system's directory is not every user's to write.
  if (const char* chosen = getenv(posix::kSocketDirVariable); chosen == nullptr || *chosen == '\0') {
    setenv(posix::kSocketDirVariable, posix::UserSocketDir().c_str(), /*overwrite=*/1);
  }
  const std::string directory = options.directory.empty()
                                    ? dev::DefaultDirectory()
                                    : std::filesystem::absolute(options.directory).lexically_normal().string();
  Cluster cluster(dev::Layout(directory), [&context](std::string_view line) {
    // What a command that prints facts is doing is no part of them.
    if (context.options.json) {
      context.Note(line);
    } else {
      context.out.Print("{}\n", line);
      context.out.Flush();
    }
  });
  WaitNotice notice(context, "");
  cluster.OnWait([&notice](std::string what) { notice.Set(std::move(what)); });
  const std::string& verb = words[0];
  if (verb == "up") return Up(context, cluster, options);
  if (verb == "restore") {
    const auto report = cluster.Restore(restore);
    if (!report) return Fail(context, report.error());
    PrintRestoreReport(context, *report);
    return context.Finish();
  }
  if (verb == "status") return PrintStatus(context, cluster);
  if (verb == "down") return Down(context, cluster);
  const auto wiped = cluster.Wipe();
  return wiped ? context.Finish() : Fail(context, wiped.error());
}

}  // namespace picket::cli
