// The command lines of `picket-master group` and `move`.
#pragma once

#include <fmt/format.h>
#include <filesystem>
#include <string>

#include "common/daemon/daemon.h"
#include "common/obs/config.h"
#include "master/operations/group/group_file.h"
#include "master/options/master_options.h"
#include "master/program/etcd_settings.h"
#include "master/tools/group_tools.h"
#include "master/tools/join_tools.h"
#include "master/tools/move_tool.h"
#include "master/tools/successor_tool.h"

namespace picket {

// The `group` commands.
struct GroupTools {
  GroupTools() {
    for (Config* config : {&create, &dissolve}) {
      config->Text("dir", &dir, "The directory of a stopped master.");
      config->Required();
      config->AddressText("etcd", &etcd.addresses, std::string(kEtcdDoc) + " Required unless Picket manages etcd.");
      etcd.BindTls(config);
      config->Bool("accept_loss", &accept_loss,
                   "Continue although the directory lacks acknowledged changes. Without this, the command states the "
                   "loss and refuses.");
    }
    create.Bool("anew", &anew, "Replace the group that the directory belongs to, after etcd has lost its data.");
    join.Text("dir", &dir, "The directory to create; its parent must exist.");
    join.Required();
    join.Text("secret", &secret,
              "The cluster secret: cluster.secret from another master's directory. Required without --join.");
    join.Text("ca", &ca, "For a cluster with TLS: a copy of security/authority.pem from another master's directory.");
    join.Addresses("master", &masters, "The addresses of the group's running masters, separated by commas.",
                   kMasterPort);
    join.Text("join", &invitation,
              "Instead of --secret and --ca: a file with the output of `picket cluster invite`; - for standard input.");
    join.Text("token", &token,
              "With --join: a file that identifies this machine when the command is repeated. It is created if it is "
              "missing.");
    check.Text("dir", &dir, "The directory of a master, which may run.");
    check.Required();
    check.Addresses("master", &masters, "The addresses of other masters, separated by commas.", kMasterPort);
    check.Required();
    init_etcd.Text("dir", &dir, "The directory of a master that uses TLS.");
    init_etcd.Required();
    init_etcd.Bool("anew", &anew, "Replace an etcd that has lost its quorum for good. Its data are kept.");
    for (Config* config : {&init_etcd, &join}) {
      config->Address("address", &machine.address, "The address that this master advertises.", kMasterPort);
      if (config == &init_etcd) config->Required();
      config->Text("etcd_data", &machine.etcd_data, "The directory for the data of this machine's etcd member.");
      if (config == &init_etcd) config->Required();
      config->Text("etcd_listen", &machine.etcd_listen,
                   "The IP address on which etcd listens. Empty: the host of --address.");
      config->Integer("etcd_client_port", &machine.etcd_client_port, 1, 65535, "The port on which masters reach etcd.");
      config->Integer("etcd_peer_port", &machine.etcd_peer_port, 1, 65535,
                      "The port on which etcd's members reach each other.");
    }
  }

  Status LoadEtcd() {
    if (etcd.addresses.empty() && (create.IsSet("etcd") || dissolve.IsSet("etcd"))) {
      return Fail(Code::kInvalidArgument,
                  "an empty --etcd is not accepted; write HOST:PORT, or several separated by commas");
    }
    etcd.FindManaged(dir);
    if (!etcd.addresses.empty() || etcd.managed) return etcd.Load(dir);
    return Fail(Code::kInvalidArgument,
                "--etcd is required, unless 'picket-master group init-etcd' has prepared this directory");
  }

  Status CheckJoin() const {
    if (invitation.empty()) {
      if (!secret.empty() && !masters.host.empty()) return {};
      return Fail(Code::kInvalidArgument,
                  fmt::format("{} is required without --join", secret.empty() ? "--secret" : "--master"));
    }
    if (!(secret + ca).empty()) return Fail(Code::kInvalidArgument, "--join replaces --secret and --ca");
    if (token.empty() || machine.address.host.empty())
      return Fail(Code::kInvalidArgument, "--join needs --token and --address");
    return {};
  }

  // etcd has another working directory.
  MasterMachine Machine() const {
    MasterMachine out = machine;
    std::error_code ignored;
    out.dir = std::filesystem::absolute(dir, ignored);
    if (!out.etcd_data.empty()) out.etcd_data = std::filesystem::absolute(out.etcd_data, ignored);
    return out;
  }

