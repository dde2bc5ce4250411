// The command lines of `picket-master restore` and `restore-cluster`.
#pragma once

#include "common/daemon/daemon.h"
#include "common/obs/config.h"
#include "master/program/etcd_settings.h"
#include "master/tools/group_tools.h"
#include "master/tools/restore.h"
#include "master/tools/restore_cluster.h"

namespace picket {

struct RestoreTool {
  RestoreTool() {
    config.Text("from", &options.from, "The backup directory, created by `picket admin backup`.");
    config.Required();
    config.Text("dir", &options.dir, "The directory to create; its parent must exist.");
    config.Required();
    config.Text("secret", &options.secret,
                "The cluster secret: cluster.secret from the old master's directory, or cluster-secret.toml from any "
                "chunkserver's.");
    config.Required();
    config.AddressText("etcd", &etcd.addresses,
                       "If the cluster had a group of masters: its etcd, in which that group is closed.");
    etcd.BindTls(&config);
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back({"restore", "Create a master directory from a metadata backup, and exit", &config,
                           [this](Env& env) { return RestoreAndCloseGroups(&env, options, etcd.ForTool()); },
                           [this] { return etcd.Load(options.dir); },
                           "--from ./backup --dir /var/lib/picket/master --secret cluster.secret"});
  }

  RestoreOptions options;
  EtcdSettings etcd;
  Config config;
};

struct ClusterRestoreTool {
  ClusterRestoreTool() {
    config.Text("dir", &options.dir, "The directory to create; its parent must exist.");
    config.Required();
    config.Text("secret", &options.secret, "A copy of cluster.secret, or cluster-secret.toml from any chunkserver.");
    config.Required();
    config.Text("ca", &options.ca, "For a cluster with TLS: a copy of security/authority.pem.");
    config.Addresses("chunkserver", &chunkservers, "The address of any chunkserver, or several separated by commas.",
                     7401);
    config.Text("from", &options.from, "A backup. It is used if no archive is newer, and it names the chunkservers.");
    config.Bool("backup_only", &options.backup_only, "Use the backup even if the archive is newer.");
    config.Bool("accept_loss", &options.accept_loss, "Go on although newer metadata have existed than can be read.");
    config.Bool("dry_run", &options.dry_run, "Verify the metadata and print the report, but change nothing.");
  }

  Status Check() {
    if (!chunkservers.host.empty()) options.chunkservers = chunkservers.all();
    if (options.backup_only && options.from.empty()) return Fail(Code::kInvalidArgument, "--backup-only needs --from");
    if (!options.chunkservers.empty() || !options.from.empty()) return {};
    return Fail(Code::kInvalidArgument, "give a chunkserver's address with --chunkserver, or a backup with --from");
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back({"restore-cluster", "Create a master directory from the chunkservers' archive, and exit",
                           &config, [this](Env& env) { return RestoreCluster(&env, options); },
                           [this] { return Check(); }, "--dir master --chunkserver 10.0.0.11 --secret cluster.secret"});
  }

  ClusterRestoreOptions options;
  MasterList chunkservers;
  Config config;
};

}  // namespace picket