  Task<Result<std::string>> Join(Env* env) const {
    if (invitation.empty()) co_return co_await JoinGroup(env, dir, secret, masters, ca);
    const auto text = ReadConfigFile(invitation == "-" ? "/dev/stdin" : invitation);
    // The argument may be the invitation itself, which must not be repeated.
    if (!text)
      co_return Fail(Code::kInvalidArgument,
                     "--join names no file that can be read; give a file with the invitation, or -");
    const std::string addresses = masters.host.empty() ? "" : masters.ToString();
    co_return co_await JoinByInvitation(env, Machine(), *text, token, addresses);
  }

  void AddTo(DaemonSpec* spec) {
    const auto load = [this] { return LoadEtcd(); };
    spec->tool_groups["group"] = "Create, join or dissolve a group of masters";
    spec->tools.push_back({"group create", "Make a single master the first member of a new group, and exit", &create,
                           [this](Env& env) { return CreateGroup(&env, dir, etcd.ForTool(), anew, accept_loss); }, load,
                           "--dir /var/lib/picket/master --etcd etcd1:2379,etcd2:2379,etcd3:2379"});
    spec->tools.push_back({"group join", "Create a further member's directory from a running group, and exit", &join,
                           [this](Env& env) { return Join(&env); }, [this] { return CheckJoin(); },
                           "--dir /var/lib/picket/master --master master1 --secret cluster.secret"});
    spec->tools.push_back({"group check",
                           "Ask other masters whether they have replaced this one, and exit",
                           &check,
                           [this](Env& env) { return CheckForSuccessor(&env, dir, masters); },
                           {},
                           "--dir /var/lib/picket/master --master master1"});
    spec->tools.push_back({"group dissolve", "End the group, make this member a single master, and exit", &dissolve,
                           [this](Env& env) { return DissolveGroup(&env, dir, etcd.ForTool(), accept_loss); }, load,
                           "--dir /var/lib/picket/master --etcd etcd1:2379"});
    spec->tools.push_back({"group init-etcd", "Write the certificates and settings of a new etcd, and exit", &init_etcd,
                           [this](Env& env) { return InitEtcd(&env, Machine(), anew); }, nullptr,
                           "--dir /srv/master --address 10.0.0.1 --etcd-data /srv/etcd"});
  }

  std::string dir;
  std::string secret;
  std::string ca;
  EtcdSettings etcd;
  MasterList masters;
  std::string invitation;
  std::string token;
  MasterMachine machine;
  bool anew = false;
  bool accept_loss = false;
  Config create;
  Config join;
  Config dissolve;
  Config check;
  Config init_etcd;
};

// `move`.
struct MoveTool {
  MoveTool() {
    config.Text("dir", &move.dir, "The directory of a stopped master.");
    config.Required();
    config.Address("from", &move.from, "The address that this master has advertised so far.", kMasterPort);
    config.Required();
    config.Address("address", &move.to, "The address that it advertises from now on.", kMasterPort);
    config.Required();
    config.Bool("prepare", &prepare,
                "Only check the address, and write it into the files of a stopped, managed etcd member.");
    config.Text("etcd_listen", &move.etcd_listen,
                "The IP address on which that member listens. Empty: the host of --address.");
    config.AddressText("etcd", &etcd.addresses, std::string(kEtcdDoc) + " For a group with your own etcd.");
    etcd.BindTls(&config);
  }

  Status LoadEtcd() {
    std::error_code ignored;
    if (!std::filesystem::exists(move.dir + "/" + std::string(kGroupFile), ignored)) return {};
    etcd.FindManaged(move.dir);
    if (!etcd.addresses.empty() || etcd.managed) return etcd.Load(move.dir);
    return Fail(Code::kInvalidArgument, "--etcd is required for a member of a group whose etcd Picket does not manage");
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back(
        {"move", "Tell the group and the chunkservers a master's new address, and exit", &config,
         [this](Env& env) { return (prepare ? PrepareMove : FinishMove)(&env, move, etcd.ForTool()); },
         [this] { return LoadEtcd(); }, "--dir /srv/master --from 10.0.0.1 --address 10.0.0.7"});
  }

  MasterMove move;
  EtcdSettings etcd;
  bool prepare = false;
  Config config;
};

}  // namespace picket
